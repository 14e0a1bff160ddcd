/* engset/entity.h - a server for each key, on one node or several, with a state that survives them.
 *
 *     typedef struct { int64_t balance; } account;
 *     ES_STRUCT(account, balance);
 *     ES_SERVER(account_server, account, .call = account_call, .state = ES_STATE(account));
 *     ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .settings = "bank");
 *     ES_SUPERVISOR(root, ES_CHILDREN({.id = "accounts", ES_START(accounts)}));    // on each node
 *
 *     es_ask(ES_ENTITY("accounts", 4711), ES_TUPLE(deposit, 100), 5000, &balance);
 *
 * An entity is an ordinary server (engset/server.h). It starts when its key is called, and stops when it is
 * idle. Its init gets the key. Each key belongs to a shard, and one node at a time has the lease of a shard
 * (engset/service.h). Shards move when a node dies, returns or is drained.
 *
 * A stored state is loaded before init. A reply is sent only when the new state is durable. If the state has
 * not changed, it is sent only while the lease lasts. Other effects of a callback, such as a send, do not
 * wait. A callback that crashes stores nothing, and neither does terminate.
 *
 * Source: Orleans's grains; Akka's cluster sharding. See docs/how-to/entities.md. C only. */
#ifndef ENGSET_ENTITY_H
#define ENGSET_ENTITY_H

#include <engset/server.h>
#include <engset/service.h>
#include <engset/store.h>

ES_BEGIN_DECLS

/* Describes a service of entities. A field that is 0 has its default. If a field or a setting is invalid, the
 * start fails with {bad_service, Text}. */
typedef struct es_entities_spec {
    const es_behaviour *server; /* the ES_SERVER() that each entity runs */
    /* 1 or more: the fields of the server's .state are stored by their names, with this number. A field that
     * a row lacks is zero, and one that the struct lacks stays in the row. For a row with a lower number,
     * code_change runs before init: `old` is that number, and `extra` a map of all the row's fields. That is
     * the only conversion: a live upgrade that changes the number or the type restarts the entities.
     * 0: the state is not stored. */
    int32_t stored_version;
    int32_t shards; /* at most 1,024; 0: 64. The store records it, and it never changes */
    /* A URI of libpq, "postgresql://...", or the path of an SQLite file, which serves one node only.
     * NULL: the file SERVICE.db. A simulated world keeps the rows in its memory instead. */
    const char *database;
    const es_store *store;    /* a store of the program's own, which gets .database as its address */
    const char *const *nodes; /* ES_NODES(): at most 15, the same on all. NULL: this node alone */
    int64_t lease_ms;         /* 100 to 3,600,000; 0: 5,000 */
    /* The name of an application whose settings `nodes` (a list of atoms), `lease_ms` and `database` (a binary)
     * replace these fields, if they are set. They are read when the service starts. */
    const char *settings;
    int64_t idle_ms;         /* an entity stops when it is idle for this long; 0: 60,000; or ES_INFINITY */
    size_t stack_size_bytes; /* of each entity; 0: the node's default */
    ESI_RESERVED(128);
} es_entities_spec;

/* The function that the top process of such a service runs. Process only. */
ES_API ES_NORETURN void esi_entities_main(const es_behaviour *entities, es_term args);

ES_END_DECLS

#ifndef __cplusplus
#include <engset/strict.h>

/* The name of the entity `key` of `service`, a string. It is a term that is valid to the end of the block, and
 * is used as ES_SERVICE_NAME() is. A key is an integer of 64 bits, an atom, a binary, or a tuple or proper list
 * of keys. Its encoding has at most 1,024 bytes (docs/reference/stored-state.md). Another key is ES_EINVAL. */
#define ES_ENTITY(service, key) es_lend(ES_TUPLE(es_am_via, service, key))

/* Defines `const es_behaviour entities`, a child for a supervisor. The other arguments are the fields of
 * es_entities_spec. Write it at file scope. */
#define ES_ENTITIES(entities, ...)                                                    \
    static const es_entities_spec entities##_spec = {__VA_ARGS__};                    \
    static void entities##_main(es_term args);                                        \
    const es_behaviour entities = {                                                   \
        #entities, entities##_main, sizeof(es_entities_spec), &entities##_spec, {0}}; \
    ESI_PART_OF(entities, ESI_PART_SERVICE)                                           \
    ESI_CLOSES(entities)                                                              \
    static void entities##_main(es_term args)                                         \
    {                                                                                 \
        esi_entities_main(&entities, args);                                           \
    }                                                                                 \
    _Static_assert(1, "")
#endif
#endif
