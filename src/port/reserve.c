/* reserve.c - keeps descriptors of /dev/null open. */
#include "port/reserve.h"

#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <unistd.h>
#include "base/uninterrupted.h"

enum {
    RESERVE_COUNT = 12,
    ROLLBACK_COUNT = 6, /* for the files of a version, or for the record */
    FEW_COUNT = 16,
};

/* Guards the following, except that the atomic ones (seq_cst) are also read without it. No other lock is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int fds[RESERVE_COUNT];
static _Atomic int count, wanted_count;
static _Atomic(bool) is_lent;

static void reserve_adjust(int target)
{
    while (count > target)
        close(fds[--count]);
    for (int fd; count < target && (fd = open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0;)
        fds[count++] = fd;
}

static void reserve_update(void)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    reserve_adjust(is_lent ? 0 : wanted_count);
    esi_uninterrupted_unlock(&lock, before);
}

void esi_fd_reserve_keep(bool keeps)
{
    wanted_count = keeps ? RESERVE_COUNT : 0;
    is_lent = false;
    reserve_update();
}

void esi_fd_reserve_refill(void)
{
    if (count < wanted_count)
        reserve_update();
}

bool esi_fd_reserve_can_admit(void)
{
    return count > ROLLBACK_COUNT;
}

/* accept(2) fails for the lack of a descriptor even if no connection waits. */
bool esi_fd_reserve_admit(int listener)
{
    if (!esi_fd_reserve_can_admit() || poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, 0) != 1)
        return false;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool has_one = esi_fd_reserve_can_admit();
    if (has_one)
        reserve_adjust(count - 1);
    esi_uninterrupted_unlock(&lock, before);
    return has_one;
}

void esi_fd_reserve_lend(void)
{
    if (count == 0 || !esi_descriptors_are_short())
        return;
    is_lent = true;
    reserve_update();
}

void esi_fd_reserve_recall(void)
{
    is_lent = false;
    esi_fd_reserve_refill();
}

bool esi_fd_reserve_is_lent(void)
{
    return is_lent;
}

/* The kernel assigns the lowest free number, so the search from the top is usually short. */
bool esi_descriptors_are_short(void)
{
    int free_count = 0;
    for (long fd = sysconf(_SC_OPEN_MAX) - 1; fd >= 0 && free_count < FEW_COUNT; fd--)
        free_count += fcntl((int)fd, F_GETFD) < 0;
    return free_count < FEW_COUNT;
}
