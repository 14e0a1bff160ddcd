/* codecs.c - proves the bytes that a node writes and reads: those of a port mapper, lists of atoms, and the
 * frames of long messages. */
#include <sys/uio.h>
#include "../signal_capture.h"
#include "cluster/conn/atom_cache.h"
#include "cluster/epmd/codec.h"
#include "cluster/conn/encode.h"
#include "cluster/conn/control.h"

#define BYTES(text)                   (const uint8_t *)(text), sizeof(text) - 1
#define assert_bytes(size, out, text) assert_same((out), (size), BYTES(text))

static void assert_same(const uint8_t *got_bytes, size_t got_size, const uint8_t *bytes, size_t size)
{
    assert_int_equal(got_size, size);
    assert_memory_equal(got_bytes, bytes, size);
}

/* ---- the port mapper ---- */

CASE(a_node_registers_with_its_port_and_says_whether_it_is_hidden, 1, "")
{
    uint8_t out[ESI_EPMD_ASKED_MAX];
    assert_bytes(esi_epmd_put_register("no", 0x9876, false, out), out, "\0\17x\x98\x76M\0\0\6\0\6\0\2no\0\0");
    assert_bytes(esi_epmd_put_register("no", 0x9876, true, out), out, "\0\17x\x98\x76H\0\0\6\0\6\0\2no\0\0");
    assert_bytes(esi_epmd_put_find("no", out), out, "\0\3zno");
}

CASE(a_port_mapper_tells_what_a_node_has_registered, 1, "")
{
    uint8_t out[ESI_EPMD_LINE_MAX];
    struct esi_epmd_node node;
    assert_int_equal(esi_epmd_take_request(BYTES("x\x98\x76H\0\0\6\0\5\0\2no\0\0"), &node),
                     ESI_EPMD_REGISTER);
    assert_bytes(esi_epmd_put_found(&node, out), out, "w\0\x98\x76H\0\0\6\0\5\0\2no\0\0");
    assert_bytes(esi_epmd_put_found(NULL, out), out, "w\1");
    assert_bytes(esi_epmd_put_line(&node, out), out, "name no at port 39030\n");
    assert_bytes(esi_epmd_put_registered(&node, 0x01020304, out), out, "v\0\1\2\3\4");
    assert_int_equal(esi_epmd_put_registered(&node, 0, out), 6);
    assert_int_equal(out[1], 1);
}

CASE(an_old_node_gets_a_creation_from_1_to_3, 1, "")
{
    uint8_t out[ESI_EPMD_REGISTERED_MAX];
    struct esi_epmd_node node;
    assert_int_equal(esi_epmd_take_request(BYTES("x\0\1M\0\0\5\0\5\0\2no\0\0"), &node), ESI_EPMD_REGISTER);
    for (uint32_t creation = 4; creation < 10; creation++) {
        assert_int_equal(esi_epmd_put_registered(&node, creation, out), 4);
        assert_memory_equal(out, "y\0\0", 3);
        assert_in_range(out[3], 1, 3);
    }
}

CASE(a_port_mapper_takes_names_of_1_to_255_bytes, 1, "")
{
    uint8_t request[400] = "x\0\1M\0\0\6\0\6";
    struct esi_epmd_node node;
    memset(request + 11, 'n', 300);
    for (size_t length = 0; length <= 256; length++) {
        request[9] = (uint8_t)(length >> 8);
        request[10] = (uint8_t)length;
        assert_int_equal(esi_epmd_take_request(request, 11 + length, &node),
                         length >= 1 && length <= 255 ? ESI_EPMD_REGISTER : ESI_EPMD_NOTHING);
        assert_int_equal(esi_epmd_take_request(request, 10 + length, &node), ESI_EPMD_NOTHING);
    }
    assert_int_equal(esi_epmd_take_request(BYTES("x\0\1M\0\0\6\0\6\0\2n\0\0\0"), &node), ESI_EPMD_NOTHING);
    assert_int_equal(esi_epmd_take_request(BYTES("n"), &node), ESI_EPMD_LIST);
    assert_int_equal(esi_epmd_take_request(BYTES("k"), &node), ESI_EPMD_NOTHING);
}

CASE(the_answers_of_a_port_mapper_are_told_apart, 1, "")
{
    uint32_t creation = 0;
    assert_int_equal(esi_epmd_take_registered((const uint8_t *)"v\0\x81\2\3\4", &creation), ES_OK);
    assert_int_equal(creation, 0x81020304);
    assert_int_equal(esi_epmd_take_registered((const uint8_t *)"v\2\0\0\0\0", &creation), ES_ETAKEN);
    assert_int_equal(esi_epmd_take_registered((const uint8_t *)"HTTP/1", &creation), ES_EPROTO);
    assert_int_equal(esi_epmd_take_found(BYTES("w\0\xff\xfe")), 65534);
    assert_int_equal(esi_epmd_take_found(BYTES("w\0")), 0);
    assert_int_equal(esi_epmd_take_found(BYTES("w\1")), ES_ENOTFOUND);
    assert_int_equal(esi_epmd_take_found(BYTES("HT")), ES_EPROTO);
}

CASE(the_port_of_port_mappers_is_a_number_from_1_to_65535, 1, "")
{
    static const struct {
        const char *text;
        int port;
    } ports[] = {{"1", 1}, {"65535", 65535}, {"65537", 0}, {"0", 0}, {"-1", 0}, {"12x", 0}, {"", 0}};
    unsetenv("ERL_EPMD_PORT");
    assert_int_equal(esi_epmd_port(), 4369);
    for (size_t i = 0; i < sizeof ports / sizeof *ports; i++) {
        setenv("ERL_EPMD_PORT", ports[i].text, 1);
        assert_int_equal(esi_epmd_port(), ports[i].port);
    }
}

/* ---- addresses ---- */

static const es_address *parsed(const char *text, es_address *out)
{
    assert_int_equal(es_address_parse(text, out), ES_OK);
    return out;
}

CASE(loopback_addresses_are_known_in_each_of_their_forms, 1, "")
{
    static const char *const loopback[] = {"127.0.0.1:1", "127.255.0.9:1", "[::1]:1", "[::ffff:127.0.0.2]:1"},
                             *const wide[] = {"0.0.0.0:1", "128.0.0.127:1", "[::]:1", "[::ffff:192.0.2.1]:1"};
    es_address address;
    for (int i = 0; i < 4; i++) {
        assert_true(esi_address_is_loopback(parsed(loopback[i], &address)));
        assert_false(esi_address_is_loopback(parsed(wide[i], &address)));
        esi_address_set_port(&address, 0x9876);
        assert_int_equal(esi_address_port(&address), 0x9876);
    }
}

CASE(a_host_is_the_same_at_each_port_and_in_each_form, 1, "")
{
    static const char *const hosts[][2] = {{"192.0.2.1:1", "[::ffff:192.0.2.1]:2"},
                                           {"192.0.2.2:1", "192.0.2.2:2"},
                                           {"[2001:db8::1]:1", "[2001:db8::1]:2"},
                                           {"[2001:db8::2]:1", "[2001:db8::2]:2"}};
    es_address a, b;
    for (int i = 0; i < 4; i++)
        for (int j = 0; j < 4; j++)
            assert_int_equal(esi_address_is_same_host(parsed(hosts[i][0], &a), parsed(hosts[j][1], &b)),
                             i == j);
}

/* ---- lists of atoms ---- */

/* An atom of `count` characters that have two bytes each. */
static es_atom wide_atom(size_t count)
{
    char text[512] = "";
    for (size_t i = 0; i < count; i++) {
        text[2 * i] = '\xc3';
        text[2 * i + 1] = '\xa9';
    }
    return atom_of(text);
}

/* The first frame has the texts, and the second one only the slots. */
static void write_and_read_list(const es_atom *atoms, uint32_t count)
{
    struct esi_atom_cache *cache = es_alloc(sizeof *cache);
    struct esi_atom_list *list = es_alloc(sizeof *list);
    uint8_t bytes[2048];
    uint32_t new_atoms = 0;
    for (int frame = 0; frame < 2; frame++) {
        esi_atom_cache_next(cache);
        for (uint32_t i = 0; i < count; i++)
            esi_atom_cache_place(cache, esi_atom_index(atoms[i]));
        const size_t size = esi_atom_list_size(cache);
        memset(bytes, 0xff, sizeof bytes);
        esi_atom_list_write(cache, bytes);
        EXPECT(bytes[size] == 0xff);
        for (size_t cut = 0; cut < size; cut++)
            EXPECT(esi_atom_list_read(list, bytes, cut, &new_atoms) == ES_EINVAL);
        EXPECT(esi_atom_list_read(list, bytes, size, &new_atoms) == (int64_t)size);
        EXPECT(list->count == count && list->has_new == (frame == 0 && count > 0));
        EXPECT(memcmp(list->atoms, atoms, count * sizeof *atoms) == 0);
    }
}

SHORT_STORY(a_list_of_atoms_is_read_as_it_was_written_also_with_long_ones)
{
    const es_atom atoms[] = {hello, wide_atom(127), wide_atom(128), wide_atom(255), es_am_undefined};
    for (uint32_t count = 0; count <= 5; count++)
        write_and_read_list(atoms, count);
}

SHORT_STORY(only_atoms_that_the_node_did_not_have_count_as_new)
{
    static int number;
    struct esi_atom_list *list = es_alloc(sizeof *list);
    uint8_t bytes[] = "\2\xf8\0\5\5hello\5\5new_?";
    uint32_t new_atoms = 0;
    bytes[sizeof bytes - 2] = (uint8_t)('a' + number++);
    EXPECT(esi_atom_list_read(list, bytes, sizeof bytes - 1, &new_atoms) == ES_ENOTFOUND);
    new_atoms = 1;
    EXPECT(esi_atom_list_read(list, bytes, sizeof bytes - 1, &new_atoms) == sizeof bytes - 1 &&
           new_atoms == 0);
    EXPECT(esi_atom_list_read(list, BYTES("\1\0\5"), &new_atoms) == 3 &&
           es_atom_equal(list->atoms[0], hello));
    EXPECT(esi_atom_list_read(list, BYTES("\1\3\5"), &new_atoms) == ES_EINVAL); /* of another segment */
}

/* ---- long messages ---- */

enum { BINARY_HEAD = 5 };

static void add_bytes(struct esi_outgoing *out, uint64_t sender, size_t size, int64_t weight)
{
    static uint8_t zeros[6 * ESI_FRAGMENT_BYTES];
    esi_outgoing_add(out, es_lend(ES_TUPLE(22, pid_at(other_name, sender), pid_there())),
                     es_lend(ES_T(es_bytes(zeros, size))), weight);
}

/* Takes what is ready, and returns whether these are its frames: W for a whole one, and for a fragment the
 * number of its message as a letter, and its own number. */
static bool are_frames(struct esi_outgoing *out, const char *expected, int64_t weight)
{
    struct iovec pieces[ESI_OUTGOING_PIECES];
    static uint8_t bytes[(ESI_OUTGOING_FRAGMENTS + 1) * ESI_FRAGMENT_BYTES];
    char found[64] = "", *end = found;
    size_t size = 0, at = 0;
    esi_outgoing_continue(out);
    for (size_t i = 0, count = esi_outgoing_pieces(out, pieces); i < count; size += pieces[i++].iov_len)
        memcpy(bytes + size, pieces[i].iov_base, pieces[i].iov_len);
    while (at < size && end < found + 60) {
        const uint8_t *frame = bytes + at;
        *end++ = (char)(frame[5] == ESI_FRAME_WHOLE ? 'W' : 'a' - 1 + frame[13]);
        if (frame[5] != ESI_FRAME_WHOLE)
            *end++ = (char)('0' + frame[21]);
        at += 4 + ((size_t)frame[1] << 16 | (size_t)frame[2] << 8 | frame[3]);
    }
    return EXPECT(at == size) && EXPECT(esi_outgoing_written(out) == weight) &&
           is_like(es_lend(ES_T(found)), ES_T(expected));
}

SHORT_STORY(a_message_has_as_many_fragments_as_its_bytes_need)
{
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS, NULL);
    add_bytes(&out, 1, ESI_FRAGMENT_BYTES - BINARY_HEAD - 1, 1);
    EXPECT(are_frames(&out, "W", 1));
    add_bytes(&out, 1, ESI_FRAGMENT_BYTES - BINARY_HEAD + 1, 2);
    EXPECT(are_frames(&out, "a2a1", 2));
    add_bytes(&out, 1, 2 * ESI_FRAGMENT_BYTES - BINARY_HEAD, 3);
    EXPECT(are_frames(&out, "b2b1", 3));
    add_bytes(&out, 1, 2 * ESI_FRAGMENT_BYTES - BINARY_HEAD + 1, 4);
    EXPECT(are_frames(&out, "c3c2c1", 4));
    for (int more = 0; more <= 1; more++) { /* the sender has measured it */
        const int64_t size = 2 * ESI_FRAGMENT_BYTES + more;
        add_bytes(&out, 1, (size_t)size - BINARY_HEAD, size);
        EXPECT(are_frames(&out, more ? "e3e2e1" : "d2d1", size));
    }
}

SHORT_STORY(a_node_without_fragments_gets_a_long_message_in_one_frame)
{
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS & ~ESI_NODE_FRAGMENTS, NULL);
    add_bytes(&out, 1, 200000, 1);
    EXPECT(are_frames(&out, "W", 1));
}

SHORT_STORY(long_messages_take_turns_and_others_pass_them)
{
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS, NULL);
    add_bytes(&out, 1, 350000, 1);
    add_bytes(&out, 2, 350000, 10);
    add_bytes(&out, 2, 1, 100);
    add_bytes(&out, 3, 1, 1000);
    EXPECT(are_frames(&out, "Wa6b6a5b5a4b4a3b3a2", 1000));
    EXPECT(are_frames(&out, "b2a1b1", 11));
    EXPECT(are_frames(&out, "W", 100));
}

SHORT_STORY(each_kind_of_signal_waits_for_a_long_message_of_its_sender)
{
    const es_pid from = pid_at(other_name, 1), to = pid_there();
    const es_term controls[] = {es_keep(ES_TUPLE(24, from, to)),    es_keep(ES_TUPLE(35, 9, from, to)),
                                es_keep(ES_TUPLE(36, 9, from, to)), es_keep(ES_TUPLE(37, 0, from, to)),
                                es_keep(ES_TUPLE(2, hello, to)),    es_keep(ES_TUPLE(28, echo, to, 0))};
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS, NULL);
    for (int i = 0; i < 6; i++) {
        const char fragments[] = {(char)('a' + i), '2', (char)('a' + i), '1', 0};
        add_bytes(&out, 1, 100000, 0);
        esi_outgoing_add(&out, controls[i], es_none(), 1);
        EXPECT(are_frames(&out, fragments, 0));
        EXPECT(are_frames(&out, "W", 1));
    }
}

SHORT_STORY(an_unlink_of_another_process_passes_a_long_message)
{
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS, NULL);
    add_bytes(&out, 1, 100000, 0);
    for (int number = 35; number <= 37; number++)
        esi_outgoing_add(&out, es_lend(ES_TUPLE(number, 9, es_self(), pid_there())), es_none(), 0);
    EXPECT(are_frames(&out, "WWWa2a1", 0));
}

SHORT_STORY(a_signal_of_an_unknown_sender_waits_for_all_long_messages)
{
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS, NULL);
    add_bytes(&out, 1, 300000, 0);
    add_bytes(&out, 2, 350000, 0);
    esi_outgoing_add(&out, es_lend(ES_TUPLE(2, hello, pid_there())), es_from_atom(hello), 0);
    EXPECT(are_frames(&out, "a5b6a4b5a3b4a2b3a1", 0));
    EXPECT(are_frames(&out, "b2b1", 0));
    EXPECT(are_frames(&out, "W", 0));
}

SHORT_STORY(a_signal_of_an_unknown_sender_waits_for_no_later_message)
{
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS, NULL);
    add_bytes(&out, 1, 100000, 0);
    add_bytes(&out, 1, 100000, 0);
    add_bytes(&out, 1, 1, 1);
    esi_outgoing_add(&out, es_lend(ES_TUPLE(28, echo, pid_there(), 0)), es_from_atom(hello), 10);
    add_bytes(&out, 1, 100000, 0);
    EXPECT(are_frames(&out, "a2a1", 0));
    EXPECT(are_frames(&out, "b2b1", 0));
    EXPECT(are_frames(&out, "WWc2c1", 11));
}

SHORT_STORY(a_signal_of_an_unknown_sender_passes_no_earlier_message)
{
    static const uint8_t zeros[100000];
    const es_term control = es_keep(ES_TUPLE(2, hello, pid_there()));
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS, NULL);
    for (int i = 0; i < 2; i++)
        esi_outgoing_add(&out, control, es_lend(ES_T(es_bytes(zeros, sizeof zeros))), 0);
    EXPECT(are_frames(&out, "a2a1", 0));
    add_bytes(&out, 1, 100000, 0);
    add_bytes(&out, 1, 100000, 0);
    esi_outgoing_add(&out, control, es_from_atom(hello), 1);
    EXPECT(are_frames(&out, "b2c2b1c1", 0));
    EXPECT(are_frames(&out, "d2d1", 0));
    EXPECT(are_frames(&out, "W", 1));
}

SHORT_STORY(no_signal_of_a_new_process_passes_its_spawn_reply)
{
    const es_pid spawned = pid_at(other_name, 2);
    struct esi_outgoing out;
    esi_outgoing_init(&out, ESI_NODE_OURS, NULL);
    add_bytes(&out, 1, 100000, 0);
    esi_outgoing_add(&out, es_lend(ES_TUPLE(31, ref_there(1), pid_there(), 1, spawned)), es_none(), 1);
    esi_outgoing_add(&out, es_lend(ES_TUPLE(24, spawned, pid_there())), es_from_atom(hello), 10);
    EXPECT(are_frames(&out, "WWa2a1", 11));
}

/* ---- messages between the same two processes ---- */

SHORT_STORY(a_frame_is_the_same_whether_its_control_message_is_repeated_or_written_anew)
{
    const es_pid local = es_self(), remote = pid_there(), other = pid_at(other_name, 7);
    const es_pid pairs[][2] = {{local, remote}, {local, remote}, {local, other},  {local, other},
                               {remote, other}, {remote, other}, {local, remote}, {local, remote}};
    const uint64_t all_flags[] = {ESI_NODE_OURS, ESI_NODE_FRAGMENTS, 0};
    for (size_t f = 0; f < sizeof all_flags / sizeof *all_flags; f++) {
        struct esi_outgoing repeats, forgets;
        esi_outgoing_init(&repeats, all_flags[f], NULL);
        esi_outgoing_init(&forgets, all_flags[f], NULL);
        for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
            const es_literal control = ES_TUPLE(22, pairs[i][0], pairs[i][1]);
            const es_term payload = es_from_atom(i % 3 ? hello : other_name);
            forgets.last_send.size = 0;
            esi_outgoing_add(&forgets, es_lend(control), payload, 0);
            esi_outgoing_add(&repeats, es_lend(control), payload, 0);
        }
        EXPECT(repeats.used == forgets.used && memcmp(repeats.bytes, forgets.bytes, forgets.used) == 0);
    }
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
