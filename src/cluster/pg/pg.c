/* pg.c - the functions es_pg_*(): groups that all nodes of a cluster share.
 *
 * Each scope has two processes: the scope process (scope.h) and its keeper. The keeper has a copy of the
 * local members, and restarts the scope process with them if it ends. Readers pass neither: they use
 * the replica that the scope process writes. */
#include "cluster/pg/pg.h"

#include <engset/call.h>
#include <engset/global.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include <stdio.h>
#include "behaviour/retry.h"
#include "cluster/replica.h"
#include "cluster/pg/groups.h"
#include "cluster/pg/scope.h"
#include "proc/process/exited.h"
#include "proc/process/root.h"

ES_ATOMS(join_local, leave_local, join, leave, ready, start_);

/* ---- the keeper ---- */

/* Starts the process of the scope, and waits until it is ready. ES_ETAKEN: another process has its name. */
static es_err scope_start(es_atom name, const struct esi_groups *groups, es_pid *scope)
{
    es_err error = ES_OK;
    es_term all = esi_groups_list(groups);
    *scope = es_spawn_opt(ES_WITH(.name = es_atom_text(name), .link = true), esi_scope_main,
                          ES_TUPLE(name, es_self(), all));
    es_drop(all);
    if (es_pid_is_none(*scope))
        return es_last_error();
    es_receive {
        es_case(ready) {
        }
        es_case(ES_TUPLE(es_am_EXIT, *scope, ES_ANY))
            error = ES_ENOMEM;
    }
    return error;
}

static void keeper(es_term argument)
{
    enum { PAUSE_MS = 100 };
    struct esi_groups groups = {0};
    es_atom name = {0};
    es_pid scope, pid;
    es_term from, group, reason;
    es_get_atom(argument, &name);
    esi_root_mark();
    es_trap_exit(true);
    es_err error = scope_start(name, &groups, &scope);
    for (;;)
        es_receive {
            es_case_call(from, start_) {
                ESI_RETRY(es_reply_to(from, (int)error));
                if (error != ES_OK)
                    return;
            }
            es_case(ES_TUPLE(join, &group, &pid))
                esi_groups_add(&groups, group, pid);
            es_case(ES_TUPLE(leave, &group, &pid))
                esi_groups_remove(&groups, group, pid);
            es_case(ES_TUPLE(es_am_EXIT, scope, &reason)) {
                if (es_is(reason, es_am_shutdown))
                    return;
                es_log(ES_LOG_WARNING, "the process of the scope %s has exited; it is restarted",
                       es_atom_text(name));
                while (scope_start(name, &groups, &scope) != ES_OK)
                    es_sleep(PAUSE_MS);
            }
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, &reason))
                es_exit(reason);
            es_case(ES_ANY) {
            }
        }
}

/* ---- the public functions ---- */

enum { KEEPER_NAME_BYTES = 256 * 4 + 8 };

static bool has_keeper(es_atom scope)
{
    char name[KEEPER_NAME_BYTES];
    es_atom atom;
    const int length = snprintf(name, sizeof name, "%s.keeper", es_atom_text(scope));
    return es_atom_find(name, (size_t)length, &atom) == ES_OK && !es_pid_is_none(es_whereis(atom));
}

es_err es_pg_start(es_atom scope)
{
    char name[KEEPER_NAME_BYTES];
    es_atom keeper_name;
    int status = ES_OK;
    int length = snprintf(name, sizeof name, "%s.keeper", es_atom_text(scope));
    es_err error = es_atom_make(name, (size_t)length, &keeper_name);
    if (error != ES_OK)
        return error;
    es_pid pid = es_whereis(keeper_name);
    if (es_pid_is_none(pid))
        pid = es_spawn_opt(ES_WITH(.name = name), keeper, scope);
    if (es_pid_is_none(pid) && es_last_error() != ES_ETAKEN) /* another thread starts it */
        return es_last_error();
    error = es_try_ask(keeper_name, start_, ES_INFINITY, &status);
    if (error == ES_OK && status == ES_ETAKEN)
        return es_fail(ES_ETAKEN, "pg: another process has the name %s", es_atom_text(scope));
    return error != ES_OK ? error : (es_err)status;
}

/* Calls the process of the scope, which may have to be started. */
static es_err ask(es_atom scope, es_literal request, es_term *out)
{
    /* Without a keeper, a process with that name is not a scope, and may never answer. */
    es_err error = has_keeper(scope) ? es_try_call(scope, request, ES_INFINITY, out) : ES_ECLOSED;
    if (error != ES_ECLOSED)
        return error;
    es_drop(*out);
    *out = es_none();
    error = es_pg_start(scope);
    return error != ES_OK ? error : es_try_call(scope, request, ES_INFINITY, out);
}

es_err esi_pg_join(es_atom scope, es_term group, es_pid pid)
{
    es_term answer = es_none();
    if (pid.node || esi_process_has_exited(pid.id))
        return es_fail(ES_ENOPROC, "pg: the process has exited, or belongs to another node");
    es_err error = ask(scope, ES_TUPLE(join_local, group, pid), &answer);
    es_drop(answer);
    return error;
}

es_err esi_pg_leave(es_atom scope, es_term group, es_pid pid)
{
    es_term answer = es_none();
    es_err error = ask(scope, ES_TUPLE(leave_local, group, pid), &answer);
    if (error == ES_OK && !es_is(answer, es_am_ok))
        error = es_fail(ES_ENOTFOUND, "pg: the process is not in the group");
    es_drop(answer);
    return error;
}

es_err esi_pg_read(es_atom scope, es_term group, bool is_local, const char *function, es_term *out)
{
    for (int starts = 0;; starts++) {
        es_err error = esi_replica_list(es_from_atom(scope), group, is_local, function, out);
        if (error != ES_ECLOSED)
            return error;
        if (starts > 0) /* the keeper has yet to learn that the scope process has ended */
            es_sleep(1);
        error = es_pg_start(scope);
        if (error != ES_OK)
            return error;
    }
}

es_term esi_pg_members(es_atom scope, es_term group, bool is_local)
{
    es_term members = es_nil();
    return esi_pg_read(scope, group, is_local, "pg_members", &members) == ES_OK ? members : es_nil();
}
