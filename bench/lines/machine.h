/* lines/machine.h - a simulated machine with one core for each thread, on which a real node runs.
 *
 * All threads of the program take turns in one OS thread. Each has a clock of its own, and the one whose clock
 * is earliest runs. So a run does not depend on the real machine or on its load, and repeats exactly.
 * machine.c has the threads, system.c replaces libc's calls that wait, caches.c counts the moved lines,
 * sockets.c has the clients of a listener. */
#ifndef LINES_MACHINE_H
#define LINES_MACHINE_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MACHINE_NEVER UINT64_MAX

enum { MACHINE_CORES_MAX = 128 };

/* The simulated costs. They decide the order of the threads and what the schedulers read from the clock. */
enum { ACCESS_NS = 1, MOVE_NS = 50, PAUSE_NS = 40, SYSTEM_CALL_NS = 500, WAKE_UP_NS = 20000 };
enum { SEND_NS = 3000, RECV_NS = 700, ACCEPT_NS = 2000 };

/* The running core, its clock, and the time at which it must let another core go on. */
extern int machine_core;
extern uint64_t machine_now_ns, machine_turn_ends_ns;

/* Lets the core with the earliest clock go on. */
void machine_switch(void);

/* The running core works for `time_ns`. Other cores may run before this returns. */
static inline void machine_spend(uint64_t time_ns)
{
    machine_now_ns += time_ns;
    if (machine_now_ns > machine_turn_ends_ns)
        machine_switch();
}

/* Sleeps until machine_wake() with the same `key`, or until `deadline_ns`. False: the deadline has passed. */
bool machine_sleep(const volatile void *key, uint64_t deadline_ns);

/* Wakes at most `most` cores that sleep for `key`. No other core runs before this returns. */
void machine_wake(const volatile void *key, int most);

/* Starts a thread on a new core. */
pthread_t machine_start(void *(*run)(void *), void *argument);

/* Between the two calls no other core runs. They nest. */
void machine_hold(void);
void machine_release(void);

/* Prints `why` and ends the program with status 2. */
_Noreturn void machine_fail(const char *why);

/* ---- system.c ---- */

/* The library calls this in place of the instruction `pause`. */
void system_pause(void);

/* A descriptor may have become ready: the cores that sleep in a poller check theirs. */
void system_announce_event(void);

/* ---- sockets.c ---- */

#define SOCKETS_PATH "listener" /* of a Unix socket, in the current directory */

/* Starts clients that each send one byte to SOCKETS_PATH, wait for one, and repeat that: over a new connection if
 * `reconnects`. */
void sockets_start_clients(bool reconnects);

/* ---- caches.c ---- */

/* The running core reads or writes memory, by the instruction before `pc`. Other cores may run first. */
void caches_access(const volatile void *at, size_t size_bytes, bool is_write, const void *pc);

/* The memory has gone back to the kernel: no cache holds it. */
void caches_forget(const void *at, size_t size_bytes);

/* Counts the moves from now on. */
void caches_begin(void);

/* Prints a line for each cause of moves: their count, the address if it is that of a static variable (else
 * 0), the code that wrote, and the code that read (0: the write itself moved the line). */
void caches_print(void);

#endif
