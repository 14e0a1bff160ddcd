/* deliver.c - delivers link, monitor and exit signals of remote processes to local ones. */
#include "cluster/signal/deliver.h"

#include <engset/link.h>
#include <engset/match.h>
#include <engset/process.h>
#include "base/assert.h"
#include "cluster/conn/writer.h"
#include "cluster/signal/link_table.h"
#include "link/remote.h"
#include "proc/mailbox/signal.h"
#include "proc/node/hooks.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(watched);

/* Each of these functions does its work in the runtime. */
static void leave(struct esi_process *self)
{
    esi_assert(self);
    esi_charge(self, 1);
    esi_leave();
}

/* ---- links ----
 *
 * The connection process learns of a link, and of its end, before the local process does. So each link is in
 * the link table when the connection is lost. The reader stops before the table sends `noconnection`, so
 * that signal never precedes the link. */

es_err esi_deliver_link(es_pid conn, es_pid from, uint64_t to)
{
    esi_charge(esi_enter(), 1);
    esi_link_table_record(conn.id, ESI_REMOTE_LINK, from, to, 0);
    es_err error = esi_remote_link_arrives(from, to);
    esi_leave(); /* the charge came first: no kill may separate the link from the reply to a spawn */
    return error;
}

es_err esi_deliver_unlink(es_pid from, uint64_t to, uint64_t id)
{
    struct esi_process *self = esi_enter();
    es_err error = esi_remote_unlink_arrives(from, to, id);
    leave(self);
    return error;
}

es_err esi_deliver_unlink_ack(es_pid conn, es_pid from, uint64_t to, uint64_t id)
{
    struct esi_process *self = esi_enter();
    esi_link_table_record(conn.id, ESI_REMOTE_UNLINK_ACK, from, to, id);
    es_err error = esi_remote_unlink_ack_arrives(from, to, id);
    leave(self);
    return error;
}

es_err esi_deliver_exit(es_pid conn, es_pid from, uint64_t to, es_term reason)
{
    struct esi_process *self = esi_enter();
    struct esi_message *signal;
    es_err error = esi_remote_exit_new(from, reason, &signal);
    if (error == ES_OK) { /* otherwise the link table notifies the process when the connection ends */
        esi_link_table_record(conn.id, ESI_REMOTE_EXIT, from, to, 0);
        esi_signal_send(to, signal);
    }
    leave(self);
    return error;
}

es_err esi_deliver_exit_sent(es_pid from, uint64_t to, es_term reason)
{
    struct esi_process *self = esi_enter();
    es_err error = esi_remote_exit_sent(from, to, reason);
    leave(self);
    return error;
}

es_err esi_deliver_exit_to_alias(es_pid from, es_ref to, es_term reason, bool has_priority)
{
    struct esi_process *self = esi_enter();
    es_err error = esi_remote_exit_to_alias(from, to, reason, has_priority);
    leave(self);
    return error;
}

/* ---- monitors ---- */

es_err esi_deliver_monitor(es_pid conn, es_pid from, es_term object, es_ref there)
{
    es_pid pid = ES_NO_PID;
    es_atom name = {0};
    uint64_t target = 0;
    if (es_get_pid(object, &pid))
        target = pid.node ? 0 : pid.id;
    else if (es_get_atom(object, &name))
        target = esi_id_by_name(name);
    es_ref here = es_make_ref();
    here.pid = conn.id;
    es_err error = esi_writer_notify(conn, ES_TUPLE(watched, here, from, there, object));
    if (error != ES_OK)
        return error;
    struct esi_process *self = esi_enter();
    error = esi_monitor_for(conn.id, target, here);
    leave(self);
    return error;
}
