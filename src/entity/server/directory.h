/* entity/server/directory.h - the keys of one service that are in use on this node, and their requests.
 *
 * A request waits in the entry of its key, and the mailbox gets only a wake-up message. So requests survive their
 * entity, and one that is still in its entry was certainly not handled.
 *
 * I1  A key has at most one entry, and an entry at most one process. The host alone removes entries.
 * I2  A request leaves its entry once: the entity takes it, its caller withdraws it, or the host removes it.
 * I3  A shard that is not open gets no calls. Its other messages wait until it opens or has a holder.
 *
 * The lock of a shard guards the shard and its entries. It is taken in the runtime, with no other lock held. */
#ifndef ENTITY_SERVER_DIRECTORY_H
#define ENTITY_SERVER_DIRECTORY_H

#include <pthread.h>
#include "entity/key.h"
#include "entity/shard/record.h"
#include "proc/process/process.h"

enum { ESI_PEERS_MAX = 16 };

/* The payload of a request's block. The block's term is the message for the server. */
struct esi_entity_request {
    uint64_t caller, reference, deadline_ns; /* of a call; otherwise 0 */
};

struct esi_entry {
    struct esi_map_node by_key; /* {the key's hash, a serial number} */
    struct esi_list in_pending, requests;
    size_t backlog_bytes;
    int32_t shard, references;
    int64_t spare_wakes;        /* those of withdrawn requests */
    uint64_t pid;               /* of the process that is attached; 0: none */
    bool has_served;            /* that process has taken a request */
    _Atomic(bool) expects_wake; /* relaxed: a hint, which the entity reads without the lock */
    struct esi_message *key;    /* never changes */
    /* The host's own, without the lock. */
    struct esi_map_node by_pid;
    bool is_loading;
};

struct esi_directory_shard {
    pthread_mutex_t lock;
    struct esi_map entries;
    struct esi_list pending; /* the entries without a process */
    uint64_t host;           /* 0: none runs. It gets the shard's index when `pending` stops being empty */
    uint64_t serial;
    int64_t number; /* of the lease under which the shard is open; 0: it is not */
    size_t backlog_bytes;
};

/* The host of another node. */
struct esi_peer_host {
    es_atom node;
    es_pid pid, connection;
    es_pid stopped; /* it has answered each call that it has handled */
};

struct esi_directory {
    struct esi_directory *next;
    int32_t shard_count;
    _Atomic(bool) is_stopping;
    pthread_mutex_t peers_lock; /* guards `peers`; no other lock is held */
    struct esi_peer_host peers[ESI_PEERS_MAX];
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

static inline struct esi_entity_request *esi_request_of(struct esi_message *block)
{
    return (struct esi_entity_request *)block->words;
}

/* The wake-up message. As a call, it asks for the entity's pid. */
es_term esi_entity_wake(void);

/* ---- in the runtime, or between esi_outside_enter() and esi_outside_leave() ---- */

/* Finds or makes the directory, which stays until the node stops. NULL: no memory. */
struct esi_directory *esi_directory_open(struct esi_entities *service);

/* Queues a copy of `message`. `*server` is the entity's id, or the host's if no entity runs.
 *   ES_ENOTFOUND  send it to the shard's holder: `may_leave` is true, and no earlier message waits here
 *   ES_EBUSY      a call must wait: the shard is not open
 *   ES_ECLOSED    no host runs
 *   ES_EDEADLK    the entity calls itself
 *   ES_ELIMIT     the backlog is full
 *   ES_ENOMEM, ES_EINVAL */
es_err esi_directory_submit(const struct esi_entity_address *to, struct esi_entity_request request,
                            es_term message, bool may_leave, uint64_t *server);

/* Removes a call. False: it has left its entry. */
bool esi_directory_withdraw(const struct esi_entity_address *to, uint64_t reference);

/* Returns the id of the entity's process; 0: none. */
uint64_t esi_directory_whereis(const struct esi_entity_address *to);

/* Makes `pid` the process of the entry `id`, and returns a reference to it; NULL: it is gone. The process must send
 * itself `*wakes` wake-up messages. */
struct esi_entry *esi_entry_attach(struct esi_directory_shard *shard, struct esi_key id, uint64_t pid,
                                   int64_t *wakes);
void esi_entry_unref(struct esi_directory_shard *shard, struct esi_entry *entry);

/* Takes the oldest request; NULL: none. `self` serves it, if it is a call. */
struct esi_message *esi_entry_take(struct esi_directory_shard *shard, struct esi_entry *entry,
                                   struct esi_process *self);

/* ---- for the host, with the lock held ---- */

/* Takes the oldest request; NULL: none. */
struct esi_message *esi_entry_pop(struct esi_directory_shard *shard, struct esi_entry *entry);

/* Fails the calls with {Outcome, Text, Reference}: see route.h. */
void esi_entry_refuse_calls(struct esi_directory_shard *shard, struct esi_entry *entry,
                            struct esi_process *self, es_atom outcome, const char *text);

/* Removes an entry that has no calls. Returns the number of messages that it drops. */
int64_t esi_entry_remove(struct esi_directory_shard *shard, struct esi_entry *entry);

#endif
