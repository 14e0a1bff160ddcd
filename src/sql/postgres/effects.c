/* effects.c - finds the statements of PostgreSQL that depend on their session, or change it. The page of
 * DISCARD in the manual lists what a session has. */
#include "sql/effects.h"

#include <stdlib.h>
#include <string.h>
#include "sql/lexer.h"

#define OUTLASTS " would stay for the connection's next caller: "

static const char error_of_set[] = "SET" OUTLASTS "use SET LOCAL in a transaction, or ALTER ROLE";
static const char error_of_set_config[] =
    "this set_config()" OUTLASTS "pass true as its third argument, in a transaction";
static const char error_of_temporary[] =
    "a temporary object" OUTLASTS "create a table with ON COMMIT DROP, in a transaction";

struct scan {
    struct esi_sql_effects effects;
    const char *const *parameters;
    int parameter_count;
    bool is_definition;    /* the statement only names its functions, and calls none */
    bool has_own_sequence; /* it may have advanced a sequence by now */
};

static void scan_note_only_state(struct scan *scan, const char *error)
{
    scan->effects.needs_transaction = error;
    scan->effects.leaves_state = error;
}

static bool lexer_is_over(const struct esi_sql_lexer *lexer)
{
    return lexer->token.kind == ESI_SQL_TOKEN_END || esi_sql_lexer_is_at(lexer, ";");
}

/* Moves to the next of `words` in this statement and outside further brackets, or to the statement's end. */
static void lexer_skip_to(struct esi_sql_lexer *lexer, const char *words)
{
    for (int depth = 0; !lexer_is_over(lexer); esi_sql_lexer_advance(lexer)) {
        if (depth == 0 && esi_sql_lexer_is_at(lexer, words))
            return;
        if (esi_sql_lexer_is_at(lexer, "( ["))
            depth++;
        else if (esi_sql_lexer_is_at(lexer, ") ]"))
            depth--;
    }
}

/* ---- settings ---- */

/* These do not influence how the server parses or plans a statement. Neither does a program's own setting,
 * whose name has a dot. */
static bool setting_is_timeout(struct esi_sql_token name)
{
    return esi_sql_token_is_among(
        name, "statement_timeout lock_timeout transaction_timeout idle_in_transaction_session_timeout");
}

/* The lexer is past SET. */
static void scan_set(struct scan *scan, struct esi_sql_lexer lexer)
{
    const bool is_local = esi_sql_lexer_is_at(&lexer, "local");
    if (!esi_sql_lexer_take(&lexer, "local transaction constraints") || esi_sql_lexer_is_at(&lexer, ".")) {
        scan_note_only_state(scan, error_of_set);
        return;
    }
    scan->effects.needs_transaction = "this SET has no effect outside a transaction: run BEGIN first";
    if (!is_local || setting_is_timeout(lexer.token))
        return;
    esi_sql_lexer_advance(&lexer);
    if (!esi_sql_lexer_is_at(&lexer, "."))
        scan->effects.changes_meaning = true;
}

/* Returns the value of the argument at which the lexer is, if that is one literal or parameter, perhaps
 * with a cast. Otherwise it returns an empty token. */
static struct esi_sql_token scan_argument(struct scan *scan, struct esi_sql_lexer lexer)
{
    const struct esi_sql_token value = lexer.token;
    esi_sql_lexer_advance(&lexer);
    while (esi_sql_lexer_take(&lexer, ": text bool boolean"))
        continue;
    const bool is_simple = esi_sql_lexer_is_at(&lexer, ", )");
    const bool is_word = value.kind == ESI_SQL_TOKEN_WORD;
    if (is_simple && is_word && value.text[0] == '$') {
        const long number = strtol(value.text + 1, NULL, 10);
        const char *text =
            number > 0 && number <= scan->parameter_count ? scan->parameters[number - 1] : NULL;
        scan->effects.reads_parameters = true;
        return (struct esi_sql_token){ESI_SQL_TOKEN_STRING, text ?: "", strlen(text ?: "")};
    }
    const bool is_literal = value.kind == ESI_SQL_TOKEN_STRING || esi_sql_token_is_among(value, "true");
    return is_simple && is_literal ? value : (struct esi_sql_token){.text = ""};
}

/* The lexer is at the first of the arguments NAME, VALUE and IS_LOCAL. */
static void scan_set_config(struct scan *scan, struct esi_sql_lexer lexer)
{
    const struct esi_sql_token name = scan_argument(scan, lexer);
    if (!memchr(name.text, '.', name.length) && !setting_is_timeout(name))
        scan->effects.changes_meaning = true;
    for (int skipped = 0; skipped < 2; skipped++) {
        lexer_skip_to(&lexer, ", )");
        esi_sql_lexer_take(&lexer, ",");
    }
    if (!esi_sql_token_is_among(scan_argument(scan, lexer), "true t on yes y 1"))
        scan->effects.leaves_state = error_of_set_config;
}

/* Returns whether the statement is a SELECT that only sets values or takes locks. */
static bool statement_only_configures(struct esi_sql_lexer lexer)
{
    static const char functions[] = "set_config pg_advisory_xact_lock pg_advisory_xact_lock_shared "
                                    "pg_try_advisory_xact_lock pg_try_advisory_xact_lock_shared";
    if (!esi_sql_lexer_take(&lexer, "select"))
        return false;
    do {
        while (esi_sql_lexer_take(&lexer, "pg_catalog ."))
            continue;
        if (!esi_sql_lexer_is_at(&lexer, functions))
            return false;
        lexer_skip_to(&lexer, ", from");
    } while (esi_sql_lexer_take(&lexer, ","));
    return true;
}

/* ---- temporary objects ---- */

/* The lexer is past CREATE or INTO. In SELECT ... INTO temp FROM, that word names a table or a variable. */
static bool object_is_temporary(struct esi_sql_lexer lexer)
{
    while (esi_sql_lexer_take(&lexer, "or replace global local"))
        continue;
    if (esi_sql_lexer_take(&lexer, "temp temporary"))
        return lexer.token.kind != ESI_SQL_TOKEN_SIGN && !esi_sql_lexer_is_at(&lexer, "from");
    while (esi_sql_lexer_take(&lexer, "table view sequence function procedure type domain if not exists"))
        continue;
    return esi_sql_lexer_take(&lexer, "pg_temp") && esi_sql_lexer_is_at(&lexer, ".");
}

/* The lexer is past CREATE. */
static bool creation_runs_query(struct esi_sql_lexer lexer)
{
    while (esi_sql_lexer_take(&lexer, "global local temp temporary unlogged"))
        continue;
    if (!esi_sql_lexer_is_at(&lexer, "table materialized"))
        return false;
    lexer_skip_to(&lexer, "as");
    return esi_sql_lexer_is_at(&lexer, "as");
}

static void scan_creation(struct scan *scan, struct esi_sql_lexer lexer)
{
    if (!object_is_temporary(lexer))
        return;
    lexer_skip_to(&lexer, "commit");
    if (esi_sql_lexer_take(&lexer, "commit") && esi_sql_lexer_is_at(&lexer, "drop"))
        scan->effects.needs_transaction = "ON COMMIT DROP would drop the table immediately: run BEGIN first";
    else
        scan_note_only_state(scan, error_of_temporary);
}

/* ---- statements ---- */

/* The lexer is at the first word of a statement. */
static void scan_command(struct scan *scan, struct esi_sql_lexer lexer)
{
    const struct esi_sql_token command = lexer.token;
    scan->is_definition = esi_sql_lexer_is_at(&lexer, "create alter drop grant revoke comment");
    esi_sql_lexer_advance(&lexer);
    if (lexer.token.kind == ESI_SQL_TOKEN_SIGN || esi_sql_lexer_is_at(&lexer, "end else when"))
        return; /* in a DO block that word is a variable or a column */
    if (esi_sql_token_is_among(command, "set")) {
        scan_set(scan, lexer);
    } else if (esi_sql_token_is_among(command, "reset")) {
        scan_note_only_state(scan, "RESET" OUTLASTS "use SET LOCAL ... TO DEFAULT in a transaction");
    } else if (esi_sql_token_is_among(command, "listen")) {
        scan_note_only_state(scan, "LISTEN" OUTLASTS "open a connection of your own with libpq");
    } else if (esi_sql_token_is_among(command, "load") && lexer.token.kind == ESI_SQL_TOKEN_STRING) {
        scan_note_only_state(scan, "LOAD" OUTLASTS "set session_preload_libraries for the role");
    } else if (esi_sql_token_is_among(command, "prepare") && !esi_sql_lexer_is_at(&lexer, "transaction")) {
        scan_note_only_state(scan, "PREPARE" OUTLASTS "pass the statement itself, with its parameters");
    } else if (esi_sql_token_is_among(command, "declare")) {
        lexer_skip_to(&lexer, "with for");
        if (esi_sql_lexer_take(&lexer, "with") && esi_sql_lexer_is_at(&lexer, "hold"))
            scan_note_only_state(scan, "WITH HOLD" OUTLASTS "declare and read the cursor in one transaction");
    } else if (esi_sql_token_is_among(command, "discard")) {
        scan->effects.leaves_state = "DISCARD would undo the library's settings: remove it";
    } else if (esi_sql_token_is_among(command, "deallocate")) {
        scan->effects.may_leave_state = true; /* it may drop the library's statements */
    } else if (esi_sql_token_is_among(command, "alter drop")) {
        scan->effects.changes_schema = true;
    } else if (esi_sql_token_is_among(command, "create")) {
        scan->effects.changes_meaning = true; /* the new object may hide another */
        scan->is_definition = !creation_runs_query(lexer);
    }
}

/* The lexer is at the first argument. Outside a transaction the reset would release a session's lock
 * immediately, while its caller relies on it. */
static void scan_call(struct scan *scan, struct esi_sql_token function, struct esi_sql_lexer lexer)
{
    static const char locks[] = "pg_advisory_lock pg_advisory_lock_shared pg_try_advisory_lock "
                                "pg_try_advisory_lock_shared pg_advisory_unlock pg_advisory_unlock_shared";
    if (esi_sql_token_is_among(function, "set_config"))
        scan_set_config(scan, lexer);
    else if (esi_sql_token_is_among(function, locks))
        scan_note_only_state(scan, "a session's advisory lock" OUTLASTS
                                   "use pg_advisory_xact_lock() in a transaction");
    else if (esi_sql_token_is_among(function, "nextval setval"))
        scan->has_own_sequence = true;
    else if (esi_sql_token_is_among(function, "currval lastval") && !scan->has_own_sequence)
        scan->effects.needs_transaction =
            "currval() and lastval() may report another caller's statement: use RETURNING, or a transaction";
}

/* The lexer is past `token`, which follows `before`. A function of another schema is the program's own. */
static void scan_name(struct scan *scan, struct esi_sql_token before, struct esi_sql_token token,
                      struct esi_sql_lexer lexer)
{
    if (esi_sql_token_is_among(token, "create")) {
        scan_creation(scan, lexer);
    } else if (esi_sql_token_is_among(token, "into")) {
        if (!esi_sql_token_is_among(before, "insert merge"))
            scan_creation(scan, lexer);
    } else if (esi_sql_token_is_among(token, "returning")) {
        scan->has_own_sequence = true;
    } else if (scan->is_definition) {
        return;
    } else if (esi_sql_token_is_among(token, "update")) {
        while (esi_sql_lexer_take(&lexer, "only pg_catalog ."))
            continue;
        if (esi_sql_lexer_is_at(&lexer, "pg_settings"))
            scan_note_only_state(scan, error_of_set);
    } else if (esi_sql_lexer_take(&lexer, "(") && !esi_sql_token_is_among(before, ".")) {
        scan_call(scan, token, lexer);
    }
}

/* See "Special Values" of dates and times in the manual. The word may also be part of an array or a range. */
static bool string_has_moment(struct esi_sql_token string)
{
    const char *end = string.text + string.length;
    for (const char *at = string.text; at < end;) {
        struct esi_sql_token word = {.text = at};
        while (at < end && (*at | ('a' - 'A')) >= 'a' && (*at | ('a' - 'A')) <= 'z')
            at++;
        word.length = (size_t)(at - word.text);
        if (word.length == 0)
            at++;
        else if (esi_sql_token_is_among(word, "now today tomorrow yesterday"))
            return true;
    }
    return false;
}

/* A statement begins at the first token, and after each of `separators`. */
static void scan_statements(struct scan *scan, struct esi_sql_lexer lexer, const char *separators)
{
    struct esi_sql_token before = {.text = ""};
    for (bool is_first = true; lexer.token.kind != ESI_SQL_TOKEN_END;) {
        const struct esi_sql_token token = lexer.token;
        if (is_first)
            scan_command(scan, lexer);
        is_first = separators && esi_sql_lexer_is_at(&lexer, separators);
        esi_sql_lexer_advance(&lexer);
        if (token.kind == ESI_SQL_TOKEN_STRING)
            scan->effects.has_moment |= string_has_moment(token);
        else if (token.kind != ESI_SQL_TOKEN_SIGN)
            scan_name(scan, before, token, lexer);
        before = token;
        if (esi_sql_token_is_among(token, "pg_catalog"))
            esi_sql_lexer_take(&lexer, ".");
    }
}

static struct esi_sql_lexer lexer_of_string(struct esi_sql_token string)
{
    return esi_sql_lexer_of(string.text, string.length, ESI_SQL_OF_POSTGRES);
}

/* Scans the string with which each EXECUTE of a block begins its statement. */
static void scan_dynamic_statements(struct scan *scan, struct esi_sql_lexer lexer)
{
    for (; lexer.token.kind != ESI_SQL_TOKEN_END; esi_sql_lexer_advance(&lexer)) {
        if (!esi_sql_lexer_take(&lexer, "execute"))
            continue;
        while (esi_sql_lexer_take(&lexer, "format concat ("))
            continue;
        if (lexer.token.kind == ESI_SQL_TOKEN_STRING)
            scan_statements(scan, lexer_of_string(lexer.token), ";");
    }
}

/* The lexer is past DO. A block can build any statement as a string, and can use the state that it sets. */
static void scan_block(struct scan *scan, struct esi_sql_lexer lexer)
{
    for (; lexer.token.kind != ESI_SQL_TOKEN_END; esi_sql_lexer_advance(&lexer)) {
        if (lexer.token.kind != ESI_SQL_TOKEN_STRING)
            continue;
        scan_statements(scan, lexer_of_string(lexer.token), "; begin then else loop");
        scan_dynamic_statements(scan, lexer_of_string(lexer.token));
    }
    scan->effects.needs_transaction = NULL;
    scan->effects.may_leave_state = true;
}

struct esi_sql_effects esi_pq_effects_of(const char *sql, const char *const *parameters, int count)
{
    struct scan scan = {.parameters = parameters, .parameter_count = count};
    struct esi_sql_lexer lexer = esi_sql_lexer_of(sql, strlen(sql), ESI_SQL_OF_POSTGRES);
    while (esi_sql_lexer_take(&lexer, ";"))
        continue;
    if (esi_sql_lexer_take(&lexer, "do"))
        scan_block(&scan, lexer);
    else
        scan_statements(&scan, lexer, NULL);
    if (statement_only_configures(lexer))
        scan.effects.needs_transaction =
            scan.effects.leaves_state ?: "this setting or lock would end with its statement: run BEGIN first";
    return scan.effects;
}

bool esi_pq_script_rolls_back(const char *script)
{
    struct esi_sql_lexer lexer = esi_sql_lexer_of(script, strlen(script), ESI_SQL_OF_POSTGRES);
    for (; lexer.token.kind != ESI_SQL_TOKEN_END; esi_sql_lexer_advance(&lexer)) {
        if (esi_sql_lexer_take(&lexer, "rollback abort")) {
            esi_sql_lexer_take(&lexer, "work transaction");
            if (!esi_sql_lexer_is_at(&lexer, "to"))
                return true;
        }
        lexer_skip_to(&lexer, ";");
    }
    return false;
}
