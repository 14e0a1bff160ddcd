/* contract/compiler/resolve.c - finds what the words of a file of contracts name. */
#include <string.h>
#include "contract/compiler/spelling.h"
#include "contract/compiler/hash.h"
#include "contract/compiler/interface.h"
#include "contract/compiler/resolve.h"

enum { FIELDS_MOST = 32, DECLARED_MOST = 1000, MESSAGE_MOST = 16384 };

struct finder {
    struct esi_file *file;
    struct esi_memory *memory;
    struct esi_report *report;
    const char **unknown; /* each is reported once */
    unsigned unknown_count;
};

static bool is_same(const struct esi_word *a, const struct esi_word *b)
{
    return strcmp(a->text, b->text) == 0;
}

/* Reports that no `what` has this name, with the known name that is near it, or else with `hint`. */
static void report_unknown(struct finder *f, const struct esi_word *word, const char *what, const char *near,
                           const char *hint)
{
    for (unsigned i = 0; i < f->unknown_count; i++)
        if (strcmp(f->unknown[i], word->text) == 0)
            return;
    *ESI_ADD(f->memory, f->unknown, f->unknown_count) = word->text;
    if (near)
        esi_report(f->report, word, "unknown %s '%s': did you mean '%s'?", what, word->text, near);
    else
        esi_report(f->report, word, "unknown %s '%s'%s", what, word->text, hint);
}

static void see_if_near(const char **near, const struct esi_word *word, const struct esi_word *known)
{
    if (!*near && esi_is_near(word->text, known->text))
        *near = known->text;
}

/* After that many errors nothing more is printed, so there is nothing more to look for. */
static bool is_enough(const struct finder *f)
{
    return f->report->errors > ESI_ERRORS_MOST;
}

static void report_double(struct finder *f, const struct esi_word *word, const struct esi_word *first)
{
    if (word->source == first->source)
        esi_report(f->report, word, "'%s' is declared twice, first in line %u", word->text,
                   esi_line_of(first));
    else
        esi_report(f->report, word, "'%s' is declared in %s already", word->text, first->source->path);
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
    char wanted[ESI_NAME_ROOM + 2];
    snprintf(wanted, sizeof wanted, " %s ", name);
    return strstr(reserved, wanted) != NULL;
}

/* Checks a name that becomes a part of longer names in C. */
static void check_part(struct finder *f, const struct esi_word *name)
{
    size_t length = strlen(name->text);
    if (name->text[0] == '_' || name->text[length - 1] == '_')
        esi_report(f->report, name, "'%s': a name neither begins nor ends with '_'", name->text);
}

/* Checks a name that is one in C, too. */
static void check_c_name(struct finder *f, const struct esi_word *name)
{
    if (is_reserved(name->text))
        esi_report(f->report, name, "'%s' means something else in C: choose another name", name->text);
    else if (strncmp(name->text, "es_", 3) == 0 || strncmp(name->text, "esi_", 4) == 0)
        esi_report(f->report, name, "'%s': names of Engset begin with es_ and esi_", name->text);
    else
        check_part(f, name);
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

/* The contracts of the file itself, then those of the files that it imports. */
static struct esi_contract *find_contract(const struct esi_file *file, const struct esi_word *name)
{
    for (unsigned i = 0; i < file->contract_count; i++)
        if (is_same(&file->contracts[i]->name, name))
            return file->contracts[i];
    for (unsigned i = 0; i < file->import_count; i++)
        for (unsigned j = 0; file->imports[i].file && j < file->imports[i].file->contract_count; j++)
            if (is_same(&file->imports[i].file->contracts[j]->name, name))
                return file->imports[i].file->contracts[j];
    return NULL;
}

static void report_unknown_contract(struct finder *f, const struct esi_word *name)
{
    const char *near = NULL;
    for (unsigned i = 0; i < f->file->contract_count; i++)
        see_if_near(&near, name, &f->file->contracts[i]->name);
    for (unsigned i = 0; i < f->file->import_count; i++)
        for (unsigned j = 0; f->file->imports[i].file && j < f->file->imports[i].file->contract_count; j++)
            see_if_near(&near, name, &f->file->imports[i].file->contracts[j]->name);
    report_unknown(f, name, "contract", near, ": if it is in another file, write import \"FILE\";");
}

static void find_record_type(struct finder *f, struct esi_type *type)
{
    static const char *const types[] = {"u8",  "u16", "u32",  "u64",  "i8",  "i16",    "i32",   "i64",
                                        "f32", "f64", "bool", "atom", "pid", "string", "bytes", "term"};
    static const char *const others[][2] = {
        {"int", "i32"},    {"int32_t", "i32"},  {"uint32_t", "u32"}, {"long", "i64"},    {"int64_t", "i64"},
        {"char", "i8"},    {"uint8_t", "u8"},   {"uint16_t", "u16"}, {"short", "i16"},   {"double", "f64"},
        {"float", "f32"},  {"uint64_t", "u64"}, {"unsigned", "u32"}, {"int16_t", "i16"}, {"int8_t", "i8"},
        {"es_pid", "pid"}, {"es_atom", "atom"}, {"es_term", "term"}, {"size_t", "u64"}};
    const char *near = NULL;
    type->record = find_record(f->file, &type->name);
    if (type->record) {
        type->record->is_used = true;
        return;
    }
    type->enumeration = find_enum(f->file, &type->name);
    if (type->enumeration) {
        type->kind = ESI_TYPE_ENUM;
        type->enumeration->is_used = true;
        return;
    }
    for (unsigned i = 0; i < f->file->enum_count; i++)
        see_if_near(&near, &type->name, &f->file->enums[i]->name);
    for (unsigned i = 0; i < sizeof others / sizeof others[0]; i++)
        if (strcmp(others[i][0], type->name.text) == 0)
            near = others[i][1];
    for (unsigned i = 0; i < f->file->record_count; i++)
        see_if_near(&near, &type->name, &f->file->records[i]->name);
    for (unsigned i = 0; !near && i < sizeof types / sizeof types[0]; i++)
        if (esi_is_near(type->name.text, types[i]))
            near = types[i];
    report_unknown(f, &type->name, "type", near, ": declare it with struct NAME { ... }");
}

static void find_object(struct finder *f, struct esi_type *type)
{
    const char *near = NULL;
    for (unsigned i = 0; i < f->file->object_count; i++) {
        see_if_near(&near, &type->name, &f->file->objects[i]->name);
        if (is_same(&f->file->objects[i]->name, &type->name)) {
            type->object = f->file->objects[i];
            type->object->is_used = true;
            return;
        }
    }
    report_unknown(f, &type->name, "object", near, ": declare it with object NAME from \"HEADER\";");
}

/* Runs when the states of all contracts are known. */
static void find_endpoint(struct finder *f, struct esi_type *type)
{
    const char *near = NULL;
    type->contract = find_contract(f->file, &type->name);
    if (!type->contract) {
        report_unknown_contract(f, &type->name);
        return;
    }
    for (unsigned i = 0; i < type->contract->state_count; i++) {
        see_if_near(&near, &type->state, &type->contract->states[i]->name);
        if (is_same(&type->contract->states[i]->name, &type->state)) {
            type->state_number = (uint16_t)i;
            type->contract->states[i]->is_moved = true;
            return;
        }
    }
    report_unknown(f, &type->state, "state", near, "");
}

static void check_fields(struct finder *f, const struct esi_field *fields, unsigned count, bool is_record)
{
    if (count > FIELDS_MOST) {
        esi_report(f->report, &fields[FIELDS_MOST].name, "%u values: %d are allowed", count, FIELDS_MOST);
        return;
    }
    for (unsigned i = 0; i < count; i++) {
        const struct esi_type *type = fields[i].type.element ? fields[i].type.element : &fields[i].type;
        check_c_name(f, &fields[i].name);
        for (unsigned j = 0; j < i && type->kind == ESI_TYPE_OBJECT; j++)
            if (is_same(&fields[j].name, &type->name))
                esi_report(f->report, &fields[j].name,
                           "'%s' is also the type of a later argument: choose another name",
                           fields[j].name.text);
        for (unsigned j = 0; j < i; j++)
            if (is_same(&fields[i].name, &fields[j].name)) {
                report_double(f, &fields[i].name, &fields[j].name);
                break;
            }
        if (is_record && type->kind != ESI_TYPE_PLAIN && type->kind != ESI_TYPE_STRING &&
            type->kind != ESI_TYPE_BYTES &&
            !(type->kind == ESI_TYPE_RECORD && find_enum(f->file, &type->name)))
            esi_report(
                f->report, &type->name,
                "a struct has numbers, bool, atom, pid, enums, and arrays of them: use '%s' in a message",
                type->name.text);
    }
}

static const char *prefix_of(const struct esi_file *file)
{
    return file->contract_count ? file->contracts[0]->name.text : "";
}

/* In C entry[..16] is PREFIX_entry_max16, and string[64][..8] is PREFIX_string_64_max8. */
static void find_bounded(struct finder *f, struct esi_type *type)
{
    char name[3 * ESI_NAME_ROOM], count[16] = "";
    struct esi_type *element = type->element;
    if (element->kind == ESI_TYPE_RECORD)
        find_record_type(f, element);
    if (element->record)
        element->record->is_element = true;
    if (element->count)
        snprintf(count, sizeof count, "_%u", (unsigned)element->count);
    int length = snprintf(name, sizeof name, "%s_%s%s_max%u", prefix_of(f->file), element->name.text, count,
                          (unsigned)type->bound);
    type->c_name = esi_memory_text(f->memory, name, (size_t)length);
    for (unsigned i = 0; i < f->file->bounded_count; i++)
        if (strcmp(f->file->bounded[i]->c_name, name) == 0 &&
            is_same(&f->file->bounded[i]->name, &type->name))
            return;
    if (f->file->bounded_count == DECLARED_MOST)
        esi_report(f->report, &type->name, "a file has at most %d types of bounded arrays", DECLARED_MOST);
    else
        *ESI_ADD(f->memory, f->file->bounded, f->file->bounded_count) = type;
}

static void find_type(struct finder *f, struct esi_type *type)
{
    if (type->kind == ESI_TYPE_BOUNDED)
        find_bounded(f, type);
    else if (type->kind == ESI_TYPE_RECORD)
        find_record_type(f, type);
    else if (type->kind == ESI_TYPE_OBJECT)
        find_object(f, type);
    else if (type->kind == ESI_TYPE_ENDPOINT)
        find_endpoint(f, type);
}

static void find_types(struct finder *f, struct esi_contract *contract)
{
    for (unsigned i = 0; i < contract->message_count; i++) {
        struct esi_message *message = contract->messages[i];
        for (unsigned j = 0; message->level == contract->level && j < message->field_count; j++)
            find_type(f, &message->fields[j].type);
        for (unsigned j = 0; message->level == contract->level && j < message->result_count; j++)
            find_type(f, &message->results[j].type);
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

static void check_message_name(struct finder *f, const struct esi_word *name)
{
    static const char *const handlers[] = {"PEER_GONE",     "TIMEOUT", "NOTHING", "SENT",
                                           "NOT_SUPPORTED", "UNKNOWN", "timeout", "race"};
    for (unsigned i = 0; i < sizeof handlers / sizeof handlers[0]; i++)
        if (strcmp(name->text, handlers[i]) == 0) {
            esi_report(f->report, name, "'%s' has a meaning of its own: choose another name", name->text);
            return;
        }
    check_c_name(f, name);
}

/* The types of another file's messages are known already, those of this file are not. */
static void add_base_records(struct finder *f, const struct esi_field *fields, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct esi_record *record = fields[i].type.record;
        bool is_known = !record || record->name.source == &f->file->source;
        for (unsigned j = 0; j < f->file->base_record_count && !is_known; j++)
            is_known = f->file->base_records[j] == record;
        if (!is_known)
            *ESI_ADD(f->memory, f->file->base_records, f->file->base_record_count) = record;
    }
}

/* Puts the messages of the base before those of the contract. */
static void join_messages(struct finder *f, struct esi_contract *contract)
{
    struct esi_message **own = contract->messages;
    unsigned own_count = contract->message_count;
    contract->messages = NULL;
    contract->message_count = 0;
    for (unsigned i = 0; contract->base && i < contract->base->message_count; i++) {
        struct esi_message *message = contract->base->messages[i];
        *ESI_ADD(f->memory, contract->messages, contract->message_count) = message;
        add_base_records(f, message->fields, message->field_count);
        add_base_records(f, message->results, message->result_count);
    }
    for (unsigned i = 0; i < own_count; i++) {
        int first = find_message(contract, contract->message_count, &own[i]->name);
        own[i]->level = contract->level;
        check_message_name(f, &own[i]->name);
        check_fields(f, own[i]->fields, own[i]->field_count, false);
        check_fields(f, own[i]->results, own[i]->result_count, false);
        if (first >= 0)
            report_double(f, &own[i]->name, &contract->messages[first]->name);
        else
            *ESI_ADD(f->memory, contract->messages, contract->message_count) = own[i];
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

/* Adds what a contract says about a state of its base. */
static void extend_state(struct finder *f, struct esi_state *state, const struct esi_state *more)
{
    for (unsigned i = 0; i < more->step_count; i++)
        if (!has_chain(state, &more->steps[i]))
            *ESI_ADD(f->memory, state->steps, state->step_count) = more->steps[i];
    for (unsigned i = 0; i < more->race_count; i++)
        *ESI_ADD(f->memory, state->races, state->race_count) = more->races[i];
    if (more->timeout.text && state->timeout.text)
        esi_report(f->report, &more->timeout,
                   "state '%s' has a time-out already, which an extension cannot change", state->name.text);
    else if (more->timeout.text) {
        state->timeout = more->timeout;
        state->timeout_name = more->timeout_name;
        state->timeout_ms = more->timeout_ms;
    }
    state->is_forever |= more->is_forever;
    state->is_start |= more->is_start;
}

/* Copies a state of the base: the steps of a contract that extends another one are its own. */
static struct esi_state *copy_state(struct finder *f, const struct esi_state *from)
{
    struct esi_state *state = esi_memory_get(f->memory, sizeof *state);
    *state = *from;
    state->steps = NULL;
    state->races = NULL;
    state->step_count = state->race_count = 0;
    for (unsigned i = 0; i < from->step_count; i++)
        *ESI_ADD(f->memory, state->steps, state->step_count) = from->steps[i];
    for (unsigned i = 0; i < from->race_count; i++)
        *ESI_ADD(f->memory, state->races, state->race_count) = from->races[i];
    return state;
}

static void join_states(struct finder *f, struct esi_contract *contract)
{
    struct esi_state **own = contract->states;
    unsigned own_count = contract->state_count, base_count = contract->base ? contract->base->state_count : 0;
    contract->states = NULL;
    contract->state_count = 0;
    for (unsigned i = 0; i < base_count; i++)
        *ESI_ADD(f->memory, contract->states, contract->state_count) =
            copy_state(f, contract->base->states[i]);
    for (unsigned i = 0; i < own_count; i++) {
        int first = find_state(contract, contract->state_count, &own[i]->name);
        own[i]->level = contract->level;
        check_part(f, &own[i]->name);
        if (strcmp(own[i]->name.text, "end") == 0)
            esi_report(f->report, &own[i]->name, "'end' is the end of each conversation, not a state");
        else if (first >= (int)base_count)
            report_double(f, &own[i]->name, &contract->states[first]->name);
        else if (first >= 0)
            extend_state(f, contract->states[first], own[i]);
        else
            *ESI_ADD(f->memory, contract->states, contract->state_count) = own[i];
    }
}

static uint16_t number_of_next(struct finder *f, const struct esi_contract *contract,
                               const struct esi_word *name)
{
    const char *near = NULL;
    int number = find_state(contract, contract->state_count, name);
    if (strcmp(name->text, "end") == 0)
        return ESI_END;
    for (unsigned i = 0; number < 0 && i < contract->state_count; i++)
        see_if_near(&near, name, &contract->states[i]->name);
    if (number < 0)
        report_unknown(f, name, "state", near, ": declare it with state NAME { ... }, or write 'end'");
    return (uint16_t)(number < 0 ? ESI_END : number);
}

/* `sender`: who sends the message here, or -1. */
static uint16_t number_of_message(struct finder *f, const struct esi_contract *contract,
                                  const struct esi_word *name, int sender)
{
    const char *near = NULL;
    int number = find_message(contract, contract->message_count, name);
    if (number < 0) {
        for (unsigned i = 0; i < contract->message_count; i++)
            see_if_near(&near, name, &contract->messages[i]->name);
        report_unknown(f, name, "message", near, ": declare it with in or out");
        return 0;
    }
    contract->messages[number]->is_used = true;
    if (sender >= 0 && sender != contract->messages[number]->sender)
        esi_report(f->report, name,
                   sender == ESI_SIDE_CLIENT
                       ? "'%s' is an 'out' message, which the server sends: write %s!"
                       : "'%s' is an 'in' message, which the server receives: write %s?",
                   name->text, name->text);
    return (uint16_t)number;
}

static void find_steps(struct finder *f, struct esi_contract *contract)
{
    for (unsigned i = 0; i < contract->state_count && !is_enough(f); i++) {
        struct esi_state *state = contract->states[i];
        for (unsigned j = 0; j < state->step_count && !is_enough(f); j++) {
            struct esi_step *step = &state->steps[j];
            step->message = number_of_message(f, contract, &step->name, step->sender);
            step->next = number_of_next(f, contract, &step->next_name);
        }
        for (unsigned j = 0; j < state->race_count; j++) {
            struct esi_race *race = &state->races[j];
            for (unsigned k = 0; k < 2; k++)
                (void)number_of_message(f, contract, &race->both[k], race->senders[k]);
            race->winner = number_of_message(f, contract, &race->winner_name, -1);
            race->loser = number_of_message(f, contract, &race->loser_name, -1);
        }
        if (state->timeout.text)
            state->timeout_next = number_of_next(f, contract, &state->timeout_name);
    }
}

static void find_base(struct finder *f, struct esi_contract *contract)
{
    if (!contract->base_name.text)
        return;
    struct esi_contract *base = find_contract(f->file, &contract->base_name);
    if (!base)
        report_unknown_contract(f, &contract->base_name);
    else if (!base->has_names)
        esi_report(f->report, &contract->base_name, "'%s' is extended before it is declared: move it up",
                   base->name.text);
    else if (base->is_interface != contract->is_interface)
        esi_report(f->report, &contract->base_name, "'%s' is %s", base->name.text,
                   base->is_interface ? "an interface" : "a contract");
    else {
        contract->base = base;
        contract->level = base->level + 1;
    }
}

/* Together with what the contract has from its base. */
static bool is_size_allowed(struct finder *f, const struct esi_contract *contract)
{
    unsigned states = contract->state_count + (contract->base ? contract->base->state_count : 0);
    unsigned messages = contract->message_count + (contract->base ? contract->base->message_count : 0);
    if (states <= ESI_STATES_MOST && messages <= ESI_MESSAGES_MOST)
        return true;
    esi_report(f->report, &contract->name, "%u states and %u messages: %d of each are allowed", states,
               messages, ESI_STATES_MOST);
    return false;
}

static void find_in_contract(struct finder *f, struct esi_contract *contract)
{
    unsigned errors = f->report->errors;
    const struct esi_contract *first = find_contract(f->file, &contract->name);
    check_c_name(f, &contract->name);
    if (strcmp(contract->name.text, "es") == 0 || strcmp(contract->name.text, "esi") == 0)
        esi_report(f->report, &contract->name, "'%s': names of Engset begin with es_ and esi_",
                   contract->name.text);
    if (first != contract)
        report_double(f, &contract->name, &first->name);
    find_base(f, contract);
    if (is_size_allowed(f, contract)) {
        join_messages(f, contract);
        join_states(f, contract);
        if (contract->is_interface && contract->message_count == 0)
            esi_report(f->report, &contract->name, "interface '%s' has no call and no cast",
                       contract->name.text);
        if (!contract->is_interface && contract->state_count == 0 && f->report->errors == errors)
            esi_report(f->report, &contract->name, "contract '%s' has no state", contract->name.text);
        if (contract->base || !contract->base_name.text)
            find_steps(f, contract);
    }
    contract->has_names = true;
}

/* ------------------------ the file */

static void check_enums(struct finder *f)
{
    for (unsigned i = 0; i < f->file->enum_count; i++) {
        struct esi_enum *e = f->file->enums[i];
        const struct esi_enum *first = find_enum(f->file, &e->name);
        const struct esi_record *record = find_record(f->file, &e->name);
        e->prefix = prefix_of(f->file);
        e->hash = esi_hash_enum(e);
        check_part(f, &e->name);
        if (record || first != e)
            report_double(f, &e->name, record ? &record->name : &first->name);
        for (unsigned j = 0; j < e->value_count; j++)
            check_part(f, &e->values[j]);
    }
}

static void check_records(struct finder *f)
{
    for (unsigned i = 0; i < f->file->record_count; i++) {
        struct esi_record *record = f->file->records[i];
        const struct esi_record *first = find_record(f->file, &record->name);
        const unsigned errors = f->report->errors;
        record->prefix = prefix_of(f->file);
        check_part(f, &record->name);
        check_fields(f, record->fields, record->field_count, true);
        for (unsigned j = 0; j < record->field_count && f->report->errors == errors; j++) {
            find_type(f, &record->fields[j].type);
            record->has_range |= esi_has_range(&record->fields[j].type);
        }
        if (first != record)
            report_double(f, &record->name, &first->name);
        if (record->field_count == 0)
            esi_report(f->report, &record->name, "struct '%s' is empty", record->name.text);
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
static void check_sizes(struct finder *f, const struct esi_contract *contract)
{
    for (unsigned i = 0; i < contract->message_count; i++) {
        const struct esi_message *message = contract->messages[i];
        size_t size = 0, answer = 0;
        for (unsigned j = 0; j < message->field_count; j++)
            size += size_of(&message->fields[j].type);
        for (unsigned j = 0; j < message->result_count; j++)
            answer += size_of(&message->results[j].type);
        size = answer > size ? answer : size;
        if (size > MESSAGE_MOST && message->level == contract->level)
            esi_report(f->report, &message->name, "message '%s' has %zu bytes: %d are allowed. Use %s",
                       message->name.text, size, MESSAGE_MOST,
                       contract->is_interface ? "'term'" : "'move bytes' or 'move object'");
    }
}

/* Runs if all names are known. */
static void check_unused(struct finder *f)
{
    const struct esi_file *file = f->file;
    for (unsigned i = 0; i < file->record_count; i++)
        if (!file->records[i]->is_used)
            esi_report(f->report, &file->records[i]->name, "no message has the struct '%s'",
                       file->records[i]->name.text);
    for (unsigned i = 0; i < file->enum_count; i++)
        if (!file->enums[i]->is_used)
            esi_report(f->report, &file->enums[i]->name, "no message has the enum '%s'",
                       file->enums[i]->name.text);
    for (unsigned i = 0; i < file->object_count; i++)
        if (!file->objects[i]->is_used)
            esi_report(f->report, &file->objects[i]->name, "no message moves the object '%s'",
                       file->objects[i]->name.text);
    for (unsigned i = 0; i < file->contract_count; i++)
        for (unsigned j = 0; j < file->contracts[i]->message_count; j++) {
            const struct esi_message *message = file->contracts[i]->messages[j];
            if (!file->contracts[i]->is_interface && !message->is_used &&
                message->level == file->contracts[i]->level)
                esi_report(f->report, &message->name, "no state has the message '%s'", message->name.text);
        }
    for (unsigned i = 0; i < file->import_count; i++)
        if (file->imports[i].file && !is_import_used(file, file->imports[i].file))
            esi_report(f->report, &file->imports[i].path, "nothing here names a contract of this file");
}

void esi_find_names(struct esi_file *file, struct esi_memory *memory, struct esi_report *report)
{
    struct finder f = {.file = file, .memory = memory, .report = report};
    unsigned errors = report->errors;
    unsigned most = file->record_count > file->object_count ? file->record_count : file->object_count;
    if (most > DECLARED_MOST || file->enum_count > DECLARED_MOST || file->contract_count > DECLARED_MOST) {
        struct esi_word start = {.text = "", .source = &file->source};
        esi_report(report, &start, "the file has too many declarations: %d of a kind are allowed",
                   DECLARED_MOST);
        return;
    }
    check_enums(&f);
    check_records(&f);
    for (unsigned i = 0; i < file->contract_count && !is_enough(&f); i++)
        find_in_contract(&f, file->contracts[i]);
    for (unsigned i = 0; i < file->contract_count; i++)
        find_types(&f, file->contracts[i]);
    if (report->errors != errors)
        return;
    for (unsigned i = 0; i < file->contract_count; i++) {
        check_sizes(&f, file->contracts[i]);
        if (file->contracts[i]->is_interface)
            esi_check_interface(file->contracts[i], report);
    }
    check_unused(&f);
}
