/* json.c - checks a text against the grammar of JSON, without recursion. */
#include "sql/json.h"

#include "base/utf8.h"

struct scanner {
    const uint8_t *at, *end;
    int depth;
    char closers[ESI_SQL_JSON_LEVELS_MAX]; /* ] or } for each open level */
};

/* Skips one byte if it is in `set`. */
static bool scanner_skip(struct scanner *s, const char *set)
{
    if (s->at == s->end || *s->at == '\0' || !strchr(set, *s->at))
        return false;
    s->at++;
    return true;
}

/* False: there is none. */
static bool scanner_skip_all(struct scanner *s, const char *set)
{
    bool has_skipped = false;
    while (scanner_skip(s, set))
        has_skipped = true;
    return has_skipped;
}

/* Skips white space, and then `mark` if it follows. */
static bool scanner_skip_mark(struct scanner *s, char mark)
{
    scanner_skip_all(s, " \t\r\n");
    return scanner_skip(s, (const char[]){mark, '\0'});
}

static bool scanner_skip_word(struct scanner *s, const char *word)
{
    const size_t length = strlen(word);
    if ((size_t)(s->end - s->at) < length || memcmp(s->at, word, length) != 0)
        return false;
    s->at += length;
    return true;
}

static bool scanner_skip_number(struct scanner *s)
{
    static const char digits[] = "0123456789";
    scanner_skip(s, "-");
    if (!scanner_skip(s, "0") && !scanner_skip_all(s, digits))
        return false;
    if (scanner_skip(s, ".") && !scanner_skip_all(s, digits))
        return false;
    if (!scanner_skip(s, "eE"))
        return true;
    scanner_skip(s, "+-");
    return scanner_skip_all(s, digits);
}

static bool scanner_skip_escape(struct scanner *s)
{
    if (!scanner_skip(s, "u"))
        return scanner_skip(s, "\"\\/bfnrt");
    for (int i = 0; i < 4; i++)
        if (!scanner_skip(s, "0123456789abcdefABCDEF"))
            return false;
    return true;
}

/* It begins behind the first quote. */
static bool scanner_skip_string(struct scanner *s)
{
    while (s->at < s->end) {
        const uint8_t byte = *s->at++;
        if (byte == '"')
            return true;
        if (byte < ' ' || (byte == '\\' && !scanner_skip_escape(s)))
            return false;
    }
    return false;
}

static bool scanner_skip_scalar(struct scanner *s)
{
    if (scanner_skip_mark(s, '"'))
        return scanner_skip_string(s);
    return scanner_skip_word(s, "true") || scanner_skip_word(s, "false") || scanner_skip_word(s, "null") ||
           scanner_skip_number(s);
}

/* Skips the next element, or else opens levels down to its first scalar or empty container. */
static bool scanner_skip_element(struct scanner *s)
{
    for (;;) {
        const bool has_key = s->depth > 0 && s->closers[s->depth - 1] == '}';
        if (has_key && !(scanner_skip_mark(s, '"') && scanner_skip_string(s) && scanner_skip_mark(s, ':')))
            return false;
        char closer;
        if (scanner_skip_mark(s, '['))
            closer = ']';
        else if (scanner_skip_mark(s, '{'))
            closer = '}';
        else
            return scanner_skip_scalar(s);
        if (s->depth == ESI_SQL_JSON_LEVELS_MAX)
            return false;
        if (scanner_skip_mark(s, closer))
            return true;
        s->closers[s->depth++] = closer;
    }
}

bool esi_sql_json_is_valid(es_bin text)
{
    if (text.size == 0 || !esi_utf8_is_valid((const char *)text.data, text.size))
        return false;
    struct scanner s = {.at = text.data, .end = text.data + text.size};
    do {
        if (!scanner_skip_element(&s))
            return false;
        while (s.depth > 0 && scanner_skip_mark(&s, s.closers[s.depth - 1]))
            s.depth--;
    } while (s.depth > 0 && scanner_skip_mark(&s, ','));
    scanner_skip_all(&s, " \t\r\n");
    return s.depth == 0 && s.at == s.end;
}
