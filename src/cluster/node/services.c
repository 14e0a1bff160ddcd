/* services.c - starts and restarts the system processes of a cluster node. */
#include "cluster/node/services.h"

#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "behaviour/retry.h"
#include "cluster/conn/setup.h"
#include "cluster/discover/discover.h"
#include "cluster/epmd/registration.h"
#include "cluster/global/server.h"
#include "cluster/io/user.h"
#include "cluster/node/identity.h"
#include "cluster/node/net_kernel.h"
#include "cluster/node/rotation.h"
#include "cluster/rpc/server.h"
#include "proc/node/status.h"
#include "proc/process/memory.h"
#include "term/print.h"

ES_ATOMS(ready, global_name_server, global_registrar, rex, user, node_discovery);

enum { ENDING_MS = 2000 };

/* The services start in this order. Each listener has an acceptor. */
enum service {
    REGISTRAR,
    NAMES,
    KERNEL,
    REX,
    USER,
    DISCOVERY,
    ROTATION,
    ACCEPTOR,
    SERVICES = ACCEPTOR + ESI_ADDRESSES_MAX
};

static const char *const service_names[] = {"registrar", "global_name_server", "net_kernel",      "rex",
                                            "user",      "node_discovery",     "cookie_rotation", "acceptor"};

static es_pid pids[SERVICES];
static const struct esi_listeners *listeners;
static es_term discovery; /* the argument of node_discovery; es_none(): discovery is off */

void esi_services_init(const struct esi_listeners *given)
{
    memset(pids, 0, sizeof pids);
    listeners = given;
    discovery = es_none();
}

static void services_accept(es_term listener)
{
    int64_t fd = 0;
    es_get_int64(listener, &fd);
    for (int64_t peer; (peer = esi_accept((int)fd, NULL)) >= 0;)
        esi_connection_accept((int)peer);
}

es_pid esi_services_start_registrar(const char *name)
{
    char alive[ESI_NODE_NAME_MAX + 1];
    (void)snprintf(alive, sizeof alive, "%.*s", (int)(strchr(name, '@') - name), name);
    return pids[REGISTRAR] =
               es_spawn_link(esi_registration_main, ES_TUPLE(alive, listeners->port, es_self()));
}

es_pid esi_services_registrar(void)
{
    return pids[REGISTRAR];
}

static es_pid service_spawn(int service)
{
    static void (*const functions[])(es_term) = {[NAMES] = esi_global_main,
                                                 [KERNEL] = esi_net_kernel_main,
                                                 [REX] = esi_rpc_server_main,
                                                 [USER] = esi_user_main,
                                                 [DISCOVERY] = esi_discovery_main};
    esi_assert(es_pid_is_none(pids[service]));
    esi_assert(service < ACCEPTOR + listeners->count);
    if (service == REGISTRAR)
        return esi_services_start_registrar(esi_self()->name);
    if (service == ROTATION)
        return es_spawn_link(esi_rotation_main, es_am_ok);
    if (service >= ACCEPTOR)
        return es_spawn_link(services_accept, listeners->fds[service - ACCEPTOR]);
    void (*function)(es_term) = functions[service];
    return es_spawn_opt(ES_WITH(.name = service_names[service], .link = true), function,
                        service == DISCOVERY ? discovery : es_lend(es_self()));
}

/* Starts the process if it is wanted and missing. False: it is still missing. */
static bool service_start(int service)
{
    if (!es_pid_is_none(pids[service]) || (service == REGISTRAR && esi_self()->peer_port) ||
        (service == DISCOVERY && es_is_none(discovery)) || service >= ACCEPTOR + listeners->count)
        return true;
    if (service == ROTATION && !esi_self()->rotation.overlap_ms)
        return true;
    pids[service] = service_spawn(service);
    return !es_pid_is_none(pids[service]);
}

bool esi_services_restart(void)
{
    bool has_all = true;
    for (int service = 0; service < SERVICES; service++)
        has_all &= service_start(service);
    return has_all;
}

/* The processes of the last membership may still be ending. */
static void services_await_names(void)
{
    const es_atom names[] = {global_name_server, global_registrar, es_am_net_kernel, rex, user,
                             node_discovery};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        es_ref ref = es_monitor(names[i]);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
            }
            es_after(ENDING_MS) /* the program has a process with that name */
                es_demonitor(ref, ES_DEMONITOR_FLUSH);
        }
    }
}

es_err esi_services_start(void)
{
    services_await_names();
    es_err error = service_start(NAMES) ? ES_OK : es_last_error();
    if (error == ES_OK) /* global_name_server must not miss the first connection */
        es_receive {
            es_case(ready) {
            }
            es_case(ES_TUPLE(es_am_EXIT, pids[NAMES], ES_ANY))
                error = ES_ENOMEM;
        }
    esi_is_member = error == ES_OK;
    return error != ES_OK || esi_services_restart() ? error : es_last_error();
}

bool esi_services_note_end(es_pid pid, es_term reason)
{
    char text[128];
    int service = 0;
    while (service < SERVICES && !es_pid_equal(pids[service], pid))
        service++;
    if (service == SERVICES)
        return false;
    pids[service] = ES_NO_PID;
    esi_print_reason(text, sizeof text, reason);
    if (esi_node_is_up()) /* otherwise the program ends */
        es_log(ES_LOG_WARNING, "the process %s of %s has exited with %s; it is restarted%s",
               service_names[service < ACCEPTOR ? service : ACCEPTOR], esi_self()->name, text,
               service == NAMES ? ", and the global names of this node are lost" : "");
    return true;
}

es_err esi_services_discover(es_term argument)
{
    if (!es_pid_is_none(pids[DISCOVERY])) {
        ESI_RETRY(es_send_exit(pids[DISCOVERY], es_am_kill));
        es_receive
            es_case(ES_TUPLE(es_am_EXIT, pids[DISCOVERY], ES_ANY)) {
            }
        pids[DISCOVERY] = ES_NO_PID;
    }
    es_drop(discovery);
    discovery = es_none();
    if (!es_is(argument, es_am_none) && esi_keep_try(argument, &discovery) != ES_OK)
        return ES_ENOMEM;
    if (service_start(DISCOVERY))
        return ES_OK;
    const es_err error = es_last_error();
    es_drop(discovery);
    discovery = es_none();
    return error;
}
