/* platform/sim/cluster.c - runs simulated machines as OS processes that take turns under one clock.
 *
 * A letter is copied to the box of its receiver, and from there to an event of the receiver's world when that
 * machine next has the turn. */
#include "platform/sim/cluster.h"

#include <errno.h>
#include <linux/futex.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "base/list.h"
#include "base/random.h"
#include "platform/clock.h"
#include "platform/injection.h"
#include "platform/sim.h"
#include "platform/sim/world.h"

/* Only the part of a box that is used takes memory. */
#define BOX_BYTES (UINT64_C(64) << 20)

enum { CUT_MOST_S = 30, DOWN_MOST_S = 10, RETRANSMIT_MS = 200, RETRANSMIT_MAX_MS = 120000 };

/* A slow link has 1, 2, 4 or 8 Mbit/s. */
enum { SLOWEST_BYTES_PER_S = 125000, SPEEDS = 4 };

struct machine {
    uint64_t next_ns; /* it has nothing to do before */
    bool is_up;
    bool is_off;                                  /* it has no power until `next_ns` */
    uint64_t cut_until_ns[ESI_SIM_MACHINES_MOST]; /* from this machine to another */
    uint64_t slow_until_ns[ESI_SIM_MACHINES_MOST], bytes_per_s[ESI_SIM_MACHINES_MOST];
    uint64_t box_used;
};

struct shared {
    _Atomic uint32_t turn; /* the machine that runs; a futex */
    uint64_t now_ns, numbers;
    struct esi_random random;
    int count;
    size_t size;
    struct machine machines[ESI_SIM_MACHINES_MOST];
};

static struct shared *cluster;
static int self = -1;

static char *box_of(int machine)
{
    return (char *)cluster + cluster->size + (uint64_t)machine * BOX_BYTES;
}

/* ---------------------------------------------------------------- the shared memory */

static size_t whole_pages(size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    return (size + page - 1) / page * page;
}

void *esi_sim_cluster_open(int machines, uint64_t seed, size_t size)
{
    size_t before = whole_pages(sizeof *cluster), own = before + whole_pages(size);
    void *memory = mmap(NULL, own + (size_t)machines * BOX_BYTES, PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED)
        return NULL;
    cluster = memory;
    cluster->count = machines;
    cluster->size = own;
    cluster->now_ns = ESI_SIM_CLUSTER_START_NS;
    cluster->turn = UINT32_MAX;
    esi_random_seed(&cluster->random, seed ^ UINT64_C(0x636c757374657231));
    for (int i = 0; i < machines; i++)
        cluster->machines[i] = (struct machine){.next_ns = cluster->now_ns, .is_up = true};
    return (char *)memory + before;
}

void esi_sim_cluster_close(void)
{
    /* its size is that of the mapping */
    (void)munmap(cluster, cluster->size + (size_t)cluster->count * BOX_BYTES);
    cluster = NULL;
    self = -1;
}

struct esi_sim_far_hooks esi_sim_far_hooks;

int esi_sim_machine(void)
{
    return self;
}

int esi_sim_machines(void)
{
    return cluster ? cluster->count : 0;
}

uint64_t esi_sim_cluster_number(void)
{
    return ++cluster->numbers;
}

/* ---------------------------------------------------------------- the turn */

/* Returns the machine with the earliest event, one at random if there are several; -1: all are down. */
static int earliest(void)
{
    int found = -1;
    uint64_t equal = 0;
    for (int i = 0; i < cluster->count; i++) {
        const struct machine *m = &cluster->machines[i];
        if (!m->is_up || (found >= 0 && m->next_ns > cluster->machines[found].next_ns))
            continue;
        if (found < 0 || m->next_ns < cluster->machines[found].next_ns)
            equal = 0;
        if (equal++ == 0 || esi_random_below(&cluster->random, equal) == 0)
            found = i;
    }
    return found;
}

static void give_turn(int machine)
{
    (void)fflush(stdout); /* only keeps the lines of all machines in order */
    /* release: pairs with the acquire in await_turn(); all that this machine wrote is there. */
    atomic_store_explicit(&cluster->turn, (uint32_t)machine, memory_order_release);
    /* wakes nobody if that machine has not slept yet */
    (void)syscall(SYS_futex, &cluster->turn, FUTEX_WAKE_BITSET, 1, NULL, NULL, 1U << machine);
}

static void await_turn(void)
{
    uint32_t turn;
    while ((turn = atomic_load_explicit(&cluster->turn, memory_order_acquire)) != (uint32_t)self)
        /* returns at once if the turn has changed */
        (void)syscall(SYS_futex, &cluster->turn, FUTEX_WAIT_BITSET, turn, NULL, NULL, 1U << self);
}

void esi_sim_cluster_start(void)
{
    give_turn(earliest());
}

void esi_sim_cluster_leave(void)
{
    cluster->machines[self].is_up = false;
    int next = earliest();
    if (next >= 0)
        give_turn(next);
}

/* ---------------------------------------------------------------- letters */

/* A letter on its way, in the world of its receiver. */
struct delivery {
    struct esi_sim_event event;
    struct esi_sim_letter letter;
};

static void delivery_arrives(struct esi_sim_event *event, bool is_over)
{
    struct delivery *d = ESI_CONTAINER_OF(event, struct delivery, event);
    if (!is_over)
        esi_sim_far_hooks.letter_arrives(&d->letter);
    esi_free(d);
}

static size_t letter_bytes(uint32_t size)
{
    return (sizeof(struct esi_sim_letter) + size + 7) & ~(size_t)7;
}

/* Takes the letters out of this machine's box. */
static void open_box(void)
{
    struct machine *me = &cluster->machines[self];
    for (uint64_t at = 0; at < me->box_used;) {
        const struct esi_sim_letter *letter = (const void *)(box_of(self) + at);
        size_t size = sizeof *letter + letter->size;
        struct delivery *d = esi_alloc(sizeof *d + letter->size);
        esi_assert(d != NULL); /* a lost letter would be a fault that no plan has */
        memcpy(&d->letter, letter, size);
        esi_sim_at(&d->event, letter->at_ns, delivery_arrives);
        at += letter_bytes(letter->size);
    }
    me->box_used = 0;
}

/* Returns the time of the first retransmission from `repaired_ns` on. Each pause is twice the one before. */
static uint64_t retransmission_ns(uint64_t sent_ns, uint64_t repaired_ns)
{
    uint64_t pause_ms = RETRANSMIT_MS + esi_random_below(&cluster->random, RETRANSMIT_MS / 10);
    while (sent_ns < repaired_ns) {
        sent_ns += pause_ms * ESI_NS_PER_MS;
        pause_ms = 2 * pause_ms < RETRANSMIT_MAX_MS ? 2 * pause_ms : RETRANSMIT_MAX_MS;
    }
    return sent_ns;
}

uint64_t esi_sim_post(int machine, const struct esi_sim_letter *head, const void *bytes, uint64_t after_ns,
                      bool is_lost_in_cut)
{
    struct machine *to = &cluster->machines[machine];
    const struct machine *me = &cluster->machines[self];
    uint64_t at = esi_clock_now_ns(), cut = me->cut_until_ns[machine];
    if (cut > at && is_lost_in_cut)
        return cut;
    at = at > after_ns ? at : after_ns;
    if (cut > at)
        at = retransmission_ns(at, cut);
    if (me->slow_until_ns[machine] > at)
        at += (uint64_t)head->size * ESI_NS_PER_S / me->bytes_per_s[machine];
    esi_assert(to->box_used + letter_bytes(head->size) <= BOX_BYTES);
    struct esi_sim_letter *letter = (void *)(box_of(machine) + to->box_used);
    *letter = *head;
    letter->at_ns = at;
    letter->from = (uint8_t)self;
    if (head->size > 0)
        memcpy(letter->bytes, bytes, head->size);
    to->box_used += letter_bytes(head->size);
    if (at < to->next_ns && !to->is_off)
        to->next_ns = at;
    return at;
}

/* ---------------------------------------------------------------- faults */

void esi_sim_link_cut(int from, int to, uint64_t until_ns)
{
    cluster->machines[from].cut_until_ns[to] = until_ns;
}

uint64_t esi_sim_link_repaired_ns(int from, int to)
{
    return cluster->machines[from].cut_until_ns[to];
}

void esi_sim_link_throttle(int from, int to, uint64_t bytes_per_s, uint64_t until_ns)
{
    esi_assert(bytes_per_s > 0);
    cluster->machines[from].bytes_per_s[to] = bytes_per_s;
    cluster->machines[from].slow_until_ns[to] = until_ns;
}

/* The links from this machine become slow. */
static void throttle_network(void)
{
    const uint64_t seconds = 1 + esi_random_below(&cluster->random, CUT_MOST_S);
    const uint64_t bytes_per_s = (uint64_t)SLOWEST_BYTES_PER_S << esi_random_below(&cluster->random, SPEEDS);
    for (int to = 0; to < cluster->count; to++)
        esi_sim_link_throttle(self, to, bytes_per_s, cluster->now_ns + seconds * ESI_NS_PER_S);
}

/* The network between this machine and another one fails, in both directions or in one. */
static void cut_network(void)
{
    int other = (int)esi_random_below(&cluster->random, (uint64_t)cluster->count);
    uint64_t until = cluster->now_ns + (1 + esi_random_below(&cluster->random, CUT_MOST_S)) * ESI_NS_PER_S;
    if (other == self)
        return;
    esi_sim_link_cut(self, other, until);
    if (esi_random_below(&cluster->random, 4) != 0)
        esi_sim_link_cut(other, self, until);
}

/* This machine loses its power: its connections are not told. The OS process that started it starts it again.
 * */
static _Noreturn void lose_power(void)
{
    struct machine *me = &cluster->machines[self];
    me->next_ns = cluster->now_ns + (1 + esi_random_below(&cluster->random, DOWN_MOST_S)) * ESI_NS_PER_S;
    me->is_off = true;
    give_turn(earliest());
    _exit(ESI_SIM_RESTARTS);
}

/* ---------------------------------------------------------------- a machine's part */

void esi_sim_cluster_join(int machine)
{
    self = machine;
    await_turn();
    cluster->now_ns = cluster->machines[self].next_ns;
    cluster->machines[self].is_off = false;
    cluster->machines[self].box_used = 0; /* sent while it was down */
}

uint64_t esi_sim_cluster_now_ns(void)
{
    return cluster->now_ns;
}

uint64_t esi_sim_turn(uint64_t next_ns)
{
    if (!cluster)
        return next_ns;
    struct machine *me = &cluster->machines[self];
    if (esi_injections(ESI_INJECTION_PARTITION))
        cut_network();
    if (esi_injections(ESI_INJECTION_DELAY))
        throttle_network();
    if (self > 0 && esi_injections(ESI_INJECTION_POWER))
        lose_power();
    me->next_ns = next_ns;
    int next = earliest();
    if (cluster->machines[next].next_ns == ESI_NO_DEADLINE)
        return ESI_NO_DEADLINE; /* all machines wait for ever: this one says so */
    if (next != self) {
        give_turn(next);
        await_turn();
        open_box();
    }
    if (me->next_ns != ESI_NO_DEADLINE) /* the last machine that had something to do may have left */
        cluster->now_ns = me->next_ns;
    return me->next_ns;
}
