/* backtrace/short_name.c - reads the output of libstdc++'s demangler from left to right.
 *
 * Outside all brackets, a space ends the return type, and parentheses enclose parameters. The exceptions are in the
 * names of operators, and in the few phrases that this file lists. */
#include "backtrace/short_name.h"

#include <stdbool.h>
#include <string.h>

struct shortener {
    const char *full, *at;
    char *name;
    size_t size, length;  /* `length` also counts what does not fit */
    bool keeps_arguments; /* of templates */
};

/* Returns the length of the first of `texts` with which `at` begins, or 0. */
static size_t text_match(const char *at, const char *const texts[])
{
    for (; *texts; texts++) {
        if (strncmp(at, *texts, strlen(*texts)) == 0)
            return strlen(*texts);
    }
    return 0;
}

static bool text_is_in_identifier(char c)
{
    return c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* Returns the length of the bracket at `at`, with all that it encloses. Within parentheses, < and > may compare. */
static size_t text_measure_group(const char *at)
{
    int parentheses = 0, angles = 0;
    size_t length = 0;
    while (at[length]) {
        const char c = at[length++];
        if (c == '(')
            parentheses++;
        else if (c == ')')
            parentheses--;
        else if (c == '<' && !parentheses)
            angles++;
        else if (c == '>' && !parentheses)
            angles--;
        if (!parentheses && !angles)
            break;
    }
    return length;
}

/* Returns the length of an operator's name whose brackets or spaces belong to it, or 0. */
static size_t shortener_measure_operator(const struct shortener *s)
{
    static const char *const word[] = {"operator", NULL};
    static const char *const symbols[] = {"()", "<=>", "<< ", "<<", "< ", "<", ">>", ">", "->", NULL};
    const size_t length = text_match(s->at, word);
    if (!length || (s->at > s->full && text_is_in_identifier(s->at[-1])))
        return 0;
    if (s->at[length] == ' ' || s->at[length] == '"') /* new, delete, a conversion, or a literal */
        return strcspn(s->at, "(<");
    return length + text_match(s->at + length, symbols);
}

static void shortener_put(struct shortener *s, const char *text, size_t length)
{
    for (size_t i = 0; i < length; i++, s->length++) {
        if (s->length + 1 < s->size)
            s->name[s->length] = text[i];
    }
}

/* Returns the length of the part at `s->at`, which it has copied, replaced or dropped. */
static size_t shortener_step(struct shortener *s)
{
    static const char *const kept[] = {"(anonymous namespace)", "{unnamed type", "{default arg", NULL};
    static const char *const dropped[] = {" [clone ", NULL};
    static const char *const qualifiers[] = {" const", " volatile", " &&", " &", NULL};
    static const char *const tags[] = {"[abi:", NULL};
    const char *at = s->at;
    size_t length = text_match(at, kept);
    if (!length)
        length = shortener_measure_operator(s);
    if (length) {
        shortener_put(s, at, length);
        return length;
    }
    if (text_match(at, tags))
        return strcspn(at, "]");
    if (*at == ']' && at > s->full && at[-1] != '[') /* of a tag or a clone */
        return 1;
    length = text_match(at, dropped);
    if (length)
        return length;
    if (*at == '(') {
        length = text_measure_group(at);
        for (size_t more = 1; more; length += more) {
            more = text_match(at + length, qualifiers);
            if (text_is_in_identifier(at[length + more]))
                break;
        }
        return length;
    }
    length = *at == '<' ? text_measure_group(at) : 1;
    if (*at == ' ')
        s->length = 0;
    else if (*at == '<' && !s->keeps_arguments)
        shortener_put(s, "<...>", strlen("<...>"));
    else
        shortener_put(s, at, length);
    return length;
}

static void shortener_run(struct shortener *s)
{
    s->length = 0;
    for (s->at = s->full; *s->at;)
        s->at += shortener_step(s);
}

void esi_short_name(const char *full, char *name, size_t size)
{
    struct shortener s = {.full = full, .name = name, .size = size, .keeps_arguments = true};
    shortener_run(&s);
    if (s.length >= size) {
        s.keeps_arguments = false;
        shortener_run(&s);
    }
    if (s.length == 0) /* a template that returns a function pointer has its name in parentheses */
        shortener_put(&s, full, strlen(full));
    name[s.length < size ? s.length : size - 1] = '\0';
}
