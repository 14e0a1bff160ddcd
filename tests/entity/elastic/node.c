/* node.c - the module of test_nodes.py: lists, accounts that pay each other, a service, and their clients. It
 * also builds with the last release. */
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#include "../history/bank.h"
#include "../history/lists.h"

ES_ATOMS(tick, check, read_all, pending, sum);

/* Half of the calls go to a few keys, so that calls of one entity overlap. */
enum { INTERVAL_MS = 50, KEYS = 200, HOT_KEYS = 20, ACCOUNTS = 40, PAY_ONE_IN = 8 };

/* The file `history`. test_nodes.py has the fields before the history too. */
struct shared {
    _Atomic(uint32_t) callers; /* a bit for each node that calls, from the node `a` on */
    _Atomic(uint32_t) timeout_ms;
    _Atomic(uint32_t) outcomes[OUTCOMES];
    _Atomic(uint32_t) pays, paid_count;
    _Atomic(uint32_t) overlaps; /* a copy of the service has run after the start of a later one */
    _Atomic(uint32_t) copies, copy_node;
    struct history history;
};

static int bank_version(void)
{
    return 1;
}

static uint32_t node_letter(void)
{
    return (uint32_t)es_atom_text(es_node_name())[0];
}

static struct shared *shared_map(void)
{
    const int fd = open("history", O_RDWR | O_CLOEXEC);
    if (fd < 0 || ftruncate(fd, sizeof(struct shared)) != 0)
        abort();
    struct shared *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (shared == MAP_FAILED)
        abort();
    close(fd);
    return shared;
}

/* ---- the service ---- */

struct copy {
    struct shared *shared;
    uint32_t index;
};

static es_answer copy_init(struct copy *self, es_term args)
{
    (void)args;
    self->shared = shared_map();
    self->index = ++self->shared->copies;
    self->shared->copy_node = node_letter();
    es_send(es_self(), tick);
    return es_ok();
}

static es_answer copy_info(struct copy *self, es_term message)
{
    (void)message;
    if (self->shared->copies != self->index)
        self->shared->overlaps++;
    es_send_after(INTERVAL_MS, es_self(), tick);
    return es_ok();
}

/* ---- the clients ---- */

struct driver {
    struct shared *shared;
    int64_t pending;
};

static void client(struct shared *shared)
{
    if (shared->pays && es_random() % PAY_ONE_IN == 0) {
        const bool is_paid = bank_pay_at_random(ACCOUNTS, shared->timeout_ms);
        shared->paid_count += is_paid;
        return;
    }
    const uint32_t key = (uint32_t)(es_random() % (es_random() % 2 ? HOT_KEYS : KEYS));
    const enum outcome outcome = client_operate(&shared->history, key, es_random() % 2, shared->timeout_ms);
    shared->outcomes[outcome]++;
}

static es_answer driver_init(struct driver *self, es_term args)
{
    (void)args;
#ifdef WITH_OVERLAP
    es_global_allow_overlap(true);
#endif
    self->shared = shared_map();
    es_send(es_self(), tick);
    return es_ok();
}

static es_answer driver_info(struct driver *self, es_term message)
{
    es_ref monitor;
    if (!es_is(message, tick)) {
        self->pending--;
        return es_ok();
    }
    if (self->shared->callers >> (node_letter() - 'a') & 1) {
        es_spawn_monitor(&monitor, client, self->shared);
        self->pending++;
    }
    es_send_after(INTERVAL_MS, es_self(), tick);
    return es_ok();
}

static es_answer driver_call(struct driver *self, es_term request, es_from from)
{
    int64_t total = 0;
    (void)from;
    if (es_is(request, pending))
        return es_reply(self->pending);
    if (es_is(request, read_all) || es_is(request, check))
        return es_reply(client_read_all(KEYS, es_is(request, check) ? &self->shared->history : NULL));
    if (!es_is(request, sum))
        return es_unknown(request);
    if (bank_add_balances("left", &total) != ES_OK || bank_add_balances("right", &total) != ES_OK)
        return es_reply(es_am_error);
    return es_reply(total);
}

ES_SERVER(copy_server, struct copy, .init = copy_init, .info = copy_info);
ES_SERVER(list_server, list, .call = list_call, .state = ES_STATE(list));
ES_SERVER(driver_server, struct driver, .init = driver_init, .info = driver_info, .call = driver_call);
ES_SERVICE(single, ES_START(copy_server), .settings = "app");
ES_ENTITIES(lists, .server = &list_server, .stored_version = 1, .settings = "app", .idle_ms = 10000);
ES_ENTITIES(left, .server = &account_server, .stored_version = 1, .settings = "app", .shards = 8);
ES_ENTITIES(right, .server = &account_server, .stored_version = 1, .settings = "app", .shards = 8);

#ifdef WITH_BANK
#define MORE_CHILDREN {.id = "left", ES_START(left)}, {.id = "right", ES_START(right)},
#elif defined(WITH_SERVICE)
#define MORE_CHILDREN {.id = "single", ES_START(single)},
#else
#define MORE_CHILDREN
#endif
ES_SUPERVISOR(root, ES_CHILDREN({.id = "lists", ES_START(lists)},
                                MORE_CHILDREN{.id = "driver", ES_START(driver_server, .name = "driver")}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
