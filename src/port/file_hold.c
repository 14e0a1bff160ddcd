/* port/file_hold.c - counts the waiting calls of a file, and moves them to a duplicate of its descriptor. */
#include "port/file_hold.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>
#include "platform/clock.h"
#include "port/descriptor.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

/* A call that is counted for so long is blocked in the kernel, and has its file. */
#define MOVE_WAIT_NS ESI_NS_PER_S

/* A program may count on the next free numbers, or dup2() onto one that it has closed. */
enum { HIGH_FD = 900 };

struct esi_file_hold {
    struct esi_descriptor *descriptor;
    uint32_t user_count; /* guarded by the descriptor's lock */
    _Atomic(int) fd;
    dev_t device; /* of the duplicate, as `inode`; written before `fd` */
    ino_t inode;
    _Atomic(int32_t) busy_count;
    _Atomic(bool) is_moved;
};

struct esi_file_user {
    struct esi_file_hold *hold;
    bool is_busy;
};

/* ---- holds ---- */

/* -1: no number is free. */
static int hold_duplicate(struct esi_file_hold *hold, int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return -1;
    hold->device = status.st_dev;
    hold->inode = status.st_ino;
    const int high = fcntl(fd, F_DUPFD_CLOEXEC, HIGH_FD);
    return high >= 0 ? high : fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
}

/* -1 also if the program has closed or replaced the duplicate, of which it knows nothing. */
static int hold_number(const struct esi_file_hold *hold)
{
    const int fd = hold->fd;
    struct stat status;
    if (fd == hold->descriptor->fd)
        return fd;
    const bool is_open = fstat(fd, &status) == 0;
    return is_open && status.st_dev == hold->device && status.st_ino == hold->inode ? fd : -1;
}

static struct esi_file_hold *hold_ref(struct esi_descriptor *d)
{
    pthread_mutex_lock(&d->lock);
    struct esi_file_hold *hold = d->hold;
    if (hold) {
        hold->user_count++;
    } else {
        hold = esi_block_alloc(sizeof *hold);
        if (hold)
            *hold = (struct esi_file_hold){.descriptor = d, .user_count = 1, .fd = d->fd};
        d->hold = hold;
    }
    pthread_mutex_unlock(&d->lock);
    return hold;
}

static void hold_unref(struct esi_file_hold *hold)
{
    struct esi_descriptor *d = hold->descriptor;
    struct esi_file_hold *expected = hold;
    pthread_mutex_lock(&d->lock);
    esi_assert(hold->user_count > 0);
    const bool is_last = --hold->user_count == 0;
    const bool is_ours = is_last && atomic_compare_exchange_strong(&d->hold, &expected, NULL);
    pthread_mutex_unlock(&d->lock);
    if (!is_last)
        return;
    esi_assert(hold->busy_count == 0);
    while (!is_ours && !hold->is_moved) /* I3 */
        sched_yield();
    if (!is_ours && hold_number(hold) >= 0)
        esi_close_fd(hold->fd);
    esi_block_free(hold, sizeof *hold);
}

void esi_file_hold_move(struct esi_descriptor *d, bool keeps_file)
{
    struct esi_file_hold *hold = d->hold ? atomic_exchange(&d->hold, NULL) : NULL;
    if (!hold)
        return;
    hold->fd = keeps_file ? hold_duplicate(hold, d->fd) : -1;
    const uint64_t until_ns = esi_clock_now_ns() + MOVE_WAIT_NS;
    while (hold->busy_count > 0 && esi_clock_now_ns() < until_ns)
        sched_yield();
    hold->is_moved = true;
}

/* ---- users ---- */

int esi_file_use_begin(struct esi_file_user *user)
{
    esi_assert(!user->is_busy);
    user->is_busy = true;
    user->hold->busy_count++;
    return hold_number(user->hold);
}

void esi_file_use_end(struct esi_file_user *user)
{
    if (user->is_busy)
        user->hold->busy_count--;
    user->is_busy = false;
}

static void user_free(struct esi_file_user *user)
{
    esi_file_use_end(user);
    if (user->hold)
        hold_unref(user->hold);
    esi_block_free(user, sizeof *user);
}

/* The process has ended in the call. */
static void user_destroy(void *user)
{
    esi_enter();
    user_free(user);
    esi_leave();
}

struct esi_file_user *esi_file_user_open(struct esi_process *self, struct esi_descriptor *d)
{
    struct esi_file_user *user = esi_block_alloc(sizeof *user);
    if (!user)
        return NULL;
    *user = (struct esi_file_user){.hold = hold_ref(d)};
    const es_err error = user->hold ? esi_own(self, user, user_destroy) : ES_ENOMEM;
    if (error == ES_OK)
        return user;
    user_free(user);
    return NULL;
}

void esi_file_user_close(struct esi_process *self, struct esi_file_user *user)
{
    esi_disown(self, user, user_destroy);
    user_free(user);
}
