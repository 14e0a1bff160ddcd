/* effects.c - finds the statements of SQLite that depend on their connection, or change it. */
#include "sql/effects.h"

#include <string.h>
#include "sql/lexer.h"

#define ON_EACH_CONNECTION "run it in a transaction, or for each connection with sqlite3_auto_extension()"

/* With an argument these only read, or act on the file or on the whole OS process. See "PRAGMA Statements" in
 * the manual. */
static const char stateless_pragmas[] =
    "application_id auto_vacuum foreign_key_check foreign_key_list hard_heap_limit incremental_vacuum "
    "index_info index_list index_xinfo integrity_check optimize quick_check schema_version soft_heap_limit "
    "table_info table_list table_xinfo temp_store_directory user_version wal_checkpoint";

static struct esi_sql_effects effects_of_state(const char *error)
{
    return (struct esi_sql_effects){.needs_transaction = error, .leaves_state = error};
}

/* The lexer is at [SCHEMA.]NAME. SQLite accepts a string for each name, and for the value. */
static struct esi_sql_effects effects_of_pragma(struct esi_sql_lexer *lexer)
{
    struct esi_sql_token name = lexer->token;
    esi_sql_lexer_advance(lexer);
    if (esi_sql_lexer_take(lexer, ".")) {
        name = lexer->token;
        esi_sql_lexer_advance(lexer);
    }
    if (!esi_sql_lexer_take(lexer, "= (") || esi_sql_token_is_among(name, stateless_pragmas))
        return (struct esi_sql_effects){0};
    if (esi_sql_token_is_among(name, "journal_mode") && esi_sql_token_is_among(lexer->token, "wal"))
        return (struct esi_sql_effects){0}; /* the library has set it */
    if (esi_sql_token_is_among(name, "defer_foreign_keys"))
        return (struct esi_sql_effects){.needs_transaction =
                                            "this PRAGMA needs a transaction: run BEGIN first"};
    if (!esi_sql_token_is_among(name, "foreign_keys"))
        return effects_of_state("this PRAGMA would affect the connection's next caller: " ON_EACH_CONNECTION);
    if (esi_sql_token_is_among(lexer->token, "on true yes 1"))
        return (struct esi_sql_effects){0}; /* the library has set it */
    return effects_of_state("this PRAGMA would affect the connection's next caller: use PRAGMA "
                            "defer_foreign_keys in a transaction, or a migration");
}

/* The lexer is past CREATE. */
static bool creation_is_temporary(struct esi_sql_lexer *lexer)
{
    if (esi_sql_lexer_is_at(lexer, "temp temporary"))
        return true;
    while (esi_sql_lexer_take(lexer, "unique virtual table view index trigger if not exists"))
        continue;
    const struct esi_sql_token name = lexer->token;
    esi_sql_lexer_advance(lexer);
    return esi_sql_token_is_among(name, "temp") && esi_sql_lexer_is_at(lexer, ".");
}

/* After RETURNING these functions concern the statement itself. */
static bool query_reads_last_change(struct esi_sql_lexer *lexer)
{
    for (bool follows_name = false; lexer->token.kind != ESI_SQL_TOKEN_END; esi_sql_lexer_advance(lexer)) {
        if (esi_sql_lexer_is_at(lexer, "returning"))
            return false;
        if (follows_name && esi_sql_lexer_take(lexer, "(") && esi_sql_lexer_is_at(lexer, ")"))
            return true;
        follows_name = esi_sql_lexer_is_at(lexer, "last_insert_rowid changes");
    }
    return false;
}

/* A PRAGMA may take effect when it is prepared, so also after EXPLAIN. */
struct esi_sql_effects esi_sqlite_effects_of(const char *sql)
{
    struct esi_sql_lexer lexer = esi_sql_lexer_of(sql, strlen(sql), ESI_SQL_OF_SQLITE);
    while (esi_sql_lexer_take(&lexer, "; explain query plan"))
        continue;
    if (esi_sql_lexer_take(&lexer, "pragma"))
        return effects_of_pragma(&lexer);
    if (esi_sql_lexer_is_at(&lexer, "attach detach"))
        return effects_of_state(
            "ATTACH and DETACH would affect the connection's next caller: " ON_EACH_CONNECTION);
    if (esi_sql_lexer_take(&lexer, "create")) {
        if (!creation_is_temporary(&lexer))
            return (struct esi_sql_effects){0};
        return effects_of_state("a temporary object would stay for the connection's next caller: create and "
                                "use it in one transaction");
    }
    if (!query_reads_last_change(&lexer))
        return (struct esi_sql_effects){0};
    return (struct esi_sql_effects){
        .needs_transaction = "last_insert_rowid() and changes() may report another caller's statement: use "
                             "RETURNING, es_sql_last_status() or a transaction"};
}
