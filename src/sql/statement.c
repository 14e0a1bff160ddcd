/* statement.c - reads the first words of a statement. */
#include "sql/statement.h"

#include <string.h>

const char *esi_sql_skip_blanks(const char *sql)
{
    for (;;) {
        if (*sql > '/') /* the usual case: neither a blank nor a comment */
            return sql;
        sql += strspn(sql, " \t\r\n\f");
        const char *end = strncmp(sql, "/*", 2) == 0 ? strstr(sql + 2, "*/") : NULL;
        if (end)
            sql = end + 2;
        else if (strncmp(sql, "--", 2) == 0)
            sql += strcspn(sql, "\n");
        else
            return sql;
    }
}

bool esi_sql_is_over(const char *rest)
{
    rest = esi_sql_skip_blanks(rest);
    return *esi_sql_skip_blanks(rest + (*rest == ';')) == '\0';
}

bool esi_sql_skip_word(const char **sql, const char *word)
{
    const char *at = esi_sql_skip_blanks(*sql);
    for (; *word; word++, at++)
        if (*at != *word && (*word < 'A' || *at != *word - 'A' + 'a'))
            return false;
    if (esi_sql_is_of_word(*at))
        return false;
    *sql = at;
    return true;
}

enum esi_sql_verb esi_sql_verb_of(const char *sql)
{
    static const char *const queries[] = {"SELECT", "UPDATE", "INSERT",  "DELETE",
                                          "WITH",   "VALUES", "REPLACE", "MERGE"};
    sql = esi_sql_skip_blanks(sql);
    const int initial = *sql & ~('a' - 'A'); /* a letter in upper case */
    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
        if (initial == *queries[i] && esi_sql_skip_word(&sql, queries[i]))
            return ESI_SQL_QUERY;
    }
    if (esi_sql_skip_word(&sql, "BEGIN") || esi_sql_skip_word(&sql, "START"))
        return ESI_SQL_BEGIN;
    if (esi_sql_skip_word(&sql, "COMMIT") || esi_sql_skip_word(&sql, "END"))
        return esi_sql_skip_word(&sql, "PREPARED") ? ESI_SQL_OTHER : ESI_SQL_COMMIT;
    if (!esi_sql_skip_word(&sql, "ROLLBACK"))
        return ESI_SQL_OTHER;
    if (!esi_sql_skip_word(&sql, "TRANSACTION"))
        esi_sql_skip_word(&sql, "WORK");
    return esi_sql_is_over(sql) ? ESI_SQL_ROLLBACK : ESI_SQL_ROLLBACK_TO;
}

static bool text_has_word(const char *sql, const char *word)
{
    for (const char *at = sql; (at = strcasestr(at, word)); at++) {
        if ((at == sql || !esi_sql_is_of_word(at[-1])) && !esi_sql_is_of_word(at[strlen(word)]))
            return true;
    }
    return false;
}

bool esi_sql_may_write(const char *sql)
{
    if (esi_sql_skip_word(&sql, "SELECT") || esi_sql_skip_word(&sql, "VALUES") ||
        esi_sql_skip_word(&sql, "EXPLAIN"))
        return false;
    if (esi_sql_skip_word(&sql, "BEGIN"))
        return !esi_sql_skip_word(&sql, "DEFERRED");
    if (esi_sql_skip_word(&sql, "PRAGMA"))
        return strchr(sql, '=');
    if (esi_sql_skip_word(&sql, "VACUUM"))
        return !text_has_word(sql, "INTO");
    if (!esi_sql_skip_word(&sql, "WITH"))
        return true;
    return text_has_word(sql, "INTO") || text_has_word(sql, "UPDATE") || text_has_word(sql, "DELETE");
}

int esi_sql_line_of(const char *sql, const char *at)
{
    int line = 1;
    for (; sql < at; sql++)
        line += *sql == '\n';
    return line;
}
