/* contract/compiler/emit/interface_source.c - writes the part of the source for interfaces. Requests and
 * answers are literals, as a program would write them; tables tell the library how to read them. */
#include <string.h>
#include "contract/compiler/emit/c_text.h"
#include "contract/compiler/check_interface.h"
#include "contract/compiler/emit/request_text.h"
#include "contract/compiler/emit/emit.h"

/* ------------------------ literals */

static void put_plain(FILE *to, const struct esi_type *type, const char *value, bool is_field)
{
    bool is_bytes =
        type->kind == ESI_TYPE_BYTES || (type->count && type->plain && strcmp(type->plain->name, "u8") == 0);
    if (type->kind == ESI_TYPE_STRING)
        if (is_field)
            fprintf(to, "es_bytes(%s, strnlen(%s, %u))", value, value, (unsigned)type->count);
        else
            fprintf(to, "es_fits(%s, %u, __func__)", value, (unsigned)type->count);
    else if (is_bytes)
        fprintf(to, "es_bytes(%s, %u)", value, (unsigned)type->count);
    else if (type->count) {
        fputs("ES_LIST(", to);
        for (unsigned i = 0; i < type->count; i++)
            fprintf(to, "%s%s[%u]", i ? ", " : "", value, i);
        fputc(')', to);
    } else
        fputs(value, to);
}

static void put_record(FILE *to, const struct esi_record *record, const char *value)
{
    fprintf(to, "ES_TUPLE(%s_%s_name_", record->prefix, record->name.text);
    for (unsigned i = 0; i < record->field_count; i++) {
        char field[3 * ESI_NAME_BYTES];
        snprintf(field, sizeof field, "%s.%s", value, record->fields[i].name.text);
        fputs(", ", to);
        put_plain(to, &record->fields[i].type, field, true);
    }
    fputc(')', to);
}

static void put_value(FILE *to, const struct esi_field *field)
{
    if (field->type.kind != ESI_TYPE_RECORD) {
        put_plain(to, &field->type, field->name.text, false);
        return;
    }
    if (field->type.count == 0) {
        put_record(to, field->type.record, field->name.text);
        return;
    }
    fputs("ES_LIST(", to);
    for (unsigned i = 0; i < field->type.count; i++) {
        char item[2 * ESI_NAME_BYTES];
        snprintf(item, sizeof item, "%s[%u]", field->name.text, i);
        fputs(i ? ", " : "", to);
        put_record(to, field->type.record, item);
    }
    fputc(')', to);
}

static void put_request_term(FILE *to, const struct esi_contract *interface,
                             const struct esi_message *request)
{
    fprintf(to, request->field_count ? "ES_TUPLE(%s_%s_name_" : "%s_%s_name_", interface->name.text,
            request->name.text);
    for (unsigned i = 0; i < request->field_count; i++) {
        fputs(", ", to);
        put_value(to, &request->fields[i]);
    }
    fputs(request->field_count ? ")" : "", to);
}

/* One result is the answer itself, several are a tuple, none is ok. */
static void put_answer_term(FILE *to, const struct esi_message *request)
{
    if (request->result_count == 0)
        fputs("es_am_ok", to);
    if (request->result_count > 1)
        fputs("ES_TUPLE(", to);
    for (unsigned i = 0; i < request->result_count; i++) {
        fputs(i ? ", " : "", to);
        put_value(to, &request->results[i]);
    }
    if (request->result_count > 1)
        fputc(')', to);
}

/* ------------------------ tables and functions */

/* Prints the table of the arguments of a request, or of its results. */
static void put_table(FILE *to, const struct esi_contract *interface, const struct esi_message *request,
                      const struct esi_field *fields, unsigned count, bool is_result)
{
    const char *name = interface->name.text, *request_name = request->name.text,
               *what = is_result ? "results" : "fields";
    if (count == 0)
        return;
    fprintf(to, "static const struct es_contract_field %s_%s_%s_[] = {\n", name, request_name, what);
    for (unsigned i = 0; i < count; i++) {
        const struct esi_type *type = &fields[i].type;
        const char *field = fields[i].name.text;
        if (is_result)
            fprintf(to, "    {ESI_PLACE(struct %s_%s_results_, %s), ", name, request_name, field);
        else
            fprintf(to, "    {\"%s\", offsetof(%s_request, %s.%s), sizeof(((%s_request *)0)->%s.%s), ", field,
                    name, request_name, field, name, request_name, field);
        esi_c_put_kind(to, type);
        if (type->kind == ESI_TYPE_RECORD)
            fprintf(to, ", &%s_%s_struct_},\n", type->record->prefix, type->record->name.text);
        else if (type->kind == ESI_TYPE_OBJECT)
            fprintf(to, ", &%s_has_no_ES_STRUCT},\n", type->object->name.text);
        else
            fputs(", NULL},\n", to);
    }
    fputs("};\n", to);
}

static void put_results(FILE *to, const struct esi_contract *interface, const struct esi_message *request)
{
    if (request->result_count == 0)
        return;
    fprintf(to, "struct %s_%s_results_ {\n", interface->name.text, request->name.text);
    for (unsigned i = 0; i < request->result_count; i++)
        esi_c_put_field(to, "    ", &request->results[i]);
    fputs("};\n", to);
    put_table(to, interface, request, request->results, request->result_count, true);
}

static void put_call(FILE *to, const struct esi_contract *interface, const struct esi_message *request)
{
    const char *name = interface->name.text, *request_name = request->name.text;
    put_results(to, interface, request);
    esi_request_head(to, interface, request);
    fputs("\n{\n", to);
    if (request->result_count)
        fprintf(to, "    struct %s_%s_results_ es_r;\n    es_err es_error = ", name, request_name);
    else
        fputs("    return ", to);
    fputs("esi_interface_call(to, es_lend(", to);
    put_request_term(to, interface, request);
    if (request->result_count)
        fprintf(to,
                "), timeout_ms,\n        %s_%s_results_, %u, &es_r);\n    if (es_error != ES_OK)\n        "
                "return es_error;\n",
                name, request_name, request->result_count);
    else
        fputs("), timeout_ms, NULL, 0, NULL);\n", to);
    for (unsigned i = 0; i < request->result_count; i++) {
        const char *field = request->results[i].name.text;
        if (request->results[i].type.count)
            fprintf(to, "    memcpy(%s, es_r.%s, sizeof es_r.%s);\n", field, field, field);
        else
            fprintf(to, "    *%s = es_r.%s;\n", field, field);
    }
    fputs(request->result_count ? "    return ES_OK;\n}\n\n" : "}\n\n", to);
    for (int is_late = 0; is_late < 2; is_late++) {
        esi_reply_head(to, interface, request, is_late);
        fprintf(to, "\n{\n    return es_reply%s", is_late ? "_to(from, " : "(");
        put_answer_term(to, request);
        fputs(");\n}\n\n", to);
    }
}

static void put_cast(FILE *to, const struct esi_contract *interface, const struct esi_message *request)
{
    const char *name = interface->name.text, *request_name = request->name.text;
    const struct esi_object *object = esi_object_of(request);
    esi_request_head(to, interface, request);
    fputs("\n{\n", to);
    if (object && object->tag.text)
        fprintf(to, "    %s->%s = %s_%s_tag_;\n", request->fields[0].name.text, object->tag.text, name,
                request_name);
    if (object)
        fprintf(to, "    return esi_interface_give(to, %s_%s_name_, %s);\n}\n\n", name, request_name,
                request->fields[0].name.text);
    else {
        fputs("    return es_cast(to, ", to);
        put_request_term(to, interface, request);
        fputs(");\n}\n\n", to);
    }
}

/* Prints the code that takes a message that is the object itself. */
static void put_taken(FILE *to, const struct esi_contract *interface, unsigned first)
{
    const struct esi_object *object = esi_object_of(interface->messages[first]);
    const char *type = object->name.text, *request_name = interface->messages[first]->name.text;
    fprintf(to, "    %s *es_%s = es_struct_of(%s, term);\n", type, type, type);
    for (unsigned i = first; i < interface->message_count; i++) {
        const struct esi_message *request = interface->messages[i];
        if (esi_object_of(request) != object)
            continue;
        request_name = request->name.text;
        if (object->tag.text)
            fprintf(to, "    if (es_%s && es_%s->%s == %s_%s_tag_) {\n", type, type, object->tag.text,
                    interface->name.text, request_name);
        else
            fprintf(to, "    if (es_%s) {\n", type);
        fprintf(to, "        m->%s.%s = es_%s;\n        return %u;\n    }\n", request_name,
                request->fields[0].name.text, type, i);
    }
    if (object->tag.text)
        fprintf(to, "    es_free(es_%s);\n", type);
}

static void put_readers(FILE *to, const struct esi_contract *interface)
{
    const char *name = interface->name.text;
    fprintf(to, "static const struct es_interface_request %s_requests_[] = {\n", name);
    for (unsigned i = 0; i < interface->message_count; i++) {
        const struct esi_message *request = interface->messages[i];
        fprintf(to, "    {&%s_%s_name_, ", name, request->name.text);
        if (request->field_count)
            fprintf(to, "%s_%s_fields_", name, request->name.text);
        else
            fputs("NULL", to);
        fprintf(to, ", %u, %s},\n", request->field_count, request->is_call ? "true" : "false");
    }
    fprintf(to,
            "};\n\nint %s_read_call_(es_term term, %s_request *m)\n{\n    return "
            "esi_interface_read(%s_requests_, %u, "
            "true, term, m);\n}\n\n",
            name, name, name, interface->message_count);
    fprintf(to, "int %s_read_cast_(es_term term, %s_request *m)\n{\n", name, name);
    for (unsigned i = 0; i < interface->message_count; i++)
        if (esi_is_first_with(interface, i))
            put_taken(to, interface, i);
    fprintf(to, "    return esi_interface_read(%s_requests_, %u, false, term, m);\n}\n\n", name,
            interface->message_count);
}

static bool has_string(const struct esi_field *fields, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        if (fields[i].type.kind == ESI_TYPE_STRING)
            return true;
    return false;
}

static bool needs_fits(const struct esi_file *file)
{
    for (unsigned i = 0; i < file->contract_count; i++)
        for (unsigned j = 0; j < file->contracts[i]->message_count; j++) {
            const struct esi_message *request = file->contracts[i]->messages[j];
            if (file->contracts[i]->is_interface && (has_string(request->fields, request->field_count) ||
                                                     has_string(request->results, request->result_count)))
                return true;
        }
    return false;
}

static void put_interface(FILE *to, const struct esi_contract *interface)
{
    fprintf(to, "/* ------------------------ interface %s */\n\n", interface->name.text);
    for (unsigned i = 0; i < interface->message_count; i++)
        fprintf(to, "ES_ATOM(%s_%s_name_, \"%s\");\n", interface->name.text,
                interface->messages[i]->name.text, esi_term_name(interface->messages[i]->name.text).text);
    fputc('\n', to);
    for (unsigned i = 0; i < interface->message_count; i++) {
        const struct esi_message *request = interface->messages[i];
        put_table(to, interface, request, request->fields, request->field_count, false);
        if (request->is_call)
            put_call(to, interface, request);
        else
            put_cast(to, interface, request);
    }
    put_readers(to, interface);
}

void esi_emit_interfaces_source(FILE *to, const struct esi_file *file)
{
    bool has_interface = false;
    for (unsigned i = 0; i < file->contract_count; i++)
        has_interface |= file->contracts[i]->is_interface;
    if (!has_interface)
        return;
    if (needs_fits(file))
        fputs("/* A string as a term. One that does not fit ends the process with badarg. */\n"
              "static es_bin es_fits(const char *text, size_t size, const char *function)\n"
              "{\n    size_t length = strlen(text);\n    if (length >= size)\n        "
              "esi_contract_too_long(function, length, size);\n"
              "    return es_bytes(text, length);\n}\n\n",
              to);
    for (unsigned i = 0; i < file->record_count; i++)
        fprintf(to, "ES_ATOM(%s_%s_name_, \"%s\");\n", file->records[i]->prefix, file->records[i]->name.text,
                file->records[i]->name.text);
    for (unsigned i = 0; i < file->base_record_count; i++)
        fprintf(to, "ES_ATOM(%s_%s_name_, \"%s\");\n", file->base_records[i]->prefix,
                file->base_records[i]->name.text, file->base_records[i]->name.text);
    for (unsigned i = 0; i < file->contract_count; i++)
        if (file->contracts[i]->is_interface)
            put_interface(to, file->contracts[i]);
}
