/* contract/compiler/emit/c_text.c - parts of C that the header and the source of a contract share. */
#include <assert.h>
#include <ctype.h>
#include <string.h>
#include "contract/compiler/emit/c_text.h"

enum { LINE = 110 };

const char *const esi_side_names[2] = {"client", "server"};

struct esi_c_name esi_c_state(const struct esi_contract *contract, int side, unsigned state)
{
    assert(state < contract->state_count);
    struct esi_c_name c;
    snprintf(c.text, sizeof c.text, "%s_%s_%s", contract->name.text, esi_side_names[side],
             contract->states[state]->name.text);
    return c;
}

struct esi_c_name esi_c_type(const struct esi_type *type)
{
    struct esi_c_name c;
    const char *plain = type->kind == ESI_TYPE_PLAIN    ? type->plain->c_name
                        : type->kind == ESI_TYPE_STRING ? "char"
                        : type->kind == ESI_TYPE_BYTES  ? "uint8_t"
                        : type->kind == ESI_TYPE_OBJECT ? type->object->name.text
                                                        : "es_term";
    if (type->kind == ESI_TYPE_ENDPOINT)
        return esi_c_state(type->contract, type->side, type->state_number);
    if (type->kind == ESI_TYPE_RECORD)
        snprintf(c.text, sizeof c.text, "%s_%s", type->record->prefix, type->record->name.text);
    else if (type->kind == ESI_TYPE_ENUM)
        snprintf(c.text, sizeof c.text, "%s_%s", type->enumeration->prefix, type->name.text);
    else
        snprintf(c.text, sizeof c.text, "%s", type->kind == ESI_TYPE_BOUNDED ? type->c_name : plain);
    return c;
}

bool esi_is_moved_pointer(const struct esi_type *type)
{
    return type->kind == ESI_TYPE_OBJECT || type->kind == ESI_TYPE_ENDPOINT;
}

struct esi_c_name esi_term_name(const char *name)
{
    assert(strlen(name) < ESI_NAME_BYTES);
    struct esi_c_name c = {""};
    size_t length = 0;
    for (size_t i = 0; name[i]; i++) {
        bool begins_word = i > 0 && isupper((unsigned char)name[i]) && name[i - 1] != '_' &&
                           (!isupper((unsigned char)name[i - 1]) || islower((unsigned char)name[i + 1]));
        if (begins_word)
            c.text[length++] = '_';
        c.text[length++] = (char)tolower((unsigned char)name[i]);
    }
    return c;
}

void esi_c_put_field(FILE *to, const char *indent, const struct esi_field *field)
{
    fprintf(to, "%s%s %s%s", indent, esi_c_type(&field->type).text,
            esi_is_moved_pointer(&field->type) ? "*" : "", field->name.text);
    if (field->type.count)
        fprintf(to, "[%u]", (unsigned)field->type.count);
    fputs(";\n", to);
}

void esi_c_put_kind(FILE *to, const struct esi_type *type)
{
    assert(type->kind <= ESI_TYPE_ENDPOINT);
    static const char *const kinds[] = {
        [ESI_TYPE_STRING] = "CHAR",       [ESI_TYPE_BYTES] = "U8",      [ESI_TYPE_TERM] = "TERM",
        [ESI_TYPE_MOVED_BYTES] = "BYTES", [ESI_TYPE_RECORD] = "STRUCT", [ESI_TYPE_OBJECT] = "OBJECT",
        [ESI_TYPE_ENDPOINT] = "ENDPOINT"};
    fprintf(to, "ESI_FIELD_%s%s", type->kind == ESI_TYPE_PLAIN ? type->plain->kind : kinds[type->kind],
            type->count && type->kind != ESI_TYPE_RECORD ? " + ESI_FIELD_ARRAY" : "");
}

bool esi_moves_pointer(const struct esi_message *message)
{
    for (unsigned i = 0; i < message->field_count; i++)
        if (esi_is_moved_pointer(&message->fields[i].type))
            return true;
    return false;
}

bool esi_may_wait_to_send(const struct esi_contract *contract, int side, unsigned state)
{
    return contract->bound[!side] && contract->sides[side][state].may_send;
}

bool esi_is_handled(const struct esi_side_step *step)
{
    return !step->is_sent && !step->is_ignored;
}

const char *esi_c_state_parameter(const struct esi_message *message)
{
    for (unsigned i = 0; i < message->field_count; i++)
        if (strcmp(message->fields[i].name.text, "s") == 0)
            return "es_s";
    return "s";
}

/* Returns the column after the parameter. */
static int put_parameter(FILE *to, const struct esi_field *field, int column)
{
    const struct esi_type *type = &field->type;
    char text[5 * ESI_NAME_BYTES];
    int length;
    if (type->kind == ESI_TYPE_STRING)
        length = snprintf(text, sizeof text, "const char *%s", field->name.text);
    else if (type->count)
        length = snprintf(text, sizeof text, "const %s %s[static %u]", esi_c_type(type).text,
                          field->name.text, (unsigned)type->count);
    else
        length = snprintf(text, sizeof text, "%s %s%s", esi_c_type(type).text,
                          esi_is_moved_pointer(type) ? "*" : "", field->name.text);
    if (column + length + 4 > LINE) {
        fprintf(to, ",\n        %s", text);
        return 8 + length;
    }
    fprintf(to, ", %s", text);
    return column + 2 + length;
}

void esi_c_send_head(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                     const struct esi_side_step *step)
{
    const struct esi_message *message = contract->messages[step->message];
    struct esi_c_name here = esi_c_state(contract, side, state);
    int column = step->next == ESI_END ? fprintf(to, "void ")
                                       : fprintf(to, "%s *", esi_c_state(contract, side, step->next).text);
    column += fprintf(to, "%s_send_%s(%s *%s", here.text, message->name.text, here.text,
                      esi_c_state_parameter(message));
    for (unsigned i = 0; i < message->field_count; i++)
        column = put_parameter(to, &message->fields[i], column);
    fputc(')', to);
}

void esi_c_try_head(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                    const struct esi_side_step *step)
{
    const struct esi_message *message = contract->messages[step->message];
    int column = fprintf(to, "unsigned %s_try_%s_(void *es_taken, void **es_next",
                         esi_c_state(contract, side, state).text, message->name.text);
    for (unsigned i = 0; i < message->field_count; i++)
        column = put_parameter(to, &message->fields[i], column);
    fputc(')', to);
}

bool esi_may_be_refused(const struct esi_contract *contract, const struct esi_side_step *step)
{
    const struct esi_message *message = contract->messages[step->message];
    return step->is_sent && !message->is_optional && message->level > 0;
}

void esi_c_dispatch_head(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    fprintf(to, "void %s_dispatch(%s *s, void *self", here.text, here.text);
    for (unsigned i = 0; i < view->step_count; i++)
        if (esi_is_handled(&view->steps[i])) {
            const char *name = contract->messages[view->steps[i].message]->name.text;
            fprintf(to, ",\n        %s_on_%s *on_%s", here.text, name, name);
        }
    fprintf(to, ",\n        %s_on_PEER_GONE *on_PEER_GONE", here.text);
    if (view->has_timeout)
        fprintf(to, ",\n        %s_on_TIMEOUT *on_TIMEOUT", here.text);
    fputc(')', to);
}

bool esi_c_has_strict_name(const struct esi_message *message)
{
    return message->field_count > 0 && *message->name.text >= 'A' && *message->name.text <= 'Z';
}

void esi_c_put_member(FILE *to, const struct esi_message *message)
{
    fputs(message->name.text, to);
    if (esi_c_has_strict_name(message))
        fprintf(to, ", es_fields_of_%s[1]", message->name.text);
    fputs(";\n", to);
}
