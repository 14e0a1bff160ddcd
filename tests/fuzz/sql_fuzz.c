/* sql_fuzz.c - reads bytes as the text of a column of each type: JSON, a decimal, a time, a number. The
 * result is a valid parameter, and its JSON is valid and spells the same value. It also reads them as the
 * messages of a server, and as SQL.
 *
 * The readers need a process, so the fuzzer's thread drives a node. */
#include <signal.h>
#include "sql/postgres/meter.h"
#include "sql/effects.h"
#include "sql/json.h"
#include "sql/lexer.h"
#include "sql/value.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static es_bin input;
static bool is_done;

static void require(bool holds)
{
    if (!holds)
        __builtin_trap();
}

static es_term term_of(enum esi_sql_type type, es_bin text)
{
    es_builder *builder = es_builder_new();
    esi_sql_value_build(builder, type, text);
    return es_builder_finish(builder);
}

static bool json_is_valid_between(const char *before, es_bin text, const char *after)
{
    const es_term whole = es_keep(ES_BINARY(before, text, after));
    es_bin bytes;
    require(es_get_bin(whole, &bytes));
    return esi_sql_json_is_valid(bytes);
}

/* A text is valid alone exactly if it is valid both as an element and as the value of a key. */
static void json_check(es_bin text)
{
    if (text.size >= ESI_SQL_JSON_LEVELS_MAX)
        return;
    const bool is_valid = esi_sql_json_is_valid(text);
    const bool is_element = json_is_valid_between("[0,", text, "]");
    const bool is_member = json_is_valid_between("{\"\":", text, "}");
    require(is_valid == (is_element && is_member));
    require(!is_valid || !json_is_valid_between("", text, " 0"));
    require(!is_valid || !json_is_valid_between("[", text, ",]"));
}

/* libc reads both spellings as the same float. */
static void decimal_check(es_bin text, const char *normal)
{
    double given, written;
    require(esi_sql_float_parse(esi_sql_string(text), &given));
    require(esi_sql_float_parse(normal, &written));
    require(given == written);
}

static void column_check(enum esi_sql_type type, es_bin text)
{
    struct esi_sql_value value;
    const es_term term = term_of(type, text);
    const char *json = es_sql_to_json(term);
    require(esi_sql_json_is_valid(esi_sql_bytes(json)));
    if (type == ESI_SQL_FLOAT && es_is_atom(term))
        return; /* it is not finite */
    require(esi_sql_value_read(term, &value) == ES_OK);
    if (value.type != type || type == ESI_SQL_TEXT)
        return;
    const size_t quotes = type == ESI_SQL_TIME;
    require(es_equal(term, term_of(type, es_bytes(json + quotes, strlen(json) - 2 * quotes))));
    if (type == ESI_SQL_DECIMAL)
        decimal_check(text, json);
}

/* The count does not depend on the chunks. The bytes follow the description of a text and a blob. */
static void meter_check(es_bin bytes)
{
    static const char description[] = "T\0\0\0\56\0\2"
                                      "a\0......\0\0\0\31........"
                                      "b\0......\0\0\0\21........";
    struct esi_pq_meter whole = {0};
    esi_pq_meter_add(&whole, (const uint8_t *)description, sizeof description - 1);
    require(whole.has_blob);
    struct esi_pq_meter bytewise = whole;
    if (bytes.size > 0)
        esi_pq_meter_add(&whole, bytes.data, bytes.size);
    for (size_t i = 0; i < bytes.size; i++)
        esi_pq_meter_add(&bytewise, bytes.data + i, 1);
    require(whole.bytes == bytewise.bytes);
}

/* Each token lies in the text, after the one before. */
static void lexer_check(es_bin text, enum esi_sql_dialect dialect)
{
    const char *last_end = text.size > 0 ? (const char *)text.data : "";
    struct esi_sql_lexer lexer = esi_sql_lexer_of(last_end, text.size, dialect);
    for (; lexer.token.kind != ESI_SQL_TOKEN_END; esi_sql_lexer_advance(&lexer)) {
        require(lexer.token.text >= last_end);
        require(lexer.token.text + lexer.token.length <= lexer.rest);
        require(lexer.rest > last_end);
        last_end = lexer.rest;
    }
    require(lexer.rest == lexer.end);
}

/* A comment before a statement changes nothing. */
static void effects_check(es_bin text)
{
    static const char *const parameters[] = {"true", NULL};
    es_bin bytes;
    require(es_get_bin(es_keep(ES_BINARY("/* SET */", text)), &bytes));
    const char *sql = esi_sql_string(text), *commented = esi_sql_string(bytes);
    require(esi_pq_effects_of(sql, parameters, 2).leaves_state ==
            esi_pq_effects_of(commented, parameters, 2).leaves_state);
    require(esi_sqlite_effects_of(sql).leaves_state == esi_sqlite_effects_of(commented).leaves_state);
    require(esi_pq_script_rolls_back(sql) == esi_pq_script_rolls_back(commented));
}

static void input_check(void)
{
    static const enum esi_sql_type types[] = {ESI_SQL_INTEGER, ESI_SQL_FLOAT, ESI_SQL_TEXT,
                                              ESI_SQL_DECIMAL, ESI_SQL_TIME,  ESI_SQL_JSON};
    json_check(input);
    meter_check(input);
    lexer_check(input, ESI_SQL_OF_POSTGRES);
    lexer_check(input, ESI_SQL_OF_SQLITE);
    effects_check(input);
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        column_check(types[i], input);
    is_done = true;
}

/* The fuzzer keeps its handlers: the node would end the faulty process alone. */
static void node_start(void)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT};
    struct sigaction before[sizeof faults / sizeof *faults];
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
        sigaction(faults[i], NULL, &before[i]);
    require(es_node_start(&(es_options){.process_limit = 10000, .is_driven = true}) == ES_OK);
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
        sigaction(faults[i], &before[i], NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (es_loop_fd() == ES_ECLOSED)
        node_start();
    input = es_bytes(data, size);
    is_done = false;
    for (const es_pid pid = es_spawn(input_check); es_is_alive(pid);)
        es_loop_step(ES_INFINITY);
    require(is_done);
    return 0;
}
