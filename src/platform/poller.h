/* platform/poller.h - waits for many descriptors at once.
 *
 * It uses epoll with one-shot interest: after an event a descriptor gives no more events until interest is
 * set again. Or it is edge-triggered: an event comes whenever there is something new, and setting interest
 * again gives an event if the descriptor is ready. The poller knows no processes: it returns a `tag` as it
 * was given. */
#ifndef PLATFORM_POLLER_H
#define PLATFORM_POLLER_H

#include <stdbool.h>
#include <stdint.h>
#include <engset/base.h>

struct esi_poller;

enum {
    ESI_POLL_IN = 1,     /* can be read or accepted, or the other side stopped sending */
    ESI_POLL_OUT = 2,    /* can be written */
    ESI_POLL_ERROR = 4,  /* events only: the descriptor has an error */
    ESI_POLL_HANGUP = 8, /* events only: the other side is gone */
    /* events only: the other side stopped sending, or urgent data; this is reported once */
    ESI_POLL_STAYS = 16,
    /* interest only, not combined: an event for all of these, each time that something new comes */
    ESI_POLL_EDGE = 32,
    /* for a real descriptor: each of the two causes of ESI_POLL_STAYS; the first is interest only */
    ESI_POLL_END = 64,
    ESI_POLL_URGENT = 128,
};

struct esi_poll_event {
    void *tag;
    uint32_t ready; /* ESI_POLL_* */
};

/* Makes a poller. On ES_OK the caller owns `*out`. ES_ENOMEM, ES_ELIMIT (no descriptors left), ES_EOS. Any
 * thread. */
ES_CHECKED es_err esi_poller_open(struct esi_poller **out);

/* Frees the poller; no thread may wait in it or use it. Descriptors stay open. NULL is allowed. */
void esi_poller_close(struct esi_poller **poller);

/* Watches `fd` with `interest` (ESI_POLL_IN, ESI_POLL_OUT, both, 0: no events for now; or ESI_POLL_EDGE).
 * Except for edges, at most one event comes.
 *   ES_EEXIST   it is already watched
 *   ES_EINVAL   not a descriptor, or one that cannot be waited for (a plain file is always ready)
 *   ES_ELIMIT   too many watches (fs.epoll.max_user_watches)
 *   ES_ENOMEM, ES_EOS
 * Any thread, also while another waits. */
ES_CHECKED es_err esi_poller_add(struct esi_poller *poller, int fd, uint32_t interest, void *tag);

/* Sets the interest for one more event. ES_ENOTFOUND: `fd` is not watched. Any thread. */
ES_CHECKED es_err esi_poller_modify(struct esi_poller *poller, int fd, uint32_t interest, void *tag);

/* Stops watching `fd`; does nothing if it is not watched. Call it before the descriptor is closed. An event
 * that another thread receives at this moment may still arrive: the tag must stay valid for it. False: the file
 * that a real `fd` has now was not watched. Any thread. */
bool esi_poller_remove(struct esi_poller *poller, int fd);

/* Waits until there are events, esi_poller_interrupt() was called, a signal came, or the clock is at
 * `deadline_ns` (ESI_NO_DEADLINE: for ever; 0: does not wait). Returns the number of `events` written, which
 * may be 0, at most `max`. In the simulated world it does not wait. One thread at a time. */
int esi_poller_wait(struct esi_poller *poller, uint64_t deadline_ns, struct esi_poll_event *events, int max);

/* Returns a descriptor that poll(2) and similar calls find readable when esi_poller_wait() would not wait.
 * The poller owns it. Any thread. */
int esi_poller_descriptor(const struct esi_poller *poller);

/* Makes that descriptor readable when the clock is at `deadline_ns` (ESI_NO_DEADLINE: an earlier alarm may
 * stay). It may become readable once more often, because an alarm that is due sooner stays. ES_ELIMIT,
 * ES_ENOMEM, ES_EOS: no descriptor for the timer. Call from: the thread that waits. */
ES_CHECKED es_err esi_poller_set_alarm(struct esi_poller *poller, uint64_t deadline_ns);

/* Makes the current wait, or else the next one, return at once. Several calls count as one. After the wait
 * the waiter sees what the caller wrote before. Any thread, signal handlers too. */
void esi_poller_interrupt(struct esi_poller *poller);

#endif
