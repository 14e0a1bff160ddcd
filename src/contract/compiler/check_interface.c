/* contract/compiler/check_interface.c - checks the rules for the calls and casts of an interface.
 *
 * A request is a term, which is written as a literal of the C program: a tuple and a list have at most 32
 * elements there. An object that moves is a message of its own, so its request has no other argument. */
#include <assert.h>
#include <string.h>
#include "contract/compiler/check_interface.h"

enum { ARGUMENTS_MAX = 31, LIST_MAX = 32, VALUES_MAX = 256 };

const struct esi_object *esi_object_of(const struct esi_message *request)
{
    return request->field_count == 1 ? request->fields[0].type.object : NULL;
}

bool esi_is_first_with(const struct esi_contract *interface, unsigned number)
{
    const struct esi_object *object = esi_object_of(interface->messages[number]);
    for (unsigned i = 0; i < number; i++)
        if (esi_object_of(interface->messages[i]) == object)
            return false;
    return object != NULL;
}

static void check_array(const struct esi_type *type, struct esi_diagnostics *report)
{
    bool is_list = type->kind == ESI_TYPE_RECORD ||
                   (type->kind == ESI_TYPE_PLAIN && strcmp(type->plain->name, "u8") != 0);
    if (is_list && type->count > LIST_MAX)
        esi_diagnose(report, &type->name,
                     "an array in an interface may have at most %d values: use 'bytes' or 'term'", LIST_MAX);
}

static void check_value(const struct esi_message *request, const struct esi_field *field,
                        struct esi_diagnostics *report)
{
    const struct esi_type *type = &field->type;
    check_array(type, report);
    if (esi_has_range(type))
        esi_diagnose(
            report, &type->name,
            "only contracts have enums and bounded arrays: in an interface use 'atom', and 'term' for "
            "a list");
    if (type->kind == ESI_TYPE_RECORD) {
        if (type->record->field_count > ARGUMENTS_MAX)
            esi_diagnose(report, &type->name, "a struct in an interface may have at most %d fields",
                         ARGUMENTS_MAX);
        for (unsigned i = 0; i < type->record->field_count; i++)
            check_array(&type->record->fields[i].type, report);
    }
    if (type->kind == ESI_TYPE_MOVED_BYTES || type->kind == ESI_TYPE_ENDPOINT)
        esi_diagnose(report, &type->name,
                     "an interface can move only objects: use 'term' for bytes, and a contract for the ends "
                     "of conversations");
    else if (type->kind == ESI_TYPE_OBJECT && request->is_call)
        esi_diagnose(report, &type->name, "a call copies what is sent: use a cast to move an object");
    else if (type->kind == ESI_TYPE_OBJECT && request->field_count > 1)
        esi_diagnose(report, &type->name,
                     "a moved object must be the only argument: put the other arguments into its struct");
}

/* How many values the literal of the fields has. gcc needs about 5 ms for each. */
static unsigned values_of(const struct esi_field *fields, unsigned count)
{
    unsigned values = 0;
    for (unsigned i = 0; i < count; i++) {
        const struct esi_type *type = &fields[i].type;
        bool is_list = type->kind == ESI_TYPE_RECORD ||
                       (type->kind == ESI_TYPE_PLAIN && strcmp(type->plain->name, "u8") != 0);
        unsigned each =
            type->kind == ESI_TYPE_RECORD ? values_of(type->record->fields, type->record->field_count) : 1;
        values += each * (is_list && type->count ? type->count : 1);
    }
    return values;
}

/* Reports a name that a fixed parameter of the C function has, or that is both an argument and a result. */
static void check_parameters(const struct esi_message *request, struct esi_diagnostics *report)
{
    for (unsigned i = 0; i < request->field_count + request->result_count; i++) {
        const struct esi_word *name = i < request->field_count
                                          ? &request->fields[i].name
                                          : &request->results[i - request->field_count].name;
        if (strcmp(name->text, "to") == 0 || strcmp(name->text, "from") == 0 ||
            strcmp(name->text, "timeout_ms") == 0)
            esi_diagnose(report, name, "'%s' is a parameter of each request: choose another name",
                         name->text);
        for (unsigned j = 0; i >= request->field_count && j < request->field_count; j++)
            if (strcmp(name->text, request->fields[j].name.text) == 0)
                esi_diagnose(report, name, "'%s' is an argument and a result: choose another name",
                             name->text);
    }
}

/* Two casts that move the same object need a tag field that distinguishes them. */
static void check_object(const struct esi_contract *interface, unsigned number,
                         struct esi_diagnostics *report)
{
    const struct esi_message *request = interface->messages[number];
    const struct esi_object *object = esi_object_of(request);
    for (unsigned i = 0; object && !object->tag.text && i < number; i++)
        if (esi_object_of(interface->messages[i]) == object) {
            esi_diagnose(
                report, &request->name,
                "'%s' and '%s' move the same object, and the server could not tell which it is: name a "
                "uint32_t of the struct for that, with object %s from \"%s\" tag FIELD;",
                request->name.text, interface->messages[i]->name.text, object->name.text,
                object->header.text);
            return;
        }
}

void esi_check_interface(const struct esi_contract *interface, struct esi_diagnostics *report)
{
    assert(interface->is_interface);
    assert(interface->is_resolved);
    for (unsigned i = 0; i < interface->message_count; i++) {
        const struct esi_message *request = interface->messages[i];
        if (request->level == interface->level) {
            if (request->field_count > ARGUMENTS_MAX || request->result_count > ARGUMENTS_MAX)
                esi_diagnose(report, &request->name, "a request may have at most %d arguments and results",
                             ARGUMENTS_MAX);
            if (values_of(request->fields, request->field_count) > VALUES_MAX ||
                values_of(request->results, request->result_count) > VALUES_MAX)
                esi_diagnose(report, &request->name,
                             "a request may have at most %d values, with those in its arrays and structs: "
                             "use 'bytes' or 'term'",
                             VALUES_MAX);
            for (unsigned j = 0; j < request->field_count; j++)
                check_value(request, &request->fields[j], report);
            for (unsigned j = 0; j < request->result_count; j++)
                check_value(request, &request->results[j], report);
            check_parameters(request, report);
        }
        check_object(interface, i, report);
    }
}
