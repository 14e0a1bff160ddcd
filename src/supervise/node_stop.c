/* node_stop.c - stops the supervision trees from the top when the node stops (proc/node/stages.h).
 *
 *   1  The first process and the outermost trees get `shutdown`, concurrently.
 *   2  The applications stop, in the reverse order of their start.
 *   3  The trees that the first two steps have orphaned get `shutdown`.
 *
 * A root is a supervisor that is not the child of another one. The process that started a root with a link is
 * its owner, and may use the tree while it cleans up. So the owners get the signal, and their exit stops the
 * tree. If that takes OWNER_MS, the root gets the signal in its parent's name.
 *
 * Each child has its own shutdown time, so the wait needs no limit. One exception is a supervisor that does
 * not react to the signal, because it is suspended or runs a start function. The other is a worker without a
 * shutdown time, which may be waiting for a process outside the trees. */
#include <engset/link.h>
#include <engset/receive.h>
#include "behaviour/say.h"
#include "link/exit_signal.h"
#include "proc/node/ends.h"
#include "proc/node/stages.h"
#include "supervise/application.h"
#include "supervise/supervisor.h"

ES_ATOMS(application_controller, stop_all);

enum {
    CHECK_MS = 1000,
    OWNER_MS = 2000,        /* as for any process outside the trees */
    UNRESPONSIVE_MS = 6000, /* longer than a supervisor waits for a child that is still in init */
    UNLIMITED_MS = 30000,   /* as for an application */
};

struct root {
    struct root *next;
    es_pid pid, parent;
};

/* The supervisor that the last checks have found. */
struct stall {
    es_pid pid;
    int64_t time_ms;
};

struct stop {
    int64_t deadline_ns; /* or ES_INFINITY */
    struct root *roots;  /* of the current step */
    struct stall unresponsive, unlimited;
};

/* ---- the shape of the trees ---- */

static bool process_has_flag(es_pid pid, uint32_t flag)
{
    return atomic_load(&esi_process_slot(pid.id)->flags) & flag;
}

/* Is `pid`, or one of its living ancestors, a supervisor or the application controller? */
static bool process_is_in_tree(es_pid pid)
{
    for (es_info info; es_process_info(pid, &info); pid = info.parent)
        if (process_has_flag(pid, ESI_FLAG_DECIDES) || es_atom_equal(info.name, application_controller))
            return true;
    return false;
}

static bool root_is_outermost(const es_info *root)
{
    if (process_is_in_tree(root->parent))
        return false;
    return es_pid_equal(root->group_leader, root->pid) || !process_is_in_tree(root->group_leader);
}

static es_pid root_next(es_pid after)
{
    esi_enter();
    const es_pid next = esi_sup_next_root(after);
    esi_leave();
    return next;
}

/* ---- signals ---- */

/* Sends the node's `shutdown`. A kill of the caller cannot separate the claim from the signal. */
static void stop_signal(es_pid pid)
{
    esi_enter();
    if (pid.id && esi_stop_claim_signal(pid.id))
        (void)!esi_shutdown_send(0, pid.id); /* without memory, the node kills the process later */
    esi_leave();
}

/* Signals a root and its owners, except for the library's own processes: their owner stops them. */
static void stop_signal_owners(es_pid root)
{
    es_info info;
    for (es_pid pid = root; es_process_info(pid, &info); pid = info.parent) {
        const int64_t links_below = es_pid_equal(pid, root) ? 0 : 1;
        const bool may_be_linked = info.links > links_below && !process_has_flag(pid, ESI_FLAG_HEEDS_NODE);
        if (!(atomic_load(&esi_process_slot(pid.id)->origin) & ESI_ORIGIN_MARKED))
            stop_signal(pid);
        if (!may_be_linked) /* to its parent */
            return;
    }
}

static void stop_bypass_owners(const struct stop *stop)
{
    for (const struct root *root = stop->roots; root; root = root->next) {
        esi_enter();
        (void)!esi_shutdown_send(root->parent.id, root->pid.id);
        esi_leave();
    }
}

/* ---- waiting ---- */

static ES_NORETURN void stop_give_up(void)
{
    esi_ends.has_cut_trees = true;
    es_exit(es_am_shutdown);
}

/* Exits if `pid` has been the same for `limit_ms`. */
static void stall_check(struct stall *stall, es_pid pid, int64_t limit_ms, const char *problem,
                        const char *hint)
{
    if (es_pid_is_none(pid) || !es_pid_equal(pid, stall->pid))
        stall->time_ms = 0;
    stall->pid = pid;
    stall->time_ms += CHECK_MS;
    if (stall->time_ms < limit_ms)
        return;
    char text[48];
    es_print(text, sizeof text, es_lend(pid));
    ESI_SAY(ESI_LOG_WARNING, "supervisor %s %s, so the remaining processes stop in no particular order: %s",
            text, problem, hint);
    stop_give_up();
}

/* Called every CHECK_MS. */
static void stop_check_progress(struct stop *stop)
{
    stall_check(&stop->unresponsive, esi_sup_find_unresponsive(), UNRESPONSIVE_MS,
                "does not respond to the shutdown", "it is suspended, or a start function does not return");
    if (stop->deadline_ns == ES_INFINITY)
        stall_check(&stop->unlimited, esi_sup_find_unlimited(), UNLIMITED_MS,
                    "still waits for a worker without a shutdown time",
                    "to wait longer, give it a finite .shutdown_ms, or set ES_STOP_MS");
}

static ES_NORETURN void stop_time_out(void)
{
    ESI_SAY(ESI_LOG_WARNING, "the supervision trees did not stop in time, so the remaining processes stop in "
                             "no particular order: raise ES_STOP_MS, or the timeout of es_node_stop()");
    stop_give_up();
}

static int64_t stop_time_left_ms(const struct stop *stop, int64_t max_ms)
{
    if (stop->deadline_ns == ES_INFINITY)
        return max_ms;
    const int64_t left_ms = esi_ms_until((uint64_t)stop->deadline_ns);
    if (left_ms == 0)
        stop_time_out();
    return max_ms == ES_INFINITY || left_ms < max_ms ? left_ms : max_ms;
}

/* Waits for `count` monitors. */
static void stop_await(struct stop *stop, int64_t count)
{
    int64_t waited_ms = 0;
    while (count > 0) {
        const int64_t timeout_ms = stop_time_left_ms(stop, CHECK_MS);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, ES_ANY))
                count--;
            es_after(timeout_ms) {
                waited_ms += timeout_ms;
                if (waited_ms == OWNER_MS)
                    stop_bypass_owners(stop);
                stop_check_progress(stop);
            }
        }
    }
}

/* ---- the steps ---- */

/* Lists the roots before it signals any, because an exit changes which of them are outermost. The exit of the
 * stopper frees the list. */
static void stop_outermost(struct stop *stop)
{
    int64_t count = 0;
    stop->roots = NULL;
    for (es_pid pid = root_next(ES_NO_PID); !es_pid_is_none(pid); pid = root_next(pid)) {
        es_info info;
        if (!es_process_info(pid, &info) || !root_is_outermost(&info))
            continue;
        struct root *root = es_alloc(sizeof *root);
        *root = (struct root){stop->roots, pid, info.parent};
        stop->roots = root;
        es_monitor(pid);
        count++;
    }
    /* Otherwise the first process could crash in a call to a stopped server, and set the exit status. */
    stop_signal((es_pid){.id = esi_ends.first});
    for (const struct root *root = stop->roots; root; root = root->next)
        stop_signal_owners(root->pid);
    stop_await(stop, count);
}

/* The request of es_application_stop_all(), which would start a controller if there is none. */
static void stop_applications(const struct stop *stop)
{
    int64_t timeout_ms = stop_time_left_ms(stop, ES_INFINITY);
    if (timeout_ms == ES_INFINITY)
        timeout_ms = esi_application_stop_ms();
    if (es_try_ask(application_controller, stop_all, timeout_ms, ES_ANY) == ES_ETIMEOUT)
        stop_time_out();
}

/* The first process may use the applications while it cleans up. */
static void stop_await_first(const struct stop *stop)
{
    if (!esi_ends.first || es_pid_is_none(es_whereis(application_controller)))
        return;
    const int64_t timeout_ms = stop_time_left_ms(stop, OWNER_MS);
    const es_ref monitor = es_monitor((es_pid){.id = esi_ends.first});
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
        es_after(timeout_ms)
            es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    }
}

static void trees_stop(int64_t limit_ms)
{
    struct stop stop = {.deadline_ns = es_deadline_in_ms(limit_ms)};
    es_trap_exit(false);
    if (esi_ends.stopper_is_done) /* the limit passed before this process ran */
        return;
    stop_outermost(&stop);
    stop_await_first(&stop);
    stop_applications(&stop);
    stop_outermost(&stop);
}

static bool trees_exist(void)
{
    return !es_pid_is_none(esi_sup_next_root(ES_NO_PID)) ||
           !es_pid_is_none(es_whereis(application_controller));
}

void esi_node_stop_is_wanted(void)
{
}

__attribute__((constructor(150))) static void node_stop_register(void)
{
    esi_tree_hooks = (struct esi_tree_hooks){
        .exist = trees_exist, .stop = trees_stop, .describe_wait = esi_sup_describe_stop};
}
