/* reader.c - collects one request after the other from the bytes of a client. */
#include "reader.h"
#include <ctype.h>
#include <string.h>
#include <strings.h>

enum { CAPACITY_MIN = 256 };

static char *text_next(char *text)
{
    return text + strlen(text) + 1;
}

/* Returns the length of the value of a header, without the white space at its end. */
static size_t value_length(const char *value)
{
    size_t length = strlen(value);
    while (length > 0 && isblank((unsigned char)value[length - 1]))
        length--;
    return length;
}

static bool value_is(const char *value, const char *word)
{
    return value_length(value) == strlen(word) && strncasecmp(value, word, strlen(word)) == 0;
}

static void reader_append(struct reader *self, const char *bytes, size_t size)
{
    if (!self->bytes || self->size + size > self->capacity) {
        self->capacity = CAPACITY_MIN + 2 * self->size + size;
        self->bytes = es_realloc(self->bytes, self->capacity);
    }
    memcpy(self->bytes + self->size, bytes, size);
    self->size += size;
}

/* ---- the parser's callbacks. A text may come in several parts, and -1 stops the parser ---- */

static int reader_refuse(struct reader *self, int status)
{
    self->error_status = status;
    return -1;
}

/* Checks the lines up to `end`. llhttp has no limit for them. Its version 8 also accepts a CR or LF alone and a
 * folded line, with which a proxy may see the request end elsewhere. */
static int lines_check(struct reader *self, const char *end)
{
    self->line_bytes += (size_t)(end - self->unchecked);
    if (self->line_bytes > HEAD_BYTES_MAX)
        return reader_refuse(self, 431);
    for (const char *byte = self->unchecked; byte < end; byte++) {
        const bool is_half_line_end = (self->last_byte == '\r') != (*byte == '\n');
        const bool is_folded = self->last_byte == '\n' && isblank((unsigned char)*byte);
        if (is_half_line_end || is_folded)
            return reader_refuse(self, 400);
        self->last_byte = *byte;
    }
    return 0;
}

static int reader_on_text(llhttp_t *parser, const char *bytes, size_t size)
{
    struct reader *self = parser->data;
    if (!self->head_bytes) /* trailers are dropped */
        reader_append(self, bytes, size);
    return 0;
}

static int reader_on_text_end(llhttp_t *parser)
{
    return reader_on_text(parser, "", 1);
}

static int reader_on_head(llhttp_t *parser)
{
    struct reader *self = parser->data;
    if (parser->http_major != 1)
        return reader_refuse(self, 400);
    if (parser->content_length > self->body_bytes_max)
        return reader_refuse(self, 413);
    self->head_bytes = self->size;
    for (char *name = text_next(self->bytes); name < self->bytes + self->head_bytes;) {
        char *value = text_next(name);
        if (!*name) /* version 8 accepts that */
            return reader_refuse(self, 400);
        if (strcasecmp(name, "Transfer-Encoding") == 0 && !value_is(value, "chunked"))
            return reader_refuse(self, 501);
        if (strcasecmp(name, "Expect") == 0 && value_is(value, "100-continue"))
            self->expects_continue = parser->http_minor > 0;
        name = text_next(value);
    }
    if ((parser->flags & F_CHUNKED) && parser->http_minor == 0) /* HTTP/1.0 has no chunks */
        return reader_refuse(self, 400);
    self->keeps_alive = llhttp_should_keep_alive(parser);
    parser->upgrade = 0; /* the service changes to no other protocol */
    return 0;
}

static int reader_on_body(llhttp_t *parser, const char *bytes, size_t size)
{
    struct reader *self = parser->data;
    if (lines_check(self, bytes) != 0)
        return -1;
    self->unchecked = bytes + size;
    self->line_bytes = 0;
    self->last_byte = 0;
    if (self->size - self->head_bytes + size > self->body_bytes_max)
        return reader_refuse(self, 413);
    reader_append(self, bytes, size);
    return 0;
}

static int reader_on_end(llhttp_t *parser)
{
    return HPE_PAUSED;
}

void reader_init(struct reader *self, size_t body_bytes_max)
{
    *self = (struct reader){.body_bytes_max = body_bytes_max};
    llhttp_init(&self->parser, HTTP_REQUEST, NULL);
}

size_t reader_feed(struct reader *self, es_bin input)
{
    static const llhttp_settings_t callbacks = {.on_url = reader_on_text,
                                                .on_url_complete = reader_on_text_end,
                                                .on_header_field = reader_on_text,
                                                .on_header_field_complete = reader_on_text_end,
                                                .on_header_value = reader_on_text,
                                                .on_header_value_complete = reader_on_text_end,
                                                .on_headers_complete = reader_on_head,
                                                .on_body = reader_on_body,
                                                .on_message_complete = reader_on_end};
    const char *start = (const char *)input.data;
    /* An upgrade moves the reader and the callbacks, so each call sets them. */
    self->parser.data = self;
    self->parser.settings = (void *)&callbacks;
    self->unchecked = start;
    const llhttp_errno_t result = llhttp_execute(&self->parser, start, input.size);
    const char *end = result == HPE_PAUSED ? llhttp_get_error_pos(&self->parser) : start + input.size;
    if (result == HPE_OK || result == HPE_PAUSED)
        lines_check(self, end);
    else if (!self->error_status)
        self->error_status = 400;
    self->is_complete = result == HPE_PAUSED && !self->error_status;
    self->parser.data = NULL;
    self->parser.settings = NULL;
    self->unchecked = NULL;
    return (size_t)(end - start);
}

/* ---- URLs ---- */

char url_next(const char **text)
{
    const char *from = *text;
    if (*from != '%' || !isxdigit((unsigned char)from[1]) || !isxdigit((unsigned char)from[2])) {
        *text += 1;
        return *from;
    }
    *text += 3;
    const long byte = strtol((char[]){from[1], from[2], '\0'}, NULL, 16);
    return (char)(byte ? byte : 0xff);
}

char *url_decode(char *text, char plus)
{
    char *to = text;
    for (const char *from = text; *from; to++) {
        const bool is_plus = *from == '+';
        *to = url_next(&from);
        if (is_plus)
            *to = plus;
    }
    *to = '\0';
    return text;
}

/* `url` has no query. A client may send http://host/path in place of /path. */
static const char *url_path(const char *url)
{
    const char *scheme_end = *url == '/' ? NULL : strstr(url, "://");
    if (!scheme_end)
        return url;
    const char *path = strchr(scheme_end + strlen("://"), '/');
    return path ? path : "/";
}

/* ---- the request as a term ---- */

static es_bin with_zero_byte(const char *text)
{
    return es_bytes(text, strlen(text) + 1);
}

static void headers_build(es_builder *builder, char *name, const char *end)
{
    es_build_list(builder);
    while (name < end) {
        char *value = text_next(name), *next = text_next(value);
        value[value_length(value)] = '\0';
        es_build(builder, ES_TUPLE(with_zero_byte(name), with_zero_byte(value)));
        name = next;
    }
    es_build_end(builder);
}

static void arguments_build(es_builder *builder, char *query)
{
    es_build_list(builder);
    while (query) {
        char *argument = strsep(&query, "&");
        const char *name = url_decode(strsep(&argument, "="), ' ');
        const char *value = argument ? url_decode(argument, ' ') : "";
        es_build(builder, ES_TUPLE(with_zero_byte(name), with_zero_byte(value)));
    }
    es_build_end(builder);
}

es_term reader_take(struct reader *self)
{
    char *url = self->bytes, *headers = text_next(url), *body = url + self->head_bytes;
    const es_bin path = with_zero_byte(url_path(strsep(&url, "?")));
    es_builder *builder = es_builder_new();
    es_build_tuple(builder);
    es_build(builder, with_zero_byte(llhttp_method_name(self->parser.method)));
    es_build(builder, path);
    headers_build(builder, headers, body);
    arguments_build(builder, url);
    es_build(builder, es_bytes(body, self->size - self->head_bytes));
    es_build_end(builder);
    const es_term request = es_builder_finish(builder);
    es_free(self->bytes);
    reader_init(self, self->body_bytes_max);
    return request;
}
