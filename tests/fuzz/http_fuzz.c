/* http_fuzz.c - gives bytes to the parsers of libengset-http. The first byte chooses one. */
#include <stdlib.h>
#include "base/utf8.h"
#include "http/condition.h"
#include "http/frame.h"
#include "http/multipart.h"
#include "http/proxy.h"
#include "http/reader.h"
#include "http/route.h"
#include "http/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool holds)
{
    if (!holds)
        __builtin_trap();
}

static void require_within(es_bin part, es_bin whole)
{
    require(part.data >= whole.data);
    require(part.data + part.size <= whole.data + whole.size);
}

/* Returns a copy that ends with a zero byte, and that the caller frees. */
static char *text_new(es_bin bytes)
{
    char *text = calloc(bytes.size + 1, 1);
    require(text);
    return memcpy(text, bytes.data, bytes.size);
}

/* ---- a request: the result does not depend on how the bytes arrive ---- */

struct reading {
    struct esi_http_reader reader;
    char *content;
    size_t used_bytes, content_bytes;
    bool is_chunked;
};

static struct reading request_read(es_bin input, size_t step)
{
    struct reading r = {.content = text_new(input)};
    for (size_t size = 0; size < input.size && !r.reader.head_bytes && !r.reader.status;) {
        size = size + step < input.size ? size + step : input.size;
        esi_http_reader_head(&r.reader, es_bytes(input.data, size));
    }
    r.used_bytes = r.reader.head_bytes;
    r.is_chunked = r.reader.head_bytes && r.reader.body_bytes == ESI_HTTP_CHUNKED;
    while (r.reader.head_bytes && r.reader.body_bytes && !r.reader.status && r.used_bytes < input.size) {
        size_t size = input.size - r.used_bytes < step ? input.size - r.used_bytes : step, content_bytes;
        uint8_t *piece = memcpy(r.content + r.content_bytes, input.data + r.used_bytes, size);
        const size_t taken = esi_http_reader_body(&r.reader, piece, size, &content_bytes);
        require(taken > 0 && taken <= size);
        require(content_bytes <= taken);
        r.used_bytes += taken;
        r.content_bytes += content_bytes;
    }
    return r;
}

/* Each line of an accepted head is a header, and the reader has heeded those that give the body's length. */
static void request_check_head(es_bin bytes)
{
    struct esi_http_reader reader = {0};
    esi_http_reader_head(&reader, bytes);
    struct esi_http_head head = esi_http_head_split(bytes);
    require(esi_http_is_token(head.method));
    require(head.path.data[0] == '/' || esi_http_is(head.path, "*"));
    int64_t body_bytes = 0;
    int lengths = 0;
    for (es_bin name, value; esi_http_next_header(&head.lines, &name, &value);) {
        require(esi_http_is_token(name));
        require(!memchr(value.data, '\r', value.size));
        lengths += esi_http_is(name, "Content-Length") || esi_http_is(name, "Transfer-Encoding");
        if (esi_http_is(name, "Transfer-Encoding")) {
            body_bytes = ESI_HTTP_CHUNKED;
        } else if (esi_http_is(name, "Content-Length")) {
            body_bytes = esi_http_take_number(&value);
            require(body_bytes >= 0 && value.size == 0);
        }
    }
    require(head.lines.size == 0);
    require(lengths <= 1);
    require(reader.body_bytes == body_bytes);
}

/* Takes a line that ends with CR LF, and returns it without them. */
static es_bin chunks_take_line(es_bin *rest)
{
    const es_bin line = esi_http_split(rest, '\n');
    require(line.size > 0 && line.data[line.size - 1] == '\r');
    return es_bytes(line.data, line.size - 1);
}

/* A proxy that knows only lines and sizes finds the same content, and the same end. */
static void request_check_chunks(es_bin rest, es_bin content)
{
    for (size_t size = 1; size > 0;) {
        es_bin line = chunks_take_line(&rest);
        char *digits = text_new(esi_http_trim(esi_http_split(&line, ';')));
        require(*digits && strspn(digits, "0123456789abcdefABCDEF") == strlen(digits));
        size = strtoull(digits, NULL, 16);
        free(digits);
        require(size <= rest.size && size <= content.size);
        require(memcmp(rest.data, content.data, size) == 0);
        rest = es_bytes(rest.data + size, rest.size - size);
        content = es_bytes(content.data + size, content.size - size);
        require(size == 0 || chunks_take_line(&rest).size == 0);
    }
    require(content.size == 0);
    while (chunks_take_line(&rest).size > 0) /* a trailer */
        continue;
    require(rest.size == 0);
}

static void try_request(es_bin input)
{
    const struct reading whole = request_read(input, input.size), parts = request_read(input, 1);
    require(whole.reader.status == parts.reader.status);
    require(whole.reader.head_bytes == parts.reader.head_bytes);
    if (!whole.reader.status) {
        require(whole.reader.body_bytes == parts.reader.body_bytes);
        require(whole.used_bytes == parts.used_bytes);
        require(whole.content_bytes == parts.content_bytes);
        require(memcmp(whole.content, parts.content, whole.content_bytes) == 0);
    }
    if (whole.reader.head_bytes)
        request_check_head(es_bytes(input.data, whole.reader.head_bytes));
    if (whole.is_chunked && whole.reader.body_bytes == 0)
        request_check_chunks(
            es_bytes(input.data + whole.reader.head_bytes, whole.used_bytes - whole.reader.head_bytes),
            es_bytes(whole.content, whole.content_bytes));
    require_within(esi_http_head_split(input).query, input);
    free(whole.content);
    free(parts.content);
}

/* ---- a form: the same holds. The first line has the parameters of its type ---- */

static uint64_t hash_add(uint64_t hash, es_bin bytes)
{
    for (size_t i = 0; i < bytes.size; i++)
        hash = hash * 31 + bytes.data[i] + 1;
    return hash;
}

static uint64_t form_read(es_bin input, size_t step)
{
    static struct esi_multipart parser;
    uint64_t hash = 0;
    esi_http_multipart_init(&parser, esi_http_split(&input, '\n'));
    for (es_bin piece = es_bytes(input.data, 0), data;;) {
        const enum esi_multipart_event event = esi_http_multipart_next(&parser, &piece, &data);
        const size_t left = (size_t)(input.data + input.size - piece.data);
        if (event == ESI_MULTIPART_DATA) {
            require(data.size > 0);
            require(!memmem(data.data, data.size, parser.delimiter, parser.delimiter_bytes));
            hash = hash_add(hash, data);
        } else if (event == ESI_MULTIPART_PART) {
            require(!memchr(parser.filename.data, '/', parser.filename.size));
            require(!memchr(parser.name.data, 0, parser.name.size));
            hash = hash_add(hash_add(hash_add(~hash, parser.name), parser.filename), parser.type);
        } else if (event != ESI_MULTIPART_ERROR && left > 0) {
            require(piece.size == 0);
            piece.size = left < step ? left : step;
        } else {
            return hash + event;
        }
    }
}

static void try_form(es_bin input)
{
    const uint64_t whole = form_read(input, input.size);
    for (size_t step = 1; step < 8; step++)
        require(whole == form_read(input, step));
}

/* ---- the others ---- */

static void try_text(es_bin input)
{
    char *text = text_new(input), body[ESI_HTTP_ERROR_BODY_BYTES];
    es_bin value;
    int64_t time_s;
    if (strlen(text) < ESI_HTTP_ERROR_BYTES) {
        esi_http_error_body(text, true, body);
        require(esi_utf8_is_valid(body, strlen(body)));
        require(strchr(body, '\n') == body + strlen(body) - 1);
    }
    size_t decoded_bytes = 0;
    for (es_bin rest = input; rest.size > 0; decoded_bytes++)
        esi_http_decode_next(&rest);
    esi_http_decode(input, ' ', text);
    require(esi_http_has_zero(input) == (strlen(text) < decoded_bytes));
    if (esi_http_find_pair(input, "a", &value))
        require_within(value, input);
    if (esi_http_find_cookie(input, "a", &value))
        require_within(value, input);
    if (esi_http_date_parse(input, &time_s)) {
        esi_http_date_print(time_s, body);
        require(input.size != strlen(body) || esi_http_is(input, body));
    }
    free(text);
}

static void try_route(es_bin path)
{
    char *pattern = text_new(esi_http_split(&path, '\n'));
    es_bin value = path;
    if (!esi_http_route_error(pattern) && esi_http_route_matches(pattern, path, "a", &value))
        require_within(value, path);
    require(esi_http_route_error(pattern) || esi_http_route_covers(pattern, pattern));
    free(pattern);
}

/* The first line has the trusted proxies. */
static void try_proxy(es_bin lines)
{
    char *proxies = text_new(esi_http_split(&lines, '\n'));
    es_address peer = {.storage.ss_family = AF_UNIX};
    bool is_encrypted = false;
    if (esi_http_proxies_are_valid(proxies))
        esi_http_proxy_resolve(proxies, lines, &peer, &is_encrypted);
    require(strcasestr(proxies, "unix") || (peer.length == 0 && !is_encrypted));
    free(proxies);
}

static void try_conditions(es_bin input)
{
    char *text = text_new(input);
    const struct esi_http_conditions all[] = {
        {.range = text},
        {.range = "bytes=0-", .if_range = text},
        {.match = text, .none_match = text},
        {.modified_since = text, .unmodified_since = text},
    };
    for (size_t i = 0; i < 3 * sizeof all / sizeof *all; i++) {
        const int64_t size = (const int64_t[]){0, 100, INT64_MAX}[i % 3];
        const struct esi_http_selection selection = esi_http_select(&all[i / 3], "\"t\"", 784111777, size);
        require(selection.offset >= 0 && selection.offset <= size - selection.size_bytes);
        require(selection.size_bytes >= (selection.status == 206));
    }
    if (esi_http_path_is_public(text))
        require(!strstr(text, "/..") && strncmp(text, "..", 2) != 0);
    free(text);
}

static void try_frame(es_bin input, bool is_continued)
{
    enum { CAPACITY = 70000 };
    char *copy = text_new(input), accept[ESI_HTTP_ACCEPT_BYTES];
    uint8_t header[ESI_FRAME_HEADER_MAX];
    if (esi_http_accept_key(copy, accept))
        require(strlen(accept) == sizeof accept - 1);
    const struct esi_http_frame frame = esi_http_frame_parse(input, is_continued, CAPACITY);
    for (size_t cut = 0; cut <= input.size && cut <= ESI_FRAME_HEADER_MAX; cut++) {
        const struct esi_http_frame part =
            esi_http_frame_parse(es_bytes(input.data, cut), is_continued, CAPACITY);
        require(!part.error || part.error == frame.error);
        require(!part.header_bytes || part.payload_bytes == frame.payload_bytes);
    }
    require(frame.payload_bytes <= (frame.opcode >= ESI_FRAME_CLOSE ? ESI_FRAME_CONTROL_MAX : CAPACITY));
    if (frame.header_bytes && frame.header_bytes + frame.payload_bytes <= input.size) {
        const size_t mask_at = esi_http_frame_header(frame.opcode, frame.payload_bytes, header);
        require(mask_at + 4 == frame.header_bytes);
        require(memcmp(header + 2, input.data + 2, mask_at - 2) == 0);
        const es_bin payload = esi_http_frame_unmask(&frame, (uint8_t *)copy);
        for (size_t i = 0; i < payload.size; i++)
            require(payload.data[i] == (input.data[frame.header_bytes + i] ^ input.data[mask_at + i % 4]));
    }
    free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const parsers[])(es_bin) = {try_request, try_text, try_route, try_conditions};
    if (size == 0)
        return 0;
    const es_bin input = es_bytes(data + 1, size - 1);
    const size_t choice = data[0] % 8;
    if (choice < 4)
        parsers[choice](input);
    else if (choice >= 6)
        (choice == 6 ? try_form : try_proxy)(input);
    else
        try_frame(input, choice == 5);
    return 0;
}
