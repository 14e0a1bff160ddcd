/* text.c - scans a statement for what the server decides only once:
 *
 *   a string literal   'today' becomes a date, and the label of an enum an OID that survives a rename
 *   a function call    a new overload does not invalidate the statement
 *   a type, a field    neither does the change of a type
 *   a parameter        keeps its inferred type, which matters in arithmetic, at a second occurrence, and
 *                      where several values get a common type */
#include "sql/postgres/text.h"

#include <stdlib.h>
#include <string.h>
#include "sql/statement.h"

#define OPERATOR_CHARACTERS "+-*/<>=~!@#%^&|`?"

static bool token_is_name(const char *token)
{
    return esi_sql_is_word_character(*token) || *token == '"' || *token == '.';
}

static bool token_is(const char *token, const char *word)
{
    return esi_sql_skip_word(&token, word) && *token != '.';
}

static bool token_is_any(const char *token, const char *const *words)
{
    while (*words && !token_is(token, *words))
        words++;
    return *words != NULL;
}

/* A qualified name is one token. Each character of an operator is one, too. */
static const char *token_next(const char *token)
{
    if (!token_is_name(token))
        return esi_sql_skip_blanks(token + 1);
    while (token_is_name(token)) {
        if (*token == '"')
            token = strchrnul(token + 1, '"');
        if (*token)
            token++;
    }
    return esi_sql_skip_blanks(token);
}

/* Does an operator other than a comparison begin here? */
static bool token_computes(const char *token)
{
    const size_t length = strspn(token, OPERATOR_CHARACTERS);
    if (strspn(token, "<>=!") < length)
        return true;
    return length > 1 && token[0] == token[1];
}

/* A parenthesis follows `name`. No overload can match count(*) or now() better. */
static bool name_is_stable(const char *before, const char *name)
{
    static const char *const keywords[] = {"ALL",    "AND",   "ANY",    "AS",    "CAST", "COALESCE",
                                           "EXISTS", "FROM",  "IN",     "NOT",   "ON",   "OR",
                                           "SELECT", "USING", "VALUES", "WHERE", NULL};
    if (token_is_any(name, keywords))
        return true;
    if (token_is(before, "INTO") || (token_is(before, "ON") && token_is(name, "CONFLICT")))
        return true;
    const char argument = *token_next(token_next(name));
    return (token_is(name, "COUNT") && argument == '*') || (token_is(name, "NOW") && argument == ')');
}

static bool text_has_only_built_in_types(const char *sql)
{
    static const char *const types[] = {"BIGINT",      "BOOL",   "BOOLEAN",  "BYTEA",    "DATE", "DECIMAL",
                                        "DOUBLE",      "FLOAT4", "FLOAT8",   "INET",     "INT",  "INT2",
                                        "INT4",        "INT8",   "INTEGER",  "INTERVAL", "JSON", "JSONB",
                                        "NUMERIC",     "REAL",   "SMALLINT", "TEXT",     "TIME", "TIMESTAMP",
                                        "TIMESTAMPTZ", "UUID",   "VARCHAR",  NULL};
    int open_casts = 0;
    for (const char *token = esi_sql_skip_blanks(sql); *token; token = token_next(token)) {
        const char *type = NULL;
        if (*token == '.') /* (value).field */
            return false;
        if (token_is(token, "CAST")) {
            open_casts++;
        } else if (open_casts > 0 && token_is(token, "AS")) {
            open_casts--;
            type = token_next(token);
        } else if (strncmp(token, "::", 2) == 0) {
            type = token + 2;
        }
        if (type && !token_is_any(type, types))
            return false;
    }
    return true;
}

static bool parameter_is_cast(const char *before, const char *after)
{
    return strncmp(after, "::", 2) == 0 || (token_is(before, "CAST") && token_is(after, "AS"));
}

static bool parameter_is_operand(const char *before, const char *after)
{
    while (*after == ')')
        after = token_next(after);
    return token_computes(before) || token_computes(after);
}

/* The VALUES of an INSERT are not in parentheses, and each gets the type of its column. */
static bool text_has_common_type(const char *sql)
{
    static const char *const keywords[] = {"ARRAY", "CASE", "COALESCE", "EXCEPT", "INTERSECT", "UNION", NULL};
    int depth = 0;
    for (const char *token = esi_sql_skip_blanks(sql); *token; token = token_next(token)) {
        if (token_is_any(token, keywords) || (depth > 0 && token_is(token, "VALUES")))
            return true;
        if (*token == '(')
            depth++;
        else if (*token == ')')
            depth--;
    }
    return false;
}

static bool parameter_is_compared(const char *before)
{
    return strspn(before, "<>=!") > 0;
}

bool esi_pq_text_is_stable(const char *sql, int parameter_count, uint32_t *casts)
{
    if (parameter_count > ESI_PQ_PREPARED_PARAMETERS_MAX)
        return false;
    const bool has_common_type = text_has_common_type(sql);
    uint32_t seen = 0, need_casts = 0;
    const char *before = ""; /* the last token other than `(`; of an operator, its start */
    *casts = UINT32_MAX;
    for (const char *token = esi_sql_skip_blanks(sql), *next; *token; token = next) {
        next = token_next(token);
        if (*token == '\'' || strncmp(token, "*/", 2) == 0) /* the end of a nested comment */
            return false;
        if (token_is_name(token) && *next == '(' && !name_is_stable(before, token))
            return false;
        if (*token == '$') {
            const long number = strtol(token + 1, NULL, 10);
            if (number < 1 || number > parameter_count) /* as in a dollar quote */
                return false;
            const uint32_t bit = UINT32_C(1) << (number - 1);
            if (!parameter_is_cast(before, next))
                *casts &= ~bit;
            if ((seen & bit) || parameter_is_operand(before, next))
                need_casts |= bit;
            if (has_common_type && !parameter_is_compared(before))
                need_casts |= bit;
            seen |= bit;
        }
        const bool continues_operator =
            token > sql && strchr(OPERATOR_CHARACTERS, token[-1]) && strchr(OPERATOR_CHARACTERS, *token);
        if (*token != '(' && !continues_operator)
            before = token;
    }
    return (need_casts & ~*casts) == 0 && text_has_only_built_in_types(sql);
}
