/* contract/compiler/emit/c_source.c - writes the source of a file of contracts: its tables, and the
 * functions, which pass their contract, side and state to the library. */
#include <assert.h>
#include <inttypes.h>
#include "contract/compiler/emit/c_text.h"
#include "contract/compiler/emit/emit.h"

/* ------------------------ tables */

static void put_record_table(FILE *to, const struct esi_record *record)
{
    const char *prefix = record->prefix, *name = record->name.text;
    if (record->has_range) /* its table is in the header */
        return;
    fprintf(to, "static const struct es_struct_field %s_%s_fields_[] = {\n", prefix, name);
    for (unsigned i = 0; i < record->field_count; i++) {
        fprintf(to, "    {ESI_PLACE(%s_%s, %s), ", prefix, name, record->fields[i].name.text);
        esi_c_put_kind(to, &record->fields[i].type);
        fputs(", NULL},\n", to);
    }
    fprintf(to,
            "};\n"
            "static es_atom %s_%s_atom_;\n"
            "static const struct es_struct_descriptor %s_%s_struct_%s = {\n"
            "    \"%s\", sizeof(%s_%s), %u, %s_%s_fields_, &%s_%s_atom_};\n\n",
            prefix, name, prefix, name, record->is_element ? " __attribute__((unused))" : "", name, prefix,
            name, record->field_count, prefix, name, prefix, name);
}

/* Prints the contract, side and state of each endpoint that is an argument. */
static void put_endpoint_types(FILE *to, const struct esi_contract *contract,
                               const struct esi_message *message)
{
    for (unsigned i = 0; i < message->field_count; i++) {
        const struct esi_type *type = &message->fields[i].type;
        if (type->kind == ESI_TYPE_ENDPOINT)
            fprintf(to,
                    "static const struct es_contract_place %s_%s_%s_place_ = {&%s_contract_, ESI_%s, %u};\n",
                    contract->name.text, message->name.text, message->fields[i].name.text,
                    type->contract->name.text, type->side == ESI_SIDE_SERVER ? "SERVER" : "CLIENT",
                    type->state_number);
    }
}

static void put_field_type(FILE *to, const struct esi_contract *contract, const struct esi_message *message,
                           const struct esi_field *field)
{
    if (field->type.kind == ESI_TYPE_RECORD)
        fprintf(to, "&%s_%s_struct_", field->type.record->prefix, field->type.record->name.text);
    else if (field->type.kind == ESI_TYPE_OBJECT)
        fprintf(to, "&%s_has_no_ES_STRUCT", field->type.object->name.text);
    else if (field->type.kind == ESI_TYPE_ENDPOINT)
        fprintf(to, "&%s_%s_%s_place_", contract->name.text, message->name.text, field->name.text);
    else
        fputs("NULL", to);
}

static void put_fields(FILE *to, const struct esi_contract *contract, const struct esi_message *message)
{
    if (message->field_count == 0)
        return;
    put_endpoint_types(to, contract, message);
    fprintf(to, "static const struct es_contract_field %s_%s_fields_[] = {\n", contract->name.text,
            message->name.text);
    for (unsigned i = 0; i < message->field_count; i++) {
        fprintf(to, "    {ESI_PLACE(%s_%s, %s), ", contract->name.text, message->name.text,
                message->fields[i].name.text);
        if (esi_has_range(&message->fields[i].type)) {
            esi_emit_field_type(to, message->fields[i].name.text, &message->fields[i].type);
        } else {
            esi_c_put_kind(to, &message->fields[i].type);
            fputs(", ", to);
            put_field_type(to, contract, message, &message->fields[i]);
        }
        fputs("},\n", to);
    }
    fputs("};\n", to);
}

static bool has_moved(const struct esi_message *message)
{
    for (unsigned i = 0; i < message->field_count; i++) {
        enum esi_type_kind kind = message->fields[i].type.kind;
        if (kind == ESI_TYPE_TERM || kind == ESI_TYPE_MOVED_BYTES || kind == ESI_TYPE_OBJECT ||
            kind == ESI_TYPE_ENDPOINT)
            return true;
    }
    return false;
}

static void put_messages(FILE *to, const struct esi_contract *contract)
{
    const char *name = contract->name.text;
    for (unsigned i = 0; i < contract->message_count; i++)
        put_fields(to, contract, contract->messages[i]);
    fprintf(to, "\nstatic const struct es_contract_message %s_messages_[] = {\n", name);
    for (unsigned i = 0; i < contract->message_count; i++) {
        const struct esi_message *message = contract->messages[i];
        fprintf(to, "    {.name = \"%s\", .level = %u, .sender = %s", message->name.text, message->level,
                message->sender == ESI_SIDE_SERVER ? "ESI_SERVER" : "ESI_CLIENT");
        if (message->is_optional)
            fputs(", .is_optional = true", to);
        if (has_moved(message))
            fputs(", .has_moved = true", to);
        if (message->field_count)
            fprintf(to, ",\n     .fields = %s_%s_fields_, .field_count = %u, .size = sizeof(%s_%s)", name,
                    message->name.text, message->field_count, name, message->name.text);
        fputs("},\n", to);
    }
    fputs("};\n\n", to);
}

static void put_next(FILE *to, uint16_t next)
{
    if (next == ESI_END)
        fputs("ESI_CONTRACT_END", to);
    else
        fprintf(to, "%u", next);
}

static void put_steps(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    const struct esi_side_state *view = &contract->sides[side][state];
    fprintf(to, "static const struct es_contract_step %s_steps_[] = {\n",
            esi_c_state(contract, side, state).text);
    for (unsigned i = 0; i < view->step_count; i++) {
        fprintf(to, "    {.message = %u, .next = ", view->steps[i].message);
        put_next(to, view->steps[i].next);
        fprintf(to, "%s}, /* %s */\n", view->steps[i].is_ignored ? ", .is_ignored = true" : "",
                contract->messages[view->steps[i].message]->name.text);
    }
    fputs("};\n", to);
}

static void put_states(FILE *to, const struct esi_contract *contract, int side)
{
    for (unsigned i = 0; i < contract->state_count; i++)
        put_steps(to, contract, side, i);
    fprintf(to, "static const struct es_contract_state %s_%s_states_[] = {\n", contract->name.text,
            esi_side_names[side]);
    for (unsigned i = 0; i < contract->state_count; i++) {
        const struct esi_side_state *view = &contract->sides[side][i];
        fprintf(to, "    {.name = \"%s\", .steps = %s_steps_, .step_count = %u",
                contract->states[i]->name.text, esi_c_state(contract, side, i).text, view->step_count);
        if (view->has_timeout) {
            fprintf(to,
                    ",\n     .timeout_ms = %" PRId64 ", .timeout_next = ", contract->states[i]->timeout_ms);
            put_next(to, contract->states[i]->timeout_next);
        }
        fputs("},\n", to);
    }
    fputs("};\n\n", to);
}

/* Prints the levels, the oldest first. It recurses once for each base; the limits of a file bound that. */
static void put_levels(FILE *to, const struct esi_contract *contract)
{
    if (contract->base)
        put_levels(to, contract->base);
    fprintf(to, "    {\"%s\", %u, UINT64_C(0x%016" PRIx64 ")},\n", contract->name.text,
            (unsigned)contract->version, contract->hash);
}

static void put_table(FILE *to, const struct esi_contract *contract)
{
    const char *name = contract->name.text;
    put_messages(to, contract);
    put_states(to, contract, ESI_SIDE_CLIENT);
    put_states(to, contract, ESI_SIDE_SERVER);
    fprintf(to, "static const struct es_contract_level %s_levels_[] = {\n", name);
    put_levels(to, contract);
    fprintf(to,
            "};\n\n"
            "const struct es_contract %s_contract_ = {\n"
            "    .name = \"%s\",\n"
            "    .messages = %s_messages_,\n"
            "    .states = {%s_client_states_, %s_server_states_},\n"
            "    .levels = %s_levels_,\n"
            "    .message_count = %u,\n"
            "    .state_count = {%u, %u},\n"
            "    .level_count = %u,\n"
            "    .room = {%u, %u},\n"
            "    .size = {sizeof(%s_to_client), sizeof(%s_to_server)},\n"
            "};\n\n",
            name, name, name, name, name, name, contract->message_count, contract->state_count,
            contract->state_count, contract->level + 1, (unsigned)contract->capacity[ESI_SIDE_CLIENT],
            (unsigned)contract->capacity[ESI_SIDE_SERVER], name, name);
}

/* ------------------------ functions */

/* The library fills in the number of the message. */
static void put_message_variable(FILE *to, const struct esi_contract *contract,
                                 const struct esi_message *message)
{
    bool has_value = false;
    fprintf(to, "\n{\n    %s_to_%s es_m = {", contract->name.text, esi_side_names[!message->sender]);
    for (unsigned i = 0; i < message->field_count; i++)
        if (message->fields[i].type.count == 0) {
            const char *field = message->fields[i].name.text;
            if (has_value)
                fprintf(to, ", .%s = %s", field, field);
            else
                fprintf(to, ".%s = {.%s = %s", message->name.text, field, field);
            has_value = true;
        }
    fputs(has_value ? "}};\n" : "0};\n", to);
}

static void put_send_function(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                              unsigned number)
{
    const struct esi_side_step *step = &contract->sides[side][state].steps[number];
    const struct esi_message *message = contract->messages[step->message];
    const char *name = message->name.text;
    bool may_be_refused = esi_may_be_refused(contract, step);
    if (may_be_refused && esi_moves_pointer(message))
        fprintf(
            to,
            "bool %s_may_%s_(const void *taken)\n{\n    return esi_talk_knows(taken, &%s_place_, %u);\n}\n\n",
            esi_c_state(contract, side, state).text, name, esi_c_state(contract, side, state).text, number);
    else if (!may_be_refused) /* the name may be a macro, too */
        fprintf(to, "#undef %s_send_%s\n", esi_c_state(contract, side, state).text, name);
    if (may_be_refused)
        esi_c_try_head(to, contract, side, state, step);
    else
        esi_c_send_head(to, contract, side, state, step);
    put_message_variable(to, contract, message);
    if (may_be_refused)
        fprintf(to,
                "    *es_next = es_taken;\n    if (!esi_talk_knows(es_taken, &%s_place_, %u))\n        "
                "return 0;\n",
                esi_c_state(contract, side, state).text, number);
    bool has_range = false;
    for (unsigned i = 0; i < message->field_count; i++) {
        const char *field = message->fields[i].name.text;
        has_range |= esi_has_range(&message->fields[i].type);
        if (message->fields[i].type.kind == ESI_TYPE_STRING)
            fprintf(to, "    es_put_string(es_m.%s.%s, sizeof es_m.%s.%s, %s, \"%s: '%s' of %s\");\n", name,
                    field, name, field, field, contract->name.text, field, name);
        else if (message->fields[i].type.count)
            fprintf(to, "    memcpy(es_m.%s.%s, %s, sizeof es_m.%s.%s);\n", name, field, field, name, field);
    }
    if (has_range)
        fprintf(to, "    esi_contract_check_ranges(&%s_contract_, %u, &es_m);\n", contract->name.text,
                step->message);
    fprintf(to,
            "    %s"
            "esi_talk_send(%s, &%s_place_, %u, &es_m);\n%s}\n\n",
            may_be_refused          ? "*es_next = "
            : step->next == ESI_END ? "(void)"
                                    : "return ",
            may_be_refused ? "es_taken" : esi_c_state_parameter(message),
            esi_c_state(contract, side, state).text, number, may_be_refused ? "    return 1;\n" : "");
}

static void put_receive_functions(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    const char *name = contract->name.text, *side_name = esi_side_names[side];
    fprintf(to,
            "unsigned %s_recv_(void *taken, %s_to_%s *m, void **next, int64_t timeout_ms)\n"
            "{\n    return esi_talk_recv(taken, &%s_place_, m, next, timeout_ms);\n}\n\n",
            here.text, name, side_name, here.text);
    esi_c_dispatch_head(to, contract, side, state);
    fprintf(to,
            "\n{\n    %s_to_%s m;\n    void *next = NULL;\n"
            "    switch (esi_talk_recv(s, &%s_place_, &m, &next, ES_INFINITY)) {\n",
            name, side_name, here.text);
    for (unsigned i = 0; i < view->step_count; i++) {
        const char *message = contract->messages[view->steps[i].message]->name.text;
        if (esi_is_handled(&view->steps[i]))
            fprintf(to, "    case %u:\n        on_%s(self, %s&m.%s);\n        break;\n", i, message,
                    view->steps[i].next == ESI_END ? "" : "next, ", message);
    }
    if (view->has_timeout)
        fprintf(to, "    case ESI_TALK_TIMEOUT:\n        on_TIMEOUT(self, %s%" PRId64 ");\n        break;\n",
                contract->states[state]->timeout_next == ESI_END ? "" : "next, ",
                contract->states[state]->timeout_ms);
    fputs("    default:\n        on_PEER_GONE(self);\n        break;\n    }\n}\n\n", to);
}

static void put_conversions(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    const struct esi_c_name here = esi_c_state(contract, side, state),
                            base = esi_c_state(contract->base, side, state);
    const char *name = contract->base->name.text;
    fprintf(to, "%s *%s_as_%s(%s *s)\n{\n    return esi_given(s);\n}\n\n", base.text, here.text, name,
            here.text);
    fprintf(to, "%s *%s_from_%s(%s *s)\n{\n    return esi_talk_narrow(s, &%s_contract_);\n}\n\n", here.text,
            here.text, name, base.text, contract->name.text);
}

static void put_start(FILE *to, const struct esi_contract *contract, unsigned state)
{
    fprintf(to,
            "void (%s_new_%s)(%s **client, %s **server)\n{\n    void *ends[2];\n"
            "    esi_talk_new_in(&%s_contract_, %u, &ends[ESI_CLIENT], &ends[ESI_SERVER]);\n"
            "    *client = ends[ESI_CLIENT];\n    *server = ends[ESI_SERVER];\n}\n\n",
            contract->name.text, contract->states[state]->name.text,
            esi_c_state(contract, ESI_SIDE_CLIENT, state).text,
            esi_c_state(contract, ESI_SIDE_SERVER, state).text, contract->name.text, state);
}

static void put_state_functions(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    bool has_take = view->may_receive;
    if (view->step_count)
        fprintf(to, "static const struct es_contract_place %s_place_ = {&%s_contract_, ESI_%s, %u};\n\n",
                here.text, contract->name.text, side == ESI_SIDE_SERVER ? "SERVER" : "CLIENT", state);
    for (unsigned i = 0; i < view->step_count; i++) {
        const struct esi_message *message = contract->messages[view->steps[i].message];
        if (!view->steps[i].is_sent)
            continue;
        put_send_function(to, contract, side, state, i);
        has_take |= esi_may_be_refused(contract, &view->steps[i]);
        if (message->is_optional)
            fprintf(to,
                    "bool %s_knows_%s(const %s *s)\n{\n    return esi_talk_knows(s, &%s_place_, %u);\n}\n\n",
                    here.text, message->name.text, here.text, here.text, i);
    }
    if (esi_may_wait_to_send(contract, side, state))
        fprintf(to, "bool %s_is_peer_gone(const %s *s)\n{\n    return esi_talk_is_peer_gone(s);\n}\n\n",
                here.text, here.text);
    if (view->fits_base)
        put_conversions(to, contract, side, state);
    if (has_take)
        fprintf(to, "void *%s_take_(%s *s)\n{\n    return s;\n}\n\n", here.text, here.text);
    if (view->may_receive)
        put_receive_functions(to, contract, side, state);
    fprintf(to,
            "void %s_close(%s *s)\n{\n    esi_talk_close(s);\n}\n\n"
            "%s *%s_next_(void *next)\n{\n    return next;\n}\n\n",
            here.text, here.text, here.text, here.text);
}

static void put_contract(FILE *to, const struct esi_contract *contract)
{
    const char *name = contract->name.text;
    fprintf(to, "/* ------------------------ contract %s */\n\n", name);
    put_table(to, contract);
    fprintf(to,
            "void (%s_new)(%s **client, %s **server)\n"
            "{\n    void *ends[2];\n    esi_talk_new(&%s_contract_, &ends[ESI_CLIENT], &ends[ESI_SERVER]);\n"
            "    *client = ends[ESI_CLIENT];\n    *server = ends[ESI_SERVER];\n}\n\n",
            name, esi_c_state(contract, ESI_SIDE_CLIENT, 0).text,
            esi_c_state(contract, ESI_SIDE_SERVER, 0).text, name);
    for (unsigned i = 0; i < contract->state_count; i++)
        if (contract->states[i]->is_start)
            put_start(to, contract, i);
    fprintf(to,
            "bool %s_is_requested(es_term request)\n{\n    return esi_talk_is_requested(&%s_contract_, "
            "request);\n}\n\n",
            name, name);
    fprintf(to, "#undef %s_connect\n#undef %s_accept\n", name, name);
    fprintf(to,
            "%s *%s_connect(es_term to, int64_t timeout_ms)\n"
            "{\n    return esi_talk_connect(&%s_contract_, to, timeout_ms);\n}\n\n",
            esi_c_state(contract, ESI_SIDE_CLIENT, 0).text, name, name);
    fprintf(to,
            "%s *%s_accept(es_term from, es_term request)\n"
            "{\n    return esi_talk_accept(&%s_contract_, from, request);\n}\n\n",
            esi_c_state(contract, ESI_SIDE_SERVER, 0).text, name, name);
    for (int side = 0; side < 2; side++)
        for (unsigned i = 0; i < contract->state_count; i++)
            put_state_functions(to, contract, side, i);
}

/* Does a message of a contract have a value of this kind? */
static bool has_kind(const struct esi_file *file, enum esi_type_kind kind)
{
    for (unsigned i = 0; i < file->contract_count; i++)
        for (unsigned j = 0; j < file->contracts[i]->message_count; j++) {
            const struct esi_message *message = file->contracts[i]->messages[j];
            for (unsigned k = 0; k < message->field_count && !file->contracts[i]->is_interface; k++)
                if (message->fields[k].type.kind == kind)
                    return true;
        }
    return false;
}

void esi_emit_source(FILE *to, const struct esi_file *file, const char *stem)
{
    assert(!file->is_broken);
    fprintf(to,
            "/* %s.c - what %s.contract says, for C.\n"
            " *\n"
            " * Written by: engset contract %s.contract\n"
            " * Change that file, not this one. */\n"
            "#undef ES_STRICT_CONTRACTS\n"
            "#include <string.h>\n"
            "#include <engset/atoms.h>\n"
            "#include <engset/process.h>\n"
            "#include \"%s.h\"\n\n",
            stem, stem, stem, stem);
    if (has_kind(file, ESI_TYPE_STRING))
        fputs("/* Copies an argument. One that does not fit ends the process with badarg. */\n"
              "static void es_put_string(char *to, size_t size, const char *from, const char *argument)\n"
              "{\n    size_t length = strlen(from);\n    if (length >= size)\n        "
              "esi_contract_too_long(argument, length, size);\n"
              "    memcpy(to, from, length + 1);\n}\n\n",
              to);
    for (unsigned i = 0; i < file->record_count; i++)
        put_record_table(to, file->records[i]);
    for (unsigned i = 0; i < file->base_record_count; i++)
        put_record_table(to, file->base_records[i]);
    esi_emit_interfaces_source(to, file);
    for (unsigned i = 0; i < file->contract_count; i++)
        if (!file->contracts[i]->is_interface)
            put_contract(to, file->contracts[i]);
}
