/* overview.c - the query `overview`: the counters and limits of the node. */
#include <engset/table.h>
#include <errno.h>
#include <stdio.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>
#include "cluster/observer/process_info.h"
#include "inspect/proc_files.h"
#include "link/timer.h"
#include "listener/listener.h"
#include "observe/attach/pid_space.h"
#include "observe/certificates.h"
#include "observe/descriptors.h"
#include "observe/queries.h"
#include "observe/query/optional.h"
#include "platform/clock.h"
#include "platform/proc_self.h"
#include "platform/quota.h"
#include "proc/fault/crash_history.h"
#include "proc/fault/leaks.h"
#include "proc/node/counters.h"
#include "proc/node/outside.h"
#include "proc/node/status.h"
#include "proc/process/table.h"
#include "proc/schedule/busy_time.h"
#include "supervise/snapshot.h"
#include "term/atom.h"
#include "term/compare.h"

/* Unix time. It tells apart two OS processes with one pid, as in a container that restarts. */
static int64_t start_time_ms;

__attribute__((constructor)) static void overview_note_start(void)
{
    start_time_ms = (int64_t)(esi_clock_wall_ns() / ESI_NS_PER_MS);
}

static void overview_put_os(struct esi_query *q)
{
    struct rlimit limit = {RLIM_INFINITY, RLIM_INFINITY};
    struct timespec cpu = {0};
    const int64_t descriptors = esi_descriptors_count();
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    esi_put_int_if(q, "descriptors", descriptors >= 0, descriptors);
    esi_put_int_if(q, "descriptors_max", limit.rlim_cur != RLIM_INFINITY, (int64_t)limit.rlim_cur);
    esi_put_int(q, "cpu_ns", cpu.tv_sec * ESI_NS_PER_S + cpu.tv_nsec);
    esi_put_int(q, "watching_cpu_ns", esi_query_cpu_ns());
}

static void overview_put_cgroup(struct esi_query *q)
{
    const struct esi_quota_source groups = esi_quota_system();
    const struct esi_quota_memory memory = esi_quota_memory(&groups);
    const int64_t millicores = esi_quota_millicores(&groups);
    esi_put_int_if(q, "cgroup_memory_bytes", memory.limit_bytes > 0, memory.used_bytes);
    esi_put_int_if(q, "cgroup_memory_max_bytes", memory.limit_bytes > 0, memory.limit_bytes);
    esi_put_int_if(q, "cpu_quota_millicores", millicores > 0, millicores);
}

static void memory_read(void *out)
{
    *(struct esi_resident_memory *)out = esi_proc_self_memory();
}

/* `stacks` counts the one page that each stack has at least. `other` is the rest of the resident memory:
 * malloc(), deeper stacks, free blocks. */
static void overview_put_memory(struct esi_query *q, int64_t processes)
{
    struct esi_resident_memory memory = {0};
    esi_proc_files_read(memory_read, &memory);
    const int64_t page_bytes = sysconf(_SC_PAGESIZE);
    const int64_t resident = memory.all_bytes;
    const int64_t files = memory.file_bytes;
    struct esi_stack_stats stack_stats;
    esi_stack_stats(&stack_stats);
    const int64_t control = processes * (int64_t)sizeof(struct esi_process);
    const int64_t stacks = (int64_t)stack_stats.open_count * page_bytes;
    const int64_t blocks = (int64_t)esi_pool_stats(esi_node_pool()).used_bytes;
    const int64_t other = resident - control - stacks - blocks - files;
    esi_put_int_if(q, "resident_bytes", resident > 0, resident);
    esi_put_object(q, "memory");
    esi_put_int(q, "control_blocks", control);
    esi_put_int(q, "stacks", stacks);
    esi_put_int(q, "messages_and_allocations", blocks);
    esi_put_int(q, "code_and_files", files);
    esi_put_int(q, "other", other > 0 ? other : 0);
    esi_put_end(q);
}

/* Sums over the processes that exist now. relaxed: figures to be shown. */
static void overview_put_sums(struct esi_query *q)
{
    int64_t reductions = 0, runnable = 0;
    uint64_t index = 0;
    for (struct esi_process *p; (p = esi_table_next(&index));) {
        reductions += (int64_t)atomic_load_explicit(&p->reductions, memory_order_relaxed);
        runnable += atomic_load_explicit(&p->state, memory_order_relaxed) == ES_STATE_RUNNABLE;
    }
    esi_put_int(q, "run_queue", runnable);
    esi_put_int(q, "reductions", reductions);
}

static void overview_put_leaks(struct esi_query *q)
{
    struct esi_leak_source source;
    esi_put_list(q, "leaks");
    for (int i = 0; esi_leaks_get(i, &source); i++) {
        esi_put_object(q, NULL);
        esi_put_text(q, "source", source.name);
        esi_put_int(q, "bytes", source.bytes);
        esi_put_end(q);
    }
    esi_put_end(q);
}

static void overview_put_certificate(void *q, const char *listener, struct esi_certificate_times times)
{
    esi_put_object(q, NULL);
    esi_put_text(q, "kind", listener ? "listener" : "cluster");
    esi_put_text(q, "name", listener ? listener : "");
    esi_put_int(q, "expires_s", esi_validity_earlier(times.own, times.issuer).end_s);
    esi_put_end(q);
}

void esi_answer_overview(struct esi_query *q)
{
    es_node_info info;
    char version[32], pid_space[ESI_PID_SPACE_BYTES];
    if (!esi_outside_enter()) {
        esi_query_fail(q, ESI_NO_NODE);
        return;
    }
    es_node_info_get(&info);
    (void)snprintf(version, sizeof version, "%d.%d.%d", ES_VERSION_MAJOR, ES_VERSION_MINOR, ES_VERSION_PATCH);
    esi_put_atom_text(q, "node", esi_node_name());
    esi_put_int(q, "os_pid", getpid());
    esi_put_text(q, "pid_space", esi_pid_space_read(pid_space) ? pid_space : "");
    const char *name = esi_node_program_name();
    esi_put_text(q, "program", name ? name : program_invocation_short_name);
    esi_put_text(q, "engset_version", version);
    esi_put_int(q, "start_time_ms", start_time_ms);
    esi_put_int(q, "uptime_ms", esi_uptime_ms());
    esi_put_bool(q, "is_read_only", esi_query_restriction(q) != NULL);
    esi_put_int(q, "schedulers", info.schedulers);
    esi_put_int(q, "threads", info.threads);
    esi_put_int(q, "processes", info.processes);
    esi_put_int(q, "processes_max", info.process_limit);
    esi_put_int(q, "atoms", esi_atom_count());
    esi_put_int(q, "atoms_max", esi_atom_limit());
    esi_put_int(q, "spawns", info.spawned);
    esi_put_int(q, "crashes", esi_crash_history_total());
    esi_put_int(q, "restarts", esi_restart_history_total());
    esi_put_int(q, "handovers", info.handovers);
    esi_put_int(q, "stranded", esi_node_stranded_count());
    esi_put_int(q, "needs_restart", es_node_needs_restart());
    esi_put_int(q, "connections", esi_listeners_connections());
    esi_put_int(q, "connections_accepted", esi_listeners_accepted());
    esi_put_int(q, "timers", esi_timers_count());
    esi_put_int(q, "tables", (int64_t)es_tables(NULL, 0));
    esi_put_int(q, "call_timeouts", esi_counters.call_timeouts);
    esi_put_int(q, "log_errors", esi_counters.log_errors);
    esi_put_int(q, "log_dropped", esi_counters.log_dropped);
    esi_put_int(q, "schedulers_busy_ns", esi_busy_time_ns());
    overview_put_sums(q);
    overview_put_os(q);
    overview_put_cgroup(q);
    overview_put_memory(q, info.processes);
    overview_put_leaks(q);
    esi_outside_leave();
    esi_put_list(q, "certificates");
    esi_certificates_visit(overview_put_certificate, q);
    esi_put_end(q);
}
