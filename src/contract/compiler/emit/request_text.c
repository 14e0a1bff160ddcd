/* contract/compiler/emit/request_text.c - prints the C prototypes of the functions of an interface. */
#include <string.h>
#include "contract/compiler/emit/c_text.h"
#include "contract/compiler/emit/request_text.h"

enum { LINE = 110 };

/* A head that is being printed. */
struct head {
    FILE *to;
    int column;
    bool has_parameter;
};

static void head_add(struct head *head, const char *parameter)
{
    int length = (int)strlen(parameter);
    if (head->column + length + 4 > LINE)
        head->column = fprintf(head->to, ",\n        %s", parameter) - 2;
    else
        head->column += fprintf(head->to, "%s%s", head->has_parameter ? ", " : "", parameter);
    head->has_parameter = true;
}

static void head_add_value(struct head *head, const struct esi_field *field)
{
    const struct esi_type *type = &field->type;
    char text[5 * ESI_NAME_BYTES];
    if (type->kind == ESI_TYPE_STRING)
        snprintf(text, sizeof text, "const char *%s", field->name.text);
    else if (type->count)
        snprintf(text, sizeof text, "const %s %s[static %u]", esi_c_type(type).text, field->name.text,
                 (unsigned)type->count);
    else
        snprintf(text, sizeof text, "%s %s%s", esi_c_type(type).text, esi_is_moved_pointer(type) ? "*" : "",
                 field->name.text);
    head_add(head, text);
}

/* Adds the output parameter for a result. */
static void head_add_result(struct head *head, const struct esi_field *field)
{
    const struct esi_type *type = &field->type;
    char text[5 * ESI_NAME_BYTES];
    if (type->count)
        snprintf(text, sizeof text, "%s %s[static %u]", esi_c_type(type).text, field->name.text,
                 (unsigned)type->count);
    else
        snprintf(text, sizeof text, "%s *%s", esi_c_type(type).text, field->name.text);
    head_add(head, text);
}

void esi_request_head(FILE *to, const struct esi_contract *interface, const struct esi_message *request)
{
    struct head head = {.to = to};
    head.column = fprintf(to, "es_err (%s_%s)(", interface->name.text, request->name.text);
    head_add(&head, "es_term to");
    for (unsigned i = 0; i < request->field_count; i++)
        head_add_value(&head, &request->fields[i]);
    if (request->is_call)
        head_add(&head, "int64_t timeout_ms");
    for (unsigned i = 0; i < request->result_count; i++)
        head_add_result(&head, &request->results[i]);
    fputc(')', to);
}

void esi_reply_head(FILE *to, const struct esi_contract *interface, const struct esi_message *request,
                    bool is_late)
{
    struct head head = {.to = to};
    head.column = fprintf(to, "%s %s_%s_reply%s(", is_late ? "es_err" : "es_answer", interface->name.text,
                          request->name.text, is_late ? "_to" : "");
    if (is_late)
        head_add(&head, "es_from from");
    for (unsigned i = 0; i < request->result_count; i++)
        head_add_value(&head, &request->results[i]);
    fputs(head.has_parameter ? ")" : "void)", to);
}
