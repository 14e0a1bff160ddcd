/* engset/service.h - a child or an application that runs on one node of several, and survives that node.
 *
 *     ES_SERVICE(shop, ES_START(store_server, .name = "store"), .lease_ms = 2000,
 *                .nodes = ES_NODES("a@host1", "b@host2", "c@host3"));
 *     ES_SUPERVISOR(root, ES_CHILDREN({.id = "shop", ES_START(shop)}));       // on each node, without .name
 *
 *     es_term reply = es_call(ES_SERVICE_NAME("shop"), request, 10000);
 *
 * The service's process runs on each listed node, and votes. One node, the *holder*, has a lease that a
 * majority renews, and runs the *copy*: the child or application, with all processes that it spawns. Without
 * a renewal the holder stops its copy after 3/4 of the lease, and kills it at the end. The next holder waits
 * for 1.5 leases, and so does a node before its first vote. When a node that is earlier in the list returns,
 * the service moves there, and the copy can hand over its state. After each failed move the holder waits
 * longer before the next one. The service also moves when its process is stopped: by its supervisor, by
 * SIGTERM or by `engset upgrade --restart`. By default its supervisor waits for that.
 *
 * With .nodes = ES_ELASTIC there is no list. Each node that starts the service is a *member*, and the lease
 * is a row in PostgreSQL. The copy stays where it runs until that node is drained, stops or fails. See
 * docs/clusters/services.md.
 *
 * If the copy exits by itself or cannot start, the service's process releases the lease and exits with that
 * reason. To restart a server in place, make a supervisor the copy. A node that was paused may run its copy
 * briefly at the same time as the next holder: see es_service_number() and docs/clusters/services.md.
 *
 * Source: OTP's distributed applications; leases (Gray and Cheriton, 1989). C only. */
#ifndef ENGSET_SERVICE_H
#define ENGSET_SERVICE_H

#include <engset/supervisor.h>

ES_BEGIN_DECLS

/* Describes a service. A field that is 0 has its default. If a field or a setting is invalid, the start fails
 * with {bad_service, Text}. */
typedef struct es_service_spec {
    const es_behaviour *behaviour; /* the copy: a server, a supervisor or another behaviour */
    const char *name;              /* the local name under which it is registered */
    const char *args;              /* a term as text, for its init; NULL: [] */
    /* Instead of these three: the name of an application. The applications that it needs must already be
     * running. */
    const char *application;
    /* The local name of the process that clients call. It gets the service's name, an atom, as its global
     * name. NULL: the process of .behaviour, or the group leader of .application. */
    const char *published;
    /* ES_NODES(): at most 15, the preferred one first. All must have the same list and the same .lease_ms.
     * Without nodes the copy runs here, from the start of the service on, without a lease or a global name.
     * Also ES_ELASTIC or ES_ELASTIC_CLIENT. */
    const char *const *nodes;
    int64_t lease_ms; /* 100 to 3,600,000; 0: 5,000 */
    /* A directory for the file SERVICE.number, which no other node uses. The fencing tokens then increase
     * regardless of the wall clocks. NULL: they increase across restarts if those clocks agree within a
     * lease. */
    const char *number_folder;
    /* The name of an application whose settings `nodes` (a list of atoms, `elastic` or `elastic_client`),
     * `lease_ms`, `number_folder` and `database` (binaries) replace these fields, if they are set. They are
     * read when the service's process starts. Without `nodes` or .nodes it does not start on a node that has
     * a name, or if `database` is PostgreSQL: set `nodes` to [] if there is only one node. */
    const char *settings;
    int64_t shutdown_ms;  /* how long the copy has to stop, while the lease lasts; 0: 4,000 */
    int64_t hand_over_ms; /* how long its state may take to reach the next holder; 0: 5,000 */
    /* A copy that has not started within this time is killed, and exits with `timeout`. 0: no limit. */
    int64_t start_timeout_ms;
    /* The interval at which the service checks whether the published process, a behaviour, responds. If it
     * does not respond within the same time, the copy is killed, and exits with `killed`. With .application
     * it needs .published. 0: no check. */
    int64_t heartbeat_ms;
    bool esi_unused;
    /* Only an elastic member uses these two: a libpq URI, "postgresql://...", and a custom store
     * (engset/store.h), which gets .database as its address. */
    const char *database;
    const struct es_store *store;
    ESI_RESERVED(112);
} es_service_spec;

/* The function that a service's process runs. Process only. */
ES_API ES_NORETURN void esi_service_main(const es_behaviour *service, es_term args);

/* ------------------------ for clients */

/* The name of the published process of `service`, a string, wherever it runs: for es_call(), es_ask(),
 * es_cast(), es_send() and similar functions, also in a thread. A call waits for a holder within its timeout,
 * and is repeated only if it was certainly not delivered. es_try_call() returns
 *   ES_EBUSY                 not done: there was no holder in time. es_last_detail() returns the cause, and
 *                            es_call() exits with {not_done, Text}
 *   ES_ETIMEOUT, ES_ECLOSED  unknown: the copy may have handled the request
 *   ES_EINVAL                this node knows no such service */
#define ES_SERVICE_NAME(service) ESI_TEMPORARY(ESI_LEND(ES_TUPLE(es_am_via, service)))

/* Return the published process, and its node. A listed node knows them from the holder; any other node looks
 * up the global name. ES_NO_PID, or an atom whose .w is 0: this node knows of no running copy.
 * Process only. */
ES_API es_pid es_service_whereis(const char *service);
ES_API es_atom es_service_node(const char *service);

/* Returns ES_OK if this node is ready for calls to `service`, an ES_SERVICE() or ES_ENTITIES(): for a
 * readiness probe. The node must have known a holder of each shard at some time. With a list, it is in
 * contact with a majority, and votes if it is listed. As an elastic member, it has a lease and reaches the
 * other holders. After it has lost its lease in an outage of the database, it also waits until the shards can
 * be claimed again. The failure of another member does not change that.
 *   ES_EBUSY    it is not ready, or cannot connect to its store: es_last_detail() returns the cause
 *   ES_ECLOSED  the service is not started on this node
 *
 * Waits only for the service's process of this node. Process only. */
ES_API ES_CHECKED es_err es_service_check(const char *service);

/* ------------------------ for the copy */

/* These functions call the service's process of this node. Process only.
 *   ES_ECLOSED  there is none, or this node does not hold the lease
 *   ES_ENOMEM */

/* Returns the fencing token of the copy that runs here. It is positive, and greater than that of each earlier
 * copy. Send it with each write to a shared resource, which must reject a token lower than one that it has
 * seen. */
ES_API int64_t es_service_number(const char *service);

/* Returns whether the copy is being stopped for a move: a preferred node takes the service back, this
 * node is drained, or the service stops here and another node can take over. */
ES_API bool es_service_is_moving(const char *service);

ES_API es_err esi_service_hand_over(const char *service, es_term state);
#ifndef __cplusplus
/* Leaves the term `state` for the next copy. Call it in a server's terminate, or in prep_stop. It also
 * returns ES_ECLOSED if the service is not moving. ES_EEXIST: this copy has already left a state. */
#define es_service_hand_over(service, state) esi_service_hand_over((service), esi_lend(ES_T(state)))
#endif

/* Writes the state that the immediately preceding copy has left to `*out`; the caller owns it until
 * es_drop(). ES_ENOTFOUND: there is none, as after the loss of a node, or it was already taken. If the copy
 * then fails in its init, the next one may get the same state, so do not reply to any client until init has
 * succeeded. */
ES_API ES_CHECKED es_err es_service_take_state(const char *service, es_term *out);

ES_END_DECLS

#ifndef __cplusplus
#include <engset/strict.h>

/* For .nodes: the names of the nodes, as strings. */
#define ES_NODES(...) ((const char *const[]){__VA_ARGS__, NULL})

/* For .nodes: this node is a member, which takes its leases from the database. */
#define ES_ELASTIC ES_NODES("elastic")

/* For .nodes: this node only calls the members. It needs no database, but a connection to one of them. */
#define ES_ELASTIC_CLIENT ES_NODES("elastic_client")

/* Defines `const es_behaviour service`. The other arguments are the fields of es_service_spec. Write it at
 * file scope. */
#define ES_SERVICE(service, ...)                                                      \
    static const es_service_spec service##_spec = {__VA_ARGS__};                      \
    static void service##_main(es_term args);                                         \
    const es_behaviour service = {#service, service##_main, 0, &service##_spec, {0}}; \
    ESI_PART_OF(service, ESI_PART_SERVICE)                                            \
    ESI_CLOSES(service)                                                               \
    static void service##_main(es_term args)                                          \
    {                                                                                 \
        esi_service_main(&service, args);                                             \
    }                                                                                 \
    _Static_assert(1, "")
#endif
#endif
