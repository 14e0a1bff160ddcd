/* signal_capture.h - for tests that read each signal which a node writes to other nodes, and each line of its
 * log. They run in simulated worlds, where time moves only when all processes wait. */
#ifndef TESTS_CLUSTER_SIGNAL_CAPTURE_H
#define TESTS_CLUSTER_SIGNAL_CAPTURE_H

#include <engset.h>
#include "peer.h"
#include "substring.h"

static inline void play_in_two_worlds(void (*body)(void))
{
    play_simulated(body, 2);
}

#define SHORT_STORY(name) STORY_WITH(name, 1, "", play_in_two_worlds)

/* Returns when all other processes have done what they can do. */
static inline void settle(void)
{
    es_sleep(10);
}

static inline int64_t now_ms(void)
{
    return es_now_ns() / 1000000;
}

static inline es_atom atom_of(const char *text)
{
    es_atom made = {0};
    EXPECT(es_atom_make(text, strlen(text), &made) == ES_OK);
    return made;
}

/* As es_match(), and prints a term that does not match. */
static inline bool is_like(es_term term, es_literal pattern)
{
    char text[400] = "nothing";
    if (!es_is_none(term) && es_match(term, pattern))
        return true;
    if (!es_is_none(term))
        es_print(text, sizeof text, term);
    (void)fprintf(stderr, "unexpected: %s\n", text);
    return false;
}

/* ---- the log ---- */

static char log_text[16384] __attribute__((unused));

static inline void keep_line(int level, const char *line, size_t length)
{
    const size_t used = strlen(log_text);
    (void)level;
    (void)snprintf(log_text + used, sizeof log_text - used, "%.*s", (int)length, line);
}

static inline void keep_log(void)
{
    log_text[0] = '\0';
    esi_log_set_sink(keep_line);
}

static inline int times_logged(const char *text)
{
    settle();
    return text_count(log_text, text);
}

/* ---- the node and its peers ---- */

ES_ATOM(peer_name, "peer@127.0.0.1");
ES_ATOM(other_name, "other@127.0.0.1");
ES_ATOM(absent_name, "absent@127.0.0.1");
ES_ATOMS(no_payload);

#define PLAIN_FLAGS (ESI_NODE_OURS & ~(ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS))

/* The node leaves the cluster when its world ends. */
static inline void join_with(es_join_options options)
{
    keep_log();
    options.cookie = "secret";
    EXPECT(es_node_join("node@127.0.0.1", &options) == ES_OK);
}

static inline void join(void)
{
    join_with((es_join_options){0});
}

static inline int connect_as(es_atom node, uint64_t more_flags)
{
    int fd = meet_with(es_atom_text(node), "secret", PLAIN_FLAGS | more_flags);
    EXPECT(fd >= 0);
    settle();
    return fd;
}

/* Joins, and returns the connection of a hidden peer. */
static inline int join_and_meet(void)
{
    join();
    return connect_as(peer_name, 0);
}

static inline es_pid pid_at(es_atom node, uint64_t id)
{
    return (es_pid){id, esi_atom_index(node), 77};
}

static inline es_ref ref_there(uint64_t id)
{
    return (es_ref){.id = id, .node = esi_atom_index(peer_name), .creation = 77, .word_count = 3};
}

static inline es_address local_at(uint16_t port)
{
    es_address address;
    EXPECT(es_address_parse("127.0.0.1:0", &address) == ES_OK);
    esi_address_set_port(&address, port);
    return address;
}

static inline int64_t port_of(const char *name)
{
    return esi_epmd_find(local_at(0), name, in_ms(1000));
}

/* Takes the messages {What, Node}, and counts them. */
static inline int times_notified(es_atom what, es_atom node)
{
    int count = 0;
    settle();
    while (there_is(ES_TUPLE(what, node)))
        count++;
    return count;
}

/* ---- signals ---- */

/* Returns {Control, Payload} of the next signal; none: the node has nothing to send. The term stays until the
 * process ends. */
static inline es_term next_signal(int fd)
{
    static uint8_t frame[1 << 16];
    es_term control = es_none(), payload = es_from_atom(no_payload);
    size_t size = 0;
    for (uint8_t head[4]; size == 0; size = (size_t)head[2] << 8 | head[3])
        if (es_read_exactly(fd, head, 4, in_ms(20)) != 4)
            return es_none();
    EXPECT(es_read_exactly(fd, frame, size, in_ms(20)) == (int64_t)size);
    int64_t used = 1 + es_binary_to_term(frame + 1, size - 1, 0, &control);
    if (!EXPECT(used > 1))
        return es_none();
    if ((size_t)used < size)
        EXPECT(es_binary_to_term(frame + used, size - (size_t)used, 0, &payload) > 0);
    return es_keep(ES_TUPLE(control, payload));
}

/* The same for the payload of the next signal that has one. */
static inline es_term next_payload(int fd)
{
    es_term signal;
    while (!es_is_none(signal = next_signal(fd)))
        if (!es_is(es_tuple_get(signal, 1), no_payload))
            return es_tuple_get(signal, 1);
    return signal;
}

static inline bool is_silent(int fd)
{
    es_term signal = next_signal(fd);
    return es_is_none(signal) || is_like(signal, ES_T(no_payload));
}

/* Writes a signal, and waits until the node has acted on it. */
static inline void write_signal(int fd, es_literal control, es_literal payload)
{
    write_control(fd, control, payload);
    settle();
}

#define reads(fd, control, payload) is_like(next_signal(fd), ES_TUPLE(control, payload))
#define reads_payload(fd, payload)  is_like(next_payload(fd), ES_T(payload))
#define say(fd, control, payload)   write_signal((fd), control, ES_T(payload))
#define say_only(fd, control)       write_signal((fd), control, ES_T(es_none()))

/* Reads a call, and answers it. */
static inline bool answers(int fd, es_literal request, es_literal answer)
{
    es_ref alias;
    if (!reads_payload(fd, ES_TUPLE(es_am_gen_call, ES_TUPLE(ES_ANY, ES_CONS(es_am_alias, &alias)), request)))
        return false;
    answer_call(fd, alias, answer);
    return true;
}

#endif
