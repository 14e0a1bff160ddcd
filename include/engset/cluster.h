/* engset/cluster.h - joins a cluster of Erlang nodes.
 *
 *     if (es_node_join("exchange@127.0.0.1", NULL) == ES_OK)
 *         es_send(ES_AT(logger, at_home), ES_TUPLE(started, es_self()));
 *
 * A node that has joined can be reached by Erlang, Elixir and Engset nodes with the same cookie, and reaches
 * them: es_send() takes pids of other nodes and ES_AT(name, node). The first message to a node connects to
 * it, and then to all nodes that it knows, unless one of the two is hidden. Names and groups of the whole
 * cluster are in engset/global.h. */
#ifndef ENGSET_CLUSTER_H
#define ENGSET_CLUSTER_H

#include <engset/base.h>
#include <engset/term.h>
#include <engset/call.h>
#include <engset/match.h>

ES_BEGIN_DECLS

/* How a node joins. A field that is 0 has its default. */
typedef struct es_join_options {
    /* The cookie file. NULL: .erlang.cookie in the home directory, or else in ~/.config/erlang
     * ($XDG_CONFIG_HOME/erlang); if neither exists, the first is created with a random cookie. */
    const char *cookie_file;
    const char *cookie;  /* the cookie itself, for tests: it is visible in the program */
    int port;            /* where this node listens; 0: any free port */
    int64_t ticktime_ms; /* a node that is silent for this time counts as down; 0: 60,000 */
    /* Lets this node listen at an address that other hosts can reach. Anyone who can read the traffic can
     * read the messages, and anyone who can change it controls this node. */
    bool insecure_cleartext;
    /* Other nodes do not show this one in nodes(), and connect to it only when they send it something. It has
     * no global names. */
    bool hidden;
    /* When a connection's send queue exceeds this size, the processes that send messages through it wait.
     * 0: 1,048,576. */
    int64_t busy_bytes;
    /* Other nodes can send messages, call servers, link and monitor, and nothing else. They get `notsup` for
     * each function or process that they try to start here. Their es_send_exit() and group_leader/2 have no
     * effect. Servers and supervisors reject the requests of OTP's modules sys and supervisor that would
     * change something. The node drops a request that names one of its own processes as the caller, and a
     * message {'EXIT', Pid, Reason}. */
    bool messages_only;
    /* The cluster has no port mapper: this node connects to all others at this port, and registers nowhere.
     * Set .port to the same number, or others cannot connect to this node. 0: the node asks the port mappers.
     * Source: erl -start_epmd false -erl_epmd_port N. */
    int peer_port;
    /* Where this node listens, if not at the addresses of the host in its name: behind NAT, or in a container
     * with published ports. A numeric address or a host name; "0.0.0.0": each IPv4 address; "::": each
     * address. Other nodes still connect to the host in the name. Source: the kernel parameter
     * inet_dist_use_interface. */
    const char *listen_address;
    /* For a short-lived program, such as a command: this node starts no epmd, and is not the port mapper of
     * its host. While none runs there, it can connect to other nodes, but they cannot connect to it. */
    bool never_mapper;
    /* The node rereads its cookie file every second, and before each handshake. After a change it uses both
     * cookies for incoming and outgoing connections for this time, and then drops the old one. Existing
     * connections stay open. At most a year. 0: ES_COOKIE_ROTATION_S in the environment, in seconds; without
     * that the file is read only once. See docs/clusters/cluster.md. */
    int64_t cookie_rotation_ms;
    /* With .insecure_cleartext, accepts a cookie that is easy to guess: one of fewer than 16 characters, or
     * one that Erlang has generated. For an Erlang cluster whose cookie you cannot change. */
    bool insecure_cookie;
    ESI_RESERVED(119);
} es_join_options;

/* Makes this node a member of a cluster, under the name "name@host", and waits until it can be reached.
 * `options` may be NULL. The node listens at each address of `host` that this machine has, at most 16;
 * without TLS and .insecure_cleartext only at the loopback addresses among them.
 *
 * If no port mapper runs on this machine, a node that other hosts can reach starts the program epmd, which
 * outlives it, as `erl` does. A loopback node is the port mapper itself. So is any other node if PATH has no
 * epmd, or ES_START_EPMD is 0 in the environment. With .peer_port or .never_mapper the node does neither.
 *
 * If ENGSET_NODE is set in the environment, the program joins before its first function runs. ENGSET_NODE is
 * the name, or `stdin`: then the first line of the standard input is "name@host cookie", and the program gets
 * SIGTERM when its standard input closes. This call waits for that join, and keeps its name and cookie. It
 * applies .messages_only, and logs each option that it does not apply. For .hidden or TLS, and if the node is
 * not a member, it joins again with all other options; if that fails, the node has left. Until this call the
 * node has none of the options.
 *
 *   ES_EINVAL   the name is malformed; `host` can be reached from other machines: see .insecure_cleartext;
 *               .port, .peer_port or ERL_EPMD_PORT in the environment is not a port; .listen_address is
 *               empty; .cookie_rotation_ms or ES_COOKIE_ROTATION_S is out of range; or .cookie_rotation_ms is
 *               set together with .cookie
 *   ES_ENOTFOUND  `host` or .listen_address has no address
 *   ES_EEXIST   the node has already joined
 *   ES_ETAKEN   another node has the name
 *   ES_EAUTH    the cookie file is not safe; or the cookie is easy to guess, and other machines could reach
 *               this node without TLS: see .insecure_cookie
 *   ES_ECLOSED  no node runs
 *   ES_EOS, ES_ETIMEOUT, ES_ENOMEM
 *
 * es_last_detail() returns the cause. Any thread. Source: net_kernel:start/2. */
ES_API es_err es_node_join(const char *name, const es_join_options *options);

/* How libengset-tls encrypts the connections of a node: src/cluster/security/encryption.h. */
typedef const struct esi_encryption *esi_encrypt;

/* For es_tls_node_join() (engset/tls.h). */
ES_API es_err esi_join_encrypted(const char *name, const es_join_options *options, esi_encrypt encrypt);

/* Returns the name of this node: nonode@nohost before es_node_join(). Any thread. Source: erlang:node/0. */
ES_API es_atom es_node_name(void);

/* Writes the names of the connected nodes to `out`, at most `most`, and returns how many there are.
 * es_nodes() lists the visible ones, es_hidden_nodes() those where either side is hidden. Any thread. Source:
 * erlang:nodes/0, nodes(hidden). */
ES_API size_t es_nodes(es_atom *out, size_t most);
ES_API size_t es_hidden_nodes(es_atom *out, size_t most);

/* Where es_discover() finds the names of nodes. A field that is 0 is not used. */
typedef struct es_discovery {
    const char *const *nodes; /* names; ends with NULL */
    const char *file;         /* a file with one name per line; `#` begins a comment */
    /* "name@host": each address of `host` is the node name@ADDRESS, as for a headless service of Kubernetes.
     * If `host` has both families, the IPv4 addresses are used; the IPv6 ones if this node has one in its
     * name. "name@_service._tcp.domain": each SRV record is the node name@TARGET. The record's port is used
     * if no port mapper knows that node. The search list of resolv.conf applies to both forms. */
    const char *dns;
    int64_t interval_ms;   /* between two polls of the file and the name server; 0: 5,000 */
    int64_t pause_most_ms; /* see es_discover(); 0: 60,000 */
    ESI_RESERVED(64);
} es_discovery;

/* Keeps this node connected to the nodes that `where` names, as they start and stop. A node that cannot be
 * reached is retried after 1 s, then after 2, 4 ... up to .pause_most_ms, minus a random jitter. A connection
 * to a node that is no longer named stays open. A second call replaces the first; NULL stops the discovery,
 * as does es_node_leave(). At most 256 connection attempts run at a time. The strings are lent for the call.
 *   ES_EINVAL  no field is set, or a name does not have the form name@host
 *   ES_ECLOSED this node has not joined a cluster
 *   ES_ENOMEM
 *
 * Process only. Source: Elixir's libcluster. */
ES_API es_err es_discover(const es_discovery *where);

/* Leaves the cluster: rejects new connections, writes pending messages for at most `timeout_ms`, and closes
 * the connections. Links and monitors to other nodes get `noconnection`. Afterwards the node can join again.
 * Returns ES_OK even if it had not joined. ES_ETIMEOUT: a connection was aborted. A node that stops does this
 * by itself, after the program's processes have exited. Any thread. Source: net_kernel:stop/0. */
ES_API es_err es_node_leave(int64_t timeout_ms);

/* Reports that the program is ready, or that it is stopping: to systemd (NOTIFY_SOCKET, a unit with
 * Type=notify), and to a Kubernetes probe through the file ENGSET_READY_FILE. Without these variables it has
 * no effect. ES_EOS: es_last_detail() names what failed. Any thread. Source: sd_notify(3). */
ES_API es_err es_ready(bool is_ready);

/* Sends the caller the message {nodedown, Node} when the connection to `node` is lost, or cannot be
 * established. Each call with `is_on` adds one such monitor, and each call without it removes one. Connects
 * to the node. ES_ENOMEM. Process only. Source: erlang:monitor_node/2. */
ES_API es_err es_monitor_node(es_atom node, bool is_on);

/* Sends the caller {nodeup, Node} when a visible node connects, before any message from that node, and
 * {nodedown, Node} when it disconnects. A second call with the same `is_on` has no effect. ES_ENOMEM.
 * Process only. Source: net_kernel:monitor_nodes/1. */
ES_API es_err es_monitor_nodes(bool is_on);

/* Closes the connection to `node`, after the pending messages are written. Links and monitors get
 * `noconnection` on both sides. The call does not wait for that. The next message after such a notification,
 * or after `nodedown`, connects again. Returns ES_OK even if there is no connection. ES_ENOMEM. Any thread.
 * Source: erlang:disconnect_node/1. */
ES_API es_err es_disconnect_node(es_atom node);

/* Admits a node that was rejected for creating too many atoms here; atoms are never freed. One node may
 * create 100,000 over all its connections, and all nodes together half of this node's limit. Any thread. An
 * operator does the same with `engset admit`. */
ES_API void es_admit_node(es_atom node);

/* ------------------------ functions for other nodes */

/* A function that other nodes may call. */
struct esi_exported {
    const char *module, *function;
    int arity;
    es_term (*run)(es_term arguments);
    struct esi_exported *next;
    ESI_RESERVED(32);
};
ES_API void esi_export_add(struct esi_exported *exported);
ES_API es_err esi_rpc(es_atom node, es_atom module, es_atom function, es_term arguments, int64_t timeout_ms,
                      es_term *out);
ES_API es_err esi_spawn_at(es_atom node, es_atom module, es_atom function, es_term arguments, es_pid *out);
ES_API es_err esi_spawn_link_at(es_atom node, es_atom module, es_atom function, es_term arguments,
                                es_pid *out);

/* Writes text to the group leader of the calling process, and waits until it is written. In a call from
 * another node, the text goes to the calling shell or process. If another node has set a group leader with
 * group_leader/2, it goes there. All other processes write to stdout.
 *   ES_ECLOSED  the group leader has exited, or its node is lost
 *   ES_EOS      it could not write
 *   ES_ENOMEM
 *
 * Process only. Source: io:put_chars/1. */
ES_API es_err es_io_write(const char *text);

ES_END_DECLS

#include <engset/strict.h>

/* Lets other nodes call the function `run`, es_term (es_term), under the name module:function/arity: with
 * rpc:call() and erpc:call(), and as the function of a process that they spawn here. Write it at file scope.
 *
 *     static es_term balance(es_term arguments) { … return es_keep(amount); }
 *     ES_EXPORT(bank, balance, 1, balance);                  // rpc:call(Node, bank, balance, [alice])
 *
 * `run` gets the list of its arguments, and runs in a process of its own. Its result is an atom, or a term in
 * the arguments or in the memory of that process; es_none() means ok. The caller gets `undef` for a function
 * that the program does not export. es_exit() in `run` behaves like exit/1 in an Erlang function: erpc:call()
 * exits with {exception, Reason}, and a linked process gets {Tag, exit, Reason}. */
#define ES_EXPORT(module_, function_, arity_, run_) \
    ESI_EXPORT(ESI_SUFFIX, #module_, #function_, (arity_), (run_))
#define ESI_EXPORT(number, ...)                                                           \
    static struct esi_exported ESI_CAT(esi_exported_, number) = {__VA_ARGS__, NULL, {0}}; \
    __attribute__((constructor(250))) static void ESI_CAT(esi_exports_, number)(void)     \
    {                                                                                     \
        esi_export_add(&ESI_CAT(esi_exported_, number));                                  \
    }                                                                                     \
    ESI_SEMICOLON

/* Calls module:function(Arguments...) on another Erlang or Engset node, and waits for the result, at most
 * `timeout_ms`. `arguments` is a list.
 *   ES_OK        `*out` is the result
 *   ES_ECLOSED   the function failed or is not exported, or there is no connection: `*out` is the reason
 *   ES_ETIMEOUT  the function continues to run
 *   ES_ENOMEM
 *
 * The caller owns `*out` until es_drop(). The last two errors treat it as in es_try_call(). Any thread.
 * Source: rpc:call/5. */
#define es_rpc(node, module, function, arguments, timeout_ms, out) \
    ESI_OR_NONE((out), esi_rpc, (node), (module), (function), esi_lend(ES_T(arguments)), (timeout_ms))

/* Starts a process on another node, which runs module:function(Arguments...), and writes its pid to `*out`.
 * The errors are those of es_rpc(). Any thread. Source: erlang:spawn/4. */
#define es_spawn_at(node, module, function, arguments, out) \
    esi_spawn_at((node), (module), (function), esi_lend(ES_T(arguments)), (out))

/* As es_spawn_at(), and the new process is linked to the caller from its start. If the node cannot be
 * reached, the result is ES_OK, and the caller gets the exit signal `noconnection` from the pid in `*out`.
 * ES_ECLOSED: the node starts no process, and es_last_detail() returns the reason. Process only. Source:
 * erlang:spawn_link/4. */
#define es_spawn_link_at(node, module, function, arguments, out) \
    esi_spawn_link_at((node), (module), (function), esi_lend(ES_T(arguments)), (out))
#endif
