/* parse.c - converts Erlang text to a term, without recursion.
 *
 * A builder (term/builder.h) keeps the values until the brackets around them close. */
#include "term/parse.h"

#include "base/alloc.h"
#include "base/utf8.h"
#include "term/build.h"
#include "term/builder.h"
#include "term/decimal.h"
#include "term/name.h"

struct parser {
    const char *text;
    size_t length, at;
    size_t start;     /* start of the current token, for the place of an error */
    const char *last; /* a description of the previous token, for "after ..." */
    es_err err;
    const char *code;
    char expected[96];
    struct esi_builder builder;
    char *bytes; /* the text of the token without escapes, as UTF-8; or a bitstring */
    size_t byte_count, byte_size;
    bool is_settings, is_config;
    size_t placeholder_at; /* the first ${NAME in quotes; 0: there is none */
    bool is_bytewise;      /* each byte of the text counts as a character */
    size_t binary_bytes;   /* of all binaries so far */
};

/* ---- failing ---- */

static bool fail_as(struct parser *p, es_err err, const char *code, const char *what, const char *after)
{
    struct esi_text text;
    if (p->err != ES_OK)
        return false;
    p->err = err;
    p->code = code;
    esi_text_init(&text, p->expected, sizeof p->expected);
    esi_text_str(&text, what);
    if (after != NULL) {
        esi_text_str(&text, " after ");
        esi_text_str(&text, after);
    }
    return false;
}

static bool parse_fail(struct parser *p, const char *what)
{
    return fail_as(p, ES_ESYNTAX, "E0701", what, NULL);
}

static bool fail_here(struct parser *p, const char *what)
{
    p->start = p->at;
    return parse_fail(p, what);
}

static bool no_memory(struct parser *p)
{
    return fail_as(p, ES_ENOMEM, "E0704", "no memory", NULL);
}

/* ---- memory ---- */

/* Returns `count` words that do not move; NULL after no_memory(). */
static uint64_t *need_words(struct parser *p, size_t count)
{
    uint64_t *words = esi_builder_words(&p->builder, count);
    if (words == NULL)
        no_memory(p);
    return words;
}

/* Marks the words up to `end` as used. */
static void use_words(struct parser *p, const uint64_t *end)
{
    esi_builder_use(&p->builder, end);
}

static bool parse_grow(struct parser *p, void **memory, size_t *size, size_t item)
{
    size_t more = *size == 0 ? 64 : 2 * *size;
    void *grown = esi_realloc(*memory, more * item);
    if (grown == NULL)
        return no_memory(p);
    *memory = grown;
    *size = more;
    return true;
}

static bool push_value(struct parser *p, es_term term)
{
    return esi_builder_push(&p->builder, term) || no_memory(p);
}

static bool push_byte(struct parser *p, char byte)
{
    if (p->byte_count == p->byte_size) {
        void *memory = p->bytes;
        if (!parse_grow(p, &memory, &p->byte_size, 1))
            return false;
        p->bytes = memory;
    }
    p->bytes[p->byte_count++] = byte;
    return true;
}

static bool push_character(struct parser *p, uint32_t c)
{
    char bytes[4];
    unsigned count = esi_utf8_encode(c, bytes);
    if (count == 0)
        return parse_fail(p, "expected a character that exists");
    for (unsigned i = 0; i < count; i++)
        if (!push_byte(p, bytes[i]))
            return false;
    return true;
}

/* ---- characters ---- */

static int peek(const struct parser *p)
{
    return p->at < p->length ? (uint8_t)p->text[p->at] : -1;
}

static int peek_at(const struct parser *p, size_t ahead)
{
    return p->length - p->at > ahead ? (uint8_t)p->text[p->at + ahead] : -1;
}

static bool accept(struct parser *p, const char *text)
{
    size_t length = strlen(text);
    if (p->length - p->at < length || memcmp(p->text + p->at, text, length) != 0)
        return false;
    p->at += length;
    return true;
}

static void skip_space(struct parser *p)
{
    for (; p->at < p->length; p->at++) {
        int c = peek(p);
        if (c == '%')
            while (p->at + 1 < p->length && p->text[p->at + 1] != '\n' &&
                   !(p->is_settings && p->text[p->at + 1] == '\r'))
                p->at++;
        /* U+0080 to U+00A0 are blanks, as in Erlang, and occur in text copied from web pages */
        else if (c == 0xc2 && peek_at(p, 1) >= 0x80 && peek_at(p, 1) <= 0xa0)
            p->at++;
        else if (c > ' ')
            break;
    }
    p->start = p->at;
}

static int digit_of(int c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 10;
    if (c >= 'A' && c <= 'Z')
        return c - 'A' + 10;
    return 99;
}

/* Reads one character without escapes and skips its bytes. */
static bool parse_read_plain(struct parser *p, uint32_t *out)
{
    if (p->is_bytewise && p->at < p->length) {
        *out = (uint8_t)p->text[p->at++];
        return true;
    }
    unsigned count = esi_utf8_decode(p->text + p->at, p->length - p->at, out);
    if (count == 0)
        return fail_here(p, p->at < p->length ? "expected UTF-8" : "expected a character before the end");
    p->at += count;
    return true;
}

static bool read_hex_escape(struct parser *p, uint32_t *out)
{
    bool braces = accept(p, "{");
    uint32_t value = 0;
    size_t digits = 0;
    for (; digit_of(peek(p)) < 16 && (braces || digits < 2) && value < 0x110000; digits++)
        value = 16 * value + (uint32_t)digit_of(p->text[p->at++]);
    if (digits == 0 || (!braces && digits < 2) || (braces && !accept(p, "}")) || value > 0x10ffff)
        return fail_here(p, "expected hexadecimal digits of a character");
    *out = value;
    return true;
}

/* Reads the part of an escape after the backslash. */
static bool read_escape(struct parser *p, uint32_t *out)
{
    static const char from[] = "bdefnrstv", to[] = "\b\177\033\f\n\r \t\v";
    const char *found;
    int c = peek(p);
    if (c >= '0' && c <= '7') {
        *out = 0;
        for (int i = 0; i < 3 && peek(p) >= '0' && peek(p) <= '7'; i++)
            *out = 8 * *out + (uint32_t)(p->text[p->at++] - '0');
        return true;
    }
    if (accept(p, "x"))
        return read_hex_escape(p, out);
    if (accept(p, "^")) {
        c = peek(p);
        if (c < '@' || c > 'z' || c == '`')
            return fail_here(p, "expected a control character");
        *out = (uint32_t)c & 31;
        p->at++;
        return true;
    }
    found = c > 0 ? strchr(from, c) : NULL;
    if (found != NULL) {
        *out = (uint8_t)to[found - from];
        p->at++;
        return true;
    }
    return parse_read_plain(p, out);
}

/* The scripts that start an Erlang release replace ${NAME} in a file. */
static bool starts_placeholder(const struct parser *p)
{
    return p->is_config && peek(p) == '$' && peek_at(p, 1) == '{' && digit_of(peek_at(p, 2)) < 36;
}

static bool append_character(struct parser *p, bool has_escapes)
{
    uint32_t c = 0;
    if (!p->placeholder_at && starts_placeholder(p))
        p->placeholder_at = p->at;
    const bool is_read = has_escapes && accept(p, "\\") ? read_escape(p, &c) : parse_read_plain(p, &c);
    return is_read && push_character(p, c);
}

/* Appends the text up to `quote` to p->bytes. The opening quote has been read. */
static bool append_quoted(struct parser *p, int quote, bool has_escapes, const char *what)
{
    while (peek(p) != quote) {
        if (p->at >= p->length)
            return fail_here(p, what);
        if (!append_character(p, has_escapes))
            return false;
    }
    p->at++;
    return true;
}

/* ---- the forms of strings ---- */

enum { TRIPLE_QUOTES = 3 };

/* Returns how many of the characters from `at` on are in `set`. */
static size_t text_span(const struct parser *p, size_t at, const char *set)
{
    size_t end = at;
    while (end < p->length && p->text[end] && strchr(set, p->text[end]))
        end++;
    return end - at;
}

static bool starts_triple_quotes(const struct parser *p)
{
    return p->is_config && text_span(p, p->at, "\"") >= TRIPLE_QUOTES;
}

/* Returns the start of the first line from p->at on that begins with `count` quotes, after blanks. 0: none does. */
static size_t triple_find_last_line(const struct parser *p, size_t count)
{
    for (size_t line = p->at;;) {
        if (text_span(p, line + text_span(p, line, " \t"), "\"") >= count)
            return line;
        const char *end = memchr(p->text + line, '\n', p->length - line);
        if (!end)
            return 0;
        line = (size_t)(end + 1 - p->text);
    }
}

/* The indentation of the closing quotes is removed from each line, and so is the last line end (EEP 64). */
static bool append_triple_quoted(struct parser *p, bool has_escapes)
{
    const size_t count = text_span(p, p->at, "\"");
    p->at += count;
    p->at += text_span(p, p->at, " \t\r");
    if (!accept(p, "\n"))
        return fail_here(p, "expected a new line after \"\"\"");
    const size_t last_line = triple_find_last_line(p, count);
    if (!last_line)
        return parse_fail(p, "expected \"\"\" at the start of a line, to end this string");
    const size_t indent = text_span(p, last_line, " \t");
    const size_t end = last_line - strlen(p->text[last_line - 2] == '\r' ? "\r\n" : "\n");
    while (p->at < end) {
        const bool is_indented = p->text[p->at - 1] == '\n' && peek(p) != '\n' && peek(p) != '\r';
        if (is_indented && memcmp(p->text + p->at, p->text + last_line, indent) != 0)
            return fail_here(p, "expected the indentation of the closing \"\"\"");
        if (is_indented)
            p->at += indent;
        if (has_escapes && p->at + 1 == end && peek(p) == '\\') /* it escapes the line end that is removed */
            break;
        if (p->at < end && !append_character(p, has_escapes))
            return false;
    }
    p->at = last_line + indent + count;
    return true;
}

/* Reads a string into p->bytes. In a file, the strings that follow it belong to it. */
static bool read_strings(struct parser *p)
{
    const size_t start = p->at;
    p->byte_count = 0;
    do {
        const bool is_read =
            starts_triple_quotes(p)
                ? append_triple_quoted(p, false)
                : accept(p, "\"") && append_quoted(p, '"', true, "expected \" at the end of a string");
        if (!is_read)
            return false;
        if (p->is_config && peek(p) == '"')
            return fail_here(p, "expected a blank between two strings; write a quote as \\\"");
        skip_space(p);
    } while (p->is_config && peek(p) == '"');
    p->start = start;
    return true;
}

/* Reads what follows a ~ into p->bytes (EEP 66). */
static bool read_sigil_text(struct parser *p, bool *is_binary)
{
    static const char opening[] = "([{</|'\"`#", closing[] = ")]}>/|'\"`#";
    const int kind = text_span(p, p->at, "bBsS") ? p->text[p->at++] : 0;
    const bool has_escapes = kind == 'b' || kind == 's';
    *is_binary = kind != 's' && kind != 'S';
    p->byte_count = 0;
    if (starts_triple_quotes(p))
        return append_triple_quoted(p, has_escapes);
    const char *delimiter = peek(p) > 0 ? strchr(opening, peek(p)) : NULL;
    if (!delimiter)
        return parse_fail(p, "expected ~, ~b, ~B, ~s or ~S, and a string");
    p->at++;
    return append_quoted(p, closing[delimiter - opening], has_escapes || !kind,
                         "expected the end of a sigil");
}

/* ---- atoms ---- */

static bool starts_name(const struct parser *p)
{
    uint32_t c = 0;
    return esi_utf8_decode(p->text + p->at, p->length - p->at, &c) != 0 && esi_is_letter_small(c);
}

static bool make_atom(struct parser *p, const char *text, size_t length, es_term *out)
{
    es_atom atom;
    switch (es_atom_make(length == 0 ? "" : text, length, &atom)) {
    case ES_OK:
        *out = es_from_atom(atom);
        return true;
    case ES_ELIMIT:
        return fail_as(p, ES_ELIMIT, "E0703", "an atom of more than 255 characters, or one too many", NULL);
    case ES_ENOMEM:
        return no_memory(p);
    default:
        return parse_fail(p, "expected UTF-8");
    }
}

static bool read_atom(struct parser *p, es_term *out)
{
    size_t start = p->at;
    uint32_t c = 0;
    p->last = "atom";
    p->byte_count = 0;
    if (accept(p, "'"))
        return append_quoted(p, '\'', true, "expected ' at the end of an atom") &&
               make_atom(p, p->bytes, p->byte_count, out);
    for (;;) {
        unsigned step = esi_utf8_decode(p->text + p->at, p->length - p->at, &c);
        if (step == 0 || !esi_is_name_character(c))
            break;
        p->at += step;
    }
    return make_atom(p, p->text + start, p->at - start, out);
}

/* ---- numbers ---- */

/* Reads digits of that base, with single underscores between them, as an integer of any size. */
static bool read_digits(struct parser *p, unsigned base, bool minus, es_term *out)
{
    size_t start = p->at, room, count = 0, digits = 0;
    uint64_t *words;
    while (digit_of(peek(p)) < (int)base ||
           (p->at > start && peek(p) == '_' && digit_of(peek_at(p, 1)) < (int)base))
        digits += p->text[p->at++] != '_';
    if (p->is_settings && digits > ESI_SETTINGS_DIGITS_MAX)
        return fail_as(p, ES_ELIMIT, "E0705", "an integer of more than 10000 digits", NULL);
    if (p->at == start)
        return fail_here(p, "expected a digit");
    /* A digit has less than 6 bits. */
    room = (p->at - start) * 6 / 64 + 2;
    words = need_words(p, room);
    if (words == NULL)
        return false;
    for (size_t i = start; i < p->at;) {
        uint64_t carry = 0, scale = 1;
        for (; i < p->at && scale < UINT64_MAX / 36; i++) /* as many digits as fit a word */
            if (p->text[i] != '_') {
                carry = carry * base + (uint64_t)digit_of(p->text[i]);
                scale *= base;
            }
        for (size_t j = 1; j <= count; j++) {
            unsigned __int128 part = (unsigned __int128)words[j] * scale + carry;
            words[j] = (uint64_t)part;
            carry = (uint64_t)(part >> 64);
        }
        if (carry != 0)
            words[++count] = carry;
    }
    *out = esi_put_big(&words, minus, count);
    use_words(p, words);
    return true;
}

/* The length of the float that starts here, after the sign; 0 if there is none. */
static size_t float_length(const struct parser *p)
{
    size_t n = 0, mark;
    while (peek_at(p, n) >= '0' && peek_at(p, n) <= '9')
        n++;
    if (n == 0 || peek_at(p, n) != '.' || peek_at(p, n + 1) < '0' || peek_at(p, n + 1) > '9')
        return 0;
    for (n++; peek_at(p, n) >= '0' && peek_at(p, n) <= '9';)
        n++;
    mark = n;
    if (peek_at(p, n) != 'e' && peek_at(p, n) != 'E')
        return mark;
    n++;
    if (peek_at(p, n) == '+' || peek_at(p, n) == '-')
        n++;
    if (peek_at(p, n) < '0' || peek_at(p, n) > '9')
        return mark;
    while (peek_at(p, n) >= '0' && peek_at(p, n) <= '9')
        n++;
    return n;
}

static bool read_float(struct parser *p, size_t length, bool minus, es_term *out)
{
    uint64_t *words = need_words(p, ESI_FLOAT_WORDS);
    double value;
    if (words == NULL)
        return false;
    p->byte_count = 0;
    for (size_t i = 0; i < length; i++)
        if (!push_byte(p, p->text[p->at + i]))
            return false;
    if (!push_byte(p, '\0'))
        return false;
    value = esi_text_double(p->bytes);
    if (!__builtin_isfinite(value))
        return parse_fail(p, "expected a float that fits 64 bits");
    p->at += length;
    *out = esi_put_double(&words, minus ? -value : value);
    use_words(p, words);
    return true;
}

static bool read_number(struct parser *p, es_term *out)
{
    bool minus = accept(p, "-");
    size_t length;
    unsigned base = 0, digits = 0;
    if (!minus)
        accept(p, "+");
    p->last = "number";
    if (starts_placeholder(p))
        return parse_fail(p, "${...} is not expanded: use --set-env to read a variable");
    if (peek(p) == '$') {
        uint32_t c;
        p->at++;
        p->last = "character";
        if (!(accept(p, "\\") ? read_escape(p, &c) : parse_read_plain(p, &c)))
            return false;
        *out = esi_small_term(minus ? -(int64_t)c : (int64_t)c);
        return true;
    }
    length = float_length(p);
    if (length > 0)
        return read_float(p, length, minus, out);
    for (; digits < 3 && peek_at(p, digits) >= '0' && peek_at(p, digits) <= '9'; digits++)
        base = 10 * base + (unsigned)(peek_at(p, digits) - '0');
    if (digits > 0 && peek_at(p, digits) == '#') {
        if (base < 2 || base > 36)
            return parse_fail(p, "expected a base from 2 to 36");
        p->at += digits + 1;
        return read_digits(p, base, minus, out);
    }
    return read_digits(p, 10, minus, out);
}

/* ---- strings and bitstrings ---- */

/* Makes a list of the characters in p->bytes. */
static bool make_string(struct parser *p, es_term *out)
{
    es_term list = es_nil(), *tail = &list;
    uint64_t *last = NULL;
    p->last = "string";
    for (size_t at = 0; at < p->byte_count;) {
        uint32_t c = 0;
        uint64_t *words = need_words(p, 2);
        es_term cell;
        if (words == NULL)
            return false;
        at += esi_utf8_decode(p->bytes + at, p->byte_count - at, &c);
        cell = esi_put_cons(&words, esi_small_term((int64_t)c), es_nil());
        if (last == NULL)
            *tail = cell;
        else
            *last = cell.w;
        last = words - 1;
        use_words(p, words);
    }
    *out = list;
    return true;
}

/* The type that follows the / in a segment. */
struct segment_type {
    bool utf8, little;
};

static bool read_segment_type(struct parser *p, struct segment_type *type)
{
    static const char wanted[] = "expected utf8, integer, big, little, signed or unsigned";
    do {
        skip_space(p);
        if (accept(p, "utf8"))
            type->utf8 = true;
        else if (accept(p, "little"))
            type->little = true;
        else if (!accept(p, "big") && !accept(p, "integer") && !accept(p, "signed") && !accept(p, "unsigned"))
            return parse_fail(p, wanted);
    } while (accept(p, "-"));
    return true;
}

/* The bits that were added to a bitstring; its bytes are in `bytes`. */
struct bits {
    struct parser *p;
    char *bytes;
    size_t size;
    uint64_t count;
};

/* Adds one byte, with the value 0. */
static bool begin_byte(struct bits *b)
{
    if (b->p->is_settings && ++b->p->binary_bytes > ESI_SETTINGS_BYTES_MAX)
        return fail_as(b->p, ES_ELIMIT, "E0705", "binaries of more than 16 MiB in all", NULL);
    if (b->count / 8 == b->size) {
        void *memory = b->bytes;
        if (!parse_grow(b->p, &memory, &b->size, 1))
            return false;
        b->bytes = memory;
    }
    b->bytes[b->count / 8] = 0;
    return true;
}

static bool push_bit(struct bits *b, bool bit)
{
    if (b->count % 8 == 0 && !begin_byte(b))
        return false;
    if (bit)
        b->bytes[b->count / 8] |= (char)(0x80 >> b->count % 8);
    b->count++;
    return true;
}

/* The byte fills the free bits of the last one, and the rest of it begins the next. */
static bool push_whole_byte(struct bits *b, uint8_t byte)
{
    const unsigned free_bits = (8 - b->count % 8) % 8;
    if (free_bits)
        b->bytes[b->count / 8] |= (char)(byte >> (8 - free_bits));
    b->count += free_bits;
    if (!begin_byte(b))
        return false;
    b->bytes[b->count / 8] = (char)(byte << free_bits);
    b->count += 8 - free_bits;
    return true;
}

/* An integer of any size as words in two's complement, least significant first, with unlimited sign
 * extension. */
struct twos {
    const uint64_t *words; /* its magnitude */
    uint64_t count, first; /* the words below `first` are 0 */
    uint64_t small;        /* used if count is 0 */
    bool is_negative;
};

static struct twos twos_of(es_term term)
{
    struct twos t = {.count = 0};
    if (esi_tag(term.w) == ESI_TAG_INT) {
        t.small = (uint64_t)esi_small(term.w);
        t.is_negative = esi_small(term.w) < 0;
        return t;
    }
    const uint64_t *box = esi_box(term.w);
    t.words = box + 1;
    t.count = esi_header_count(box[0]);
    t.is_negative = esi_header_kind(box[0]) != ESI_BIG_PLUS;
    while (t.first < t.count - 1 && t.words[t.first] == 0)
        t.first++;
    return t;
}

/* Word number `index`. */
static uint64_t parse_word_of(const struct twos *t, uint64_t index)
{
    if (t->count == 0 && index == 0)
        return t->small;
    if (index >= t->count)
        return t->is_negative ? ~UINT64_C(0) : 0;
    if (!t->is_negative || index < t->first)
        return t->words[index];
    return index == t->first ? -t->words[index] : ~t->words[index];
}

static bool push_integer(struct bits *b, es_term value, uint64_t size, bool little)
{
    struct twos t = twos_of(value);
    if (little && size % 8 != 0)
        return parse_fail(b->p, "expected whole bytes for a little-endian integer");
    for (uint64_t left = size; left % 8 != 0; left--) {
        const uint64_t index = left - 1;
        if (!push_bit(b, parse_word_of(&t, index / 64) >> index % 64 & 1))
            return false;
    }
    for (uint64_t i = 0; i < size / 8; i++) {
        uint64_t at = little ? i : size / 8 - 1 - i;
        if (!push_whole_byte(b, (uint8_t)(parse_word_of(&t, at / 8) >> at % 8 * 8)))
            return false;
    }
    return true;
}

/* Adds a string to a bitstring: its characters as bytes, or as UTF-8. */
static bool push_string(struct bits *b, bool utf8)
{
    struct parser *p = b->p;
    for (size_t at = 0; at < p->byte_count;) {
        uint32_t c = 0;
        unsigned step = esi_utf8_decode(p->bytes + at, p->byte_count - at, &c);
        if (!utf8 && c > 255)
            return parse_fail(p, "expected /utf8 after a string with this character");
        if (!utf8 && !push_whole_byte(b, (uint8_t)c))
            return false;
        for (unsigned i = 0; utf8 && i < step; i++)
            if (!push_whole_byte(b, (uint8_t)p->bytes[at + i]))
                return false;
        at += step;
    }
    return true;
}

static bool push_code_point(struct bits *b, es_term value)
{
    struct parser *p = b->p;
    int64_t c = 0;
    if (!es_get_int64(value, &c) || c < 0 || c > 0x10ffff)
        return parse_fail(p, "expected a character before /utf8");
    p->byte_count = 0;
    return push_character(p, (uint32_t)c) && push_string(b, true);
}

/* Reads the string at p->start again, so that its characters keep the bytes that they have in the text. */
static bool parse_reread_bytewise(struct parser *p)
{
    const size_t end = p->at;
    p->at = p->start;
    p->is_bytewise = true;
    const bool good = read_strings(p);
    p->is_bytewise = false;
    p->at = end;
    return good;
}

static bool read_segment(struct parser *p, struct bits *b)
{
    struct segment_type type = {false, false};
    enum { SIZE_MAX_BITS = 1 << 24 };
    int64_t size = 8;
    es_term value = es_nil(), number;
    size_t start;
    bool is_string;
    skip_space(p);
    start = p->at;
    is_string = peek(p) == '"';
    if (is_string ? !read_strings(p) : !read_number(p, &value))
        return false;
    if (es_is_float(value))
        return parse_fail(p, "expected an integer, a string or >> in a binary");
    skip_space(p);
    if (!is_string && accept(p, ":")) {
        skip_space(p);
        if (!read_digits(p, 10, false, &number))
            return false;
        if (!es_get_int64(number, &size) || size > SIZE_MAX_BITS)
            return parse_fail(p, "expected a size of at most 16777216 bits");
        skip_space(p);
    }
    if (accept(p, "/") && !read_segment_type(p, &type))
        return false;
    p->start = start;
    if (is_string && p->is_settings && !type.utf8 && !parse_reread_bytewise(p))
        return false;
    if (is_string)
        return push_string(b, type.utf8);
    return type.utf8 ? push_code_point(b, value) : push_integer(b, value, (uint64_t)size, type.little);
}

static bool read_segments(struct parser *p, struct bits *b)
{
    skip_space(p);
    if (accept(p, ">>"))
        return true;
    for (;;) {
        skip_space(p);
        if (peek(p) != '"' && peek(p) != '$' && peek(p) != '-' && digit_of(peek(p)) > 9)
            return parse_fail(p, "expected an integer, a string or >> in a binary");
        if (!read_segment(p, b))
            return false;
        skip_space(p);
        if (accept(p, ">>"))
            return true;
        if (!accept(p, ","))
            return parse_fail(p, "expected ',' or >> in a binary");
    }
}

static bool push_sigil_text(struct parser *p, struct bits *b)
{
    (void)p;
    return push_string(b, true);
}

static bool make_bitstring(struct parser *p, bool (*fill)(struct parser *, struct bits *), es_term *out)
{
    struct bits b = {p, NULL, 0, 0};
    bool good = fill(p, &b);
    if (good) {
        uint64_t *words = need_words(p, esi_bits_words(b.count));
        good = words != NULL;
        if (good) {
            *out = esi_put_bits(&words, (const uint8_t *)b.bytes, b.count, &p->builder.offheap);
            good = !es_is_none(*out) || no_memory(p);
        }
        if (good)
            use_words(p, words);
    }
    esi_free(b.bytes);
    p->last = "binary";
    return good;
}

static bool read_sigil(struct parser *p, es_term *out)
{
    bool is_binary;
    if (!read_sigil_text(p, &is_binary))
        return false;
    return is_binary ? make_bitstring(p, push_sigil_text, out) : make_string(p, out);
}

/* ---- fun m:f/1 ---- */

static bool read_export(struct parser *p, es_term *out)
{
    es_term parts[3];
    uint64_t *words;
    for (int i = 0; i < 3; i++) {
        skip_space(p);
        if (i < 2 && peek(p) != '\'' && !starts_name(p))
            return parse_fail(p, "expected fun Module:Function/Arity");
        if (!(i < 2 ? read_atom(p, &parts[i]) : read_digits(p, 10, false, &parts[i])))
            return false;
        skip_space(p);
        if (i < 2 && !accept(p, i == 0 ? ":" : "/"))
            return parse_fail(p, i == 0 ? "expected ':' in fun Module:Function/Arity"
                                        : "expected '/' in fun Module:Function/Arity");
    }
    words = need_words(p, 4);
    if (words == NULL)
        return false;
    words[0] = ESI_HEADER(ESI_EXPORT, 3);
    for (int i = 0; i < 3; i++)
        words[1 + i] = parts[i].w;
    *out = esi_term_of(esi_word_of_box(words));
    use_words(p, words + 4);
    p->last = "fun";
    return true;
}

static bool starts_fun(const struct parser *p)
{
    return p->length - p->at > 3 && memcmp(p->text + p->at, "fun", 3) == 0 &&
           (uint8_t)p->text[p->at + 3] <= ' ';
}

/* ---- brackets ---- */

static bool open_bracket(struct parser *p, enum esi_bracket_kind kind)
{
    if (p->builder.bracket_count == ESI_PARSE_DEPTH_MAX)
        return fail_as(p, ES_ELIMIT, "E0702", "more than 10000 brackets one in the other", NULL);
    return esi_builder_open(&p->builder, kind) || no_memory(p);
}

/* Replaces the values in the innermost bracket by the one value that they form. */
static bool close_bracket(struct parser *p)
{
    static const char *const names[] = {"tuple", "list", "map"};
    bool has_twice = false;
    p->last = names[esi_builder_bracket(&p->builder)->kind];
    if (!esi_builder_close(&p->builder, &has_twice))
        return no_memory(p);
    return !has_twice || parse_fail(p, "expected keys that differ in this map");
}

/* Reads the closing bracket of the innermost bracket if that is empty. Returns whether it did. */
static bool closes_empty(struct parser *p)
{
    const struct esi_bracket *b = esi_builder_bracket(&p->builder);
    return b != NULL && esi_builder_count(&p->builder) == 0 && accept(p, b->kind == ESI_IN_LIST ? "]" : "}");
}

/* Reads a value, or an opening bracket: then returns true with *complete false. */
static bool read_value(struct parser *p, bool *complete)
{
    es_term term = es_nil();
    int c;
    bool good;
    skip_space(p);
    c = peek(p);
    *complete = true;
    if (closes_empty(p))
        return close_bracket(p);
    *complete = false;
    if (accept(p, "{"))
        return open_bracket(p, ESI_IN_TUPLE);
    if (accept(p, "["))
        return open_bracket(p, ESI_IN_LIST);
    if (accept(p, "#{"))
        return open_bracket(p, ESI_IN_MAP);
    *complete = true;
    if (accept(p, "<<"))
        good = make_bitstring(p, read_segments, &term);
    else if (c == '"')
        good = read_strings(p) && make_string(p, &term);
    else if (p->is_config && accept(p, "~"))
        good = read_sigil(p, &term);
    else if (starts_fun(p) && accept(p, "fun"))
        good = read_export(p, &term);
    else if (c == '\'' || starts_name(p))
        good = read_atom(p, &term);
    else if ((c >= '0' && c <= '9') || c == '-' || c == '+' || c == '$')
        good = read_number(p, &term);
    else if ((c >= 'A' && c <= 'Z') || c == '_')
        good = parse_fail(p, "expected a term, but this is a variable");
    else
        good =
            fail_as(p, ES_ESYNTAX, "E0701", "expected a term", p->builder.bracket_count > 0 ? p->last : NULL);
    return good && push_value(p, term);
}

/* Reads the text that may follow a value in the innermost bracket. Returns true if another value must follow.
 * Returns false with p->err after an error, and false without it if the term is complete. */
static bool read_separator(struct parser *p)
{
    struct esi_bracket *b;
    while ((b = esi_builder_bracket(&p->builder)) != NULL) {
        size_t count = esi_builder_count(&p->builder);
        skip_space(p);
        if (b->kind == ESI_IN_MAP && count % 2 == 1) {
            if (accept(p, "=>"))
                return true;
            return fail_as(p, ES_ESYNTAX, "E0701", "expected =>", p->last);
        }
        if (b->kind == ESI_IN_LIST && !b->has_tail && accept(p, "|"))
            return b->has_tail = true;
        if (!(b->kind == ESI_IN_LIST && b->has_tail) && accept(p, ",")) {
            p->last = "','";
            return true;
        }
        if (!accept(p, b->kind == ESI_IN_LIST ? "]" : "}"))
            return fail_as(p, ES_ESYNTAX, "E0701",
                           b->kind != ESI_IN_LIST ? "expected ',' or '}'"
                           : b->has_tail          ? "expected ']'"
                                                  : "expected ',', '|' or ']'",
                           p->last);
        if (!close_bracket(p))
            return false;
    }
    return false;
}

static bool read_term(struct parser *p)
{
    bool complete;
    for (;;) {
        if (!read_value(p, &complete))
            return false;
        if (!complete)
            continue;
        if (!read_separator(p))
            break;
    }
    if (p->err != ES_OK)
        return false;
    skip_space(p);
    if (accept(p, "."))
        skip_space(p);
    return p->at == p->length || fail_as(p, ES_ESYNTAX, "E0701", "expected the end", p->last);
}

/* ---- the whole ---- */

static void parse_find_place(struct esi_parse_result *out, const struct parser *p)
{
    size_t line = 1, column = 1;
    for (size_t i = 0; i < p->start && i < p->length; i++) {
        if (p->text[i] == '\n') {
            line++;
            column = 1;
        } else if (((uint8_t)p->text[i] & 0xc0) != 0x80) {
            column++;
        }
    }
    out->line = line;
    out->column = column;
    out->offset = p->start;
    out->code = p->code;
    memcpy(out->expected, p->expected, sizeof out->expected);
}

/* Copies the term from the temporary memory into one block. */
static bool parse_finish(struct parser *p, struct esi_parse_result *out)
{
    if (esi_term_measure(p->builder.values[0], &out->word_count) != ES_OK)
        return no_memory(p);
    out->term = p->builder.values[0];
    if (out->word_count == 0)
        return true;
    out->words = esi_alloc(out->word_count * sizeof *out->words);
    if (out->words == NULL)
        return no_memory(p);
    out->term = esi_term_copy(p->builder.values[0], out->words, &out->offheap);
    if (!es_is_none(out->term))
        return true;
    esi_free(out->words);
    out->words = NULL;
    return no_memory(p);
}

static es_err parse_text(struct parser p, struct esi_parse_result *out)
{
    p.last = "nothing";
    memset(out, 0, sizeof *out);
    skip_space(&p);
    if (p.is_settings && p.at == p.length)
        out->term = es_none();
    else if (!read_term(&p) || !parse_finish(&p, out))
        parse_find_place(out, &p);
    if (p.err == ES_OK && p.placeholder_at) {
        p.start = p.placeholder_at;
        parse_find_place(out, &p);
    }
    esi_builder_fini(&p.builder);
    esi_free(p.bytes);
    return p.err;
}

es_err esi_parse(const char *text, size_t length, struct esi_parse_result *out)
{
    return parse_text((struct parser){.text = text, .length = length}, out);
}

es_err esi_parse_settings(const char *text, size_t length, struct esi_parse_result *out)
{
    return parse_text((struct parser){.text = text, .length = length, .is_settings = true}, out);
}

es_err esi_parse_config(const char *text, size_t length, struct esi_parse_result *out)
{
    return parse_text((struct parser){.text = text, .length = length, .is_settings = true, .is_config = true},
                      out);
}

void esi_parse_free(struct esi_parse_result *result)
{
    esi_offheap_release(result->offheap);
    esi_free(result->words);
    result->offheap = NULL;
    result->words = NULL;
}

void esi_parse_explain(struct esi_text *out, const struct esi_parse_result *result, const char *text,
                       size_t length)
{
    static const char margin[] = "       ";
    size_t start = result->offset < length ? result->offset : length, end;
    while (start > 0 && text[start - 1] != '\n')
        start--;
    for (end = start; end < length && text[end] != '\n';)
        end++;
    esi_text_str(out, "error[");
    esi_text_str(out, result->code != NULL ? result->code : "E0701");
    esi_text_str(out, "]: term, ");
    if (result->line > 1) {
        esi_text_str(out, "line ");
        esi_text_u64(out, result->line);
        esi_text_str(out, ", ");
    }
    esi_text_str(out, "column ");
    esi_text_u64(out, result->column);
    esi_text_str(out, ": ");
    esi_text_str(out, result->expected);
    esi_text_str(out, "\n");
    esi_text_str(out, margin);
    for (size_t i = start; i < end; i++) {
        uint8_t c = (uint8_t)text[i];
        esi_text_char(out, c < ' ' || c == 127 ? ' ' : text[i]);
    }
    esi_text_str(out, "\n");
    esi_text_str(out, margin);
    for (size_t i = 1; i < result->column; i++)
        esi_text_char(out, ' ');
    esi_text_str(out, "^\n");
}
