/* multipart.c - a state machine for the grammar of RFC 2046, section 5.1.1.
 *
 * A delimiter has a CR only as its first byte. So a partial match that fails contains no start of another one, and
 * its bytes are returned from the delimiter itself: no input is kept or read twice. */
#include "http/multipart.h"

#include <assert.h>
#include <sys/param.h>
#include "http/text.h"

enum state {
    STATE_PREAMBLE,
    STATE_CONTENT,
    STATE_DELIMITED, /* after a delimiter */
    STATE_DASH,      /* after the first dash of the last one */
    STATE_PADDING,
    STATE_HEAD, /* from the CR that ends the delimiter's line */
    STATE_END,
};

static es_bin bytes_take(es_bin *bytes, size_t count)
{
    assert(count <= bytes->size);
    const es_bin taken = es_bytes(bytes->data, count);
    *bytes = es_bytes(bytes->data + count, bytes->size - count);
    return taken;
}

/* ---- parameters ---- */

/* Browsers do not escape a backslash, so one before the last quote of the line is itself. */
static bool quoted_is_escape(es_bin rest)
{
    return rest.size > 2 && rest.data[0] == '\\' && (rest.data[1] == '"' || rest.data[1] == '\\');
}

/* Unquotes in place. Browsers send a quote as %22. */
static es_bin quoted_take(es_bin *rest)
{
    uint8_t *start = (uint8_t *)(uintptr_t)bytes_take(rest, 1).data;
    size_t size = 0;
    while (rest->size > 0 && rest->data[0] != '"') {
        if (quoted_is_escape(*rest))
            start[size++] = bytes_take(rest, 2).data[1];
        else if (rest->size >= strlen("%22") && memcmp(rest->data, "%22", strlen("%22")) == 0)
            start[size++] = (uint8_t)esi_http_decode_next(rest);
        else
            start[size++] = bytes_take(rest, 1).data[0];
    }
    return es_bytes(start, size);
}

/* Takes `name=value;` from `*rest`, which lies in the parser's head, and returns the value. */
static es_bin parameter_take(es_bin *rest, es_bin *name)
{
    size_t size = 0;
    while (size < rest->size && rest->data[size] != '=' && rest->data[size] != ';')
        size++;
    *name = esi_http_trim(bytes_take(rest, size));
    if (rest->size > 0 && rest->data[0] == '=')
        bytes_take(rest, 1);
    *rest = esi_http_trim(*rest);
    if (rest->size == 0 || rest->data[0] != '"')
        return esi_http_trim(esi_http_split(rest, ';'));
    const es_bin value = quoted_take(rest);
    esi_http_split(rest, ';');
    return value;
}

void esi_http_multipart_init(struct esi_multipart *p, es_bin parameters)
{
    /* The first delimiter needs no line end before it. */
    *p = (struct esi_multipart){.delimiter = "\r\n--", .matched_bytes = strlen("\r\n")};
    es_bin rest = es_bytes(p->head, MIN(parameters.size, sizeof p->head)), boundary = {0}, name;
    memcpy(p->head, parameters.data, rest.size);
    while (rest.size > 0 && !boundary.data) {
        const es_bin value = parameter_take(&rest, &name);
        if (esi_http_is(name, "boundary"))
            boundary = value;
    }
    if (!boundary.data || boundary.size == 0 || boundary.size > ESI_MULTIPART_BOUNDARY_MAX ||
        memchr(boundary.data, '\r', boundary.size)) {
        p->error = "Content-Type must have a boundary of 1 to 70 characters (RFC 2046, 5.1.1)";
        return;
    }
    memcpy(p->delimiter + strlen("\r\n--"), boundary.data, boundary.size);
    p->delimiter_bytes = strlen("\r\n--") + boundary.size;
}

/* ---- the head of a part ---- */

/* RFC 7578, section 4.2: a receiver must not use the directories. */
static es_bin filename_base(es_bin path)
{
    size_t start = path.size;
    while (start > 0 && path.data[start - 1] != '/' && path.data[start - 1] != '\\')
        start--;
    const es_bin base = es_bytes(path.data + start, path.size - start);
    const bool is_directory =
        esi_http_is(base, ".") || esi_http_is(base, "..") || (start > 0 && base.size == 0);
    return is_directory ? esi_http_text("_") : base;
}

static void head_parse_disposition(struct esi_multipart *p, es_bin rest)
{
    if (!esi_http_is(esi_http_trim(esi_http_split(&rest, ';')), "form-data"))
        return;
    for (es_bin name; rest.size > 0;) {
        const es_bin value = parameter_take(&rest, &name);
        if (esi_http_is(name, "name"))
            p->name = value;
        else if (esi_http_is(name, "filename"))
            p->filename = filename_base(value);
    }
}

static bool encoding_is_identity(es_bin name)
{
    return esi_http_is(name, "binary") || esi_http_is(name, "8bit") || esi_http_is(name, "7bit");
}

static void head_parse(struct esi_multipart *p)
{
    es_bin lines = es_bytes(p->head + strlen("\r\n"), p->head_bytes - strlen("\r\n")), name, value;
    p->name = (es_bin){0};
    p->filename = esi_http_text("");
    p->type = esi_http_text("text/plain");
    while (esi_http_next_header(&lines, &name, &value)) {
        if (esi_http_is(name, "Content-Disposition"))
            head_parse_disposition(p, value);
        else if (esi_http_is(name, "Content-Type"))
            p->type = value;
        else if (esi_http_is(name, "Content-Transfer-Encoding") && !encoding_is_identity(value))
            p->error = "a part must have no Content-Transfer-Encoding (RFC 7578, 4.7)";
    }
    if (!p->name.data)
        p->error = "a part must have Content-Disposition: form-data, with a name (RFC 7578, 4.2)";
}

/* True: the head is complete. */
static bool head_add(struct esi_multipart *p, uint8_t byte)
{
    const size_t end_bytes = strlen("\r\n\r\n");
    assert(p->head_bytes > 0);
    const bool follows_cr = p->head[p->head_bytes - 1] == '\r';
    if (byte == 0 || follows_cr != (byte == '\n')) {
        p->error = "the headers of a part have a zero byte, or a bare CR or LF";
        return false;
    }
    if (p->head_bytes >= sizeof p->head) {
        p->error = "the headers of a part have more than 8192 bytes";
        return false;
    }
    p->head[p->head_bytes++] = byte;
    return p->head_bytes >= end_bytes &&
           memcmp(p->head + p->head_bytes - end_bytes, "\r\n\r\n", end_bytes) == 0;
}

/* ---- the body ---- */

/* Returns the bytes that have turned out to be content. There may be none. */
static es_bin content_take(struct esi_multipart *p, es_bin *input)
{
    assert(p->matched_bytes < p->delimiter_bytes);
    if (p->matched_bytes == 0) {
        const uint8_t *found = memmem(input->data, input->size, p->delimiter, p->delimiter_bytes);
        const size_t tail_bytes = MIN(input->size, p->delimiter_bytes);
        if (!found)
            found = memrchr(input->data + input->size - tail_bytes, '\r', tail_bytes);
        if (found != input->data)
            return bytes_take(input, found ? (size_t)(found - input->data) : input->size);
    }
    const size_t count = MIN(input->size, p->delimiter_bytes - p->matched_bytes);
    size_t equal = 0;
    while (equal < count && input->data[equal] == p->delimiter[p->matched_bytes + equal])
        equal++;
    bytes_take(input, equal);
    const size_t matched = p->matched_bytes + equal;
    p->matched_bytes = 0;
    if (equal < count)
        return es_bytes(p->delimiter, matched);
    if (matched == p->delimiter_bytes)
        p->state = STATE_DELIMITED;
    else
        p->matched_bytes = matched;
    return (es_bin){0};
}

static void delimiter_continue(struct esi_multipart *p, uint8_t byte)
{
    if (byte == '-' && p->state != STATE_PADDING) {
        p->state = p->state == STATE_DASH ? STATE_END : STATE_DASH;
    } else if ((byte == ' ' || byte == '\t') && p->state != STATE_DASH) {
        p->state = STATE_PADDING;
    } else if (byte == '\r' && p->state != STATE_DASH) {
        p->state = STATE_HEAD;
        p->head[0] = byte;
        p->head_bytes = 1;
    } else {
        p->error = "a boundary must be followed by a line end or two dashes (RFC 2046, 5.1.1)";
    }
}

enum esi_multipart_event esi_http_multipart_next(struct esi_multipart *p, es_bin *input, es_bin *data)
{
    while (input->size > 0 && !p->error && p->state != STATE_END) {
        if (p->state == STATE_PREAMBLE) {
            content_take(p, input);
        } else if (p->state == STATE_CONTENT) {
            *data = content_take(p, input);
            if (data->size > 0)
                return ESI_MULTIPART_DATA;
        } else if (p->state != STATE_HEAD) {
            delimiter_continue(p, bytes_take(input, 1).data[0]);
        } else if (head_add(p, bytes_take(input, 1).data[0])) {
            head_parse(p);
            p->state = STATE_CONTENT;
            return p->error ? ESI_MULTIPART_ERROR : ESI_MULTIPART_PART;
        }
    }
    if (p->error)
        return ESI_MULTIPART_ERROR;
    return p->state == STATE_END ? ESI_MULTIPART_END : ESI_MULTIPART_MORE;
}
