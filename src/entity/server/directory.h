/* entity/server/directory.h - the keys of one service that are in use on this node, and their requests.
 *
 * A request waits in the entry of its key, and the mailbox gets only a wake-up message. So requests survive their
 * entity, and one that is still in its entry was certainly not handled.
 *
 * I1  A key has at most one entry, and an entry at most one process. The shard host alone removes entries.
 * I2  A request leaves its entry once: the entity takes it, its caller withdraws it, or the shard host removes it.
 * I3  A shard that is not open gets no calls. Its other messages wait until it opens or has a holder.
 * I4  A call that was not withdrawn is in its entry exactly if its serial number is above `calls_left_until`.
 *
 * The lock of a shard guards the shard and its entries. It is taken in the runtime, with no other lock held. */
#ifndef ENTITY_SERVER_DIRECTORY_H
#define ENTITY_SERVER_DIRECTORY_H

#include <pthread.h>
#include "entity/key.h"
#include "entity/server/idle.h"
#include "entity/server/store_wait.h"
#include "entity/shard/record.h"
#include "proc/call/timeout.h"
#include "proc/process/process.h"

enum { ESI_PEERS_MAX = 2 * ESI_HOLDERS_MAX }; /* all members, and as many that have just left */

/* The payload of a request's block. The block's term is the message for the server. The order of the
 * fields is that of esi_call_refuse_without_memory(). */
struct esi_entity_request {
    uint64_t caller, reference, deadline_ns; /* of a call; otherwise 0 */
};

struct esi_entry {
    struct esi_map_node by_key; /* {the key's hash, a serial number} */
    struct esi_list in_pending, requests;
    size_t backlog_bytes;
    uint64_t calls_left_until; /* a serial number: I4 */
    int32_t shard, references;
    int64_t spare_wakes;        /* those of withdrawn requests */
    uint64_t pid;               /* of the process that is attached; 0: none */
    bool has_served;            /* that process has taken a request */
    _Atomic(bool) expects_wake; /* relaxed: a hint, which the entity reads without the lock */
    /* The process may have signalled others before its first request. The shard host reads it after the process's end. */
    _Atomic(bool) start_has_signalled;
    struct esi_store_wait store_wait;
    struct esi_message *key; /* never changes */
    /* The shard host's own, without the lock. */
    struct esi_map_node by_pid;
    bool is_loading;
};

/* A shard host in the queue of hosting.h. */
struct esi_permit_waiter {
    struct esi_permit_waiter *next;
    uint64_t pid;
};

/* Where the calls for a shard of another node go: route.c. */
struct esi_shard_route {
    es_atom node;
    es_pid host, connection; /* as in `peers` of the directory at `peers_version` */
    uint64_t peers_version;
    es_pid shard_host;     /* ES_NO_PID: it is not known */
    uint64_t queued_count; /* `host` has queued those of the first so many of `sent_count` that went to it */
    bool has_asked;        /* for `shard_host` */
};

struct esi_directory_shard {
    pthread_mutex_t lock;
    struct esi_map entries;
    struct esi_list pending; /* the entries without a process */
    uint64_t host; /* the shard host; 0: none runs. It gets `start` when `pending` stops being empty */
    uint64_t serial;
    int64_t number; /* of the lease under which the shard is open; 0: it is not */
    size_t backlog_bytes;
    _Atomic(bool)
        *has_progress; /* an entity sets it when it takes a request, or ends; NULL: there is no need */
    struct esi_shard_route route;
    /* Without the lock. */
    _Atomic(uint64_t) sent_count; /* of messages to the hosts of other nodes; it rises after the send */
    struct esi_permit_waiter waiter;
};

enum { ESI_LOADING_MAX = 1024 }; /* each has a stack */

enum esi_kill_cause {
    ESI_NOT_KILLED,
    ESI_KILLED_AT_LEASE_END,
    ESI_KILLED_WITHOUT_PROGRESS,
    ESI_KILLED_WITH_HOST,
    ESI_KILL_CAUSES,
};

/* See hosting.h and relays.h. */
struct esi_hosting {
    _Atomic(uint64_t) host;             /* written with the lock held */
    _Atomic(uint32_t) leaving_creation; /* of the node, when it last began to give up its name; 0: never */
    _Atomic(bool) has_lost_relay, has_progress;
    _Atomic(int64_t) killing_count; /* of the shards that wait for entities that they have killed */
    _Atomic(int64_t) killed_counts[ESI_KILL_CAUSES]; /* that are not yet in the log, as the next two */
    _Atomic(int64_t) dropped_count, unlogged_count;
    _Atomic(uint64_t) next_log_ns;
    /* Each start or call writes one of these. The fields around them keep them from those that each one reads. */
    _Atomic(int64_t) load_demand, relay_count;
    pthread_mutex_t lock; /* guards the rest */
    int64_t member_count, spare_permits;
    struct esi_permit_waiter *first_waiter, *last_waiter;
};

/* The host of another node. */
struct esi_peer_host {
    es_atom node;
    es_pid pid, connection;
    es_pid stopped; /* it has answered each call that it has handled */
    uint64_t last_use;
};

struct esi_directory {
    struct esi_directory *next;
    int32_t shard_count;
    _Atomic(bool) is_stopping;
    pthread_mutex_t peers_lock;      /* guards `peers` and `peer_uses`; no other lock is held */
    _Atomic(uint64_t) peers_version; /* rises, with that lock held, when a `pid` is set */
    uint64_t peer_uses;
    struct esi_peer_host peers[ESI_PEERS_MAX];
    struct esi_idle_queue idle;
    struct esi_hosting hosting;
    struct esi_directory_shard shards[];
};

/* A checked name of an entity. */
struct esi_entity_address {
    struct esi_entities *service;
    struct esi_directory *directory;
    es_term key;
    uint64_t hash;
    int32_t shard;
};

/* Where a request was queued. */
struct esi_entity_receipt {
    uint64_t server;           /* the entity's id, or the shard host's if no entity runs */
    struct esi_message *block; /* valid only while I4 says so */
    uint64_t serial;
    int64_t store_total_ns; /* of the entry at that time: store_wait.h */
};

static inline struct esi_entity_request *esi_request_of(struct esi_message *block)
{
    return (struct esi_entity_request *)block->words;
}

#define ESI_MAP_EACH(node, map) \
    for (struct esi_map_node *node = esi_map_first(map); node; node = esi_map_next_after(map, node->key))

/* Returns the shard host; ES_NO_PID: none runs. Any thread, outside the runtime. */
es_pid esi_directory_shard_host(struct esi_directory *directory, int32_t shard);

/* The wake-up message. As a call, it asks for the entity's pid. */
es_term esi_entity_wake(void);

/* The first element of an internal call, {Label, From, Request}: see internal.h. */
es_term esi_entity_internal_label(void);

/* ---- in the runtime, or between esi_outside_enter() and esi_outside_leave() ---- */

/* Finds or makes the directory, which stays until the node stops. NULL: no memory. */
struct esi_directory *esi_directory_open(struct esi_entities *service);

/* Queues a copy of `message`.
 *   ES_ENOTFOUND  send it to the shard's holder: `may_leave` is true, and no earlier message waits here
 *   ES_EBUSY      a call must wait: the shard is not open
 *   ES_ECLOSED    no host runs
 *   ES_EDEADLK    the entity calls itself
 *   ES_ELIMIT     the backlog is full
 *   ES_ENOMEM, ES_EINVAL */
es_err esi_directory_submit(const struct esi_entity_address *to, struct esi_entity_request request,
                            es_term message, bool may_leave, struct esi_entity_receipt *out);

/* Removes a call, at most once. False: it has left its entry. */
bool esi_directory_withdraw(const struct esi_entity_address *to, const struct esi_entity_receipt *call);

/* Returns the id of the entity's process; 0: none. */
uint64_t esi_directory_whereis(const struct esi_entity_address *to);

/* As esi_directory_whereis(), but returns 0 instead of waiting for the lock. Any thread, under any lock. */
uint64_t esi_directory_try_whereis(const struct esi_entity_address *to);

/* Describes the timeout of a call that began at `since_ns`. `store_total_ns` is from its receipt, or unknown. */
struct esi_timeout esi_directory_describe_timeout(const struct esi_entity_address *to, int64_t since_ns,
                                                  int64_t store_total_ns);

/* Makes `pid` the process of the entry `id`, and returns a reference to it; NULL: it is gone. The process must send
 * itself `*wakes` wake-up messages. */
struct esi_entry *esi_entry_attach(struct esi_directory_shard *shard, struct esi_key id, uint64_t pid,
                                   int64_t *wakes);
void esi_entry_unref(struct esi_directory_shard *shard, struct esi_entry *entry);

/* Chooses by a request's message. It runs with the lock held. */
struct esi_request_filter {
    bool (*accepts)(es_term message, void *context);
    void *context;
};

/* Takes the oldest request; NULL: there is none, `filter` does not accept it, or its serial number is above
 * `last_serial`. `filter` may be NULL. `self` serves the request, if it is a call. */
struct esi_message *esi_entry_take(struct esi_directory_shard *shard, struct esi_entry *entry,
                                   struct esi_process *self, const struct esi_request_filter *filter,
                                   uint64_t last_serial);

/* The serial numbers of the requests that wait in an entry; 0: none waits. */
struct esi_serials {
    uint64_t oldest, newest;
};

struct esi_serials esi_entry_serials(struct esi_directory_shard *shard, struct esi_entry *entry);

/* The start of the entry's process has succeeded, although it has taken no request. */
void esi_entry_note_served(struct esi_directory_shard *shard, struct esi_entry *entry);

/* ---- for the shard host, with the lock held ---- */

/* Takes the oldest request; NULL: none. */
struct esi_message *esi_entry_pop(struct esi_directory_shard *shard, struct esi_entry *entry);

/* Fails the calls with {Outcome, Text, Reference}: see route.h. */
void esi_entry_refuse_calls(struct esi_directory_shard *shard, struct esi_entry *entry,
                            struct esi_process *self, es_atom outcome, const char *text);

/* Removes an entry that has no calls. Returns the number of messages that it drops. */
int64_t esi_entry_remove(struct esi_directory_shard *shard, struct esi_entry *entry);

#endif
