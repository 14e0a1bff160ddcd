/* tests/support/leftovers.h - checks what a call or a story leaves behind. Use it in a process.
 *
 *     EXPECT_LEAVES_NOTHING(calls_and_times_out);
 *
 * calls that function many times. It fails for messages in any mailbox, links, monitors, processes, timers,
 * descriptors, a change of a descriptor's flags, and memory that keeps growing, also that of malloc(). The
 * first call may start what later ones use. Small leaks of the pool show best with one scheduler.
 *
 *     const struct leftovers before = leftovers_baseline();
 *     ... start things, use them, stop them ...
 *     EXPECT_NO_LEFTOVERS(before);
 *
 * is the part of that check that needs no repetition. Both lines wait until the node is quiet. Then it must have
 * no process and no descriptor that it did not have before, and its timers and most of its pool must be back.
 * Of the caller's own memory only tables count here. */
#ifndef TESTS_SUPPORT_LEFTOVERS_H
#define TESTS_SUPPORT_LEFTOVERS_H

#include <fcntl.h>
#include <malloc.h>
#include <sys/stat.h>
#include "descriptors.h"
#include "proc/node/node.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"
#include "story.h"

/* The runtime keeps some blocks after their first use, such as the pages of timers. */
enum { LEFTOVERS_SLACK_BYTES = 64 * 1024 };

struct leftovers_signals {
    int64_t messages, links, monitors;
};

enum { LEFTOVERS_IDS_MAX = 32 };

/* The identities of processes or of descriptors. If there are too many, only their number is compared. */
struct leftovers_ids {
    bool is_complete;
    int count;
    uint64_t ids[LEFTOVERS_IDS_MAX];
};

struct leftovers {
    int64_t processes, timers, descriptors;
    int64_t busy, reductions;     /* of the processes other than the caller */
    int64_t bytes_min, bytes_max; /* bounds: the sizes of a cache's spare batches are not known */
    int64_t own_bytes;            /* of the caller; bytes_min lacks them */
    struct leftovers_signals own, others;
    bool checks_signals; /* later readings must not exceed `own` and `others` */
    /* Of leftovers_baseline(), else NULL. They belong to its caller. */
    const struct leftovers_ids *process_ids, *descriptor_ids;
};

/* Takes the free blocks of a scheduler from the figures. Reads counts of another thread, and follows no pointer. */
static __attribute__((noinline, unused, no_sanitize("thread"))) void
leftovers_subtract_cache(struct leftovers *now, const volatile struct esi_pool_cache *cache)
{
    int64_t batch_bytes_max = 0;
    for (unsigned i = 0; i < ESI_POOL_CLASSES; i++) {
        const int64_t block_bytes = (int64_t)esi_pool_class_bytes(i);
        const int64_t batch_bytes = cache->bins[i].hot_limit * block_bytes;
        const int64_t free_bytes =
            cache->bins[i].hot_count * block_bytes + (cache->bins[i].cold ? batch_bytes : 0);
        now->bytes_min -= free_bytes;
        now->bytes_max -= free_bytes;
        if (cache->spares[i] && batch_bytes > batch_bytes_max)
            batch_bytes_max = batch_bytes;
    }
    now->bytes_min -= cache->spare_count * batch_bytes_max;
}

/* Reads a count of another thread. */
static __attribute__((noinline, unused, no_sanitize("thread"))) void
leftovers_add_signals(struct leftovers_signals *sum, const volatile struct esi_process *p)
{
    sum->messages += p->mailbox.count;
    sum->links += p->links;
    sum->monitors += p->monitors + p->monitored_by;
}

static inline struct leftovers leftovers_now(void)
{
    struct leftovers now = {.timers = es_timer_count(), .descriptors = descriptors_open()};
    const struct esi_process *self = esi_enter();
    now.bytes_max = (int64_t)esi_pool_stats(&esi_node.pool).used_bytes;
    now.own_bytes = self->memory_bytes * 5 / 4; /* a block is rounded up to its class */
    now.bytes_min = now.bytes_max - now.own_bytes;
    for (int i = 0; i < esi_node.scheduler_count; i++)
        leftovers_subtract_cache(&now, &esi_node.schedulers[i].pool);
    uint64_t index = 0;
    for (struct esi_process *p; (p = esi_table_next(&index));) {
        now.processes++;
        leftovers_add_signals(p == self ? &now.own : &now.others, p);
        if (p == self)
            continue;
        now.busy += p->state != ES_STATE_WAITING && p->state != ES_STATE_SUSPENDED;
        now.reductions += p->reductions;
    }
    esi_leave();
    return now;
}

/* ---- identities ---- */

static inline void leftovers_ids_add(struct leftovers_ids *set, uint64_t id)
{
    if (set->count < LEFTOVERS_IDS_MAX)
        set->ids[set->count++] = id;
    else
        set->is_complete = false;
}

static inline bool leftovers_ids_lack(const struct leftovers_ids *set, uint64_t id)
{
    for (int i = 0; i < set->count; i++)
        if (set->ids[i] == id)
            return false;
    return set->is_complete;
}

/* Returns the processes that `known` lacks, and describes the last one. */
static inline struct leftovers_ids leftovers_new_processes(const struct leftovers_ids *known, char *text,
                                                           size_t size)
{
    struct leftovers_ids found = {.is_complete = true};
    es_pid pids[LEFTOVERS_IDS_MAX + 1];
    const int64_t count = es_processes(pids, LEFTOVERS_IDS_MAX + 1);
    for (int64_t i = 0; i < count && i <= LEFTOVERS_IDS_MAX; i++) {
        if (!leftovers_ids_lack(known, pids[i].id))
            continue;
        leftovers_ids_add(&found, pids[i].id);
        snprintf(text, size, "left over: the process with the id %#llx", (unsigned long long)pids[i].id);
    }
    return found;
}

/* The same for descriptors. The identity is the number together with the inode. */
static inline struct leftovers_ids leftovers_new_descriptors(const struct leftovers_ids *known, char *text,
                                                             size_t size)
{
    struct leftovers_ids found = {.is_complete = true};
    char target[48];
    DIR *folder = opendir("/proc/self/fd");
    for (int fd; (fd = descriptors_next(folder, target, sizeof target)) >= 0;) {
        struct stat status;
        if (fstat(fd, &status) != 0)
            continue;
        const uint64_t id = (uint64_t)fd << 44 ^ status.st_ino;
        if (!leftovers_ids_lack(known, id))
            continue;
        leftovers_ids_add(&found, id);
        snprintf(text, size, "left over: descriptor %d, %s", fd, target);
    }
    if (folder)
        closedir(folder);
    return found;
}

/* Describes a process or a descriptor that has taken the place of another one, which no count shows. */
static inline bool leftovers_describe_new(const struct leftovers *before, char *text, size_t size)
{
    if (!before->process_ids)
        return false;
    if (leftovers_new_processes(before->process_ids, text, size).count > 0)
        return true;
    return leftovers_new_descriptors(before->descriptor_ids, text, size).count > 0;
}

/* ---- the check ---- */

/* Describes the first thing that is left. False: nothing is. `last` is the reading before `now`. */
static inline bool leftovers_describe(const struct leftovers *before, const struct leftovers *last,
                                      const struct leftovers *now, char *text, size_t size)
{
    const long long signals_max = before->checks_signals ? 0 : INT64_MAX;
    const struct {
        const char *what;
        long long excess, allowed;
    } checks[] = {{"processes", now->processes - before->processes, 0},
                  {"timers", now->timers - before->timers, 0},
                  {"descriptors", now->descriptors - before->descriptors, 0},
                  {"messages of the caller", now->own.messages - before->own.messages, signals_max},
                  {"links of the caller", now->own.links - before->own.links, signals_max},
                  {"monitors of the caller", now->own.monitors - before->own.monitors, signals_max},
                  {"messages of others", now->others.messages - before->others.messages, signals_max},
                  {"links of others", now->others.links - before->others.links, signals_max},
                  {"monitors of others", now->others.monitors - before->others.monitors, signals_max},
                  {"busy processes", now->busy, 0},
                  {"reductions in a millisecond", now->reductions - last->reductions, 0},
                  {"bytes", now->bytes_min - before->bytes_max, LEFTOVERS_SLACK_BYTES}};
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        if (checks[i].excess > checks[i].allowed) {
            snprintf(text, size, "left over: %lld %s", checks[i].excess, checks[i].what);
            return true;
        }
    }
    return leftovers_describe_new(before, text, size);
}

/* Waits until nothing is left. False: something still is after `timeout_ms`, and `text` says what. */
static inline bool leftovers_go(struct leftovers before, int64_t timeout_ms, char *text, size_t size)
{
    const int64_t deadline_ns = es_deadline_in_ms(timeout_ms);
    struct leftovers now = leftovers_now();
    do {
        const struct leftovers last = now;
        es_sleep(1);
        now = leftovers_now();
        if (!leftovers_describe(&before, &last, &now, text, size))
            return true;
    } while (es_now_ns() < deadline_ns);
    return false;
}

/* Waits until no other process runs. False: one still does after `timeout_ms`, and `text` says so. */
static inline bool leftovers_await_quiet(int64_t timeout_ms, char *text, size_t size)
{
    static const struct leftovers any = {
        .processes = INT32_MAX, .timers = INT32_MAX, .descriptors = INT32_MAX, .bytes_max = INT32_MAX};
    return leftovers_go(any, timeout_ms, text, size);
}

/* Returns what the node has when it is quiet, for EXPECT_NO_LEFTOVERS(). */
static inline struct leftovers leftovers_baseline(void)
{
    static const struct leftovers_ids none = {.is_complete = true};
    char text[80] = "";
    const bool is_quiet = leftovers_await_quiet(STORY_PATIENCE_MS, text, sizeof text);
    story_expect(is_quiet, text, __FILE__, __LINE__);
    struct leftovers_ids *ids = es_alloc(2 * sizeof *ids);
    ids[0] = leftovers_new_processes(&none, text, sizeof text);
    ids[1] = leftovers_new_descriptors(&none, text, sizeof text);
    struct leftovers baseline = leftovers_now();
    baseline.process_ids = &ids[0];
    baseline.descriptor_ids = &ids[1];
    return baseline;
}

static inline bool leftovers_expect_none(struct leftovers before, const char *file, int line)
{
    char text[80] = "";
    const bool are_gone = leftovers_go(before, STORY_PATIENCE_MS, text, sizeof text);
    return story_expect(are_gone, text, file, line);
}

#define EXPECT_NO_LEFTOVERS(before) leftovers_expect_none((before), __FILE__, __LINE__)

/* ---- a call that is repeated ---- */

enum {
    LEFTOVERS_FDS = 64,        /* the flags of higher descriptors are not checked */
    LEFTOVERS_CALLS = 8,       /* in one series */
    LEFTOVERS_SERIES_MAX = 64, /* a cache is full by then; a leak grows in each series */
};

struct leftovers_file {
    ino_t inode; /* 0: the descriptor is closed */
    int status_flags, descriptor_flags;
};

/* The watchdog may close a file of /proc between these calls. */
static inline struct leftovers_file leftovers_file_of(int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return (struct leftovers_file){0};
    const struct leftovers_file file = {status.st_ino, fcntl(fd, F_GETFL), fcntl(fd, F_GETFD)};
    return file.status_flags < 0 || file.descriptor_flags < 0 ? (struct leftovers_file){0} : file;
}

static inline bool leftovers_flags_are_kept(const struct leftovers_file *before, char *text, size_t size)
{
    for (int fd = 0; fd < LEFTOVERS_FDS; fd++) {
        const struct leftovers_file now = leftovers_file_of(fd);
        if (now.inode != before[fd].inode)
            continue;
        const int status_change = now.status_flags ^ before[fd].status_flags;
        const int descriptor_change = now.descriptor_flags ^ before[fd].descriptor_flags;
        if (status_change || descriptor_change) {
            snprintf(text, size, "changed flags of descriptor %d: F_GETFL %#o, F_GETFD %#o", fd,
                     status_change, descriptor_change);
            return false;
        }
    }
    return true;
}

size_t __sanitizer_get_current_allocated_bytes(void);

static inline int64_t leftovers_malloc_bytes(void)
{
#if ESI_ASAN || ESI_TSAN
    return (int64_t)__sanitizer_get_current_allocated_bytes();
#else
    const struct mallinfo2 info = mallinfo2();
    return (int64_t)(info.uordblks + info.hblkhd);
#endif
}

/* A reading of an idle node, whose bytes include those of malloc(). */
static inline struct leftovers leftovers_of_memory(void)
{
    /* After a long computation the process runs without a scheduler for a while. */
    for (esi_enter(); !esi_worker_self()->scheduler; esi_enter()) {
        esi_leave();
        es_yield();
    }
    esi_pool_cache_shed(&esi_worker_self()->scheduler->pool);
    esi_leave();
    struct leftovers now = leftovers_now();
    const int64_t malloc_bytes = leftovers_malloc_bytes();
    now.bytes_min += malloc_bytes + now.own_bytes;
    now.bytes_max += malloc_bytes;
    return now;
}

/* False: `call` leaves something for more than `timeout_ms`, and `text` says what. */
static inline bool leftovers_of_call_go(void (*call)(void), int64_t timeout_ms, char *text, size_t size)
{
    struct leftovers_file files[LEFTOVERS_FDS];
    if (!leftovers_await_quiet(timeout_ms, text, size))
        return false;
    for (int fd = 0; fd < LEFTOVERS_FDS; fd++)
        files[fd] = leftovers_file_of(fd);
    const struct leftovers_signals own = leftovers_now().own;

    call();
    if (!leftovers_await_quiet(timeout_ms, text, size))
        return false;
    struct leftovers limit = leftovers_now();
    limit.own = own;
    limit.checks_signals = true;
    limit.bytes_max = INT32_MAX;

    int64_t growth_bytes = 0;
    for (int series = 0; series < LEFTOVERS_SERIES_MAX; series++) {
        const int64_t before_bytes = leftovers_of_memory().bytes_max;
        for (int i = 0; i < LEFTOVERS_CALLS; i++)
            call();
        if (!leftovers_go(limit, timeout_ms, text, size) || !leftovers_flags_are_kept(files, text, size))
            return false;
        growth_bytes = leftovers_of_memory().bytes_min - before_bytes;
        if (growth_bytes <= 0)
            return true;
    }
    snprintf(text, size, "left over: %lld bytes in %d calls", (long long)growth_bytes, LEFTOVERS_CALLS);
    return false;
}

static inline bool leftovers_expect_none_of_call(void (*call)(void), const char *file, int line)
{
    char text[80] = "";
    if (story_notes.failures)
        return false; /* each further check might wait in vain */
    const bool are_gone = leftovers_of_call_go(call, STORY_PATIENCE_MS, text, sizeof text);
    return story_expect(are_gone, text, file, line);
}

#define EXPECT_LEAVES_NOTHING(call) leftovers_expect_none_of_call((call), __FILE__, __LINE__)

#endif
