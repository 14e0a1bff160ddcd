/* multipart.c - a state machine for the grammar of RFC 2046, section 5.1.1.
 *
 * The first byte of a delimiter occurs in it only once. So a partial match that fails contains no start of
 * another one, and its bytes are returned from the delimiter itself: no input is kept or read twice.
 *
 * The end of the first delimiter's line decides whether all lines end with CRLF or with LF. A file that the
 * parser cannot read is an error, and never a field, a preamble or an epilogue. */
#include "http/multipart.h"

#include <assert.h>
#include <sys/param.h>
#include "base/base64.h"
#include "http/text.h"

enum state {
    STATE_PREAMBLE,
    STATE_CONTENT,
    STATE_DELIMITED, /* after a delimiter */
    STATE_DASH,      /* after the first dash of the last one */
    STATE_PADDING,
    STATE_HEAD, /* from the end of the delimiter's line */
    STATE_END,
};

enum line_end { LINE_END_UNKNOWN, LINE_END_CRLF, LINE_END_LF };

static const char mixed_line_ends[] = "the form mixes LF and CRLF: end its lines with CRLF (RFC 2046, 5.1.1)";

static es_bin bytes_take(es_bin *bytes, size_t count)
{
    assert(count <= bytes->size);
    const es_bin taken = es_bytes(bytes->data, count);
    *bytes = es_bytes(bytes->data + count, bytes->size - count);
    return taken;
}

static bool bytes_begin_with(es_bin bytes, const char *word)
{
    return bytes.size >= strlen(word) && esi_http_is(es_bytes(bytes.data, strlen(word)), word);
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

/* Old browsers do not escape a quote, so anything may follow a quoted value. A file name counts even without
 * its semicolon. */
static void parameter_skip_rest(es_bin *rest)
{
    while (rest->size > 0 && !bytes_begin_with(*rest, "filename=") && !bytes_begin_with(*rest, "filename*")) {
        if (bytes_take(rest, 1).data[0] == ';')
            return;
    }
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
    parameter_skip_rest(rest);
    return value;
}

void esi_http_multipart_init(struct esi_multipart *p, es_bin parameters)
{
    /* The first delimiter needs no line end before it. */
    *p = (struct esi_multipart){.delimiter = "\n--", .matched_bytes = strlen("\n")};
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
    memcpy(p->delimiter + strlen("\n--"), boundary.data, boundary.size);
    p->delimiter_bytes = strlen("\n--") + boundary.size;
}

/* ---- encoded names. Each is decoded in place, which shortens it ---- */

enum { ENCODED_BYTES_MAX = 2048 }; /* a name of 255 characters needs less */

/* Replaces `*value` by `decoded`, unless that is not UTF-8, or has what no header of a part can have. */
static bool name_replace(es_bin *value, es_bin decoded)
{
    assert(decoded.size <= value->size);
    for (size_t i = 0; i < decoded.size; i++)
        if (decoded.data[i] < ' ')
            return false;
    if (decoded.size == 0 || !esi_http_is_utf8(decoded))
        return false;
    *value = es_bytes(memcpy((void *)(uintptr_t)value->data, decoded.data, decoded.size), decoded.size);
    return true;
}

/* Decodes UTF-8'language'text (RFC 8187). False: the value has another form, and is unchanged. */
static bool name_decode_extended(es_bin *value)
{
    uint8_t decoded[ENCODED_BYTES_MAX];
    size_t size = 0;
    es_bin rest = *value;
    const es_bin charset = esi_http_split(&rest, '\'');
    if (!esi_http_is(charset, "UTF-8") && !esi_http_is(charset, "US-ASCII"))
        return false;
    esi_http_split(&rest, '\'');
    while (rest.size > 0 && size < sizeof decoded)
        decoded[size++] = (uint8_t)esi_http_decode_next(&rest);
    return rest.size == 0 && name_replace(value, es_bytes(decoded, size));
}

/* Decodes =?utf-8?B?base64?= (RFC 2047), as .NET sends it. Returns any other value unchanged. */
static es_bin name_decode_word(es_bin value)
{
    static const char digits[] = ESI_BASE64_DIGITS;
    static const char prefix[] = "=?utf-8?B?";
    uint8_t decoded[ENCODED_BYTES_MAX];
    size_t size = 0;
    if (!bytes_begin_with(value, prefix) || value.size > sizeof decoded)
        return value;
    es_bin rest = value;
    bytes_take(&rest, strlen(prefix));
    for (unsigned bits = 0, bit_count = 0; rest.size > 0; bytes_take(&rest, 1)) {
        const char *digit = memchr(digits, rest.data[0], sizeof digits - 1);
        if (!digit)
            break;
        bits = (bits & UINT8_MAX) << 6 | (unsigned)(digit - digits);
        bit_count += 6;
        if (bit_count >= 8) {
            bit_count -= 8;
            decoded[size++] = (uint8_t)(bits >> bit_count);
        }
    }
    if (esi_http_equals(rest, "?=") || esi_http_equals(rest, "=?=") || esi_http_equals(rest, "==?="))
        name_replace(&value, es_bytes(decoded, size));
    return value;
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

/* `filename*` takes precedence (RFC 6266, 4.3). Without its value, an empty file input is no file either. */
static void head_parse_disposition(struct esi_multipart *p, es_bin rest)
{
    es_bin plain = esi_http_text(""), extended = {0};
    bool has_unreadable_name = false;
    if (!esi_http_is(esi_http_trim(esi_http_split(&rest, ';')), "form-data"))
        return;
    for (es_bin name; rest.size > 0;) {
        es_bin value = parameter_take(&rest, &name);
        if (esi_http_is(name, "name"))
            p->name = name_decode_word(value);
        else if (esi_http_is(name, "filename"))
            plain = name_decode_word(value);
        else if (esi_http_is(name, "filename*") && name_decode_extended(&value))
            extended = value;
        else if (bytes_begin_with(name, "filename*") && value.size > 0 && !esi_http_is(value, "UTF-8''"))
            has_unreadable_name = true;
    }
    if (extended.data || plain.size > 0)
        p->filename = filename_base(extended.data ? extended : plain);
    else if (has_unreadable_name)
        p->error = "filename* must be one parameter, with a name in UTF-8 (RFC 8187, 3.2)";
}

static bool encoding_is_identity(es_bin name)
{
    return esi_http_is(name, "binary") || esi_http_is(name, "8bit") || esi_http_is(name, "7bit");
}

/* A line that begins with whitespace continues the one before it (RFC 5322, 2.2.3), unless it is an indented
 * header. */
static bool line_is_continuation(es_bin lines)
{
    es_bin line = esi_http_split(&lines, '\n');
    if (line.size == 0 || (line.data[0] != ' ' && line.data[0] != '\t'))
        return false;
    const es_bin name = esi_http_trim(esi_http_split(&line, ':'));
    return line.size == 0 || !esi_http_is_token(name);
}

static void head_unfold(struct esi_multipart *p)
{
    for (size_t i = strlen("\r\n"); i + 1 < p->head_bytes; i++)
        if (p->head[i] == '\n' && line_is_continuation(es_bytes(p->head + i + 1, p->head_bytes - i - 1)))
            p->head[i - 1] = p->head[i] = ' ';
}

static void head_parse(struct esi_multipart *p)
{
    head_unfold(p);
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
    else if (p->filename.size == 0 && bytes_begin_with(p->type, "multipart/"))
        p->error =
            "a part must not be a nested multipart: send each file as a part of its own (RFC 7578, 4.3)";
}

/* True: the head is complete. */
static bool head_append(struct esi_multipart *p, uint8_t byte)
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

/* As head_append(). The head always has CRLF. */
static bool head_add(struct esi_multipart *p, uint8_t byte)
{
    if (p->line_end == LINE_END_LF && byte == '\r') {
        p->error = mixed_line_ends;
        return false;
    }
    if (p->line_end == LINE_END_LF && byte == '\n')
        head_append(p, '\r');
    return !p->error && head_append(p, byte);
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
            found = memrchr(input->data + input->size - tail_bytes, p->delimiter[0], tail_bytes);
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
    if (equal < count) {
        const es_bin content = es_bytes(p->delimiter + p->borrowed_bytes, matched - p->borrowed_bytes);
        p->borrowed_bytes = 0;
        return content;
    }
    if (matched == p->delimiter_bytes)
        p->state = STATE_DELIMITED;
    else
        p->matched_bytes = matched;
    return (es_bin){0};
}

/* True: the bytes that it has seen since the last delimiter have the header of a part. The word has its first
 * letter only once. */
static bool disposition_find(struct esi_multipart *p, es_bin bytes)
{
    static const char word[] = "content-disposition:";
    while (bytes.size > 0 && p->word_bytes < strlen(word)) {
        const es_bin byte = bytes_take(&bytes, 1);
        if (esi_http_begins(word + p->word_bytes, byte))
            p->word_bytes++;
        else
            p->word_bytes = esi_http_begins(word, byte) ? 1 : 0;
    }
    return p->word_bytes == strlen(word);
}

/* If the first boundary is wrong, the first part looks like a preamble. */
static void preamble_check(struct esi_multipart *p, es_bin bytes)
{
    if (disposition_find(p, bytes))
        p->error = "a part precedes the first boundary, which must be that of Content-Type (RFC 2046, 5.1.1)";
}

static void epilogue_check(struct esi_multipart *p, es_bin bytes)
{
    if (disposition_find(p, bytes))
        p->error = "a part follows the last boundary: only that one may end with -- (RFC 2046, 5.1.1)";
}

/* In a form with CRLF, finds a boundary that follows a bare LF. Returns the content after it. */
static es_bin content_find_stray(struct esi_multipart *p, es_bin data)
{
    const es_bin stray = es_bytes(p->delimiter + strlen("\r"), p->delimiter_bytes - strlen("\r"));
    while (data.size > 0 && p->stray_bytes <= stray.size) {
        if (p->stray_bytes == 0) {
            const uint8_t *found = memchr(data.data, '\n', data.size);
            if (!found)
                return (es_bin){0};
            bytes_take(&data, (size_t)(found - data.data));
        }
        const uint8_t byte = bytes_take(&data, 1).data[0];
        if (p->stray_bytes < stray.size ? byte == stray.data[p->stray_bytes] : byte <= ' ')
            p->stray_bytes++;
        else
            p->stray_bytes = byte == '\n' ? 1 : 0;
    }
    return data;
}

/* Rejects content that has swallowed a part. A boundary after a bare LF is content unless the header of a
 * part follows. The error waits for the end of the content, so that it does not depend on the chunks. */
static void content_check_stray(struct esi_multipart *p, es_bin data)
{
    const bool has_part = p->line_end == LINE_END_CRLF && disposition_find(p, content_find_stray(p, data));
    if (has_part && p->state == STATE_DELIMITED)
        p->error = mixed_line_ends;
}

/* With LF, a CR before a delimiter could belong to the content or to the line end. */
static void content_check_end(struct esi_multipart *p, es_bin data)
{
    if (data.size > 0)
        p->ends_with_cr = data.data[data.size - 1] == '\r';
    if (p->state == STATE_DELIMITED && p->line_end == LINE_END_LF && p->ends_with_cr)
        p->error = mixed_line_ends;
}

static void delimiter_end_line(struct esi_multipart *p, enum line_end line_end)
{
    if (p->line_end == LINE_END_UNKNOWN && line_end == LINE_END_CRLF) {
        memmove(p->delimiter + 1, p->delimiter, p->delimiter_bytes);
        p->delimiter[0] = '\r';
        p->delimiter_bytes++;
    } else if (p->line_end != LINE_END_UNKNOWN && p->line_end != (int)line_end) {
        p->error = mixed_line_ends;
    }
    p->line_end = line_end;
    p->state = STATE_HEAD;
    p->head_bytes = line_end == LINE_END_CRLF ? strlen("\r") : strlen("\r\n");
    memcpy(p->head, "\r\n", p->head_bytes);
}

static void delimiter_continue(struct esi_multipart *p, uint8_t byte)
{
    p->word_bytes = p->stray_bytes = 0;
    if (byte == '-' && p->state != STATE_PADDING) {
        p->state = p->state == STATE_DASH ? STATE_END : STATE_DASH;
    } else if ((byte == ' ' || byte == '\t') && p->state != STATE_DASH) {
        p->state = STATE_PADDING;
    } else if ((byte == '\r' || byte == '\n') && p->state != STATE_DASH) {
        delimiter_end_line(p, byte == '\r' ? LINE_END_CRLF : LINE_END_LF);
    } else {
        p->error = "a boundary must be followed by a line end or two dashes (RFC 2046, 5.1.1)";
    }
}

enum esi_multipart_event esi_http_multipart_next(struct esi_multipart *p, es_bin *input, es_bin *data)
{
    while (input->size > 0 && !p->error) {
        if (p->state == STATE_PREAMBLE) {
            preamble_check(p, content_take(p, input));
        } else if (p->state == STATE_END) {
            epilogue_check(p, bytes_take(input, input->size));
        } else if (p->state == STATE_CONTENT) {
            *data = content_take(p, input);
            content_check_stray(p, *data);
            content_check_end(p, *data);
            if (data->size > 0)
                return ESI_MULTIPART_DATA;
        } else if (p->state != STATE_HEAD) {
            delimiter_continue(p, bytes_take(input, 1).data[0]);
        } else if (head_add(p, bytes_take(input, 1).data[0])) {
            head_parse(p);
            p->state = STATE_CONTENT;
            /* In a part without a body, the empty line begins the delimiter. */
            p->matched_bytes = p->borrowed_bytes = p->line_end == LINE_END_LF ? strlen("\n") : strlen("\r\n");
            return p->error ? ESI_MULTIPART_ERROR : ESI_MULTIPART_PART;
        }
    }
    if (p->error)
        return ESI_MULTIPART_ERROR;
    return p->state == STATE_END ? ESI_MULTIPART_END : ESI_MULTIPART_MORE;
}
