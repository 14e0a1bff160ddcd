/* handshake.c - the state machine of the handshake between two nodes. It does no I/O. */
#include "cluster/conn/handshake.h"

#include <stdio.h>
#include <string.h>
#include "base/assert.h"

/* No other function assigns the state. An unexpected message fails the handshake even after its end. */
static void handshake_set_state(struct esi_handshake *h, enum esi_handshake_state state)
{
#define TO(name) (1u << ESI_HANDSHAKE_##name)
    static const unsigned allowed[] = {
        [ESI_HANDSHAKE_NEW] = TO(STATUS) | TO(NAME),
        [ESI_HANDSHAKE_STATUS] = TO(CHALLENGE) | TO(FAILED),
        [ESI_HANDSHAKE_CHALLENGE] = TO(ACK) | TO(FAILED),
        [ESI_HANDSHAKE_ACK] = TO(DONE) | TO(FAILED),
        [ESI_HANDSHAKE_NAME] = TO(ASKS) | TO(FAILED),
        [ESI_HANDSHAKE_ASKS] = TO(ALIVE) | TO(REPLY) | TO(FAILED),
        [ESI_HANDSHAKE_ALIVE] = TO(REPLY) | TO(FAILED),
        [ESI_HANDSHAKE_REPLY] = TO(DONE) | TO(FAILED),
        [ESI_HANDSHAKE_DONE] = TO(FAILED),
        [ESI_HANDSHAKE_FAILED] = TO(FAILED),
    };
#undef TO
    esi_assert(allowed[h->state] & 1u << state);
    h->state = state;
}

/* ---- bytes ---- */

static void put(struct esi_handshake *h, const void *bytes, size_t size)
{
    esi_assert(size <= sizeof h->out - h->out_size);
    memcpy(h->out + h->out_size, bytes, size);
    h->out_size += size;
}

static void put_number(struct esi_handshake *h, uint64_t value, size_t size)
{
    uint8_t bytes[8];
    for (size_t i = 0; i < size; i++)
        bytes[i] = (uint8_t)(value >> 8 * (size - 1 - i));
    put(h, bytes, size);
}

static uint64_t number_at(const uint8_t *bytes, size_t size)
{
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++)
        value = value << 8 | bytes[i];
    return value;
}

/* Starts a message of `size` bytes, of which `tag` is the first. */
static void put_head(struct esi_handshake *h, char tag, size_t size)
{
    put_number(h, size, 2);
    put(h, &tag, 1);
}

/* ---- the proof ---- */

enum { DIGEST = ESI_MD5_BYTES };

/* MD5 of the cookie and the challenge in decimal. */
static void digest_of(const char *cookie, uint32_t challenge, uint8_t out[DIGEST])
{
    char text[ESI_NODE_NAME_MAX + 16];
    int length = snprintf(text, sizeof text, "%s%u", cookie, challenge);
    esi_md5(text, (size_t)length, out);
    explicit_bzero(text, sizeof text);
}

/* Compares in constant time. */
static bool digest_equal(const uint8_t *a, const uint8_t *b)
{
    uint8_t differs = 0;
    for (int i = 0; i < DIGEST; i++)
        differs |= a[i] ^ b[i];
    return differs == 0;
}

static bool digest_proves(const uint8_t *digest, const char *cookie, uint32_t challenge)
{
    uint8_t right[DIGEST];
    digest_of(cookie, challenge, right);
    return digest_equal(right, digest);
}

/* Returns the cookie that the connecting node has proved, or NULL. */
static const char *handshake_find_proved(const struct esi_handshake *h, const uint8_t *digest)
{
    const char *proved = digest_proves(digest, h->cookie, h->local_challenge) ? h->cookie : NULL;
    for (const char *const *other = h->other_cookies; other && *other; other++)
        if (digest_proves(digest, *other, h->local_challenge))
            proved = *other;
    return proved;
}

/* ---- names and flags ---- */

bool esi_node_name_is_valid(const char *name, size_t length)
{
    const char *at = memchr(name, '@', length);
    return at && at > name && at + 1 < name + length && length <= ESI_NODE_NAME_MAX &&
           !memchr(at + 1, '@', (size_t)(name + length - at - 1)) && !memchr(name, '\0', length);
}

static void handshake_fail(struct esi_handshake *h, const char *error)
{
    handshake_set_state(h, ESI_HANDSHAKE_FAILED);
    h->error = error;
}

static bool has_demanded(uint64_t flags)
{
    return (flags & ESI_NODE_ALL_OF_25) || (flags & ESI_NODE_DEMANDED) == ESI_NODE_DEMANDED;
}

/* Reads the name at the end of a message, behind its length. More bytes may follow. */
static bool take_name(struct esi_handshake *h, const uint8_t *at, size_t size)
{
    size_t length = size < 2 ? 0 : number_at(at, 2);
    if (size < 2 || length > size - 2 || !esi_node_name_is_valid((const char *)at + 2, length))
        return false;
    memcpy(h->peer_name, at + 2, length);
    h->peer_name[length] = '\0';
    return true;
}

/* ---- the connecting node ---- */

static void send_name(struct esi_handshake *h)
{
    size_t length = strlen(h->local_name);
    put_head(h, 'N', 1 + 8 + 4 + 2 + length);
    put_number(h, h->local_flags, 8);
    put_number(h, h->local_creation, 4);
    put_number(h, length, 2);
    put(h, h->local_name, length);
}

static void take_status(struct esi_handshake *h, const uint8_t *message, size_t size)
{
    const char *text = (const char *)message + 1;
    const bool keeps_old = h->is_given_up || (h->local_flags & ESI_NODE_IS_URGENT);
    size--;
    if (size == 5 && memcmp(text, "alive", 5) == 0 && keeps_old) {
        put_head(h, 's', 6);
        put(h, "false", 5);
        h->is_refused_as_busy = true;
        handshake_fail(h, "the other node is connected to this one");
        return;
    }
    if (size == 5 && memcmp(text, "alive", 5) == 0) {
        put_head(h, 's', 5); /* our old connection is dead */
        put(h, "true", 4);
    } else if (size == 3 && memcmp(text, "nok", 3) == 0) {
        h->is_refused_as_busy = true;
        handshake_fail(h, "the other node is connecting to this one");
        return;
    } else if (!(size == 2 && memcmp(text, "ok", 2) == 0) &&
               !(size == 15 && memcmp(text, "ok_simultaneous", 15) == 0)) {
        handshake_fail(h, "the other node does not allow this one to connect");
        return;
    }
    handshake_set_state(h, ESI_HANDSHAKE_CHALLENGE);
}

static void take_challenge(struct esi_handshake *h, const uint8_t *message, size_t size)
{
    uint8_t digest[DIGEST];
    if (size < 17 || !take_name(h, message + 17, size - 17)) {
        handshake_fail(h, "the other node's challenge is malformed");
        return;
    }
    h->peer_flags = number_at(message + 1, 8);
    h->peer_challenge = (uint32_t)number_at(message + 9, 4);
    h->peer_creation = (uint32_t)number_at(message + 13, 4);
    if (strcmp(h->peer_name, h->wanted) != 0) {
        handshake_fail(h, "a different node responded at this address");
        return;
    }
    if (!has_demanded(h->peer_flags)) {
        handshake_fail(h, "the other node is older than OTP 25");
        return;
    }
    if ((h->local_flags & ESI_NODE_IS_URGENT) && !(h->peer_flags & ESI_NODE_TAKES_URGENT)) {
        handshake_fail(h, "the other node would mistake it for its main connection");
        return;
    }
    digest_of(h->cookie, h->peer_challenge, digest);
    digest_of(h->cookie, h->local_challenge, h->expected_ack);
    put_head(h, 'r', 1 + 4 + DIGEST);
    put_number(h, h->local_challenge, 4);
    put(h, digest, DIGEST);
    handshake_set_state(h, ESI_HANDSHAKE_ACK);
}

static void take_ack(struct esi_handshake *h, const uint8_t *message, size_t size)
{
    if (size != 1 + DIGEST || !digest_equal(h->expected_ack, message + 1))
        handshake_fail(h, "the other node has another cookie");
    else
        handshake_set_state(h, ESI_HANDSHAKE_DONE);
}

/* ---- the accepting node ---- */

/* As take_name(), for a node that sends only its host. */
static bool take_host(struct esi_handshake *h, const uint8_t *at, size_t size)
{
    static const char start[] = ESI_NODE_UNNAMED "@";
    char name[ESI_NODE_NAME_MAX + 1];
    size_t before = sizeof start - 1, length = size < 2 ? 0 : number_at(at, 2);
    if (size < 2 || length > size - 2 || before + length > ESI_NODE_NAME_MAX)
        return false;
    memcpy(name, start, before);
    memcpy(name + before, at + 2, length);
    name[before + length] = '\0';
    if (!esi_node_name_is_valid(name, before + length))
        return false;
    memcpy(h->peer_name, name, before + length + 1);
    return true;
}

/* Names the first flag of ESI_NODE_DEMANDED that is not in `flags`. */
static const char *what_is_lacking(uint64_t flags)
{
#define LACKS(name) "the calling node lacks the flag " name ", which OTP 25 and later have"
    static const char *const texts[] = {
        [2] = LACKS("EXTENDED_REFERENCES"), [4] = LACKS("FUN_TAGS"),       [7] = LACKS("NEW_FUN_TAGS"),
        [8] = LACKS("EXTENDED_PIDS_PORTS"), [9] = LACKS("EXPORT_PTR_TAG"), [10] = LACKS("BIT_BINARIES"),
        [11] = LACKS("NEW_FLOATS"),         [16] = LACKS("UTF8_ATOMS"),    [17] = LACKS("MAP_TAG"),
        [18] = LACKS("BIG_CREATION"),       [24] = LACKS("HANDSHAKE_23")};
#undef LACKS
    esi_assert(!has_demanded(flags));
    return texts[__builtin_ctzll(ESI_NODE_DEMANDED & ~flags)];
}

static void take_caller(struct esi_handshake *h, const uint8_t *message, size_t size)
{
    enum { NAME_OFFSET = 13 }; /* after the tag, the flags and the creation */
    bool has_name = false;
    h->wants_name = size >= NAME_OFFSET && (number_at(message + 1, 8) & ESI_NODE_NAME_ME);
    if (h->wants_name)
        has_name = take_host(h, message + NAME_OFFSET, size - NAME_OFFSET);
    else if (size >= NAME_OFFSET)
        has_name = take_name(h, message + NAME_OFFSET, size - NAME_OFFSET);
    if (!has_name) {
        handshake_fail(h, "the calling node's name is malformed");
        return;
    }
    h->peer_flags = number_at(message + 1, 8);
    h->peer_creation = (uint32_t)number_at(message + 9, 4);
    handshake_set_state(h, ESI_HANDSHAKE_ASKS);
    if (!has_demanded(h->peer_flags)) {
        esi_handshake_admit(h, ESI_HANDSHAKE_NOT_ALLOWED);
        h->error = what_is_lacking(h->peer_flags);
    }
}

static void send_challenge(struct esi_handshake *h)
{
    size_t length = strlen(h->local_name);
    put_head(h, 'N', 1 + 8 + 4 + 4 + 2 + length);
    /* Erlang accepts the assigned name only if the flag is echoed. */
    put_number(h, h->local_flags | (h->wants_name ? ESI_NODE_NAME_ME : 0), 8);
    put_number(h, h->local_challenge, 4);
    put_number(h, h->local_creation, 4);
    put_number(h, length, 2);
    put(h, h->local_name, length);
    handshake_set_state(h, ESI_HANDSHAKE_REPLY);
}

static void send_given_name(struct esi_handshake *h)
{
    static const char text[] = "named:";
    size_t length = strlen(h->peer_name);
    put_head(h, 's', 1 + strlen(text) + 2 + length + 4);
    put(h, text, strlen(text));
    put_number(h, length, 2);
    put(h, h->peer_name, length);
    put_number(h, h->peer_creation, 4);
}

void esi_handshake_admit(struct esi_handshake *h, enum esi_handshake_status status)
{
    static const char *const texts[] = {"ok", "ok_simultaneous", "nok", "not_allowed", "alive"};
    esi_assert(h->state == ESI_HANDSHAKE_ASKS);
    h->out_size = 0;
    if (status == ESI_HANDSHAKE_OK && h->wants_name) {
        send_given_name(h);
    } else {
        put_head(h, 's', 1 + strlen(texts[status]));
        put(h, texts[status], strlen(texts[status]));
    }
    if (status == ESI_HANDSHAKE_OK || status == ESI_HANDSHAKE_OK_SIMULTANEOUS) {
        send_challenge(h);
    } else if (status == ESI_HANDSHAKE_IS_ALIVE) {
        handshake_set_state(h, ESI_HANDSHAKE_ALIVE);
    } else {
        h->is_refused_as_busy = status == ESI_HANDSHAKE_NOK;
        handshake_fail(h, h->is_refused_as_busy ? "this node is already connecting to the other one"
                                                : "the calling node is rejected");
    }
}

static void take_alive(struct esi_handshake *h, const uint8_t *message, size_t size)
{
    if (size == 5 && memcmp(message + 1, "true", 4) == 0) {
        send_challenge(h);
        return;
    }
    h->is_refused_as_busy = true;
    handshake_fail(h, "the two nodes are already connected");
}

static void take_reply(struct esi_handshake *h, const uint8_t *message, size_t size)
{
    uint8_t digest[DIGEST];
    const char *cookie = size == 1 + 4 + DIGEST ? handshake_find_proved(h, message + 5) : NULL;
    if (!cookie) {
        handshake_fail(h, "the calling node has another cookie");
        return;
    }
    digest_of(cookie, (uint32_t)number_at(message + 1, 4), digest);
    put_head(h, 'a', 1 + DIGEST);
    put(h, digest, DIGEST);
    handshake_set_state(h, ESI_HANDSHAKE_DONE);
}

/* ---- both ---- */

void esi_handshake_begin(struct esi_handshake *h)
{
    handshake_set_state(h, h->wanted ? ESI_HANDSHAKE_STATUS : ESI_HANDSHAKE_NAME);
    if (h->wanted)
        send_name(h);
}

void esi_handshake_take(struct esi_handshake *h, const uint8_t *message, size_t size)
{
    static const struct {
        char tag;
        void (*take)(struct esi_handshake *h, const uint8_t *message, size_t size);
    } steps[] = {
        [ESI_HANDSHAKE_STATUS] = {'s', take_status}, [ESI_HANDSHAKE_CHALLENGE] = {'N', take_challenge},
        [ESI_HANDSHAKE_ACK] = {'a', take_ack},       [ESI_HANDSHAKE_NAME] = {'N', take_caller},
        [ESI_HANDSHAKE_ALIVE] = {'s', take_alive},   [ESI_HANDSHAKE_REPLY] = {'r', take_reply},
    };
    esi_assert(h->state != ESI_HANDSHAKE_NEW);
    h->out_size = 0;
    if (h->state > ESI_HANDSHAKE_REPLY || size == 0 || message[0] != (uint8_t)steps[h->state].tag)
        handshake_fail(h, "unexpected message during the handshake");
    else
        steps[h->state].take(h, message, size);
}
