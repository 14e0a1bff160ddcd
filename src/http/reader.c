/* reader.c - parses a request by llhttp, and adds the checks that llhttp lacks.
 *
 * llhttp has no limits, and knows nothing of Host. Its version 8 also accepts a CR or LF alone, a folded line and
 * an empty name, with which a proxy may see the request end elsewhere. So the lines are checked first, and llhttp
 * gets the head when it is complete, without the valid headers that mean nothing to it. */
#include "http/reader.h"

#include <assert.h>
#include <sys/param.h>
#include "http/text.h"

static const char invalid_url[] = "the URL is not valid: percent-encode anything that is not printable ASCII";

/* The first rejection counts. */
static __attribute__((cold)) void reader_reject(struct esi_http_reader *r, int status, const char *error)
{
    if (r->status)
        return;
    r->status = status;
    r->error = error;
}

/* Checks the next byte of a head, a chunk's line or a trailer. */
static inline void reader_check(struct esi_http_reader *r, uint8_t byte)
{
    if (byte <= ' ' || byte == 0x7f || r->last_byte == '\r') {
        const bool is_blank = byte == ' ' || byte == '\t';
        if ((r->last_byte == '\r') != (byte == '\n'))
            reader_reject(r, 400, "a line must end with CR and LF (RFC 9112, 2.2)");
        else if (is_blank && r->last_byte == '\n')
            reader_reject(r, 400, "a line must not begin with whitespace (RFC 9112, 5.2)");
        else if (!is_blank && byte != '\r' && byte != '\n')
            reader_reject(r, 400, "the request has a control character (RFC 9110, 5.5)");
    }
    r->last_byte = byte;
    if (++r->line_bytes > ESI_HTTP_HEAD_BYTES_MAX)
        reader_reject(r, 431, "the URL and the headers have more than 32768 bytes");
}

/* ---- the parser's callbacks ---- */

/* Of one call of esi_http_reader_body(). */
struct chunks {
    struct esi_http_reader *reader;
    const uint8_t *unchecked;
    uint8_t *content_end;
};

static void chunks_check(struct chunks *chunks, const uint8_t *end)
{
    while (chunks->unchecked < end && !chunks->reader->status)
        reader_check(chunks->reader, *chunks->unchecked++);
}

static int reader_on_head(llhttp_t *parser)
{
    struct esi_http_reader *r = parser->data;
    r->keeps_alive = llhttp_should_keep_alive(parser);
    if (parser->flags & F_CHUNKED)
        r->body_bytes = ESI_HTTP_CHUNKED;
    else if (parser->content_length <= INT64_MAX)
        r->body_bytes = (int64_t)parser->content_length;
    else
        reader_reject(r, 413, "the body is too large");
    parser->upgrade = 0; /* a route decides that */
    return 0;
}

static int reader_on_body(llhttp_t *parser, const char *bytes, size_t size)
{
    struct chunks *chunks = parser->data;
    chunks_check(chunks, (const uint8_t *)bytes);
    if (chunks->reader->status)
        return -1;
    assert(chunks->content_end <= (const uint8_t *)bytes);
    memmove(chunks->content_end, bytes, size);
    chunks->content_end += size;
    chunks->unchecked += size;
    chunks->reader->line_bytes = 0;
    chunks->reader->last_byte = 0;
    return 0;
}

static int reader_on_end(llhttp_t *parser)
{
    (void)parser;
    return HPE_PAUSED;
}

/* ---- the head ---- */

struct esi_http_head esi_http_head_split(es_bin head)
{
    struct esi_http_head parts = {0};
    parts.version = esi_http_split(&head, '\n');
    parts.lines = head;
    parts.method = esi_http_split(&parts.version, ' ');
    parts.query = esi_http_split(&parts.version, ' ');
    parts.path = esi_http_split(&parts.query, '?');
    const bool may_have_scheme = parts.path.size > 0 && parts.path.data[0] != '/';
    const uint8_t *scheme_end = may_have_scheme ? memmem(parts.path.data, parts.path.size, "://", 3) : NULL;
    if (scheme_end) {
        const uint8_t *host = scheme_end + 3, *end = parts.path.data + parts.path.size;
        const uint8_t *slash = memchr(host, '/', (size_t)(end - host));
        parts.host = es_bytes(host, (size_t)((slash ?: end) - host));
        parts.path = slash ? es_bytes(slash, (size_t)(end - slash)) : es_bytes(host - 1, 1); /* a slash */
    }
    return parts;
}

static bool reader_is_printable(es_bin text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return false;
    return true;
}

/* curl sends a query as it is typed. */
static bool reader_is_query(es_bin query)
{
    return query.size == 0 || (!memchr(query.data, '\t', query.size) && esi_http_is_utf8(query));
}

static bool reader_is_host(es_bin host)
{
    static const bool is_common[UINT8_MAX + 1] = {['.'] = true, ['0' ... ':'] = true, ['a' ... 'z'] = true};
    for (size_t i = 0; i < host.size; i++) {
        const uint8_t byte = host.data[i];
        if (!is_common[byte] && (byte <= ' ' || byte > '~' || strchr("\"#/<>?@\\^`{|}", byte)))
            return false;
    }
    return true;
}

static void reader_check_line(struct esi_http_reader *r, const struct esi_http_head *head)
{
    const es_bin version = head->version;
    const bool is_asterisk = esi_http_equals(head->path, "*") && esi_http_is(head->method, "OPTIONS");
    r->is_http_1_0 = esi_http_equals(version, "HTTP/1.0\r");
    if (version.size != strlen("HTTP/1.1\r") || memcmp(version.data, "HTTP/", strlen("HTTP/")) != 0)
        reader_reject(
            r, 400,
            "the request line must be a method, a URL and a version, with single spaces (RFC 9112, 3)");
    else if (!esi_http_equals(version, "HTTP/1.1\r") && !r->is_http_1_0)
        reader_reject(r, 505, "the HTTP version must be 1.1 or 1.0");
    else if (esi_http_is(head->method, "CONNECT"))
        reader_reject(r, 501, "the server does not know this method");
    else if (head->path.size == 0 || (head->path.data[0] != '/' && !is_asterisk))
        reader_reject(r, 400, "the path of the URL must begin with a slash");
    else if (head->host.data && (head->host.size == 0 || !reader_is_host(head->host)))
        reader_reject(r, 400, "the host of the URL is not valid");
    else if (!reader_is_printable(head->path) || !reader_is_query(head->query))
        reader_reject(r, 400, invalid_url);
    else if (esi_http_has_zero(head->path) || esi_http_has_zero(head->query))
        reader_reject(r, 400, "the URL has a zero byte");
}

static void reader_check_coding(struct esi_http_reader *r, es_bin value, int count)
{
    if (count > 1)
        reader_reject(r, 400, "duplicate Transfer-Encoding header (RFC 9112, 6.1)");
    else if (r->is_http_1_0)
        reader_reject(r, 400, "HTTP/1.0 has no Transfer-Encoding (RFC 9112, 6.1)");
    else if (r->body_bytes != ESI_HTTP_CHUNKED)
        reader_reject(r, 400, "Transfer-Encoding must end with chunked (RFC 9112, 6.3)");
    else if (!esi_http_is(value, "chunked"))
        reader_reject(r, 501, "Transfer-Encoding must be chunked");
}

/* A list may have empty elements (RFC 9110, 5.6.1). */
static void reader_check_expectations(struct esi_http_reader *r, es_bin list)
{
    while (list.size > 0) {
        const es_bin element = esi_http_trim(esi_http_split(&list, ','));
        if (esi_http_is(element, "100-continue"))
            r->expects_continue = !r->is_http_1_0 && r->body_bytes != 0;
        else if (element.size > 0)
            reader_reject(r, 417, "Expect must be 100-continue");
    }
}

/* The headers Transfer-Encoding and Expect can be checked only when llhttp has found the length of the
 * body. */
static void reader_check_body_headers(struct esi_http_reader *r, es_bin lines)
{
    int codings = 0;
    for (es_bin name, value; esi_http_next_header(&lines, &name, &value);) {
        if (esi_http_is(name, "Transfer-Encoding"))
            reader_check_coding(r, value, ++codings);
        else if (esi_http_is(name, "Expect"))
            reader_check_expectations(r, value);
    }
}

/* The reasons of llhttp are constants, such as "Duplicate Content-Length". */
static void reader_reject_as_parser(struct esi_http_reader *r)
{
    reader_reject(r, 400, llhttp_get_error_reason(&r->parser) ?: "the request is not valid HTTP/1.1");
}

/* One pass over a complete head. */
struct pass {
    llhttp_t *parser;
    const uint8_t *unparsed;
    const char *error; /* the first of a header; those of llhttp come before it */
    int hosts;
    bool has_body_headers;
};

/* Gives llhttp all before `part`, which it never gets. It keeps an error for the next call. */
static void pass_skip(struct pass *pass, es_bin part)
{
    if (pass->unparsed < part.data)
        llhttp_execute(pass->parser, (const char *)pass->unparsed, (size_t)(part.data - pass->unparsed));
    pass->unparsed = part.data + part.size;
}

/* Returns the letters, digits and dashes at the start of a line, which ends with CR. */
static es_bin line_plain_start(es_bin line)
{
    static const bool is_plain[UINT8_MAX + 1] = {
        ['-'] = true, ['0' ... '9'] = true, ['A' ... 'Z'] = true, ['a' ... 'z'] = true};
    size_t size = 0;
    while (is_plain[line.data[size]])
        size++;
    return es_bytes(line.data, size);
}

/* Checks a line. True: llhttp must get it, because it interprets that header or may object to its name. */
static bool pass_check_header(struct pass *pass, es_bin line)
{
    es_bin name = line_plain_start(line);
    if (name.size == 0 || line.data[name.size] != ':') {
        name = esi_http_split(&line, ':');
        if (!pass->error && (name.size == 0 || name.data[name.size - 1] <= ' ')) /* also without a colon */
            pass->error = "a header must have a name, directly followed by a colon (RFC 9112, 5.1)";
        return true;
    }
    if (esi_http_is(name, "Host")) {
        const es_bin value = es_bytes(line.data + name.size + 1, line.size - name.size - 1);
        pass->hosts++;
        if (!pass->error && pass->hosts > 1)
            pass->error = "duplicate Host header (RFC 9112, 3.2)";
        if (!pass->error && !reader_is_host(esi_http_trim(value)))
            pass->error = "invalid Host header (RFC 9112, 3.2)";
        return false;
    }
    if (esi_http_is(name, "Transfer-Encoding") || esi_http_is(name, "Expect")) {
        pass->has_body_headers = true;
        return true;
    }
    return esi_http_is(name, "Connection") || esi_http_is(name, "Content-Length") ||
           esi_http_is(name, "Upgrade") || esi_http_is(name, "Proxy-Connection");
}

static llhttp_errno_t pass_run(struct pass *pass, const struct esi_http_head *head)
{
    if (head->query.size > 0) /* llhttp would reject UTF-8 in the query, which is checked already */
        pass_skip(pass, head->query);
    es_bin lines = head->lines;
    while (lines.size > strlen("\r\n")) {
        const es_bin line = esi_http_split(&lines, '\n');
        if (!pass_check_header(pass, line))
            pass_skip(pass, es_bytes(line.data, line.size + 1));
    }
    const size_t rest_bytes = (size_t)(lines.data + lines.size - pass->unparsed);
    return llhttp_execute(pass->parser, (const char *)pass->unparsed, rest_bytes);
}

static struct esi_http_span reader_span(es_bin bytes, es_bin part)
{
    return (struct esi_http_span){(uint16_t)(part.data - bytes.data), (uint16_t)part.size};
}

static void reader_accept(struct esi_http_reader *r, es_bin bytes, const struct esi_http_head *head)
{
    r->head_bytes = bytes.size;
    r->layout.method = reader_span(bytes, head->method);
    r->layout.path = reader_span(bytes, head->path);
    r->layout.query = reader_span(bytes, head->query);
    r->layout.lines = reader_span(bytes, head->lines);
    if (head->host.data)
        r->layout.host = reader_span(bytes, head->host);
}

static void reader_parse_head(struct esi_http_reader *r, es_bin bytes)
{
    static const llhttp_settings_t callbacks = {.on_headers_complete = reader_on_head,
                                                .on_body = reader_on_body,
                                                .on_message_complete = reader_on_end};
    const struct esi_http_head head = esi_http_head_split(bytes);
    reader_check_line(r, &head);
    if (r->status)
        return;
    struct pass pass = {.parser = &r->parser, .unparsed = bytes.data};
    llhttp_init(&r->parser, HTTP_REQUEST, &callbacks);
    r->parser.data = r;
    const llhttp_errno_t result = pass_run(&pass, &head);
    r->parser.data = NULL;
    /* A method of RTSP gives HPE_INVALID_CONSTANT. */
    if ((result == HPE_INVALID_METHOD || result == HPE_INVALID_CONSTANT) && esi_http_is_token(head.method))
        reader_reject(r, 501, "the server does not know this method");
    if (result != (r->body_bytes ? HPE_OK : HPE_PAUSED))
        reader_reject_as_parser(r);
    if (pass.error)
        reader_reject(r, 400, pass.error);
    if (pass.has_body_headers)
        reader_check_body_headers(r, head.lines);
    if (pass.hosts == 0 && !r->is_http_1_0)
        reader_reject(r, 400, "missing Host header (RFC 9112, 3.2)");
    if (!r->status)
        reader_accept(r, bytes, &head);
    r->line_bytes = 0;
}

/* Is the last of these bytes a control character in the URL of the first line? */
static bool reader_ends_in_url(es_bin bytes)
{
    const uint8_t last = bytes.data[bytes.size - 1];
    if (last > ' ' && last != 0x7f)
        return false;
    const uint8_t *space = memchr(bytes.data, ' ', bytes.size);
    return space && space == memrchr(bytes.data, ' ', bytes.size) && !memchr(bytes.data, '\n', bytes.size);
}

/* Returns the offset of the first control character from `at` on, or `end`. */
static size_t reader_find_control(const uint8_t *bytes, size_t at, size_t end)
{
    typedef uint8_t block __attribute__((vector_size(16)));
    typedef uint64_t halves __attribute__((vector_size(16)));
    _Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the first byte is the lowest");
    for (block next; end - at >= sizeof next; at += sizeof next) {
        memcpy(&next, bytes + at, sizeof next);
        const halves found = (halves)((next < ' ') | (next == 0x7f));
        if (found[0])
            return at + (size_t)__builtin_ctzll(found[0]) / 8;
        if (found[1])
            return at + 8 + (size_t)__builtin_ctzll(found[1]) / 8;
    }
    while (at < end && bytes[at] >= ' ' && bytes[at] != 0x7f)
        at++;
    return at;
}

/* Passes the bytes to which reader_check() would not object, but no line end before an empty line. It leaves
 * at least one byte. */
static void reader_skip_valid(struct esi_http_reader *r, es_bin input)
{
    const size_t last = MIN(input.size, ESI_HTTP_HEAD_BYTES_MAX) - 1;
    size_t at = r->line_bytes;
    if (at >= last || r->last_byte == '\r' || input.data[at] <= ' ')
        return;
    for (;;) {
        at = reader_find_control(input.data, at, last);
        const bool has_next_line =
            last - at >= 2 && memcmp(input.data + at, "\r\n", 2) == 0 && input.data[at + 2] > ' ';
        if (!has_next_line)
            break;
        at += 2;
    }
    if (at > r->line_bytes)
        r->last_byte = input.data[at - 1];
    r->line_bytes = at;
}

void esi_http_reader_head(struct esi_http_reader *r, es_bin input)
{
    assert(!r->head_bytes);
    while (r->line_bytes < input.size && !r->status) {
        reader_skip_valid(r, input);
        reader_check(r, input.data[r->line_bytes]);
        const size_t size = r->line_bytes;
        if (r->last_byte == '\n' && !r->status && (size == 2 || input.data[size - 3] == '\n')) {
            reader_parse_head(r, es_bytes(input.data, size));
            return;
        }
    }
    if (r->status == 431 && !memchr(input.data, '\n', ESI_HTTP_HEAD_BYTES_MAX))
        r->status = 414;
    if (r->status == 400 && r->line_bytes > 0 && reader_ends_in_url(es_bytes(input.data, r->line_bytes)))
        r->error = invalid_url;
}

/* ---- the body ---- */

size_t esi_http_reader_body(struct esi_http_reader *r, uint8_t *bytes, size_t size, size_t *content_bytes)
{
    assert(r->head_bytes);
    assert(r->body_bytes != 0);
    if (r->body_bytes != ESI_HTTP_CHUNKED) {
        *content_bytes = size < (uint64_t)r->body_bytes ? size : (size_t)r->body_bytes;
        r->body_bytes -= (int64_t)*content_bytes;
        return *content_bytes;
    }
    struct chunks chunks = {r, bytes, bytes};
    r->parser.data = &chunks;
    const llhttp_errno_t result = llhttp_execute(&r->parser, (const char *)bytes, size);
    r->parser.data = NULL;
    if (result == HPE_PAUSED)
        size = (size_t)((const uint8_t *)llhttp_get_error_pos(&r->parser) - bytes);
    else if (result != HPE_OK)
        reader_reject_as_parser(r);
    chunks_check(&chunks, bytes + size);
    if (result == HPE_PAUSED && !r->status)
        r->body_bytes = 0;
    *content_bytes = (size_t)(chunks.content_end - bytes);
    return size;
}
