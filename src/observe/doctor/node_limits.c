/* node_limits.c - compares what the node uses with the limits of the runtime and of the kernel.
 * docs/operations/doctor.md states the rule `limit` for users. */
#include "observe/doctor/node_limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>
#include "observe/descriptors.h"
#include "observe/doctor/diagnose.h"
#include "platform/proc_self.h"
#include "platform/quota.h"
#include "platform/stack.h"
#include "platform/stack_guard.h"
#include "proc/node/status.h"
#include "proc/schedule/no_thread.h"
#include "term/atom.h"

/* The guards of stacks may take all but 4096 mappings by design: platform/stack_guard.c. */
enum { MAPPINGS_FREE_MIN = 800 };

static int64_t mappings_count(void)
{
    FILE *file = fopen(ESI_PROC_SELF("maps"), "re");
    if (!file)
        return 0;
    int64_t count = 0;
    char line[256];
    while (fgets(line, sizeof line, file))
        if (strchr(line, '\n'))
            count++;
    (void)fclose(file); /* was only read */
    return count;
}

static void limit_check(struct esi_finding *finding, const char *what, int64_t used, int64_t limit,
                        const char *advice, const char *subcommand)
{
    if (!esi_limit_is_near(used, limit) || !esi_finding_begin(finding, "limit"))
        return;
    /* A descriptor that is older than the limit may lie above it. */
    esi_finding_print(finding, "The node uses %" PRId64 " of its %" PRId64 " %s.", MIN(used, limit), limit,
                      what);
    esi_finding_end(finding, 1, advice, subcommand, "");
}

static void threads_check(struct esi_finding *finding, const es_node_info *node)
{
    if (esi_no_thread_now() != ESI_NO_THREAD_REFUSED || !esi_finding_begin(finding, "limit"))
        return;
    esi_finding_print(finding, "The node has %d worker threads, and the OS refuses another: %s.",
                      node->threads, ESI_NO_THREAD_OS_LIMITS);
    esi_finding_end(
        finding, 1,
        "Each process that blocks or spins takes one. Use ES_COOPERATE or es_cooperate(), or raise "
        "that limit.",
        "top", "");
}

static void memory_check(struct esi_finding *finding, const struct esi_quota_source *groups)
{
    enum { MIB = 1 << 20 };
    const struct esi_quota_memory memory = esi_quota_memory(groups);
    if (!esi_limit_is_near(memory.used_bytes, memory.limit_bytes) || !esi_finding_begin(finding, "limit"))
        return;
    esi_finding_print(finding,
                      "The node's cgroup uses %" PRId64 " of the %" PRId64
                      " MiB that it may have, without page cache.",
                      memory.used_bytes / MIB, memory.limit_bytes / MIB);
    esi_finding_end(finding, 1,
                    "At the limit the kernel kills an OS process. Find what holds the memory, or raise the "
                    "limit (memory.max).",
                    "top", "");
}

static void quota_print(struct esi_finding *finding, const char *before, int64_t millicores)
{
    if (millicores > 0)
        esi_finding_print(finding, "%s%g", before, (double)millicores / 1000);
    else
        esi_finding_print(finding, "%sunlimited", before);
}

static void quota_check(struct esi_finding *finding, const struct esi_quota_source *groups, int schedulers)
{
    const int64_t before = MAX(esi_quota_start_millicores, 0), now = esi_quota_millicores(groups);
    if (now < 0 || now == before || !esi_finding_begin_note(finding, "limit"))
        return;
    quota_print(finding, "Since the node started, its CPU quota has changed from ", before);
    quota_print(finding, " to ", now);
    esi_finding_print(finding, " cores. The number of schedulers stays %d.", schedulers);
    esi_finding_end(finding, 1,
                    "The node chooses that number at its start. Restart it if the number no longer fits.",
                    "top", "");
}

void esi_doctor_report_limits(struct esi_finding *finding)
{
    es_node_info node;
    es_node_info_get(&node);
    limit_check(finding, "processes", node.processes, node.process_limit,
                "Look for processes that never exit, or raise ES_PROCESS_LIMIT.", "tree");
    limit_check(finding, "atoms", esi_atom_count(), esi_atom_limit(),
                "Atoms are never freed: do not create them from input.", "metrics");
    limit_check(finding, "descriptors", esi_descriptors_count(), sysconf(_SC_OPEN_MAX),
                "Look for descriptors that are never closed, or raise `ulimit -n`.", "metrics");
    limit_check(finding, "spare threads",
                node.threads - node.spare_threads - node.dedicated_threads - node.schedulers,
                esi_node_spare_thread_limit(),
                "Each process that spins takes one, and so does one that blocks when dedicated threads are "
                "scarce. Without them it stops a scheduler. See ES_SPARE_THREADS and ES_DEDICATED_THREADS.",
                "top");
    threads_check(finding, &node);
    const struct esi_quota_source groups = esi_quota_system();
    memory_check(finding, &groups);
    quota_check(finding, &groups, node.schedulers);
    size_t guards, guards_max;
    esi_stack_guard_counts(&guards, &guards_max);
    limit_check(finding, "stack guards, which vm.max_map_count limits", (int64_t)guards, (int64_t)guards_max,
                "A process that gets no stack exits with system_limit. Raise vm.max_map_count, or wait in "
                "es_react() or in a server, which keep no stack.",
                "tree");
    const int64_t mappings = mappings_count(), mappings_max = esi_kernel_mappings_max();
    if (mappings_max - mappings < MAPPINGS_FREE_MIN)
        limit_check(finding, "memory mappings", mappings, mappings_max,
                    "Look for mmap() without munmap(), or raise vm.max_map_count.", "metrics");
}
