/* contract/compiler/parser.c - parses a file of contracts.
 *
 *   file     = { import | object | struct | enum | contract | interface }
 *   import   = "import" STRING ";"
 *   object   = "object" NAME "from" STRING ["tag" NAME] ";"
 *   struct   = "struct" NAME "{" { type NAME ";" } "}" [";"]
 *   enum     = "enum" NAME "{" NAME { "," NAME } [","] "}" [";"]
 *   contract = ["forever"] "contract" NAME ["extends" NAME] ["version" NUMBER] "{" { message | state } "}"
 *   message  = ["optional"] ("in" | "out") NAME "(" [ type NAME { "," type NAME } ] ")" ";"
 *   state    = ["forever"] ["start"] "state" NAME "{" { step | timeout | race } "}"
 *   step     = signed "->" { signed "->" } NAME ["stream" NUMBER] ";"
 *   timeout  = "timeout" TIME "->" NAME ";"
 *   race     = "race" signed "|" signed ":" NAME "wins" "->" "drain" NAME ";"
 *   signed   = NAME ("?" | "!")
 *   interface = "interface" NAME ["extends" NAME] "{" { call | cast } "}"
 *   call     = "call" NAME "(" [ type NAME { "," type NAME } ] ")"
 *              [ "->" "(" type NAME { "," type NAME } ")" ] ";"
 *   cast     = "cast" NAME "(" [ type NAME { "," type NAME } ] ")" ";"
 *   type     = NAME ["[" NUMBER "]"] ["[.." NUMBER "]"]
 *            | "move" ("bytes" | "object" NAME | NAME "." NAME "@" NAME)
 *
 * No function calls itself. After an error the parser resumes after the next ";". */
#include <stdlib.h>
#include <string.h>
#include "contract/compiler/spelling.h"
#include "contract/compiler/lexer.h"
#include "contract/compiler/parser.h"

struct parser {
    struct esi_lexer lexer;
    struct esi_file *file;
    struct esi_arena *arena;
    struct esi_diagnostics *report;
    int token;
    struct esi_word word;
};

static void parser_next(struct parser *p)
{
    p->token = esi_lexer_next(&p->lexer, &p->word);
}

static bool is_word(const struct parser *p, const char *text)
{
    return p->token == ESI_TOKEN_NAME && strcmp(p->word.text, text) == 0;
}

/* Reports the current token as unexpected, and returns false. `known` lists the keywords to suggest: each
 * ends with a NUL, and an empty one ends the list. */
static bool not_expected(struct parser *p, const char *expected, const char *known)
{
    const char *near = NULL;
    for (const char *word = known; word && *word && p->token == ESI_TOKEN_NAME; word += strlen(word) + 1)
        if (!near && esi_spelling_is_near(p->word.text, word))
            near = word;
    if (p->token == ESI_TOKEN_INVALID)
        return false;
    if (p->token == ESI_TOKEN_END)
        esi_diagnose(p->report, &p->word, "the file ends here, but %s is expected", expected);
    else if (near)
        esi_diagnose(p->report, &p->word, "expected %s, but found '%s': did you mean '%s'?", expected,
                     p->word.text, near);
    else
        esi_diagnose(p->report, &p->word, "expected %s, but found '%s'", expected, p->word.text);
    return false;
}

static bool take_punctuator(struct parser *p, int sign, const char *expected)
{
    if (p->token != sign)
        return not_expected(p, expected, NULL);
    parser_next(p);
    return true;
}

/* Takes the ';' that ends an item. If a name stands there instead, reports that and lets the name begin the
 * next item. */
static bool take_end(struct parser *p, const char *expected)
{
    return take_punctuator(p, ';', expected) || p->token == ESI_TOKEN_NAME;
}

static bool take_word(struct parser *p, const char *text, const char *expected)
{
    if (!is_word(p, text)) {
        char known[ESI_NAME_MAX + 2] = {0};
        strncpy(known, text, ESI_NAME_MAX);
        return not_expected(p, expected, known);
    }
    parser_next(p);
    return true;
}

static bool take_name(struct parser *p, struct esi_word *name, const char *expected)
{
    if (p->token != ESI_TOKEN_NAME)
        return not_expected(p, expected, NULL);
    *name = p->word;
    parser_next(p);
    return true;
}

static bool take_string(struct parser *p, struct esi_word *string, const char *expected)
{
    if (p->token != ESI_TOKEN_STRING)
        return not_expected(p, expected, NULL);
    *string = p->word;
    parser_next(p);
    return true;
}

/* Takes a whole number from 1 to `max`. */
static bool take_number(struct parser *p, uint32_t *number, uint32_t max, const char *expected)
{
    char *end;
    if (p->token != ESI_TOKEN_NUMBER)
        return not_expected(p, expected, NULL);
    unsigned long long value = strtoull(p->word.text, &end, 10);
    if (*end || value < 1 || value > max) {
        esi_diagnose(p->report, &p->word, "expected %s, a number from 1 to %u", expected, (unsigned)max);
        return false;
    }
    *number = (uint32_t)value;
    parser_next(p);
    return true;
}

static bool take_time(struct parser *p, int64_t *time_ms)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"min", 60000}, {"h", 3600000}};
    char *end;
    if (p->token != ESI_TOKEN_NUMBER)
        return not_expected(p, "a time, such as 500ms, 30s, 5min or 1h", NULL);
    unsigned long long value = strtoull(p->word.text, &end, 10);
    for (unsigned i = 0; i < sizeof units / sizeof units[0]; i++)
        if (strcmp(end, units[i].name) == 0 && value >= 1 && value <= 1000000000) {
            *time_ms = (int64_t)value * units[i].ms;
            parser_next(p);
            return true;
        }
    esi_diagnose(p->report, &p->word,
                 "this is not a time: use a whole number with ms, s, min or h after it, such as 30s");
    return false;
}

/* Recovers from an error: skips past the next ";", or to the "}" that closes the present block. */
static void skip_item(struct parser *p)
{
    for (int depth = 0; p->token != ESI_TOKEN_END; parser_next(p)) {
        if (p->token == '{')
            depth++;
        else if (p->token == '}' && depth-- == 0)
            return;
        else if ((p->token == ';' || p->token == '}') && depth == 0) {
            parser_next(p);
            return;
        }
    }
}

/* ------------------------ types */

static const struct esi_plain plains[] = {
    {"u8", "uint8_t", "U8", 1},     {"u16", "uint16_t", "U16", 2}, {"u32", "uint32_t", "U32", 4},
    {"u64", "uint64_t", "U64", 8},  {"i8", "int8_t", "I8", 1},     {"i16", "int16_t", "I16", 2},
    {"i32", "int32_t", "I32", 4},   {"i64", "int64_t", "I64", 8},  {"f32", "float", "FLOAT", 4},
    {"f64", "double", "DOUBLE", 8}, {"bool", "bool", "BOOL", 1},   {"atom", "es_atom", "ATOM", 8},
    {"pid", "es_pid", "PID", 8},
};

enum { ARRAY_MAX = 65536, STREAM_BOUND_MAX = 65536, ENUM_VALUES_MAX = 1000 };

static bool parse_moved_type(struct parser *p, struct esi_type *type)
{
    struct esi_word side;
    if (is_word(p, "bytes")) {
        type->kind = ESI_TYPE_MOVED_BYTES;
        type->name = p->word;
        parser_next(p);
        return true;
    }
    if (is_word(p, "object")) {
        type->kind = ESI_TYPE_OBJECT;
        parser_next(p);
        return take_name(p, &type->name, "the name of an object");
    }
    type->kind = ESI_TYPE_ENDPOINT;
    if (!take_name(p, &type->name, "'bytes', 'object NAME' or CONTRACT.SIDE@STATE after 'move'") ||
        !take_punctuator(p, '.', "'.' and 'client' or 'server': only bytes, objects and endpoints move"))
        return false;
    side = p->word;
    if (!is_word(p, "client") && !is_word(p, "server"))
        return not_expected(p, "'client' or 'server'", "client\0server\0");
    type->side = strcmp(side.text, "server") == 0 ? ESI_SIDE_SERVER : ESI_SIDE_CLIENT;
    parser_next(p);
    return take_punctuator(p, '@', "'@' and the state of the endpoint") &&
           take_name(p, &type->state, "the state of the endpoint");
}

/* Takes "..N]". `type` becomes the element of an array. */
static bool parse_bound(struct parser *p, struct esi_type *type)
{
    struct esi_type *element = esi_arena_alloc(p->arena, sizeof *element);
    if (type->kind == ESI_TYPE_STRING && !type->count) {
        esi_diagnose(
            p->report, &type->name,
            "write string[64] for one string of any length below 64, or string[64][..8] for up to 8 of them");
        return false;
    }
    *element = *type;
    *type = (struct esi_type){.kind = ESI_TYPE_BOUNDED, .name = element->name, .element = element};
    return take_punctuator(p, '.', "'..' and the bound of the array") &&
           take_punctuator(p, '.', "a second '.' and the bound of the array") &&
           take_number(p, &type->bound, ARRAY_MAX, "the bound of the array") &&
           take_punctuator(p, ']', "']' after the bound");
}

static bool parse_type(struct parser *p, struct esi_type *type)
{
    if (is_word(p, "move")) {
        parser_next(p);
        return parse_moved_type(p, type);
    }
    if (!take_name(p, &type->name, "a type"))
        return false;
    type->kind = ESI_TYPE_RECORD;
    if (strcmp(type->name.text, "term") == 0)
        type->kind = ESI_TYPE_TERM;
    else if (strcmp(type->name.text, "string") == 0)
        type->kind = ESI_TYPE_STRING;
    else if (strcmp(type->name.text, "bytes") == 0)
        type->kind = ESI_TYPE_BYTES;
    for (unsigned i = 0; i < sizeof plains / sizeof plains[0]; i++)
        if (strcmp(type->name.text, plains[i].name) == 0) {
            type->kind = ESI_TYPE_PLAIN;
            type->plain = &plains[i];
        }
    bool has_length = type->kind == ESI_TYPE_STRING || type->kind == ESI_TYPE_BYTES;
    if (p->token != '[') {
        if (has_length)
            esi_diagnose(p->report, &type->name, "'%s' needs its length in bytes: %s[64]%s", type->name.text,
                         type->name.text,
                         type->kind == ESI_TYPE_BYTES ? ", or 'move bytes' for a binary of any length" : "");
        return !has_length;
    }
    parser_next(p);
    if (type->kind == ESI_TYPE_TERM) {
        esi_diagnose(p->report, &type->name, "there is no array of terms: a term can be a list");
        return false;
    }
    if (p->token == '.')
        return parse_bound(p, type);
    if (!take_number(p, &type->count, ARRAY_MAX, "the length of the array") ||
        !take_punctuator(p, ']', "']' after the length"))
        return false;
    if (p->token != '[')
        return true;
    parser_next(p);
    return parse_bound(p, type);
}

static bool parse_field(struct parser *p, struct esi_field *field)
{
    return parse_type(p, &field->type) && take_name(p, &field->name, "a name after the type");
}

/* Takes the arguments of a message up to the ')'. */
static bool parse_fields(struct parser *p, struct esi_field **fields, unsigned *count)
{
    while (p->token != ')') {
        if (*count && !take_punctuator(p, ',', "',' or ')' after an argument"))
            return false;
        if (!parse_field(p, ESI_ADD(p->arena, *fields, *count)))
            return false;
    }
    parser_next(p);
    return true;
}

/* ------------------------ the inside of a contract */

static bool parse_message(struct parser *p, struct esi_contract *contract)
{
    struct esi_message *message = esi_arena_alloc(p->arena, sizeof *message);
    if (is_word(p, "optional")) {
        message->is_optional = true;
        parser_next(p);
    }
    if (!is_word(p, "in") && !is_word(p, "out"))
        return not_expected(p, "'in' or 'out'", "in\0out\0");
    message->sender = is_word(p, "in") ? ESI_SIDE_CLIENT : ESI_SIDE_SERVER;
    parser_next(p);
    if (!take_name(p, &message->name, "the name of the message") ||
        !take_punctuator(p, '(', "'(' after the name of the message"))
        return false;
    if (!parse_fields(p, &message->fields, &message->field_count))
        return false;
    /* The message is declared even if the ';' is missing. */
    *ESI_ADD(p->arena, contract->messages, contract->message_count) = message;
    return take_end(p, "';' after the message");
}

/* Parses a message with its direction, as the server sees it. */
static bool parse_signed(struct parser *p, struct esi_word *name, int *sender)
{
    if (!take_name(p, name, "a message, 'timeout' or 'race'"))
        return false;
    if (p->token != '?' && p->token != '!' &&
        (esi_spelling_is_near(name->text, "timeout") || esi_spelling_is_near(name->text, "race"))) {
        esi_diagnose(p->report, name,
                     "expected a message, 'timeout' or 'race', but found '%s': did you mean '%s'?",
                     name->text, esi_spelling_is_near(name->text, "race") ? "race" : "timeout");
        return false;
    }
    if (p->token != '?' && p->token != '!')
        return not_expected(p, "'?' (the server receives it) or '!' (the server sends it)", NULL);
    *sender = p->token == '?' ? ESI_SIDE_CLIENT : ESI_SIDE_SERVER;
    parser_next(p);
    return true;
}

static bool parse_next(struct parser *p, struct esi_word *next)
{
    return take_punctuator(p, ESI_TOKEN_ARROW, "'->' and the next state") &&
           take_name(p, next, "the next state, or 'end'") && take_end(p, "';' after the next state");
}

static bool parse_timeout(struct parser *p, struct esi_state *state)
{
    struct esi_word word = p->word, next;
    int64_t time_ms = 0;
    parser_next(p);
    if (!take_time(p, &time_ms) || !parse_next(p, &next))
        return false;
    if (state->timeout.text) {
        esi_diagnose(p->report, &word, "state '%s' already has a timeout, in line %u", state->name.text,
                     esi_line_of(&state->timeout));
        return true;
    }
    state->timeout = word;
    state->timeout_name = next;
    state->timeout_ms = time_ms;
    return true;
}

static bool parse_race(struct parser *p, struct esi_state *state)
{
    struct esi_race race = {0};
    parser_next(p);
    if (!parse_signed(p, &race.both[0], &race.senders[0]) ||
        !take_punctuator(p, '|', "'|' and the message that can cross it") ||
        !parse_signed(p, &race.both[1], &race.senders[1]) ||
        !take_punctuator(p, ':', "':' and the message that wins") ||
        !take_name(p, &race.winner_name, "the message that wins") ||
        !take_word(p, "wins", "'wins -> drain' and the message that is dropped") ||
        !take_punctuator(p, ESI_TOKEN_ARROW, "'-> drain' and the message that is dropped") ||
        !take_word(p, "drain", "'drain' and the message that is dropped") ||
        !take_name(p, &race.loser_name, "the message that is dropped") || !take_end(p, "';' after the race"))
        return false;
    *ESI_ADD(p->arena, state->races, state->race_count) = race;
    return true;
}

/* Returns the state between `step` and the next message of a chain: STATE_MESSAGE. Chains that begin alike
 * share it. NULL after an error. */
static struct esi_state *chain_state(struct parser *p, struct esi_contract *contract, struct esi_state *from,
                                     struct esi_step step)
{
    char name[2 * ESI_NAME_BYTES];
    const int length = snprintf(name, sizeof name, "%s_%s", from->name.text, step.name.text);
    if (length > ESI_NAME_MAX) {
        esi_diagnose(p->report, &step.name,
                     "the state after this message would be '%s', but a name has at most %d letters: declare "
                     "a state here",
                     name, ESI_NAME_MAX);
        return NULL;
    }
    for (unsigned i = 0; i < from->step_count && i < ESI_MESSAGES_MAX; i++) {
        const struct esi_step *same = &from->steps[i];
        if (same->is_chained && same->sender == step.sender && strcmp(same->name.text, step.name.text) == 0)
            return contract->states[same->next];
    }
    struct esi_state *state = esi_arena_alloc(p->arena, sizeof *state);
    state->name = step.name;
    state->name.text = esi_arena_strndup(p->arena, name, (size_t)length);
    step.next_name = state->name;
    step.next = (uint16_t)contract->state_count; /* resolve.c gives it its final number */
    step.is_chained = true;
    *ESI_ADD(p->arena, from->steps, from->step_count) = step;
    *ESI_ADD(p->arena, contract->states, contract->state_count) = state;
    return state;
}

static bool parse_step(struct parser *p, struct esi_contract *contract, struct esi_state *state)
{
    struct esi_step step = {0};
    if (is_word(p, "timeout"))
        return parse_timeout(p, state);
    if (is_word(p, "race"))
        return parse_race(p, state);
    if (!parse_signed(p, &step.name, &step.sender))
        return false;
    for (;;) {
        if (!take_punctuator(p, ESI_TOKEN_ARROW, "'->' and the next state") ||
            !take_name(p, &step.next_name, "the next state, or 'end'"))
            return false;
        if (p->token != '?' && p->token != '!')
            break;
        state = chain_state(p, contract, state, step);
        if (!state)
            return false;
        step = (struct esi_step){.name = step.next_name,
                                 .sender = p->token == '?' ? ESI_SIDE_CLIENT : ESI_SIDE_SERVER};
        parser_next(p);
    }
    if (is_word(p, "stream")) {
        parser_next(p);
        if (!take_number(p, &step.bound, STREAM_BOUND_MAX, "the bound of the stream"))
            return false;
    }
    if (!take_end(p, "';' after the next state"))
        return false;
    *ESI_ADD(p->arena, state->steps, state->step_count) = step;
    return true;
}

static bool parse_state(struct parser *p, struct esi_contract *contract, bool is_forever)
{
    struct esi_state *state = esi_arena_alloc(p->arena, sizeof *state);
    state->is_forever = is_forever;
    state->is_start = is_word(p, "start");
    parser_next(p);
    if ((state->is_start && !take_word(p, "state", "'state' after 'start'")) ||
        !take_name(p, &state->name, "the name of the state") ||
        !take_punctuator(p, '{', "'{' after the name of the state"))
        return false;
    *ESI_ADD(p->arena, contract->states, contract->state_count) = state;
    while (p->token != '}' && p->token != ESI_TOKEN_END)
        if (!parse_step(p, contract, state))
            skip_item(p);
    return take_punctuator(p, '}', "'}' at the end of the state");
}

/* Reports and skips a declaration that belongs at file scope. Returns false if none begins here. */
static bool skip_misplaced(struct parser *p, const struct esi_contract *contract)
{
    if (!is_word(p, "enum") && !is_word(p, "struct") && !is_word(p, "object") && !is_word(p, "import"))
        return false;
    esi_diagnose(p->report, &p->word,
                 "'%s' is allowed only at the top level of the file: move it before '%s %s'", p->word.text,
                 contract->is_interface ? "interface" : "contract", contract->name.text);
    skip_item(p);
    if (p->token == ';')
        parser_next(p);
    return true;
}

static bool parse_contract_item(struct parser *p, struct esi_contract *contract)
{
    bool is_forever = is_word(p, "forever");
    if (is_forever)
        parser_next(p);
    if (is_word(p, "state") || is_word(p, "start"))
        return parse_state(p, contract, is_forever);
    if (is_forever)
        return not_expected(p, "'state' after 'forever'", "state\0");
    if (is_word(p, "in") || is_word(p, "out") || is_word(p, "optional"))
        return parse_message(p, contract);
    return not_expected(p, "a message ('in', 'out' or 'optional') or 'state'", "in\0out\0optional\0state\0");
}

/* ------------------------ the inside of an interface */

static bool parse_request(struct parser *p, struct esi_contract *interface)
{
    struct esi_message *request = esi_arena_alloc(p->arena, sizeof *request);
    request->is_call = is_word(p, "call");
    if (!request->is_call && !is_word(p, "cast"))
        return not_expected(p, "'call' or 'cast'", "call\0cast\0");
    parser_next(p);
    if (!take_name(p, &request->name, "the name of the request") ||
        !take_punctuator(p, '(', "'(' after the name of the request") ||
        !parse_fields(p, &request->fields, &request->field_count))
        return false;
    *ESI_ADD(p->arena, interface->messages, interface->message_count) = request;
    if (p->token == ESI_TOKEN_ARROW) {
        if (!request->is_call) {
            esi_diagnose(p->report, &p->word, "a cast has no reply: write call");
            return false;
        }
        parser_next(p);
        if (!take_punctuator(p, '(', "'(' and the results") ||
            !parse_fields(p, &request->results, &request->result_count))
            return false;
    }
    return take_end(p, "';' after the request");
}

static bool parse_interface(struct parser *p)
{
    struct esi_contract *interface = esi_arena_alloc(p->arena, sizeof *interface);
    interface->is_interface = true;
    interface->version = 1;
    parser_next(p);
    if (!take_name(p, &interface->name, "the name of the interface"))
        return false;
    if (is_word(p, "extends")) {
        parser_next(p);
        if (!take_name(p, &interface->base_name, "the interface that this one extends"))
            return false;
    }
    if (!take_punctuator(p, '{', "'{' or 'extends' after the name of the interface"))
        return false;
    *ESI_ADD(p->arena, p->file->contracts, p->file->contract_count) = interface;
    while (p->token != '}' && p->token != ESI_TOKEN_END)
        if (!skip_misplaced(p, interface) && !parse_request(p, interface))
            skip_item(p);
    return take_punctuator(p, '}', "'}' at the end of the interface");
}

/* ------------------------ the file */

static bool parse_contract(struct parser *p, bool is_forever)
{
    struct esi_contract *contract = esi_arena_alloc(p->arena, sizeof *contract);
    contract->is_forever = is_forever;
    contract->version = 1;
    parser_next(p);
    if (!take_name(p, &contract->name, "the name of the contract"))
        return false;
    if (is_word(p, "extends")) {
        parser_next(p);
        if (!take_name(p, &contract->base_name, "the contract that this one extends"))
            return false;
    }
    if (is_word(p, "version")) {
        parser_next(p);
        if (!take_number(p, &contract->version, UINT32_MAX, "the version"))
            return false;
    }
    if (p->token != '{') {
        not_expected(p, "'{', 'extends' or 'version'", "extends\0version\0");
        while (p->token != '{' && p->token != ';' && p->token != '}' && p->token != ESI_TOKEN_END)
            parser_next(p);
        if (p->token != '{')
            return false;
    }
    parser_next(p);
    *ESI_ADD(p->arena, p->file->contracts, p->file->contract_count) = contract;
    while (p->token != '}' && p->token != ESI_TOKEN_END)
        if (!skip_misplaced(p, contract) && !parse_contract_item(p, contract))
            skip_item(p);
    return take_punctuator(p, '}', "'}' at the end of the contract");
}

static bool parse_record(struct parser *p)
{
    struct esi_record *record = esi_arena_alloc(p->arena, sizeof *record);
    parser_next(p);
    if (!take_name(p, &record->name, "the name of the struct") ||
        !take_punctuator(p, '{', "'{' after the name of the struct"))
        return false;
    *ESI_ADD(p->arena, p->file->records, p->file->record_count) = record;
    while (p->token != '}' && p->token != ESI_TOKEN_END)
        if (!parse_field(p, ESI_ADD(p->arena, record->fields, record->field_count)) ||
            !take_end(p, "';' after the field")) {
            record->field_count--;
            skip_item(p);
        }
    if (!take_punctuator(p, '}', "'}' at the end of the struct"))
        return false;
    if (p->token == ';')
        parser_next(p);
    return true;
}

static bool parse_enum_values(struct parser *p, struct esi_enum *e)
{
    do {
        if (e->value_count == ENUM_VALUES_MAX) {
            esi_diagnose(p->report, &p->word, "an enum may have at most %d values", ENUM_VALUES_MAX);
            return false;
        }
        if (!take_name(p, ESI_ADD(p->arena, e->values, e->value_count), "the name of a value"))
            return false;
        if (p->token == '=') {
            esi_diagnose(p->report, &p->word,
                         "the values of an enum cannot be given numbers, since they travel as atoms: write "
                         "only the names, or send the number as an integer such as u16");
            return false;
        }
        if (p->token != '}' && !take_punctuator(p, ',', "',' or '}' after a value"))
            return false;
    } while (p->token != '}');
    return true;
}

static bool parse_enum(struct parser *p)
{
    struct esi_enum *e = esi_arena_alloc(p->arena, sizeof *e);
    parser_next(p);
    if (!take_name(p, &e->name, "the name of the enum") ||
        !take_punctuator(p, '{', "'{' after the name of the enum") || !parse_enum_values(p, e))
        return false;
    *ESI_ADD(p->arena, p->file->enums, p->file->enum_count) = e;
    parser_next(p);
    if (p->token == ';')
        parser_next(p);
    return true;
}

static bool parse_object(struct parser *p)
{
    struct esi_object *object = esi_arena_alloc(p->arena, sizeof *object);
    parser_next(p);
    if (!take_name(p, &object->name, "the name of the object's type") ||
        !take_word(p, "from", "'from' and the header that declares the type") ||
        !take_string(p, &object->header, "the header in quotes"))
        return false;
    if (is_word(p, "tag")) {
        parser_next(p);
        if (!take_name(p, &object->tag, "the field that tells which cast it is"))
            return false;
    }
    *ESI_ADD(p->arena, p->file->objects, p->file->object_count) = object;
    return take_end(p, "';' after the header");
}

static bool parse_import(struct parser *p)
{
    struct esi_word path;
    parser_next(p);
    if (!take_string(p, &path, "the file in quotes"))
        return false;
    ESI_ADD(p->arena, p->file->imports, p->file->import_count)->path = path;
    return take_end(p, "';' after the file");
}

static bool parse_file_item(struct parser *p)
{
    bool is_forever = is_word(p, "forever");
    if (is_forever)
        parser_next(p);
    if (is_word(p, "contract"))
        return parse_contract(p, is_forever);
    if (is_forever)
        return not_expected(p, "'contract' after 'forever'", "contract\0");
    if (is_word(p, "interface"))
        return parse_interface(p);
    if (is_word(p, "struct"))
        return parse_record(p);
    if (is_word(p, "enum"))
        return parse_enum(p);
    if (is_word(p, "object"))
        return parse_object(p);
    if (is_word(p, "import"))
        return parse_import(p);
    return not_expected(p, "'contract', 'interface', 'struct', 'enum', 'object' or 'import'",
                        "contract\0interface\0struct\0enum\0object\0import\0forever\0");
}

void esi_parse_contracts(struct esi_file *file, struct esi_arena *arena, struct esi_diagnostics *report)
{
    struct parser p = {.lexer = {.source = &file->source, .arena = arena, .report = report},
                       .file = file,
                       .arena = arena,
                       .report = report};
    parser_next(&p);
    while (p.token != ESI_TOKEN_END)
        if (!parse_file_item(&p)) {
            skip_item(&p);
            if (p.token == '}')
                parser_next(&p);
        }
}
