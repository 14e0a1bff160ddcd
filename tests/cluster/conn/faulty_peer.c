/* faulty_peer.c - proves what a node does with other nodes that err, lie or are silent. The other node is a process
 * of the test, which writes the protocol's bytes itself. */
#include "../peer.h"
#include "proc/schedule/worker.h"

/* ---- the handshake ---- */

STORY(a_node_with_another_cookie_is_refused, "DST-02")
{
    begin();
    for (int i = 0; i < 20; i++)
        EXPECT(meet("peer@127.0.0.1", "another") == -1);
    EXPECT(es_hidden_nodes(NULL, 0) == 0);
    finish();
}

STORY(a_handshake_that_stalls_is_ended, "SEC-05")
{
    int fds[50];
    begin();
    for (int i = 0; i < 50; i++) {
        fds[i] = (int)call_node();
        es_write(fds[i], "\0", (size_t)i % 2, in_ms(1000));
    }
    int fd = meet("peer@127.0.0.1", "secret"); /* others still connect */
    EXPECT(fd >= 0);
    es_close(fd);
    for (int i = 0; i < 50; i++) {
        EXPECT(is_closed_within(fds[i], esi_node.is_sim ? 8000 : STORY_PATIENCE_MS));
        es_close(fds[i]);
    }
    finish();
}

STORY(a_long_message_before_the_proof_is_refused, "SEC-06")
{
    begin();
    int fd = (int)call_node();
    es_write(fd, "\xff\xff N", 4, in_ms(1000));
    EXPECT(is_closed_within(fd, 5000));
    es_close(fd);
    finish();
}

/* Shakes hands with the node as another one that has the cookie, and sends `reply` in place of its own if
 * there is one. Stores the challenge of the node and the reply that was made. */
static bool is_admitted(const uint8_t *reply, size_t size, struct esi_handshake *h)
{
    *h = (struct esi_handshake){.local_name = "peer@127.0.0.1",
                                .cookie = "secret",
                                .local_flags = ESI_NODE_OURS,
                                .local_creation = 77,
                                .local_challenge = 1234567,
                                .wanted = "node@127.0.0.1"};
    uint8_t head[2], message[ESI_HANDSHAKE_MAX];
    int fd = (int)call_node();
    esi_handshake_begin(h);
    es_write(fd, h->out, h->out_size, in_ms(1000));
    while (h->state < ESI_HANDSHAKE_ACK && es_read_exactly(fd, head, 2, in_ms(5000)) == 2) {
        size_t length = (size_t)head[0] << 8 | head[1];
        es_read_exactly(fd, message, length, in_ms(5000));
        esi_handshake_take(h, message, length);
    }
    es_write(fd, reply ? reply : h->out, reply ? size : h->out_size, in_ms(1000));
    bool is_answered = es_read_exactly(fd, head, 2, in_ms(5000)) == 2;
    es_close(fd);
    return is_answered;
}

STORY(a_proof_is_good_for_one_connection, "SEC-04")
{
    struct esi_handshake first, second;
    begin();
    EXPECT(is_admitted(NULL, 0, &first));
    while (es_hidden_nodes(NULL, 0) > 0)
        es_sleep(1);
    EXPECT(!is_admitted(first.out, first.out_size, &second));
    EXPECT(first.peer_challenge != second.peer_challenge);
    finish();
}

/* ---- bad frames ---- */

#define PASS "\x70\x83"

static const struct {
    const char *what, *bytes;
    size_t size;
} bad_frames[] = {
#define BAD(what, bytes)               \
    {                                  \
        what, bytes, sizeof(bytes) - 1 \
    }
    BAD("no frame type", "\x00"),
    BAD("a header that was not negotiated", "\x83\x44\x00"),
    BAD("a type without its version", "\x70\x00"),
    BAD("no control message", PASS),
    BAD("a control message that is no tuple", PASS "\x61\x02"),
    BAD("an empty tuple", PASS "\x68\x00"),
    BAD("an unknown number", PASS "\x68\x01\x61\x63"),
    BAD("no number", PASS "\x68\x01\x77\x01x"),
    BAD("a link without its pids", PASS "\x68\x03\x61\x01\x61\x01\x61\x01"),
    BAD("a link that is too short", PASS "\x68\x01\x61\x01"),
    BAD("a send without a message", PASS "\x68\x04\x61\x06\x61\x01\x77\x00\x77\x04"
                                         "echo"),
    BAD("a send with a message that is cut", PASS "\x68\x04\x61\x06\x61\x01\x77\x00\x77\x04"
                                                  "echo\x83\x6d\x00\x00\x00\x09"
                                                  "abc"),
    BAD("a tuple of 4 billion elements", PASS "\x69\xff\xff\xff\xff"),
    BAD("a message with a list of 4 billion elements", PASS "\x68\x04\x61\x06\x61\x01\x77\x00\x77\x04"
                                                            "echo\x83\x6c\xff\xff\xff\xff"),
    BAD("an unlink with the id 0", PASS "\x68\x04\x61\x23\x61\x00\x61\x01\x61\x01"),
};

STORY(bad_frames_end_only_their_connection, "DST-31 SEC-07")
{
    begin();
    for (size_t i = 0; i < sizeof bad_frames / sizeof *bad_frames; i++) {
        int fd = meet("peer@127.0.0.1", "secret");
        EXPECT(fd >= 0);
        write_frame(fd, bad_frames[i].bytes, bad_frames[i].size);
        if (!is_closed_within(fd, CLOSE_MS))
            story_expect(false, bad_frames[i].what, __FILE__, __LINE__);
        es_close(fd);
    }
    int fd = meet("peer@127.0.0.1", "secret");
    es_write(fd, "\xff\xff\xff\xff", 4, in_ms(1000));
    EXPECT(is_closed_within(fd, CLOSE_MS));
    es_close(fd);
    finish();
}

STORY(a_peer_that_links_for_others_is_refused, "DST-31")
{
    begin();
    es_atom third = {0};
    EXPECT(es_atom_make("third@127.0.0.1", 15, &third) == ES_OK);
    es_pid foreign = {5, esi_atom_index(third), 1};
    int fd = meet("peer@127.0.0.1", "secret");
    write_control(fd, ES_TUPLE(1, foreign, es_whereis(echo)), ES_T(es_none()));
    EXPECT(is_closed_within(fd, CLOSE_MS));
    es_close(fd);
    finish();
}

/* ---- atoms ---- */

/* Writes {echo, List} to a process, with `count` atoms that no node has seen. */
static void write_new_atoms(int fd, int *number, int count)
{
    static uint8_t frame[1 << 16];
    static const char start[] = PASS "\x68\x04\x61\x06\x61\x01\x77\x00\x77\x04"
                                     "echo\x83\x6c\x00\x00";
    size_t size = sizeof start - 1;
    memcpy(frame, start, size);
    frame[size++] = (uint8_t)(count >> 8);
    frame[size++] = (uint8_t)count;
    for (int i = 0; i < count; i++)
        size += (size_t)snprintf((char *)frame + size, sizeof frame - size, "\x77\x0bnew%08d", (*number)++);
    frame[size++] = 0x6a;
    write_frame(fd, frame, size);
}

REAL_STORY(a_peer_that_makes_too_many_atoms_is_refused, 1, "DST-34")
{
    int number = 0;
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    while (!is_closed_within(fd, 1) && number < 1000000)
        write_new_atoms(fd, &number, 1000);
    EXPECT(number >= 100000 && is_closed_within(fd, 60000));
    es_close(fd);
    fd = meet("peer@127.0.0.1", "secret"); /* the handshake ends before the node looks */
    EXPECT(fd < 0 || is_closed_within(fd, 5000));
    es_close(fd);
    es_atom peer = {0};
    EXPECT(es_atom_make("peer@127.0.0.1", 14, &peer) == ES_OK);
    es_admit_node(peer);
    fd = meet("peer@127.0.0.1", "secret");
    EXPECT(!is_closed_within(fd, 50));
    es_close(fd);
    finish();
}

/* ---- time ---- */

SIMULATED_STORY(a_silent_peer_is_down_in_time, "DST-20")
{
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    int64_t from_ns = es_now_ns();
    EXPECT(is_closed_within(fd, 2 * TICKTIME_MS));
    int64_t silent_ms = (es_now_ns() - from_ns) / 1000000;
    EXPECT(silent_ms >= TICKTIME_MS * 3 / 4 && silent_ms <= TICKTIME_MS * 5 / 4);
    es_close(fd);
    finish();
}

SIMULATED_STORY(an_idle_connection_stays, "DST-21")
{
    uint8_t tick[4];
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    for (int64_t until_ns = in_ms(10 * TICKTIME_MS); es_now_ns() < until_ns;) {
        EXPECT(es_read_exactly(fd, tick, 4, in_ms(TICKTIME_MS)) == 4);
        es_write(fd, "\0\0\0", 4, in_ms(1000));
    }
    EXPECT(es_hidden_nodes(NULL, 0) == 1);
    es_close(fd);
    finish();
}

SIMULATED_STORY(a_call_to_a_peer_that_does_not_read_ends_in_time, "DST-20")
{
    static uint8_t much[100000];
    begin();
    es_atom peer = {0};
    EXPECT(es_atom_make("peer@127.0.0.1", 14, &peer) == ES_OK);
    int fd = meet("peer@127.0.0.1", "secret");
    while (es_hidden_nodes(NULL, 0) == 0)
        es_sleep(1);
    while (es_send_wait(ES_AT(hello, peer), ((es_bin){much, sizeof much}), 0) == ES_OK) {
    }
    int64_t from_ns = es_now_ns();
    es_term answer = es_none();
    EXPECT(es_try_call(ES_AT(hello, peer), hello, 100, &answer) == ES_ETIMEOUT);
    EXPECT(es_now_ns() - from_ns < INT64_C(500000000));
    es_drop(answer);
    es_close(fd);
    finish();
}

/* ---- lives of a node ---- */

STORY(a_pid_of_an_earlier_life_reaches_nobody, "DST-25")
{
    begin();
    es_atom own = es_node_name();
    es_pid before = {es_self().id, esi_atom_index(own), 1};
    int fd = meet("peer@127.0.0.1", "secret");
    write_control(fd, ES_TUPLE(2, hello, before), ES_T(hello));
    write_control(fd, ES_TUPLE(2, hello, es_self()), ES_T(stop));
    EXPECT(got(ES_T(stop)));
    es_receive {
        es_case(hello)
            EXPECT(!"it has come");
        es_after(0) {
        }
    }
    es_close(fd);
    finish();
}

/* The other node knows its link, and its unlink, by the pid that it gave. */
STORY(a_link_to_a_pid_of_an_earlier_life_is_answered_by_that_pid, "DST-25")
{
    begin();
    es_atom peer = {0};
    EXPECT(es_atom_make("peer@127.0.0.1", 14, &peer) == ES_OK);
    es_pid before = {es_self().id, esi_atom_index(es_node_name()), 1}, from = {5, esi_atom_index(peer), 77};
    int fd = meet("peer@127.0.0.1", "secret");
    write_control(fd, ES_TUPLE(1, from, before), ES_T(es_none()));
    es_term control = read_control(fd);
    EXPECT(es_match(control, ES_TUPLE(24, before, from)));
    es_drop(control);
    write_control(fd, ES_TUPLE(35, 9, from, before), ES_T(es_none()));
    control = read_control(fd);
    EXPECT(es_match(control, ES_TUPLE(36, 9, before, from)));
    es_drop(control);
    es_close(fd);
    finish();
}

/* Erlang of release 28 and later sends to aliases by the control message 37. */
static void takes_priority(es_term to)
{
    es_pid parent = ES_NO_PID, from;
    es_get_pid(to, &parent);
    es_trap_exit(true);
    es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS | ES_ALIAS_PRIORITY);
    es_send(es_self(), hello);
    es_send(parent, ES_TUPLE(es_self(), alias));
    es_receive /* the exit signal comes before it */
        es_case(stop) {
        }
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, &from, 1))
            es_send(parent, 1);
        es_case(ES_ANY)
            es_send(parent, 0);
    }
    es_receive {
        es_case(2)
            es_send(parent, 2);
        es_case(ES_ANY)
            es_send(parent, 0);
    }
}

STORY(signals_with_priority_come_from_other_nodes, "")
{
    enum { PRIORITY = 1, TO_ALIAS = 4, TO_NAME = 8, EXIT = 16, UNKNOWN = 1 << 20 };
    es_atom peer = {0};
    es_pid pid;
    es_ref alias;
    begin();
    EXPECT(es_atom_make("peer@127.0.0.1", 14, &peer) == ES_OK);
    es_pid from = {5, esi_atom_index(peer), 77};
    int fd = meet("peer@127.0.0.1", "secret");
    es_spawn(takes_priority, es_self());
    es_receive
        es_case(ES_TUPLE(&pid, &alias)) {
        }
    es_ref late = alias;
    late.id++; /* nobody's */
    write_control(fd, ES_TUPLE(37, TO_ALIAS | EXIT | PRIORITY, from, late), ES_T(es_am_kill));
    write_control(fd, ES_TUPLE(37, TO_ALIAS | EXIT | PRIORITY | UNKNOWN, from, alias, hello), ES_T(1));
    write_control(fd, ES_TUPLE(37, TO_ALIAS | PRIORITY, from, alias), ES_T(2));
    write_control(fd, ES_TUPLE(37, 0, from, pid), ES_T(stop));
    for (int i = 1; i <= 2; i++)
        es_receive {
            es_case(i) {
            }
            es_case(0)
                EXPECT(!"a message without priority came first");
        }
    write_control(fd, ES_TUPLE(37, TO_NAME, from, echo), ES_TUPLE(es_self(), hello));
    EXPECT(got(ES_T(hello)));
    write_control(fd, ES_TUPLE(37, TO_NAME | TO_ALIAS, from, echo), ES_T(hello));
    EXPECT(is_closed_within(fd, CLOSE_MS));
    es_close(fd);
    finish();
}

static const uint64_t plain_flags = ESI_NODE_OURS & ~(ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS);

/* What this node sends to an alias of `flags`' node. */
static void sends_to_an_alias(uint64_t flags, es_literal usual, es_literal with_priority)
{
    es_atom peer = {0};
    begin();
    EXPECT(es_atom_make("peer@127.0.0.1", 14, &peer) == ES_OK);
    const es_ref alias = {.id = 7, .node = esi_atom_index(peer), .creation = 77, .word_count = 3};
    int fd = meet_with("peer@127.0.0.1", "secret", flags);
    es_send(alias, hello);
    es_term control = read_control(fd);
    EXPECT(es_match(control, usual));
    es_drop(control);
    es_send_priority(alias, hello);
    control = read_control(fd);
    EXPECT(es_match(control, with_priority));
    es_drop(control);
    es_close(fd);
    finish();
}

STORY(an_alias_of_a_new_release_gets_its_messages_by_the_new_signal, "")
{
    sends_to_an_alias(plain_flags, ES_TUPLE(37, 4, es_self(), ES_ANY), ES_TUPLE(37, 5, es_self(), ES_ANY));
}

STORY(an_alias_of_an_old_release_gets_its_messages_by_the_old_signal, "")
{
    sends_to_an_alias(plain_flags & ~ESI_NODE_ALTERNATIVE, ES_TUPLE(33, es_self(), ES_ANY),
                      ES_TUPLE(33, es_self(), ES_ANY));
}

/* `nowhere` is registered, but nobody listens; and no node has the name `nobody`. */
STORY(a_message_to_a_node_that_cannot_be_reached_is_no_error, "DST-08")
{
    static const char *const names[] = {"nowhere@127.0.0.1", "nobody@127.0.0.1"};
    uint32_t creation;
    begin();
    EXPECT(esi_epmd_register("nowhere", 1, false, &creation, in_ms(5000)) >= 0);
    for (int i = 0; i < 2; i++) {
        es_atom node = {0};
        EXPECT(es_atom_make(names[i], strlen(names[i]), &node) == ES_OK);
        EXPECT(es_send(ES_AT(echo, node), hello) == ES_OK);
    }
    finish();
}

static _Atomic(int) told;

static void notes_the_loss(int level, const char *line, size_t length)
{
    (void)level;
    static const char wanted[] = "is no longer in the cluster";
    told += memmem(line, length, wanted, sizeof wanted - 1) != NULL;
}

STORY(a_node_whose_supervisor_was_killed_says_so_and_can_join_again, "")
{
    es_atom name = {0};
    begin();
    told = 0;
    esi_log_set_sink(notes_the_loss);
    EXPECT(es_atom_make("net_sup", 7, &name) == ES_OK);
    es_pid kernel = es_whereis(name);
    es_ref ref = es_monitor(kernel);
    es_send_exit(kernel, es_am_kill);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
    EXPECT(told == 1);
    EXPECT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}) == ES_OK);
    finish();
    EXPECT(told == 1); /* what the program asks for is no error */
    be_quiet();
}

STORY(a_name_that_another_node_has_is_refused, "DST-24")
{
    uint32_t creation;
    begin();
    EXPECT(esi_epmd_register("node", 1, false, &creation, in_ms(5000)) == ES_ETAKEN);
    finish();
}

/* ---- other forms of what is usual ---- */

/* A node that is older than the signal with a payload puts the reason into the control message. */
STORY(the_end_of_a_monitored_process_is_told_in_the_old_form, "")
{
    es_ref ref;
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    while (es_hidden_nodes(NULL, 0) == 0)
        es_sleep(1);
    es_ref monitor = es_monitor(pid_there());
    es_term control = read_control(fd);
    EXPECT(es_match(control, ES_TUPLE(19, es_self(), pid_there(), &ref)));
    write_control(fd, ES_TUPLE(21, pid_there(), es_self(), ref, ES_TUPLE(hello, 1)), ES_T(es_none()));
    EXPECT(got_down(monitor, pid_there(), ES_TUPLE(hello, 1)));
    es_drop(control);
    es_close(fd);
    finish();
}

static void spawns_there(es_term parent)
{
    es_pid to, pid;
    es_get_pid(parent, &to);
    es_send(to, ES_TUPLE(stop, (int)es_spawn_at(esi_atom_of_index(pid_there().node), hello, hello, es_nil(),
                                                &pid)));
}

STORY(a_node_that_starts_no_process_is_an_error, "")
{
    es_term call = es_none();
    es_ref alias;
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    while (es_hidden_nodes(NULL, 0) == 0)
        es_sleep(1);
    es_spawn(spawns_there, es_self());
    es_term control = read_signal(fd, &call);
    EXPECT(es_match(call, ES_TUPLE(es_am_gen_call, ES_TUPLE(ES_ANY, ES_CONS(es_am_alias, &alias)), ES_ANY)));
    answer_call(fd, alias, ES_T(hello));
    EXPECT(got(ES_TUPLE(stop, (int)ES_EPROTO)));
    es_drop(control);
    es_drop(call);
    es_close(fd);
    finish();
}

/* ---- a node that lives on ---- */

STORY(a_node_starts_its_own_processes_again, "")
{
    static const char *const names[] = {"rex", "user", "global_name_server"};
    begin();
    for (int i = 0; i < 3; i++) {
        es_atom name = {0};
        EXPECT(es_atom_make(names[i], strlen(names[i]), &name) == ES_OK);
        es_pid before = es_whereis(name), now = before;
        es_send_exit(before, es_am_kill);
        for (int tries = 0; tries < STORY_PATIENCE_MS && (es_pid_is_none(now) || es_pid_equal(now, before));
             tries++) {
            es_sleep(1);
            now = es_whereis(name);
        }
        if (es_pid_is_none(now) || es_pid_equal(now, before))
            story_expect(false, names[i], __FILE__, __LINE__);
    }
    finish();
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
