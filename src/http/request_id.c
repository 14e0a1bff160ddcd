/* request_id.c - gives a request an ID, for its response and for its lines in the log.
 *
 * A new ID is the next output of two SplitMix64 generators, whose seeds are the key. Each is a bijection of
 * the counter, so no ID repeats under one key. Two keys share an ID no more often than random numbers of 128
 * bits do. Each start of a listener draws a new key, so a node in a forked child does not continue its
 * parent's sequence. */
#include "http/request_id.h"

#include <stdatomic.h>
#include "base/random.h"
#include "http/request.h"

enum { GIVEN_LENGTH_MIN = 20, GIVEN_LENGTH_MAX = 64, TRACE_LENGTH = 32, PARENT_LENGTH = 16 };

/* relaxed: a listener stores the key before it starts a connection. Any mix of two keys is a good key. */
static _Atomic uint64_t key[2];
static _Atomic uint64_t id_count; /* wraps after 500,000 years at a million per second */

void esi_http_request_id_seed(void)
{
    if (esi_is_simulated())
        return;
    for (int half = 0; half < 2; half++)
        atomic_store_explicit(&key[half], es_random(), memory_order_relaxed);
}

/* A simulated world must not depend on the worlds before it, and its es_random() makes no system call. */
static void id_draw(uint64_t out[static 2])
{
    if (esi_is_simulated()) {
        out[0] = es_random();
        out[1] = es_random();
        return;
    }
    const uint64_t count = atomic_fetch_add_explicit(&id_count, 1, memory_order_relaxed);
    for (int half = 0; half < 2; half++) {
        uint64_t state = atomic_load_explicit(&key[half], memory_order_relaxed) + count;
        /* One round can be inverted, and two IDs would then reveal the number of requests between them. */
        state = esi_random_splitmix(&state) ^ atomic_load_explicit(&key[1 - half], memory_order_relaxed);
        out[half] = esi_random_splitmix(&state);
    }
}

static char hex_digit(uint8_t number)
{
    return (char)(number < 10 ? number + '0' : number - 10 + 'a');
}

static void id_generate(char out[static TRACE_LENGTH + 1])
{
    uint64_t halves[2];
    id_draw(halves);
    const uint8_t *bytes = (const uint8_t *)halves;
    for (size_t i = 0; i < sizeof halves; i++) {
        out[2 * i] = hex_digit(bytes[i] >> 4);
        out[2 * i + 1] = hex_digit(bytes[i] & 15);
    }
    out[TRACE_LENGTH] = '\0';
}

/* ---- the headers of the request ---- */

static bool given_is_valid(es_bin id)
{
    static const bool is_allowed[UINT8_MAX + 1] = {
        ['0' ... '9'] = true, ['A' ... 'Z'] = true, ['a' ... 'z'] = true, ['-'] = true,
        ['_'] = true,         ['.'] = true,         [':'] = true,         ['/'] = true,
        ['+'] = true,         ['='] = true,         ['@'] = true};
    if (id.size < GIVEN_LENGTH_MIN || id.size > GIVEN_LENGTH_MAX)
        return false;
    for (size_t i = 0; i < id.size; i++)
        if (!is_allowed[id.data[i]])
            return false;
    return true;
}

static bool field_is_hex(es_bin field, size_t length)
{
    static const bool is_hex[UINT8_MAX + 1] = {['0' ... '9'] = true, ['a' ... 'f'] = true};
    if (field.size != length)
        return false;
    for (size_t i = 0; i < length; i++)
        if (!is_hex[field.data[i]])
            return false;
    return true;
}

/* An ID of zeros is invalid. */
static bool field_is_id(es_bin field, size_t length)
{
    static const char zeros[TRACE_LENGTH] = {[0 ... TRACE_LENGTH - 1] = '0'};
    return field_is_hex(field, length) && memcmp(field.data, zeros, length) != 0;
}

/* A W3C traceparent is VERSION-TRACE-PARENT-FLAGS. A later version than 00 may add fields. */
static bool traceparent_parse(es_bin text, es_bin *trace)
{
    enum { VERSION_00_LENGTH = 55 };
    if (memchr(text.data, ',', text.size)) /* a proxy has joined two headers */
        return false;
    es_bin rest = text;
    const es_bin version = esi_http_split(&rest, '-');
    *trace = esi_http_split(&rest, '-');
    const es_bin parent = esi_http_split(&rest, '-');
    const es_bin flags = esi_http_split(&rest, '-');
    if (!field_is_hex(version, 2) || !field_is_hex(flags, 2))
        return false;
    if (!field_is_id(*trace, TRACE_LENGTH) || !field_is_id(parent, PARENT_LENGTH))
        return false;
    if (memcmp(version.data, "00", 2) == 0)
        return text.size == VERSION_00_LENGTH;
    return memcmp(version.data, "ff", 2) != 0;
}

struct header {
    int count;
    es_bin value;
};

static inline void header_match(struct header *header, const char *name, es_bin line)
{
    const size_t length = strlen(name);
    if (line.size <= length || line.data[length] != ':' || !esi_http_is(es_bytes(line.data, length), name))
        return;
    header->count++;
    header->value = esi_http_trim(es_bytes(line.data + length + 1, line.size - length - 1));
}

/* One pass over the lines finds both headers. */
static bool id_find(es_bin lines, es_bin *out)
{
    struct header given = {0}, traceparent = {0};
    while (lines.size > 0) {
        const es_bin line = esi_http_split(&lines, '\n');
        header_match(&given, "X-Request-Id", line);
        header_match(&traceparent, "traceparent", line);
    }
    if (given.count == 1 && given_is_valid(given.value)) {
        *out = given.value;
        return true;
    }
    return traceparent.count == 1 && traceparent_parse(traceparent.value, out);
}

void es_http_identify(es_http *r)
{
    char id[GIVEN_LENGTH_MAX + 1];
    es_bin found;
    if (id_find(r->head.lines, &found))
        *(char *)mempcpy(id, found.data, found.size) = '\0';
    else
        id_generate(id);
    (void)es_log_metadata("request_id", id); /* a log line without the ID is better than a failed request */
    esi_http_add_valid_header(r, "X-Request-Id", id);
}
