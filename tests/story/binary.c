/* tests/story/binary.c - ES_BINARY() in messages, and the mistakes that end a process. */
#include <engset.h>
#include "quiet.h"
#include "story.h"

ES_ATOMS(data);

STORY(a_receive_selects_by_segments, "")
{
    static uint8_t payload[70000];
    memset(payload, 'p', sizeof payload);
    const size_t sizes[] = {0, ESI_BIN_INLINE_MAX - 5, ESI_BIN_INLINE_MAX - 4, sizeof payload};
    for (int i = 0; i < 4; i++)
        es_send(es_self(),
                ES_TUPLE(data, ES_BINARY(ES_UINT(8, i), ES_SIZED(32, es_bytes(payload, sizes[i])))));
    for (int i = 3; i >= 0; i--) {
        es_bin body;
        es_receive {
            es_case(ES_TUPLE(data, ES_BINARY(ES_UINT(8, i), ES_SIZED(32, &body))))
                EXPECT(body.size == sizes[i] && memcmp(body.data, payload, body.size) == 0);
            es_after(0)
                EXPECT(false);
        }
    }
    es_send(es_self(), ES_MAP(ES_BINARY("b"), 2, "a", ES_BINARY("")));
    EXPECT(there_is(ES_MAP(ES_BINARY(ES_UINT(8, 'a')), "", "b", 2)));
}

static void echoes(void)
{
    es_term from, request;
    es_receive {
        es_case_call(from, &request)
            es_reply_to(from, request);
    }
}

STORY(ask_binds_integers_and_refuses_bytes, "")
{
    int16_t n = 0;
    es_pid echo = es_spawn(echoes);
#ifndef __cplusplus /* there no variable can hold the pattern */
    es_bin bytes;
    es_literal lends = ES_BINARY(ES_SIZED(8, ES_BINARY(ES_REST(&bytes))));
    EXPECT(es_try_ask(echo, "\1a", STORY_PATIENCE_MS, lends) == ES_EINVAL);
#endif
    es_ask(echo, ES_BINARY(ES_UINT(16, 0xfeff)), STORY_PATIENCE_MS, ES_BINARY(ES_INT_LE(16, &n)));
    EXPECT(n == -2);
}

STORY(a_float_is_rounded_to_its_segment_and_to_its_variable, "")
{
    float singles[2] = {0, 7};
    double real = 0;
    es_send(es_self(), ES_BINARY(ES_FLOAT(64, 0.1), ES_FLOAT_LE(32, -3), ES_FLOAT(32, 0.1f)));
    EXPECT(there_is(ES_BINARY(ES_FLOAT(64, &singles[0]), ES_FLOAT_LE(32, &real), ES_FLOAT(32, 0.1))));
    EXPECT(singles[0] == 0.1f);
    EXPECT(singles[1] == 7);
    EXPECT(real == -3);
    es_send(es_self(), ES_BINARY(ES_FLOAT(64, 1e300)));
    EXPECT(!there_is(ES_BINARY(ES_FLOAT(64, &singles[0]))));
    EXPECT(there_is(ES_BINARY(ES_FLOAT(64, ES_ANY))));
    EXPECT(es_unpack(es_bytes("\x7f\x80\0\0", 4), ES_FLOAT(32, ES_ANY)) == ES_EPROTO);
    EXPECT(es_pack(NULL, 0, ES_FLOAT(64, __builtin_nan(""))) == ES_ERANGE);
}

static void nest(es_literal inner, int depth)
{
    if (depth > 0)
        nest(ESI_USE(ES_BINARY(inner)), depth - 1);
}

/* clang-format off */
#define MISTAKES(m) \
    m(ES_BINARY("a", ES_UINT(8, 256)), "segment 2: 256 does not fit into 8 unsigned bits") \
    m(ES_BINARY(ES_INT(8, -129)), "segment 1: -129 does not fit into 8 signed bits") \
    m(ES_BINARY(ES_UINT(7, 0), ES_SIZED(1, "ab")), "segment 2: the length 2 does not fit into 1 unsigned bits") \
    m(ES_BINARY(ES_BYTES(3, "ab")), "segment 1: the value has 2 bytes, not 3") \
    m(ES_BINARY(ES_UINT(72, 0)), "segment 1: an integer must have 0 to 64 bits") \
    m(ES_BINARY(ES_INT(0, -1)), "segment 1: -1 does not fit into 0 signed bits") \
    m(ES_BINARY(ES_FLOAT(16, 1.0)), "segment 1: a float must have 32 or 64 bits") \
    m(ES_BINARY(ES_FLOAT(32, 1e39)), "segment 1: the value is not a finite float of 32 bits") \
    m(ES_BINARY(ES_FLOAT(64, ES_NIL)), "segment 1: the value is not a number") \
    m(ES_BINARY(ES_UINT(5, 0)), "the segments need 3 more bits to end at a whole byte") \
    m(ES_BINARY(ES_UINT(4, 0), "a"), "segment 2: bytes must begin at a whole byte") \
    m(ES_BINARY(ES_INT(ES_VARINT, 0)), "segment 1: ES_VARINT is for ES_UINT() and ES_SIZED()") \
    m(ES_BINARY(ES_REST(&bytes), "a"), "segment 1: only the last segment may have no size") \
    m(ES_BINARY(ES_BYTES(ES_ANY, &bytes)), "segment 1: the count is not an integer") \
    m(ES_BINARY(ES_UINT(8, ES_NIL)), "segment 1: the value is not a 64-bit integer") \
    m(ES_BINARY(es_none()), "segment 1: the value is not a binary") \
    m(nest(ESI_T("a"), 17), "ES_BINARY() is nested more than 16 deep") \
    m(!es_pack(NULL, 0, ES_REST(&bytes)), "es_pack() takes values, not ES_ANY or the address of a variable") \
    m(es_get_bin(es_lend(ES_BINARY("a")), &bytes), \
      "a literal of ES_BINARY() has no bytes to lend: es_keep() joins its segments")
#define MAKE(mistake, reason) if (es_match(which, reason)) (void)(mistake);
#define REASON(mistake, reason) reason,
/* clang-format on */

static void makes_mistake(es_term which)
{
    es_bin bytes;
    MISTAKES(MAKE)
}

STORY(a_mistake_ends_its_process_and_is_named, "")
{
    const char *const reasons[] = {MISTAKES(REASON)};
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++) {
        es_ref ref;
        es_pid pid = es_spawn_monitor(&ref, makes_mistake, ES_T(reasons[i]));
        EXPECT(got_down(ref, pid, ES_TUPLE(es_am_badarg, reasons[i])));
    }
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1);
    be_quiet();
    return run_all_tests(NULL, NULL);
}
