/* key.c - the encoding and the hash of keys. Stored rows depend on the vectors: never change them. */
#include <engset.h>
#include "entity/key.h"
#include "expect.h"

static uint8_t bytes[ESI_KEY_BYTES_MAX];

static int64_t encode_text(const char *text)
{
    es_term key = es_nil();
    EXPECT_INT(es_parse_term(text, &key), ES_OK);
    const int64_t size = esi_entity_key_encode(key, bytes);
    es_drop(key);
    return size;
}

STORY(keys_have_their_frozen_encodings_and_hashes, "")
{
    static const struct {
        const char *key, *encoding;
        uint64_t hash;
    } vectors[] = {
        {"0", "690000000000000000", 0x167a3d75722b56e6},
        {"4711", "690000000000001267", 0xea6d8aba0dc539c4},
        {"-1", "69ffffffffffffffff", 0xdd8e61dc9f4eea65},
        {"18446744073709551615", "75ffffffffffffffff", 0x0b818e8c7bf2eca4},
        {"ok", "6100026f6b", 0xa67b4d6697a9b5c5},
        {"'é'", "610002c3a9", 0x8fa7ca1599524647},
        {"<<>>", "620000", 0xbc5cfb13b10a1ef1},
        {"<<\"ok\">>", "6200026f6b", 0x312ba3fd4632d7c5},
        {"{}", "740000", 0xb4f8961db27a03b8},
        {"[]", "6c0000", 0x618a6ae8d78c6769},
        {"{user,[7,<<0,255>>]}", "740002610004757365726c000269000000000000000762000200ff",
         0xfe461fd9fe0547bf},
    };
    for (size_t i = 0; i < sizeof vectors / sizeof *vectors; i++) {
        char hex[100] = "";
        const int64_t size = es_must(encode_text(vectors[i].key));
        for (int64_t k = 0; k < size; k++)
            snprintf(hex + 2 * k, 3, "%02x", bytes[k]);
        EXPECT_TEXT(hex, vectors[i].encoding);
        EXPECT_INT((int64_t)esi_entity_key_hash(es_bytes(bytes, (size_t)size)), (int64_t)vectors[i].hash);
    }
}

STORY(other_terms_are_no_keys, "")
{
    const char *const refused[] = {"1.0", "#{}", "[1|2]", "18446744073709551616", "{a,[1.5]}"};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        EXPECT_INT(encode_text(refused[i]), ES_EINVAL);
    EXPECT_INT(esi_entity_key_encode(es_lend(ES_TUPLE(1, es_self())), bytes), ES_EINVAL);
    EXPECT_INT(esi_entity_key_encode(es_lend(es_make_ref()), bytes), ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "cannot be in a key") != NULL);
}

STORY(a_key_has_limits_of_size_and_depth, "")
{
    static const uint8_t zeros[(1 << 16) + 1];
    EXPECT_INT(esi_entity_key_encode(es_lend(es_bytes(zeros, 1021)), bytes), 1024);
    EXPECT_INT(esi_entity_key_encode(es_lend(es_bytes(zeros, 1022)), bytes), ES_EINVAL);
    EXPECT_INT(esi_entity_key_encode(es_lend(es_bytes(zeros, sizeof zeros)), bytes), ES_EINVAL);
    EXPECT_INT(encode_text("{{{{{{{{{{{{{{{{1}}}}}}}}}}}}}}}}"), 16 * 3 + 9);
    EXPECT_INT(encode_text("[{{{{{{{{{{{{{{{{1}}}}}}}}}}}}}}}}]"), ES_EINVAL);
}

STORY(an_encoding_gives_its_key_back_and_no_part_of_it_is_a_key, "")
{
    const char *const keys[] = {"0",
                                "-9223372036854775808",
                                "9223372036854775807",
                                "9223372036854775808",
                                "''",
                                "'é'",
                                "<<>>",
                                "{}",
                                "[]",
                                "{user,[7,<<0,255>>,[]]}",
                                "{{{{{{{{{{{{{{{{1}}}}}}}}}}}}}}}}"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const size_t size = (size_t)es_must(encode_text(keys[i]));
        es_term key = es_nil();
        es_must(es_parse_term(keys[i], &key));
        EXPECT_EQUAL(esi_entity_key_decode(es_bytes(bytes, size)), key);
        EXPECT(es_is_none(esi_entity_key_decode(es_bytes(bytes, size + 1))));
        for (size_t part = 0; part < size; part++)
            EXPECT(es_is_none(esi_entity_key_decode(es_bytes(bytes, part))));
    }
}

STORY(bytes_that_the_encoder_never_writes_are_no_key, "")
{
    EXPECT(es_is_none(esi_entity_key_decode(es_bytes("x\0\0", 3))));
    EXPECT(es_is_none(esi_entity_key_decode(es_bytes("u\0\0\0\0\0\0\0\1", 9))));
    EXPECT(es_is_none(esi_entity_key_decode(es_bytes("a\0\1\xff", 4))));
    size_t size = 0;
    for (int depth = 0; depth <= ESI_KEY_DEPTH_MAX; depth++, size += 3)
        memcpy(bytes + size, depth < ESI_KEY_DEPTH_MAX ? "t\0\1" : "t\0\0", 3);
    EXPECT(es_is_none(esi_entity_key_decode(es_bytes(bytes, size))));
}

STORY(keys_with_a_stride_reach_all_shards, "")
{
    enum { SHARDS = 64, MEAN = 100 };
    for (int64_t stride = 1; stride <= 1 << 18; stride *= SHARDS) {
        int counts[SHARDS] = {0};
        for (int64_t i = 0; i < (int64_t)SHARDS * MEAN; i++) {
            const int64_t size = esi_entity_key_encode(es_lend(i * stride), bytes);
            counts[esi_entity_key_hash(es_bytes(bytes, (size_t)size)) % SHARDS]++;
        }
        for (int shard = 0; shard < SHARDS; shard++)
            EXPECT(abs(counts[shard] - MEAN) < MEAN / 2);
    }
}
