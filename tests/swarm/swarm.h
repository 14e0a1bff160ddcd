/* tests/swarm/swarm.h - what a feature of the swarm tests is written with. README.md has an example. */
#ifndef TESTS_SWARM_SWARM_H
#define TESTS_SWARM_SWARM_H

#include <engset.h>
#include <stdatomic.h>

/* ------------------------ features */

struct swarm_feature {
    const char *name;
    /* Uses the feature once and checks the result. Many workers run steps concurrently.
     *
     * A worker traps exits, and can be killed at any instruction. So a step links each process that it
     * starts. When it returns, it leaves no message, link or monitor behind. It needs no time limits. */
    void (*step)(void);
    /* Optional. Starts what all steps share, before the nodes connect. A process that it links must not
     * exit. */
    void (*start)(void);
    /* Optional. Must become true when the workers have exited and all nodes are connected. */
    bool (*is_settled)(void);
    bool needs_cluster;
};

void swarm_feature_add(const struct swarm_feature *feature);

/* Registers a feature whose step is the function NAME_step. Further arguments are fields of the struct. */
#define SWARM_FEATURE(name_, ...)                                                                        \
    __attribute__((constructor)) static void name_##_register(void)                                      \
    {                                                                                                    \
        static const struct swarm_feature feature = {.name = #name_, .step = name_##_step, __VA_ARGS__}; \
        swarm_feature_add(&feature);                                                                     \
    }                                                                                                    \
    _Static_assert(1, "")

/* ------------------------ checks, for any thread
 *
 * `rule` is an id of tests/guarantees.md, or else the header that makes the promise. A failure ends the
 * node. */

_Noreturn void swarm_fail(const char *file, int line, const char *rule, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#define FAIL(rule, ...)        swarm_fail(__FILE__, __LINE__, rule, __VA_ARGS__)
#define CHECK(rule, condition) ((condition) ? (void)0 : FAIL(rule, "expected %s", #condition))

#define CHECK_INT(rule, a, op, b)                                                           \
    do {                                                                                    \
        const long long left_ = (a), right_ = (b);                                          \
        if (!(left_ op right_))                                                             \
            FAIL(rule, "expected %s %s %s, got %lld and %lld", #a, #op, #b, left_, right_); \
    } while (0)

#define CHECK_OK(rule, call)                                                                    \
    do {                                                                                        \
        const int64_t result_ = (call);                                                         \
        if (result_ < 0)                                                                        \
            FAIL(rule, "%s is %s (%s)", #call, es_err_name((es_err)result_), es_last_detail()); \
    } while (0)

#define CHECK_MATCH(rule, term, pattern) \
    (es_match(term, pattern) ? (void)0 : FAIL(rule, "expected %s, got %s", #pattern, TEXT(term)))

/* Formats a term. The string is valid until the end of the block. */
#define TEXT(term) swarm_format((char[SWARM_TEXT_BYTES]){0}, term)
enum { SWARM_TEXT_BYTES = 200 };
const char *swarm_format(char *buffer, es_term term);

/* ------------------------ random choices and data, for any thread */

int swarm_below(int bound);   /* from 0 to bound - 1 */
bool swarm_one_in(int count); /* never true for 0 */

/* Returns a positive number that this node has not returned before. */
int swarm_unique(void);

/* Fills memory with a pattern that depends on `key` and on the offset, and recognizes that pattern. */
void swarm_fill(void *bytes, size_t size, int key);
bool swarm_is_filled(const void *bytes, size_t size, int key);

/* Computes without calling the runtime, for up to about 100 microseconds. */
void swarm_compute(void);

/* ------------------------ faults */

enum swarm_fault {
    SWARM_KILL,   /* the exit signal `kill` */
    SWARM_SIGNAL, /* another exit signal */
    SWARM_EXIT,   /* es_exit() */
    SWARM_SEGFAULT,
    SWARM_ABORT,
    SWARM_FAULT_COUNT
};

/* A process that a step has begun to terminate. */
struct swarm_victim {
    es_pid pid;
    enum swarm_fault fault;
    int64_t since_ns;
};

/* Varies the interleaving: returns immediately, computes, yields or sleeps. A worker may crash here. */
void swarm_jitter(void);

/* Terminates a process with one of the seed's faults. A crash needs the victim's help: it must reach
 * swarm_crash_point() or swarm_idle(), or pass its messages to swarm_crash_if_requested(). */
struct swarm_victim swarm_terminate(es_pid pid);

/* Terminates any process, with the exit signal `kill`. */
struct swarm_victim swarm_kill(es_pid pid);

void swarm_crash_if_requested(es_term message);
void swarm_crash_point(void);
_Noreturn void swarm_idle(void);

/* Whether the victim's fault explains an exit reason. */
bool swarm_explains(struct swarm_victim victim, es_term reason);

#define CHECK_REASON(rule, victim, reason) \
    (swarm_explains(victim, reason)        \
         ? (void)0                         \
         : FAIL(rule, "exit reason %s after fault %d", TEXT(reason), (victim).fault))

/* Receives the EXIT message of a linked victim, and checks its reason. */
void swarm_await_exit(struct swarm_victim victim);

/* Whether the victim has had a second to exit, as can happen on a loaded machine. The runtime then stops
 * waiting for it (CRH-16), so its locks and resources may outlast its exit signal. */
bool swarm_is_overdue(struct swarm_victim victim);

/* ------------------------ child processes */

es_pid swarm_parent(void);

/* A child notifies its parent, which waits for that. */
void swarm_notify_ready(void);
void swarm_await_ready(es_pid child);

/* Waits until the function of a linked child has returned. */
void swarm_join(es_pid child);

/* ------------------------ the cluster */

enum { SWARM_NODES = 3 };

es_atom swarm_node_name(int index);
es_atom swarm_random_peer(void);

/* Disconnects from `node`, with the probability that the seed has chosen. */
void swarm_maybe_disconnect(es_atom node);

/* Whether this seed cuts connections. If it does not, nothing may be lost. */
bool swarm_has_cuts(void);

/* Whether a cut explains why a remote operation has failed. */
bool swarm_is_cut(es_term reason);

#endif
