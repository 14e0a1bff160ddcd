/* contract/compiler/resolve.c - resolves the names in a file of contracts. */
#include <assert.h>
#include <string.h>
#include "contract/compiler/spelling.h"
#include "contract/compiler/hash.h"
#include "contract/compiler/check_interface.h"
#include "contract/compiler/resolve.h"

enum { FIELDS_MAX = 32, DECLARED_MAX = 1000, MESSAGE_MAX = 16384 };

struct resolver {
    struct esi_file *file;
    struct esi_arena *arena;
    struct esi_diagnostics *report;
    const char **unknown; /* each is reported once */
    unsigned unknown_count;
};

static bool is_same(const struct esi_word *a, const struct esi_word *b)
{
    return strcmp(a->text, b->text) == 0;
}

/* Reports that no `what` has this name, with the known name that is near it, or else with `hint`. */
static void report_unknown(struct resolver *r, const struct esi_word *word, const char *what,
                           const char *near, const char *hint)
{
    for (unsigned i = 0; i < r->unknown_count; i++)
        if (strcmp(r->unknown[i], word->text) == 0)
            return;
    *ESI_ADD(r->arena, r->unknown, r->unknown_count) = word->text;
    if (near)
        esi_diagnose(r->report, word, "unknown %s '%s': did you mean '%s'?", what, word->text, near);
    else
        esi_diagnose(r->report, word, "unknown %s '%s'%s", what, word->text, hint);
}

static void suggest_if_near(const char **near, const struct esi_word *word, const struct esi_word *known)
{
    if (!*near && esi_spelling_is_near(word->text, known->text))
        *near = known->text;
}

/* No more errors are printed past the limit, so the pass can stop. */
static bool has_too_many_errors(const struct resolver *r)
{
    return r->report->errors > ESI_ERRORS_MAX;
}

static void report_duplicate(struct resolver *r, const struct esi_word *word, const struct esi_word *first)
{
    if (word->source == first->source)
        esi_diagnose(r->report, word, "'%s' is declared twice, first in line %u", word->text,
                     esi_line_of(first));
    else
        esi_diagnose(r->report, word, "'%s' is already declared in %s", word->text, first->source->path);
}

/* ------------------------ names that C does not allow */

static const char reserved[] =
    " auto break case char const continue default do double else enum extern float for goto if inline int "
    "long "
    "register restrict return short signed sizeof static struct switch typedef union unsigned void volatile "
    "while asm typeof bool true false NULL errno stdin stdout stderr assert offsetof linux unix i386 alignas "
    "EOF BUFSIZ alignof static_assert thread_local nullptr constexpr typeof_unqual complex signals I ";

static bool is_reserved(const char *name)
{
    char wanted[ESI_NAME_BYTES + 2];
    snprintf(wanted, sizeof wanted, " %s ", name);
    return strstr(reserved, wanted) != NULL;
}

/* Checks a name that becomes a part of longer names in C. */
static void check_part(struct resolver *r, const struct esi_word *name)
{
    size_t length = strlen(name->text);
    if (name->text[0] == '_' || name->text[length - 1] == '_')
        esi_diagnose(r->report, name, "'%s': a name must not begin or end with '_'", name->text);
}

/* Checks a name that becomes a C identifier unchanged. */
static void check_c_name(struct resolver *r, const struct esi_word *name)
{
    if (is_reserved(name->text))
        esi_diagnose(r->report, name, "'%s' is reserved in C: choose another name", name->text);
    else if (strncmp(name->text, "es_", 3) == 0 || strncmp(name->text, "esi_", 4) == 0)
        esi_diagnose(r->report, name, "'%s': names that begin with es_ or esi_ are reserved", name->text);
    else
        check_part(r, name);
}

/* ------------------------ types */

static struct esi_record *find_record(const struct esi_file *file, const struct esi_word *name)
{
    for (unsigned i = 0; i < file->record_count; i++)
        if (is_same(&file->records[i]->name, name))
            return file->records[i];
    return NULL;
}

static struct esi_enum *find_enum(const struct esi_file *file, const struct esi_word *name)
{
    for (unsigned i = 0; i < file->enum_count; i++)
        if (is_same(&file->enums[i]->name, name))
            return file->enums[i];
    return NULL;
}

/* Searches the contracts of the file itself, then those of the files that it imports. */
static struct esi_contract *find_contract(const struct esi_file *file, const struct esi_word *name)
{
    for (unsigned i = 0; i < file->contract_count; i++)
        if (is_same(&file->contracts[i]->name, name))
            return file->contracts[i];
    for (unsigned i = 0; i < file->import_count; i++)
        for (unsigned j = 0; j < file->imports[i].file->contract_count; j++)
            if (is_same(&file->imports[i].file->contracts[j]->name, name))
                return file->imports[i].file->contracts[j];
    return NULL;
}

static void report_unknown_contract(struct resolver *r, const struct esi_word *name)
{
    const char *near = NULL;
    for (unsigned i = 0; i < r->file->contract_count; i++)
        suggest_if_near(&near, name, &r->file->contracts[i]->name);
    for (unsigned i = 0; i < r->file->import_count; i++)
        for (unsigned j = 0; j < r->file->imports[i].file->contract_count; j++)
            suggest_if_near(&near, name, &r->file->imports[i].file->contracts[j]->name);
    report_unknown(r, name, "contract", near, ": if it is in another file, write import \"FILE\";");
}

static void find_record_type(struct resolver *r, struct esi_type *type)
{
    static const char *const types[] = {"u8",  "u16", "u32",  "u64",  "i8",  "i16",    "i32",   "i64",
                                        "f32", "f64", "bool", "atom", "pid", "string", "bytes", "term"};
    static const char *const others[][2] = {
        {"int", "i32"},    {"int32_t", "i32"},  {"uint32_t", "u32"}, {"long", "i64"},    {"int64_t", "i64"},
        {"char", "i8"},    {"uint8_t", "u8"},   {"uint16_t", "u16"}, {"short", "i16"},   {"double", "f64"},
        {"float", "f32"},  {"uint64_t", "u64"}, {"unsigned", "u32"}, {"int16_t", "i16"}, {"int8_t", "i8"},
        {"es_pid", "pid"}, {"es_atom", "atom"}, {"es_term", "term"}, {"size_t", "u64"}};
    const char *near = NULL;
    type->record = find_record(r->file, &type->name);
    if (type->record) {
        type->record->is_used = true;
        return;
    }
    type->enumeration = find_enum(r->file, &type->name);
    if (type->enumeration) {
        type->kind = ESI_TYPE_ENUM;
        type->enumeration->is_used = true;
        return;
    }
    for (unsigned i = 0; i < r->file->enum_count; i++)
        suggest_if_near(&near, &type->name, &r->file->enums[i]->name);
    for (unsigned i = 0; i < sizeof others / sizeof others[0]; i++)
        if (strcmp(others[i][0], type->name.text) == 0)
            near = others[i][1];
    for (unsigned i = 0; i < r->file->record_count; i++)
        suggest_if_near(&near, &type->name, &r->file->records[i]->name);
    for (unsigned i = 0; !near && i < sizeof types / sizeof types[0]; i++)
        if (esi_spelling_is_near(type->name.text, types[i]))
            near = types[i];
    report_unknown(r, &type->name, "type", near, ": declare it with struct NAME { ... }");
}

static void find_object(struct resolver *r, struct esi_type *type)
{
    const char *near = NULL;
    for (unsigned i = 0; i < r->file->object_count; i++) {
        suggest_if_near(&near, &type->name, &r->file->objects[i]->name);
        if (is_same(&r->file->objects[i]->name, &type->name)) {
            type->object = r->file->objects[i];
            type->object->is_used = true;
            return;
        }
    }
    report_unknown(r, &type->name, "object", near, ": declare it with object NAME from \"HEADER\";");
}

/* Runs when the states of all contracts are known. */
static void find_endpoint(struct resolver *r, struct esi_type *type)
{
    const char *near = NULL;
    type->contract = find_contract(r->file, &type->name);
    if (!type->contract) {
        report_unknown_contract(r, &type->name);
        return;
    }
    for (unsigned i = 0; i < type->contract->state_count; i++) {
        suggest_if_near(&near, &type->state, &type->contract->states[i]->name);
        if (is_same(&type->contract->states[i]->name, &type->state)) {
            type->state_number = (uint16_t)i;
            type->contract->states[i]->is_moved = true;
            return;
        }
    }
    report_unknown(r, &type->state, "state", near, "");
}

static void check_fields(struct resolver *r, const struct esi_field *fields, unsigned count, bool is_record)
{
    if (count > FIELDS_MAX) {
        esi_diagnose(r->report, &fields[FIELDS_MAX].name, "%u values: %d are allowed", count, FIELDS_MAX);
        return;
    }
    for (unsigned i = 0; i < count; i++) {
        const struct esi_type *type = fields[i].type.element ? fields[i].type.element : &fields[i].type;
        check_c_name(r, &fields[i].name);
        for (unsigned j = 0; j < i && type->kind == ESI_TYPE_OBJECT; j++)
            if (is_same(&fields[j].name, &type->name))
                esi_diagnose(r->report, &fields[j].name,
                             "'%s' is also the type of a later argument: choose another name",
                             fields[j].name.text);
        for (unsigned j = 0; j < i; j++)
            if (is_same(&fields[i].name, &fields[j].name)) {
                report_duplicate(r, &fields[i].name, &fields[j].name);
                break;
            }
        if (is_record && type->kind != ESI_TYPE_PLAIN && type->kind != ESI_TYPE_STRING &&
            type->kind != ESI_TYPE_BYTES &&
            !(type->kind == ESI_TYPE_RECORD && find_enum(r->file, &type->name)))
            esi_diagnose(
                r->report, &type->name,
                "a struct has numbers, bool, atom, pid, enums, and arrays of them: use '%s' in a message",
                type->name.text);
    }
}

static const char *prefix_of(const struct esi_file *file)
{
    return file->contract_count ? file->contracts[0]->name.text : "";
}

/* In C entry[..16] is PREFIX_entry_max16, and string[64][..8] is PREFIX_string_64_max8. */
static void find_bounded(struct resolver *r, struct esi_type *type)
{
    char name[3 * ESI_NAME_BYTES], count[16] = "";
    struct esi_type *element = type->element;
    if (element->kind == ESI_TYPE_RECORD)
        find_record_type(r, element);
    if (element->record)
        element->record->is_element = true;
    if (element->count)
        snprintf(count, sizeof count, "_%u", (unsigned)element->count);
    int length = snprintf(name, sizeof name, "%s_%s%s_max%u", prefix_of(r->file), element->name.text, count,
                          (unsigned)type->bound);
    type->c_name = esi_arena_strndup(r->arena, name, (size_t)length);
    for (unsigned i = 0; i < r->file->bounded_count; i++)
        if (strcmp(r->file->bounded[i]->c_name, name) == 0 &&
            is_same(&r->file->bounded[i]->name, &type->name))
            return;
    if (r->file->bounded_count == DECLARED_MAX)
        esi_diagnose(r->report, &type->name, "a file may have at most %d types of bounded arrays",
                     DECLARED_MAX);
    else
        *ESI_ADD(r->arena, r->file->bounded, r->file->bounded_count) = type;
}

static void find_type(struct resolver *r, struct esi_type *type)
{
    if (type->kind == ESI_TYPE_BOUNDED)
        find_bounded(r, type);
    else if (type->kind == ESI_TYPE_RECORD)
        find_record_type(r, type);
    else if (type->kind == ESI_TYPE_OBJECT)
        find_object(r, type);
    else if (type->kind == ESI_TYPE_ENDPOINT)
        find_endpoint(r, type);
}

static void find_types(struct resolver *r, struct esi_contract *contract)
{
    for (unsigned i = 0; i < contract->message_count; i++) {
        struct esi_message *message = contract->messages[i];
        for (unsigned j = 0; message->level == contract->level && j < message->field_count; j++)
            find_type(r, &message->fields[j].type);
        for (unsigned j = 0; message->level == contract->level && j < message->result_count; j++)
            find_type(r, &message->results[j].type);
    }
}

/* ------------------------ messages and states */

static int find_message(const struct esi_contract *contract, unsigned count, const struct esi_word *name)
{
    for (unsigned i = 0; i < count; i++)
        if (is_same(&contract->messages[i]->name, name))
            return (int)i;
    return -1;
}

static int find_state(const struct esi_contract *contract, unsigned count, const struct esi_word *name)
{
    for (unsigned i = 0; i < count; i++)
        if (is_same(&contract->states[i]->name, name))
            return (int)i;
    return -1;
}

static void check_message_name(struct resolver *r, const struct esi_word *name)
{
    static const char *const handlers[] = {"PEER_GONE",     "TIMEOUT", "NOTHING", "SENT",
                                           "NOT_SUPPORTED", "UNKNOWN", "timeout", "race"};
    for (unsigned i = 0; i < sizeof handlers / sizeof handlers[0]; i++)
        if (strcmp(name->text, handlers[i]) == 0) {
            esi_diagnose(r->report, name, "'%s' is reserved: choose another name", name->text);
            return;
        }
    check_c_name(r, name);
}

/* The types of another file's messages are known already, those of this file are not. */
static void add_base_records(struct resolver *r, const struct esi_field *fields, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct esi_record *record = fields[i].type.record;
        bool is_known = !record || record->name.source == &r->file->source;
        for (unsigned j = 0; j < r->file->base_record_count && !is_known; j++)
            is_known = r->file->base_records[j] == record;
        if (!is_known)
            *ESI_ADD(r->arena, r->file->base_records, r->file->base_record_count) = record;
    }
}

/* Puts the messages of the base before those of the contract. */
static void join_messages(struct resolver *r, struct esi_contract *contract)
{
    struct esi_message **declared = contract->messages;
    unsigned declared_count = contract->message_count;
    contract->messages = NULL;
    contract->message_count = 0;
    for (unsigned i = 0; contract->base && i < contract->base->message_count; i++) {
        struct esi_message *message = contract->base->messages[i];
        *ESI_ADD(r->arena, contract->messages, contract->message_count) = message;
        add_base_records(r, message->fields, message->field_count);
        add_base_records(r, message->results, message->result_count);
    }
    for (unsigned i = 0; i < declared_count; i++) {
        int first = find_message(contract, contract->message_count, &declared[i]->name);
        declared[i]->level = contract->level;
        check_message_name(r, &declared[i]->name);
        check_fields(r, declared[i]->fields, declared[i]->field_count, false);
        check_fields(r, declared[i]->results, declared[i]->result_count, false);
        if (first >= 0)
            report_duplicate(r, &declared[i]->name, &contract->messages[first]->name);
        else
            *ESI_ADD(r->arena, contract->messages, contract->message_count) = declared[i];
    }
}

/* Does the base have a chain that begins as this one? */
static bool has_chain(const struct esi_state *state, const struct esi_step *step)
{
    for (unsigned i = 0; step->is_chained && i < state->step_count; i++)
        if (state->steps[i].is_chained && state->steps[i].sender == step->sender &&
            is_same(&state->steps[i].name, &step->name))
            return true;
    return false;
}

/* Adds the steps, races and timeout that a contract declares for a state of its base. */
static void extend_state(struct resolver *r, struct esi_state *state, const struct esi_state *more)
{
    for (unsigned i = 0; i < more->step_count; i++)
        if (!has_chain(state, &more->steps[i]))
            *ESI_ADD(r->arena, state->steps, state->step_count) = more->steps[i];
    for (unsigned i = 0; i < more->race_count; i++)
        *ESI_ADD(r->arena, state->races, state->race_count) = more->races[i];
    if (more->timeout.text && state->timeout.text)
        esi_diagnose(r->report, &more->timeout,
                     "state '%s' already has a timeout, which an extension cannot change", state->name.text);
    else if (more->timeout.text) {
        state->timeout = more->timeout;
        state->timeout_name = more->timeout_name;
        state->timeout_ms = more->timeout_ms;
    }
    state->is_forever |= more->is_forever;
    state->is_start |= more->is_start;
}

/* Copies a state of the base, so that an extension can add steps without changing the base. */
static struct esi_state *copy_state(struct resolver *r, const struct esi_state *from)
{
    struct esi_state *state = esi_arena_alloc(r->arena, sizeof *state);
    *state = *from;
    state->steps = NULL;
    state->races = NULL;
    state->step_count = state->race_count = 0;
    for (unsigned i = 0; i < from->step_count; i++)
        *ESI_ADD(r->arena, state->steps, state->step_count) = from->steps[i];
    for (unsigned i = 0; i < from->race_count; i++)
        *ESI_ADD(r->arena, state->races, state->race_count) = from->races[i];
    return state;
}

static void join_states(struct resolver *r, struct esi_contract *contract)
{
    struct esi_state **declared = contract->states;
    unsigned declared_count = contract->state_count,
             base_count = contract->base ? contract->base->state_count : 0;
    contract->states = NULL;
    contract->state_count = 0;
    for (unsigned i = 0; i < base_count; i++)
        *ESI_ADD(r->arena, contract->states, contract->state_count) =
            copy_state(r, contract->base->states[i]);
    for (unsigned i = 0; i < declared_count; i++) {
        int first = find_state(contract, contract->state_count, &declared[i]->name);
        declared[i]->level = contract->level;
        check_part(r, &declared[i]->name);
        if (strcmp(declared[i]->name.text, "end") == 0)
            esi_diagnose(r->report, &declared[i]->name, "'end' is the end of each conversation, not a state");
        else if (first >= (int)base_count)
            report_duplicate(r, &declared[i]->name, &contract->states[first]->name);
        else if (first >= 0)
            extend_state(r, contract->states[first], declared[i]);
        else
            *ESI_ADD(r->arena, contract->states, contract->state_count) = declared[i];
    }
}

static uint16_t number_of_next(struct resolver *r, const struct esi_contract *contract,
                               const struct esi_word *name)
{
    const char *near = NULL;
    int number = find_state(contract, contract->state_count, name);
    if (strcmp(name->text, "end") == 0)
        return ESI_END;
    for (unsigned i = 0; number < 0 && i < contract->state_count; i++)
        suggest_if_near(&near, name, &contract->states[i]->name);
    if (number < 0)
        report_unknown(r, name, "state", near, ": declare it with state NAME { ... }, or write 'end'");
    return (uint16_t)(number < 0 ? ESI_END : number);
}

/* `sender`: the side that sends the message here, or -1. */
static uint16_t number_of_message(struct resolver *r, const struct esi_contract *contract,
                                  const struct esi_word *name, int sender)
{
    const char *near = NULL;
    int number = find_message(contract, contract->message_count, name);
    if (number < 0) {
        for (unsigned i = 0; i < contract->message_count; i++)
            suggest_if_near(&near, name, &contract->messages[i]->name);
        report_unknown(r, name, "message", near, ": declare it with in or out");
        return 0;
    }
    contract->messages[number]->is_used = true;
    if (sender >= 0 && sender != contract->messages[number]->sender)
        esi_diagnose(r->report, name,
                     sender == ESI_SIDE_CLIENT
                         ? "'%s' is an 'out' message, which the server sends: write %s!"
                         : "'%s' is an 'in' message, which the server receives: write %s?",
                     name->text, name->text);
    return (uint16_t)number;
}

static void find_steps(struct resolver *r, struct esi_contract *contract)
{
    for (unsigned i = 0; i < contract->state_count && !has_too_many_errors(r); i++) {
        struct esi_state *state = contract->states[i];
        for (unsigned j = 0; j < state->step_count && !has_too_many_errors(r); j++) {
            struct esi_step *step = &state->steps[j];
            step->message = number_of_message(r, contract, &step->name, step->sender);
            step->next = number_of_next(r, contract, &step->next_name);
        }
        for (unsigned j = 0; j < state->race_count; j++) {
            struct esi_race *race = &state->races[j];
            for (unsigned k = 0; k < 2; k++)
                (void)number_of_message(r, contract, &race->both[k], race->senders[k]);
            race->winner = number_of_message(r, contract, &race->winner_name, -1);
            race->loser = number_of_message(r, contract, &race->loser_name, -1);
        }
        if (state->timeout.text)
            state->timeout_next = number_of_next(r, contract, &state->timeout_name);
    }
}

static void find_base(struct resolver *r, struct esi_contract *contract)
{
    if (!contract->base_name.text)
        return;
    struct esi_contract *base = find_contract(r->file, &contract->base_name);
    if (!base)
        report_unknown_contract(r, &contract->base_name);
    else if (!base->is_resolved)
        esi_diagnose(r->report, &contract->base_name, "'%s' is extended before it is declared: move it up",
                     base->name.text);
    else if (base->is_interface != contract->is_interface)
        esi_diagnose(r->report, &contract->base_name, "'%s' is %s", base->name.text,
                     base->is_interface ? "an interface" : "a contract");
    else {
        contract->base = base;
        contract->level = base->level + 1;
    }
}

/* The limits include the inherited states and messages. */
static bool is_size_allowed(struct resolver *r, const struct esi_contract *contract)
{
    unsigned states = contract->state_count + (contract->base ? contract->base->state_count : 0);
    unsigned messages = contract->message_count + (contract->base ? contract->base->message_count : 0);
    if (states <= ESI_STATES_MAX && messages <= ESI_MESSAGES_MAX)
        return true;
    esi_diagnose(r->report, &contract->name, "%u states and %u messages: %d of each are allowed", states,
                 messages, ESI_STATES_MAX);
    return false;
}

static void find_in_contract(struct resolver *r, struct esi_contract *contract)
{
    unsigned errors = r->report->errors;
    const struct esi_contract *first = find_contract(r->file, &contract->name);
    check_c_name(r, &contract->name);
    if (strcmp(contract->name.text, "es") == 0 || strcmp(contract->name.text, "esi") == 0)
        esi_diagnose(r->report, &contract->name, "'%s': names that begin with es_ or esi_ are reserved",
                     contract->name.text);
    if (first != contract)
        report_duplicate(r, &contract->name, &first->name);
    find_base(r, contract);
    if (is_size_allowed(r, contract)) {
        join_messages(r, contract);
        join_states(r, contract);
        if (contract->is_interface && contract->message_count == 0)
            esi_diagnose(r->report, &contract->name, "interface '%s' has no call and no cast",
                         contract->name.text);
        if (!contract->is_interface && contract->state_count == 0 && r->report->errors == errors)
            esi_diagnose(r->report, &contract->name, "contract '%s' has no state", contract->name.text);
        if (contract->base || !contract->base_name.text)
            find_steps(r, contract);
    }
    contract->is_resolved = true;
}

/* ------------------------ the file */

static void check_enums(struct resolver *r)
{
    for (unsigned i = 0; i < r->file->enum_count; i++) {
        struct esi_enum *e = r->file->enums[i];
        const struct esi_enum *first = find_enum(r->file, &e->name);
        const struct esi_record *record = find_record(r->file, &e->name);
        e->prefix = prefix_of(r->file);
        e->hash = esi_hash_enum(e);
        check_part(r, &e->name);
        if (record || first != e)
            report_duplicate(r, &e->name, record ? &record->name : &first->name);
        for (unsigned j = 0; j < e->value_count; j++)
            check_part(r, &e->values[j]);
    }
}

static void check_records(struct resolver *r)
{
    for (unsigned i = 0; i < r->file->record_count; i++) {
        struct esi_record *record = r->file->records[i];
        const struct esi_record *first = find_record(r->file, &record->name);
        const unsigned errors = r->report->errors;
        record->prefix = prefix_of(r->file);
        check_part(r, &record->name);
        check_fields(r, record->fields, record->field_count, true);
        for (unsigned j = 0; j < record->field_count && r->report->errors == errors; j++) {
            find_type(r, &record->fields[j].type);
            record->has_range |= esi_has_range(&record->fields[j].type);
        }
        if (first != record)
            report_duplicate(r, &record->name, &first->name);
        if (record->field_count == 0)
            esi_diagnose(r->report, &record->name, "struct '%s' is empty", record->name.text);
    }
}

static bool is_import_used(const struct esi_file *file, const struct esi_file *imported)
{
    for (unsigned i = 0; i < file->contract_count; i++) {
        const struct esi_contract *contract = file->contracts[i];
        if (contract->base && contract->base->name.source == &imported->source)
            return true;
        for (unsigned j = 0; j < contract->message_count; j++)
            for (unsigned k = 0; k < contract->messages[j]->field_count; k++) {
                const struct esi_type *type = &contract->messages[j]->fields[k].type;
                if (type->contract && type->contract->name.source == &imported->source)
                    return true;
            }
    }
    return false;
}

static size_t size_of(const struct esi_type *type)
{
    size_t size = type->kind == ESI_TYPE_PLAIN                                    ? type->plain->size
                  : type->kind == ESI_TYPE_STRING || type->kind == ESI_TYPE_BYTES ? 1
                                                                                  : 8;
    if (type->kind == ESI_TYPE_ENUM)
        size = 4;
    if (type->kind == ESI_TYPE_BOUNDED)
        size = 4 + type->bound * size_of(type->element);
    if (type->kind == ESI_TYPE_RECORD) {
        size = 0;
        for (unsigned i = 0; i < type->record->field_count; i++)
            size += size_of(&type->record->fields[i].type);
    }
    const size_t max = (size_t)1 << 40; /* so that nested arrays do not overflow */
    size *= type->count ? type->count : 1;
    return size < max ? size : max;
}

/* A message is on the stack of its sender, and of its receiver. */
static void check_sizes(struct resolver *r, const struct esi_contract *contract)
{
    for (unsigned i = 0; i < contract->message_count; i++) {
        const struct esi_message *message = contract->messages[i];
        size_t size = 0, answer = 0;
        for (unsigned j = 0; j < message->field_count; j++)
            size += size_of(&message->fields[j].type);
        for (unsigned j = 0; j < message->result_count; j++)
            answer += size_of(&message->results[j].type);
        size = answer > size ? answer : size;
        if (size > MESSAGE_MAX && message->level == contract->level)
            esi_diagnose(r->report, &message->name, "message '%s' has %zu bytes: %d are allowed. Use %s",
                         message->name.text, size, MESSAGE_MAX,
                         contract->is_interface ? "'term'" : "'move bytes' or 'move object'");
    }
}

/* Runs if all names are known. */
static void check_unused(struct resolver *r)
{
    const struct esi_file *file = r->file;
    for (unsigned i = 0; i < file->record_count; i++)
        if (!file->records[i]->is_used)
            esi_diagnose(r->report, &file->records[i]->name, "no message has the struct '%s'",
                         file->records[i]->name.text);
    for (unsigned i = 0; i < file->enum_count; i++)
        if (!file->enums[i]->is_used)
            esi_diagnose(r->report, &file->enums[i]->name, "no message has the enum '%s'",
                         file->enums[i]->name.text);
    for (unsigned i = 0; i < file->object_count; i++)
        if (!file->objects[i]->is_used)
            esi_diagnose(r->report, &file->objects[i]->name, "no message moves the object '%s'",
                         file->objects[i]->name.text);
    for (unsigned i = 0; i < file->contract_count; i++)
        for (unsigned j = 0; j < file->contracts[i]->message_count; j++) {
            const struct esi_message *message = file->contracts[i]->messages[j];
            if (!file->contracts[i]->is_interface && !message->is_used &&
                message->level == file->contracts[i]->level)
                esi_diagnose(r->report, &message->name, "no state has the message '%s'", message->name.text);
        }
    for (unsigned i = 0; i < file->import_count; i++)
        if (!is_import_used(file, file->imports[i].file))
            esi_diagnose(r->report, &file->imports[i].path, "nothing here names a contract of this file");
}

void esi_resolve_names(struct esi_file *file, struct esi_arena *arena, struct esi_diagnostics *report)
{
    struct resolver r = {.file = file, .arena = arena, .report = report};
    unsigned errors = report->errors;
    unsigned max = file->record_count > file->object_count ? file->record_count : file->object_count;
    if (max > DECLARED_MAX || file->enum_count > DECLARED_MAX || file->contract_count > DECLARED_MAX) {
        struct esi_word start = {.text = "", .source = &file->source};
        esi_diagnose(report, &start, "the file has too many declarations: %d of a kind are allowed",
                     DECLARED_MAX);
        return;
    }
    for (unsigned i = 0; i < file->import_count; i++)
        assert(file->imports[i].file);
    check_enums(&r);
    check_records(&r);
    for (unsigned i = 0; i < file->contract_count && !has_too_many_errors(&r); i++)
        find_in_contract(&r, file->contracts[i]);
    for (unsigned i = 0; i < file->contract_count; i++)
        find_types(&r, file->contracts[i]);
    if (report->errors != errors)
        return;
    for (unsigned i = 0; i < file->contract_count; i++) {
        check_sizes(&r, file->contracts[i]);
        if (file->contracts[i]->is_interface)
            esi_check_interface(file->contracts[i], report);
    }
    check_unused(&r);
}
