/* auction_node.c - the module that test_auctions.py runs on each node: the entities of examples/auction, and bidders. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>
#include "auctions.h"

ES_ATOMS(tick, open_all, check);

enum { INTERVAL_MS = 20, TIMEOUT_MS = 3000, OPENERS = 50, NEAR_AUCTIONS = 60 };

/* The file `history`. It begins as Shared of cluster.py. */
struct shared {
    _Atomic(uint32_t) callers; /* a bit for each node that bids, from the node `a` on */
    uint32_t unused[4];
    _Atomic(int64_t) first_ms, span_ms; /* the deadlines are spread evenly over this time */
    _Atomic(int64_t) next_key;
    struct market market;
};

#define NODES ES_NODES("a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1")
ES_ENTITIES(auctions, .server = &auction_server, .stored_version = 1, .settings = "app", .idle_ms = 2000,
            .nodes = NODES);
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .settings = "app", .idle_ms = 2000,
            .nodes = NODES);

/* Bids for an auction whose deadline is near, or has just passed. */
static void bidder(struct shared *shared)
{
    const int64_t due = (es_wall_ms() - shared->first_ms) * shared->market.count / shared->span_ms;
    const int64_t key = due - NEAR_AUCTIONS / 4 + (int64_t)(es_random() % NEAR_AUCTIONS);
    market_bid(&shared->market, llabs(key) % shared->market.count, TIMEOUT_MS);
}

/* Opens auctions, and gives each a first bid, unless the deadline comes first. */
static void opener(struct shared *shared)
{
    enum { OPEN_MIN_MS = 2000, PAUSE_MS = 500, TRIES = 20, PATIENCE_MS = 60000 };
    for (int64_t key = shared->next_key++; key < shared->market.count; key = shared->next_key++) {
        const struct lot *lot = &shared->market.lots[key];
        for (int tries = 0; !lot->deadline_ms; tries++) {
            if (tries == TRIES)
                es_exit(ES_TUPLE(open_all, key));
            const int64_t planned_ms = shared->first_ms + key * shared->span_ms / shared->market.count;
            const int64_t earliest_ms = es_wall_ms() + OPEN_MIN_MS;
            market_sell(&shared->market, key, planned_ms > earliest_ms ? planned_ms : earliest_ms,
                        PATIENCE_MS);
            if (!lot->deadline_ms)
                es_sleep(PAUSE_MS);
        }
        while (!lot->accepted && es_wall_ms() < lot->deadline_ms)
            market_bid(&shared->market, key, PATIENCE_MS);
    }
}

struct driver {
    struct shared *shared;
};

static es_answer driver_init(struct driver *self, es_term args)
{
    (void)args;
    const int fd = open("history", O_RDWR | O_CLOEXEC);
    if (fd < 0 || ftruncate(fd, sizeof *self->shared) != 0)
        abort();
    self->shared = mmap(NULL, sizeof *self->shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (self->shared == MAP_FAILED)
        abort();
    close(fd);
    es_send(es_self(), tick);
    return es_ok();
}

static es_answer driver_info(struct driver *self, es_term message)
{
    const int node = es_atom_text(es_node_name())[0] - 'a';
    (void)message;
    if (self->shared->callers >> node & 1)
        es_spawn(bidder, self->shared);
    es_send_after(INTERVAL_MS, es_self(), tick);
    return es_ok();
}

static es_answer driver_call(struct driver *self, es_term request, es_from from)
{
    struct market *market = &self->shared->market;
    int64_t delay_ms, span_ms;
    uint32_t count;
    (void)from;
    if (es_is(request, check))
        return es_reply(ES_TUPLE(market_check(market), +market->accepted, +market->late));
    if (!es_match(request, ES_TUPLE(open_all, &count, &delay_ms, &span_ms)))
        return es_unknown(request);
    market->count = count;
    self->shared->first_ms = es_wall_ms() + delay_ms;
    self->shared->span_ms = span_ms;
    es_par {
        for (int i = 0; i < OPENERS; i++)
            es_branch(opener, self->shared);
    }
    return es_reply(ok);
}
ES_SERVER(driver_server, struct driver, .init = driver_init, .info = driver_info, .call = driver_call);

ES_SUPERVISOR(root,
              ES_CHILDREN({.id = "accounts", ES_START(accounts)}, {.id = "auctions", ES_START(auctions)},
                          {.id = "driver", ES_START(driver_server, .name = "driver")}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
