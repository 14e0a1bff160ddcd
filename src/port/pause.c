/* pause.c - see pause.h.
 *
 * A process that pauses writes itself into one of PLACES slots. A thread that closes a descriptor wakes the
 * processes in all slots. If another process takes over a slot, the first one is not woken early, and tries
 * again after 100 ms. */
#include "port/pause.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>
#include "base/log.h"
#include "platform/clock.h"
#include "platform/os.h"
#include "port/reserve.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

enum { PLACES = 16, PAUSE_MS = 100, TURNED_AWAY_AT_ONCE = 256 };

static _Atomic(struct esi_process *) places[PLACES];
static _Atomic(uint64_t) closed_count;
/* a process has paused before; until then, closing a descriptor need not check the slots */
static _Atomic(int32_t) is_anybody_there;

void esi_pause_closed(void)
{
    if (!atomic_load_explicit(&is_anybody_there, memory_order_seq_cst))
        return;
    esi_fd_reserve_refill();
    /* seq_cst: raised before the slots are read. Pairs with esi_pause(), which writes its slot and then reads
     * the count. */
    atomic_fetch_add_explicit(&closed_count, 1, memory_order_seq_cst);
    for (int i = 0; i < PLACES; i++) {
        struct esi_process *p = atomic_load_explicit(&places[i], memory_order_seq_cst);
        if (p && (p = atomic_exchange_explicit(&places[i], NULL, memory_order_seq_cst)))
            esi_wake(p);
    }
}

uint64_t esi_pause_look(void)
{
    return atomic_load_explicit(&closed_count, memory_order_seq_cst);
}

bool esi_pause(struct esi_process *self, uint64_t seen, uint64_t until)
{
    uint64_t over = esi_clock_now_ns() + PAUSE_MS * ESI_NS_PER_MS;
    /* seq_cst: set before the count is read. A descriptor that was closed before the first pause of all is
     * not counted, so that pause lasts its full time. */
    atomic_store_explicit(&is_anybody_there, 1, memory_order_seq_cst);
    for (;;) {
        atomic_store_explicit(&places[self->id % PLACES], self, memory_order_seq_cst);
        uint64_t now = esi_clock_now_ns();
        if (now >= over)
            return true;
        if (now >= until || atomic_load_explicit(&closed_count, memory_order_seq_cst) != seen)
            return false;
        esi_wait(self, until < over ? until : over);
    }
}

void esi_pause_log(int listener)
{
    struct rlimit limit = {0, 0};
    getrlimit(RLIMIT_NOFILE, &limit);
    esi_log_limited(1, ESI_LOG_WARNING,
                    "no descriptors left (RLIMIT_NOFILE is %llu, see ulimit -n): listener %d pauses",
                    (unsigned long long)limit.rlim_cur, listener);
}

/* ---------------------------------------------------------------- the spare descriptor */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards `spare` and `keepers` */
static int spare = -1, keepers;
/* No descriptor was free for `spare`. relaxed: it is written under the lock, and read without it as a hint. */
static _Atomic(bool) is_spare_missing;

static void reopen(void)
{
    bool is_missing = false;
    if (spare < 0 && keepers > 0) {
        spare = open("/dev/null", O_RDONLY | O_CLOEXEC);
        is_missing = spare < 0 && (errno == EMFILE || errno == ENFILE);
    }
    atomic_store_explicit(&is_spare_missing, is_missing, memory_order_relaxed);
}

void esi_spare_restore(void)
{
    if (!atomic_load_explicit(&is_spare_missing, memory_order_relaxed))
        return;
    pthread_mutex_lock(&lock);
    reopen();
    pthread_mutex_unlock(&lock);
}

void esi_spare_keep(void)
{
    pthread_mutex_lock(&lock);
    keepers++;
    reopen();
    pthread_mutex_unlock(&lock);
}

void esi_spare_release(void)
{
    pthread_mutex_lock(&lock);
    if (--keepers == 0 && spare >= 0) {
        close(spare);
        spare = -1;
    }
    pthread_mutex_unlock(&lock);
}

void esi_spare_turn_away(int listener)
{
    pthread_mutex_lock(&lock);
    if (spare >= 0) {
        close(spare);
        spare = -1;
        for (int i = 0; i < TURNED_AWAY_AT_ONCE; i++) {
            int fd = esi_os_accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
            if (fd < 0)
                break;
            esi_os_close(fd);
        }
    }
    reopen();
    pthread_mutex_unlock(&lock);
}
