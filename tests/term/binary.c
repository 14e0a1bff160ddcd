/* tests/term/binary.c - segments are written and matched as engset/binary.h says. */
#include "term_data.h"

#include <engset/binary.h>
#include "term/encode.h"

#define BYTES(text) es_bytes(text, sizeof(text) - 1)

TEST(test_a_packet_of_mqtt_is_written_and_matched)
{
    const es_bin packet = BYTES("\x3b\x09\0\3a/b\1\2hi");
    uint8_t buffer[16], qos = 0;
    uint16_t id = 0;
    bool is_duplicate = false;
    es_bin topic = {0}, payload = {0};
    es_literal body = ES_BINARY(ES_SIZED(16, "a/b"), ES_UINT(16, 258), "hi");
    assert_int_equal(es_pack(buffer, sizeof buffer, ES_UINT(4, 3), ES_UINT(1, true), ES_UINT(2, 1),
                             ES_UINT(1, 1), ES_SIZED(ES_VARINT, body)),
                     packet.size);
    assert_memory_equal(buffer, packet.data, packet.size);
    assert_true(es_match_bytes(
        packet, ES_UINT(4, 3), ES_UINT(1, &is_duplicate), ES_UINT(2, &qos), ES_UINT(1, ES_ANY),
        ES_SIZED(ES_VARINT, ES_BINARY(ES_SIZED(16, &topic), ES_UINT(16, &id), ES_REST(&payload)))));
    assert_true(is_duplicate && qos == 1 && id == 258);
    assert_true(topic.data == packet.data + 4 && topic.size == 3 && es_match_bytes(payload, "hi"));
    assert_false(es_match_bytes(packet, ES_UINT(4, 2), ES_UINT(4, ES_ANY), ES_REST(ES_ANY)));
    assert_false(es_match_bytes(packet, ES_UINT(8, &qos)));
    assert_false(es_match(es_lend(1), ES_BINARY(ES_REST(ES_ANY))));
    assert_true(es_match_bytes(es_bytes(NULL, 0), ES_REST(&payload)) && payload.size == 0);
}

TEST(test_unpack_tells_a_short_input_from_a_wrong_one)
{
    const es_bin input = BYTES("ID\2\7abNEXT");
    int length = 0;
    es_bin body;
    for (size_t size = 0; size <= input.size; size++)
        assert_int_equal(es_unpack(es_bytes(input.data, size), "ID", ES_UINT(8, &length), ES_UINT(8, 7),
                                   ES_BYTES(&length, &body)),
                         size < 6 ? ES_ETRUNCATED : 6);
    assert_int_equal(es_unpack(BYTES("X"), "ID"), ES_EPROTO);
    assert_int_equal(es_unpack(BYTES("I\0D"), "I\0D"), 1); /* a string ends at its first NUL */
    assert_int_equal(es_unpack(BYTES("I\0D"), es_bytes("I\0D", 3)), 3);
    assert_int_equal(es_unpack(BYTES("\xff"), ES_INT(8, &length), ES_BYTES(&length, &body)), ES_EPROTO);
    assert_int_equal(es_unpack(BYTES("\1ab"), ES_SIZED(8, ES_BINARY(ES_UINT(16, &length)))), ES_EPROTO);
    assert_int_equal(es_unpack(BYTES("\x20\0\0\0\0\0\0\0"), ES_SIZED(64, &body)), ES_ETRUNCATED);
}

TEST(test_a_varint_has_up_to_64_bits)
{
    uint64_t n = 0;
    assert_true(es_match_bytes(BYTES("\0\x7f\x80\1\xff\xff\xff\x7f"), ES_UINT(ES_VARINT, 0),
                               ES_UINT(ES_VARINT, 127), ES_UINT(ES_VARINT, 128),
                               ES_UINT(ES_VARINT, 268435455)));
    assert_true(es_match_bytes(BYTES("\xff\xff\xff\xff\xff\xff\xff\xff\xff\1"), ES_UINT(ES_VARINT, &n)) &&
                n == UINT64_MAX);
    assert_int_equal(es_unpack(BYTES("\xff\xff\xff\xff\xff\xff\xff\xff\xff\2"), ES_UINT(ES_VARINT, &n)),
                     ES_EPROTO);
    assert_int_equal(es_unpack(BYTES("\x81"), ES_UINT(ES_VARINT, &n)), ES_ETRUNCATED);
    assert_true(es_match_bytes(BYTES("\x81\0"), ES_UINT(ES_VARINT, &n)) && n == 1);
    assert_int_equal(es_unpack(BYTES("\x81\0"), ES_UINT(ES_VARINT, 1)), ES_EPROTO);
}

TEST(test_a_float_can_be_skipped)
{
    assert_int_equal(es_unpack(BYTES("\x3f\x80\0\0"), ES_FLOAT(32, ES_ANY)), 4);
}

TEST(test_pack_rejects_bytes_that_it_would_overwrite)
{
    char buffer[9] = "abcdefgh";
    assert_int_equal(es_pack(buffer, 8, ES_SIZED(8, es_bytes(buffer, 3))), ES_EINVAL);
    assert_int_equal(es_pack(buffer + 1, 7, "x", ES_BINARY(es_bytes(buffer, 2))), ES_EINVAL);
    assert_int_equal(es_pack(buffer, 8, "x", es_bytes(buffer + 2, 2)), ES_EINVAL);
    assert_string_equal(buffer, "abcdefgh");
    assert_int_equal(es_pack(buffer, 8, "x", es_bytes(buffer + 3, 2), es_bytes(buffer + 1, 0)), 3);
    assert_int_equal(es_pack(buffer + 3, 5, es_bytes(buffer, 3)), 3);
    assert_string_equal(buffer, "xdexdegh");
}

TEST(test_pack_writes_nothing_that_does_not_fit)
{
    char buffer[8] = "before";
    assert_int_equal(es_pack(buffer, 8, "a", ES_UINT(8, 256)), ES_ERANGE);
    assert_int_equal(es_pack(buffer, 8, ES_UINT(64, -1)), ES_ERANGE);
    assert_int_equal(es_pack(buffer, 8, ES_INT(64, UINT64_MAX)), ES_ERANGE);
    assert_int_equal(es_pack(buffer, 8, ES_INT(8, 128)), ES_ERANGE);
    assert_int_equal(es_pack(buffer, 8, ES_INT(8, -129)), ES_ERANGE);
    assert_int_equal(es_pack(buffer, 8, ES_UINT(6, 0), ES_SIZED(2, "four")), ES_ERANGE);
    assert_int_equal(es_pack(buffer, 8, ES_BYTES(3, "four")), ES_ERANGE);
    assert_int_equal(es_pack(buffer, 3, "four"), ES_ELIMIT);
    assert_int_equal(es_pack(NULL, 0, "four"), 4);
    assert_string_equal(buffer, "before");
}

#define BINDS_ONLY(type, min, max)                                                                    \
    do {                                                                                              \
        type x[2] = {0, 7};                                                                           \
        assert_true(es_match(es_lend(min), &x[0]) && x[0] == (min));                                  \
        assert_true(es_match(es_lend(ES_TUPLE(max)), ES_TUPLE(&x[0])) && x[0] == (max) && x[1] == 7); \
        assert_false(es_match(es_lend((min)-1), &x[0]) || es_match(es_lend((max) + 1), &x[0]));       \
        assert_false(es_match(es_lend(1.0), &x[0]) || es_match(es_lend(UINT64_MAX), &x[0]));          \
        assert_false(es_match_bytes(BYTES("\1\0\0"), ES_UINT(24, &x[0])));                            \
    } while (0)

TEST(test_a_narrow_variable_binds_only_its_range)
{
    BINDS_ONLY(int8_t, INT8_MIN, INT8_MAX);
    BINDS_ONLY(uint8_t, 0, UINT8_MAX);
    BINDS_ONLY(int16_t, INT16_MIN, INT16_MAX);
    BINDS_ONLY(uint16_t, 0, UINT16_MAX);
}

static size_t encode_in_steps(es_term term, uint8_t *to, size_t step)
{
    struct esi_encoder encoder;
    size_t size = 0;
    esi_encode_start(&encoder, term);
    for (int64_t got; (got = esi_encode_some(&encoder, to + size, step)) > 0;)
        size += (size_t)got;
    esi_encode_end(&encoder);
    return size;
}

TEST(test_a_literal_is_compared_printed_and_encoded_as_its_bytes)
{
    static uint8_t bytes[600], a[8000], b[8000];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i % 251);
    for (size_t size = 3; size < sizeof bytes; size++) {
        es_literal segments = ES_BINARY(ES_UINT(24, 0x102), es_bytes(bytes + 3, size - 3));
        es_term term = es_lend(ES_TUPLE(segments, 1)), plain = es_lend(ES_TUPLE(es_bytes(bytes, size), 1));
        assert_true(es_equal(term, plain) && es_equal(plain, term));
        assert_true(es_compare(es_lend(segments), es_lend(es_bytes(bytes, size + 1))) < 0);
        assert_true(es_compare(es_lend(ES_BINARY(segments, "b")), es_lend(ES_BINARY(segments, "aa"))) > 0);
        es_print((char *)a, sizeof a, term);
        es_print((char *)b, sizeof b, plain);
        assert_string_equal((char *)a, (char *)b);
        size_t encoded = encode_in_steps(plain, b, 4000);
        assert_int_equal(encode_in_steps(term, a, size % 2 ? 7 : 4000), encoded);
        assert_memory_equal(a, b, encoded);
    }
}
