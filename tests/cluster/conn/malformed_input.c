/* malformed_input.c - proves that a node lives on whatever another one writes: control messages with terms that do not
 * belong there, and bytes that are changed in some places. The same for what asks a port mapper.
 *
 * Each seed of the simulated world makes other bytes. The long test run has a hundred times as many
 * connections. */
#include <engset/build.h>
#include "cluster/conn/control.h"
#include "../peer.h"

enum { FRAMES = 30, BYTES_MAX = 4096 };

/* What a control message is made of. */
struct parts {
    es_pid here, there, dead;
    es_ref ref, foreign;
};

static uint64_t below(uint64_t limit)
{
    return es_random() % limit;
}

/* Answers {Pid, Term}, and ends for no exit signal of a link. */
static void survives(es_term unused)
{
    es_trap_exit(true);
    echoes(unused);
}

static void add_odd_term(es_builder *b, const struct parts *p)
{
    switch (below(10)) {
    case 0:
    case 1:
        es_build(b, p->here);
        break;
    case 2:
    case 3:
        es_build(b, p->there);
        break;
    case 4:
        es_build(b, p->dead);
        break;
    case 5:
        es_build(b, below(2) ? p->ref : p->foreign);
        break;
    case 6:
        es_build(b, echo);
        break;
    case 7:
        es_build(b, below(2) ? (int64_t)below(40) : INT64_MIN);
        break;
    case 8:
        es_build(b, ES_TUPLE(echo, hello, (int)below(3)));
        break;
    default:
        es_build(b, ES_LIST("text", p->there));
    }
}

/* A tuple that begins with the number of a control message. */
static es_term odd_control(const struct parts *p)
{
    static const uint8_t numbers[] = {1,  2,  3,  6,  7,  8,  12, 13, 16, 18, 19, 20, 21,
                                      22, 24, 26, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37};
    const uint64_t number = below(8) ? numbers[below(sizeof numbers)] : below(60), size = 2 + below(5);
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build(b, (int64_t)number);
    if (below(2)) /* most have the sender next */
        es_build(b, p->there);
    for (uint64_t i = 0; i < size; i++)
        add_odd_term(b, p);
    es_build_end(b);
    return es_builder_finish(b);
}

static size_t append(uint8_t *bytes, size_t size, es_term term)
{
    es_bin encoded = {0};
    es_term binary = es_term_to_binary(term, 0);
    if (es_get_bin(binary, &encoded) && size + encoded.size < BYTES_MAX) {
        memcpy(bytes + size, encoded.data, encoded.size);
        size += encoded.size;
    }
    es_drop(binary);
    return size;
}

/* Changes, removes or repeats some bytes. */
static size_t damage(uint8_t *bytes, size_t size)
{
    for (uint64_t i = below(4); i > 0 && size > 2; i--) {
        const size_t at = below(size);
        if (below(2))
            bytes[at] = (uint8_t)es_random();
        else if (below(2))
            size = at + 1;
        else if (size < BYTES_MAX / 2)
            memmove(bytes + at + below(8), bytes + at, size - at);
    }
    return size;
}

static void write_odd_frame(int fd, const struct parts *p)
{
    static uint8_t bytes[2 * BYTES_MAX];
    size_t size = 0;
    if (below(4) == 0) { /* with a list of atoms, or as a fragment */
        static const uint8_t head[] = {131, 68, 2, 0x88, 0x08, 0, 4, 'e', 'c', 'h', 'o', 1, 2, 'o', 'k'};
        memcpy(bytes, head, size = sizeof head);
        bytes[1] = (uint8_t)(68 + below(3));
    } else {
        bytes[size++] = ESI_PASS_THROUGH;
    }
    es_term control = odd_control(p);
    size = append(bytes, size, control);
    if (below(2))
        size = append(bytes, size, control);
    es_drop(control);
    if (below(3) == 0)
        size = damage(bytes, size);
    write_frame(fd, bytes, size);
}

static struct parts parts_of_world(void)
{
    es_ref gone;
    struct parts p = {.here = es_whereis(echo), .ref = es_make_ref()};
    es_atom peer = {0};
    p.dead = es_spawn_monitor(&gone, echoes, hello);
    es_send(p.dead, stop);
    EXPECT(got(ES_TUPLE(es_am_DOWN, gone, ES_ANY, ES_ANY, ES_ANY)));
    EXPECT(es_atom_make("peer@127.0.0.1", 14, &peer) == ES_OK);
    p.there = (es_pid){5, esi_atom_index(peer), 77};
    p.foreign = (es_ref){.id = 9, .node = esi_atom_index(peer), .creation = 77};
    return p;
}

static void join_and_survive(void)
{
    /* Otherwise a message may end processes on purpose. */
    const es_join_options options = {.cookie = "secret", .ticktime_ms = TICKTIME_MS, .messages_only = true};
    EXPECT(es_node_join("node@127.0.0.1", &options) == ES_OK);
    EXPECT(!es_pid_is_none(es_spawn_opt(ES_WITH(.name = "echo"), survives, hello)));
}

SIMULATED_STORY(odd_frames_do_no_harm, "SEC-07 DST-31")
{
    join_and_survive();
    const struct parts p = parts_of_world();
    for (long i = rounds(20000) / 10; i >= 0; i--) {
        int fd = meet_with("peer@127.0.0.1", "secret",
                           below(2) ? ESI_NODE_OURS : ESI_NODE_OURS & ~ESI_NODE_ATOM_CACHE);
        for (int j = 0; j < FRAMES && fd >= 0; j++)
            write_odd_frame(fd, &p);
        es_close(fd);
        EXPECT(is_up());
    }
    finish();
}

SIMULATED_STORY(odd_questions_to_the_port_mapper_do_no_harm, "SEC-07")
{
    static const uint8_t questions[][24] = {
        "\x00\x13\x78\x10\x00\x4d\x00\x00\x06\x00\x06\x00\x04peer\x00\x00", "\x00\x05\x7anode",
        "\x00\x01\x6e", "\x00\x05\x7apeer"};
    uint8_t bytes[2 * BYTES_MAX];
    es_address mapper;
    char at[32];
    join_and_survive();
    snprintf(at, sizeof at, "127.0.0.1:%d", esi_epmd_port());
    EXPECT(es_address_parse(at, &mapper) == ES_OK);
    for (long i = rounds(20000); i >= 0; i--) {
        int fd = (int)es_connect(&mapper, in_ms(5000));
        memcpy(bytes, questions[below(4)], 24);
        es_write(fd, bytes, damage(bytes, 24), in_ms(1000));
        (void)es_read(fd, bytes, sizeof bytes, in_ms(1));
        es_close(fd);
    }
    EXPECT(is_up());
    int fd = meet("peer@127.0.0.1", "secret"); /* it still knows this node */
    EXPECT(fd >= 0);
    es_close(fd);
    finish();
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
