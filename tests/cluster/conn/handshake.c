/* handshake.c - proves that the handshake is Erlang's, byte for byte, and that it refuses what it must. */
#include <string.h>
#include "case.h"
#include "cluster/conn/handshake.h"
#include "cluster/conn/md5.h"

/* A handshake between two OTP 25 nodes with the cookie `monster`, without the lengths in front. */
static const uint8_t name_of_a[] = "N\0\0\0\x0d\x07\xdf\x7f\xbd\x5f\0\x02\x02\0\x0b"
                                   "a@127.0.0.1",
                     status_ok[] = "sok",
                     challenge_of_b[] = "N\0\0\0\x0d\x07\xdf\x7f\xbd\x6d\xd4\x05\xe6\x5f\0\x01\x01\0\x0b"
                                        "b@127.0.0.1",
                     reply_of_a[] =
                         "r\x15\x66\xa9\xac\x0b\x46\xa2\x22\x25\x57\x26\x9a\x6b\x5a\xc1\x0d\x8d\xe4\xae\x8e",
                     ack_of_b[] = "a\x2e\x8a\x39\xd5\xc7\x8f\x71\xb1\x9a\xa6\x3f\xf7\x20\x96\xe5\xff";

static struct esi_handshake node_a(void)
{
    struct esi_handshake h = {.local_name = "a@127.0.0.1",
                              .cookie = "monster",
                              .local_flags = 0xd07df7fbd,
                              .local_creation = 0x5f000202,
                              .local_challenge = 359049644,
                              .wanted = "b@127.0.0.1"};
    esi_handshake_begin(&h);
    return h;
}

static struct esi_handshake node_b(void)
{
    struct esi_handshake h = {.local_name = "b@127.0.0.1",
                              .cookie = "monster",
                              .local_flags = 0xd07df7fbd,
                              .local_creation = 0x5f000101,
                              .local_challenge = 1842611686};
    esi_handshake_begin(&h);
    return h;
}

/* Is `message` the next one in `h->out`, at `*at`? */
static void expect_out(const struct esi_handshake *h, size_t *at, const uint8_t *message, size_t size)
{
    assert_true(h->out_size >= *at + 2 + size);
    assert_int_equal(h->out[*at] << 8 | h->out[*at + 1], size);
    assert_memory_equal(h->out + *at + 2, message, size);
    *at += 2 + size;
}
#define EXPECT_OUT(h, at, message) expect_out((h), (at), (message), sizeof(message) - 1)
#define TAKE(h, message)           esi_handshake_take((h), (message), sizeof(message) - 1)

TEST(test_the_calling_node_sends_what_erlang_sends)
{
    struct esi_handshake h = node_a();
    size_t at = 0;
    EXPECT_OUT(&h, &at, name_of_a);
    TAKE(&h, status_ok);
    assert_int_equal(h.out_size, 0);
    TAKE(&h, challenge_of_b);
    EXPECT_OUT(&h, (at = 0, &at), reply_of_a);
    TAKE(&h, ack_of_b);
    assert_int_equal(h.state, ESI_HANDSHAKE_DONE);
    assert_string_equal(h.peer_name, "b@127.0.0.1");
    assert_int_equal(h.peer_creation, 0x5f000101);
}

TEST(test_the_called_node_sends_what_erlang_sends)
{
    struct esi_handshake h = node_b();
    size_t at = 0;
    TAKE(&h, name_of_a);
    assert_int_equal(h.state, ESI_HANDSHAKE_ASKS);
    esi_handshake_admit(&h, ESI_HANDSHAKE_OK);
    EXPECT_OUT(&h, &at, status_ok);
    EXPECT_OUT(&h, &at, challenge_of_b);
    TAKE(&h, reply_of_a);
    EXPECT_OUT(&h, (at = 0, &at), ack_of_b);
    assert_int_equal(h.state, ESI_HANDSHAKE_DONE);
    assert_string_equal(h.peer_name, "a@127.0.0.1");
    assert_int_equal(h.peer_creation, 0x5f000202);
}

TEST(test_a_node_that_is_alive_is_called_again)
{
    struct esi_handshake b = node_b(), a = node_a();
    size_t at = 0;
    TAKE(&b, name_of_a);
    esi_handshake_admit(&b, ESI_HANDSHAKE_IS_ALIVE);
    EXPECT_OUT(&b, &at, (const uint8_t[]){"salive"});
    TAKE(&a, (const uint8_t[]){"salive"});
    EXPECT_OUT(&a, (at = 0, &at), (const uint8_t[]){"strue"});
    TAKE(&b, (const uint8_t[]){"strue"});
    EXPECT_OUT(&b, (at = 0, &at), challenge_of_b);
}

/* Both have called at once, and the call of b was faster. */
TEST(test_a_call_that_is_given_up_leaves_the_other_connection)
{
    struct esi_handshake b = node_b(), a = node_a();
    size_t at = 0;
    TAKE(&b, name_of_a);
    esi_handshake_admit(&b, ESI_HANDSHAKE_IS_ALIVE);
    a.is_given_up = true;
    TAKE(&a, (const uint8_t[]){"salive"});
    EXPECT_OUT(&a, &at, (const uint8_t[]){"sfalse"});
    assert_true(a.state == ESI_HANDSHAKE_FAILED && a.is_refused_as_busy);
    TAKE(&b, (const uint8_t[]){"sfalse"});
    assert_int_equal(b.state, ESI_HANDSHAKE_FAILED);
}

TEST(test_each_status_has_its_text_and_its_effect_at_both_nodes)
{
    static const char *const texts[] = {"sok", "sok_simultaneous", "snok", "snot_allowed"};
    for (int status = ESI_HANDSHAKE_OK; status <= ESI_HANDSHAKE_NOT_ALLOWED; status++) {
        struct esi_handshake a = node_a(), b = node_b();
        size_t at = 0;
        TAKE(&b, name_of_a);
        esi_handshake_admit(&b, (enum esi_handshake_status)status);
        expect_out(&b, &at, (const uint8_t *)texts[status], strlen(texts[status]));
        esi_handshake_take(&a, b.out + 2, at - 2);
        assert_int_equal(a.state,
                         status < ESI_HANDSHAKE_NOK ? ESI_HANDSHAKE_CHALLENGE : ESI_HANDSHAKE_FAILED);
        assert_int_equal(b.state, status < ESI_HANDSHAKE_NOK ? ESI_HANDSHAKE_REPLY : ESI_HANDSHAKE_FAILED);
        assert_int_equal(a.is_refused_as_busy, status == ESI_HANDSHAKE_NOK);
        assert_int_equal(b.is_refused_as_busy, status == ESI_HANDSHAKE_NOK);
    }
}

TEST(test_a_called_node_that_is_too_old_gets_no_proof)
{
    struct esi_handshake h = node_a();
    uint8_t challenge[sizeof challenge_of_b];
    memcpy(challenge, challenge_of_b, sizeof challenge);
    memset(challenge + 1, 0, 8);
    TAKE(&h, status_ok);
    TAKE(&h, challenge);
    assert_string_equal(h.error, "the other node is older than OTP 25");
    assert_int_equal(h.out_size, 0);
}

TEST(test_a_name_has_at_most_255_bytes)
{
    char name[256];
    memset(name, 'n', sizeof name);
    name[1] = '@';
    assert_true(esi_node_name_is_valid(name, 255));
    assert_false(esi_node_name_is_valid(name, 256));
}

/* All of a long cookie counts, and a challenge has no sign. */
TEST(test_the_proof_is_the_digest_of_the_cookie_and_the_challenge)
{
    char cookie[256] = "", text[300];
    uint8_t challenge[sizeof challenge_of_b], digest[ESI_MD5_BYTES];
    struct esi_handshake h = node_a();
    h.cookie = memset(cookie, 'c', 255);
    memcpy(challenge, challenge_of_b, sizeof challenge);
    memset(challenge + 9, 0xff, 4);
    TAKE(&h, status_ok);
    TAKE(&h, challenge);
    esi_md5(text, (size_t)snprintf(text, sizeof text, "%s4294967295", cookie), digest);
    assert_memory_equal(h.out + 2 + 1 + 4, digest, sizeof digest);
}

/* Each byte of a proof counts. */
CASE(a_wrong_proof_is_refused, 1, "DST-02 SEC-03")
{
    for (size_t i = 5; i < sizeof reply_of_a - 1; i++) {
        struct esi_handshake h = node_b();
        uint8_t reply[sizeof reply_of_a];
        memcpy(reply, reply_of_a, sizeof reply);
        reply[i] ^= 1;
        TAKE(&h, name_of_a);
        esi_handshake_admit(&h, ESI_HANDSHAKE_OK);
        TAKE(&h, reply);
        assert_int_equal(h.state, ESI_HANDSHAKE_FAILED);
        assert_int_equal(h.out_size, 0);
        assert_string_equal(h.error, "the calling node has another cookie");
    }
    for (size_t i = 1; i < sizeof ack_of_b - 1; i++) {
        struct esi_handshake h = node_a();
        uint8_t ack[sizeof ack_of_b];
        memcpy(ack, ack_of_b, sizeof ack);
        ack[i] ^= 0x80;
        TAKE(&h, status_ok);
        TAKE(&h, challenge_of_b);
        TAKE(&h, ack);
        assert_string_equal(h.error, "the other node has another cookie");
    }
}

/* A node needs each ability that OTP 25 demands, or the flag that stands for all. */
TEST(test_a_missing_ability_is_refused)
{
    for (int bit = 0; bit < 40; bit++) {
        uint64_t flag = UINT64_C(1) << bit, flags = ESI_NODE_DEMANDED & ~flag;
        uint8_t message[sizeof name_of_a];
        memcpy(message, name_of_a, sizeof message);
        for (int i = 0; i < 8; i++)
            message[1 + i] = (uint8_t)(flags >> (56 - 8 * i));
        struct esi_handshake h = node_b();
        TAKE(&h, message);
        assert_int_equal(h.state, flag & ESI_NODE_DEMANDED ? ESI_HANDSHAKE_FAILED : ESI_HANDSHAKE_ASKS);
    }
    struct esi_handshake h = node_b();
    TAKE(&h, ((const uint8_t[]){"N\0\0\0\0\x04\0\0\0\0\0\0\1\0\3a@b"}));
    assert_int_equal(h.state, ESI_HANDSHAKE_ASKS);
}

CASE(a_name_of_another_form_is_refused, 1, "DST-35")
{
    static const char *const names[] = {"", "@", "a@", "@b", "ab", "a@b@c", "a\0@b"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        size_t length = i == 6 ? 4 : strlen(names[i]);
        uint8_t message[32] = {'N', 0, 0, 0, 0xd, 7, 0xdf, 0x7f, 0xbd};
        message[14] = (uint8_t)length;
        memcpy(message + 15, names[i], length);
        struct esi_handshake h = node_b();
        esi_handshake_take(&h, message, 15 + length);
        assert_int_equal(h.state, ESI_HANDSHAKE_FAILED);
    }
}

/* Every message that is cut short, or comes at another point, ends the handshake. */
TEST(test_cut_messages_are_refused)
{
    for (size_t size = 0; size < sizeof name_of_a - 1; size++) {
        struct esi_handshake h = node_b();
        esi_handshake_take(&h, name_of_a, size);
        assert_int_equal(h.state, ESI_HANDSHAKE_FAILED);
        TAKE(&h, name_of_a);
        assert_int_equal(h.state, ESI_HANDSHAKE_FAILED);
    }
    for (size_t size = 0; size < sizeof challenge_of_b - 1; size++) {
        struct esi_handshake h = node_a();
        TAKE(&h, status_ok);
        esi_handshake_take(&h, challenge_of_b, size);
        assert_int_equal(h.state, ESI_HANDSHAKE_FAILED);
    }
    struct esi_handshake h = node_a();
    TAKE(&h, challenge_of_b);
    assert_int_equal(h.state, ESI_HANDSHAKE_FAILED);
    h = node_a();
    TAKE(&h, (const uint8_t[]){"rok"}); /* only its first byte is wrong */
    assert_int_equal(h.state, ESI_HANDSHAKE_FAILED);
}

/* RFC 1321, and lengths around the end of a block. */
TEST(test_the_digest_is_md5)
{
    static const struct {
        const char *text, *digest;
    } known[] = {
        {"", "d41d8cd98f00b204e9800998ecf8427e"},
        {"abc", "900150983cd24fb0d6963f7d28e17f72"},
        {"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789",
         "d174ab98d277d9f5a5611c2c9f419d9f"},
        {"12345678901234567890123456789012345678901234567890123456789012345678901234567890",
         "57edf4a22be3c955ac49da2e2107b67a"},
        {"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx", "04364420e25c512fd958a70738aa8f72"},
        {"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx", "668a72d5ba17f08e62dabcafad6db14b"},
        {"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
         "7dc2ca208106a2f703567bdff99d8981"},
        {"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
         "c1bb4f81d892b2d57947682aeb252456"},
        {"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
         "1bc932052302d074bdec39795fe00cf6"},
    };
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        uint8_t digest[ESI_MD5_BYTES];
        char text[2 * ESI_MD5_BYTES + 1];
        esi_md5(known[i].text, strlen(known[i].text), digest);
        for (size_t j = 0; j < ESI_MD5_BYTES; j++)
            snprintf(text + 2 * j, 3, "%02x", digest[j]);
        assert_string_equal(text, known[i].digest);
    }
}
