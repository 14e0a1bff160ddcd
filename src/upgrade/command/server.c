/* server.c - the process engset_release: starts a session for each command, which authorises the client and
 * calls the release handler. */
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/memory.h>
#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include "base/list.h"
#include "behaviour/retry.h"
#include "cluster/node/identity.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/process/process.h"
#include "proc/process/table.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"
#include "upgrade/command/commands.h"
#include "upgrade/command/handler.h"
#include "upgrade/command/request.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/operators.h"
#include "upgrade/release/state.h"

ES_ATOMS(command, confirm, line, done, engset_release_command);

enum { CONFIRM_MS = 5000, RETRY_MS = 10, LINE_BYTES = 600 };

/* ---- authorisation ---- */

static const char *node_of(es_pid client)
{
    return es_atom_text(client.node ? esi_atom_of_index(client.node) : es_node_name());
}

/* A message can name any pid as its sender. Only that process gets the secret to send back. */
static bool client_confirms(es_pid client, es_ref tag)
{
    uint64_t secret = 0;
    bool is_confirmed = false;
    if (client.node)
        esi_secret_bytes(&secret, sizeof secret);
    if (es_send(client, ES_TUPLE(tag, ES_TUPLE(confirm, es_self(), secret))) == ES_OK)
        es_receive {
            es_case(ES_TUPLE(confirm, secret))
                is_confirmed = true;
            es_after(CONFIRM_MS) {
            }
        }
    return is_confirmed;
}

static es_err client_check(es_pid client, es_ref tag)
{
    if (client.node && esi_remote_only_messages)
        return es_fail(ES_EAUTH, "this node takes only messages from other nodes");
    if (client.node && !esi_is_operator(node_of(client)))
        return es_fail(ES_EAUTH, "%s may not give commands to this node: add it by --operator",
                       node_of(client));
    return client_confirms(client, tag) ? ES_OK : es_fail(ES_EAUTH, "the command was not confirmed");
}

/* ---- one command ---- */

static void session_reply(es_pid client, es_ref tag, const char *text)
{
    es_send(client, ES_TUPLE(tag, ES_TUPLE(line, text)));
}

/* Handles a request while another command runs. Only the status, and the rollback of a canary, are
 * possible. */
static es_err session_run_while_busy(es_pid client, es_ref tag, const struct esi_release_request *request)
{
    const es_release_verb verb = request->command.verb;
    const struct esi_version *candidate = esi_version_candidate;
    char last[LINE_BYTES / 2], text[LINE_BYTES];
    esi_release_last_line(last, sizeof last);
    if (verb == ES_RELEASE_STATUS) {
        snprintf(text, sizeof text, "version %s runs, and a command is under way: %s",
                 es_atom_text(es_release_version()), last);
        session_reply(client, tag, text);
        return ES_OK;
    }
    if (verb != ES_RELEASE_ROLLBACK || !candidate ||
        strcmp(request->version, es_atom_text(es_release_version())) == 0)
        return es_fail(ES_EBUSY, "another command is under way: wait for its end");
    if (*request->version && strcmp(request->version, es_atom_text(candidate->atom)) != 0) {
        snprintf(text, sizeof text, "version %s does not run: the proxy goes on", request->version);
        session_reply(client, tag, text);
        return ES_OK;
    }
    const es_atom before = es_release_version();
    esi_trial_set_cancelled(true);
    es_ref other = es_monitor(engset_release_command);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, other, ES_ANY, ES_ANY, ES_ANY)) {
        }
    if (!es_atom_equal(before, es_release_version()))
        return es_fail(ES_EBUSY, "the upgrade has just finished: repeat the command");
    session_reply(client, tag, "the proxy was rolled back");
    return ES_OK;
}

static void session_log(es_pid client, const struct esi_release_request *request)
{
    const es_release_command *c = &request->command;
    const bool is_canary = strcmp(request->service, ESI_ONLY_LISTENER) == 0;
    const char *service = is_canary ? "" : request->service;
    es_log(ES_LOG_NOTICE, "release: %s asks for: %s%s%s%s%s%s%s%s%s%s%s%s%s%s", node_of(client),
           esi_command_name(c->verb), *request->version ? " " : "", request->version,
           c->dry_run ? " --dry-run" : "", c->again ? " --again" : "", c->restart ? " --restart" : "",
           c->kill ? " --kill" : "", c->skip_busy ? " --skip-busy" : "", c->unchecked ? " --unchecked" : "",
           c->restart_children ? " --restart-children" : "", c->reload_config ? " --reload-config" : "",
           is_canary ? " --canary" : "", *service ? " --proxy " : "", service);
}

/* The name engset_release_command is the lock. */
static es_err session_run(es_pid client, es_ref tag, es_term map, bool *has_restarted)
{
    struct esi_release_request request;
    es_err error = client_check(client, tag);
    if (error == ES_OK)
        error = esi_release_request_read(map, &request);
    if (error != ES_OK)
        return error;
    const es_release_verb verb = request.command.verb;
    if (verb == ES_RELEASE_STATUS)
        return es_pid_is_none(es_whereis(engset_release_command))
                   ? esi_release_handler_call(client, tag, map)
                   : session_run_while_busy(client, tag, &request);
    session_log(client, &request);
    error = es_register(engset_release_command, es_self());
    if (error != ES_OK)
        return error == ES_ETAKEN ? session_run_while_busy(client, tag, &request)
                                  : es_fail(error, "there is no memory");
    error = esi_release_handler_call(client, tag, map);
    (void)!es_unregister(engset_release_command);
    *has_restarted = error == ES_OK && request.command.restart;
    return error;
}

static void session_main(es_term message)
{
    char reason[ESI_DETAIL_BYTES];
    es_pid client = ES_NO_PID;
    es_ref tag = {0};
    es_term map = es_none();
    if (!es_match(message, ES_TUPLE(command, &client, &tag, &map)))
        es_exit(es_am_badarg);
    bool has_restarted = false;
    const es_err error = session_run(client, tag, map, &has_restarted);
    snprintf(reason, sizeof reason, "%s", error == ES_OK ? "" : es_last_detail());
    if (error != ES_OK)
        es_log(ES_LOG_WARNING, "release: a command of %s has failed: %s", node_of(client), reason);
    ESI_RETRY(es_send(client, ES_TUPLE(tag, ES_TUPLE(done, (int)error, reason))));
    if (has_restarted)
        (void)esi_release_reaches(client); /* this OS process ends no sooner than this process */
}

/* ---- the server ---- */

/* A session that gets no stack ends before its first line, so the server replies in its place. */
struct session {
    struct esi_list link;
    es_ref monitor;
    es_pid client;
    es_ref tag;
};

static void server_refuse(es_pid client, es_ref tag, es_err error)
{
    ESI_RETRY(es_send(client, ES_TUPLE(tag, ES_TUPLE(done, (int)error, "no process can be started"))));
}

static void server_start_session(struct esi_list *sessions, es_pid client, es_ref tag, es_term map)
{
    struct session *session = esi_alloc_try(sizeof *session);
    if (!session) {
        server_refuse(client, tag, ES_ENOMEM);
        return;
    }
    *session = (struct session){.client = client, .tag = tag};
    const es_pid pid = es_spawn_monitor(&session->monitor, session_main, ES_TUPLE(command, client, tag, map));
    if (es_pid_is_none(pid)) {
        server_refuse(client, tag, es_last_error());
        es_free(session);
        return;
    }
    esi_list_push_back(sessions, &session->link);
}

static void server_end_session(struct esi_list *sessions, es_ref monitor, es_term reason)
{
    ESI_LIST_EACH(link, sessions)
    {
        struct session *session = ESI_CONTAINER_OF(link, struct session, link);
        if (!es_ref_equal(session->monitor, monitor))
            continue;
        if (es_is(reason, es_am_system_limit))
            server_refuse(session->client, session->tag, ES_ENOMEM);
        esi_list_remove(link);
        es_free(session);
        return;
    }
}

static es_ref server_start_handler(void)
{
    es_ref monitor;
    es_pid handler;
    while (es_pid_is_none(handler = es_spawn_monitor(&monitor, esi_release_handler_main)))
        es_sleep(RETRY_MS);
    esi_release_handler = handler.id;
    return monitor;
}

void esi_release_server_main(void)
{
    es_pid client;
    es_ref tag, monitor;
    es_term map, reason;
    struct esi_list sessions;
    esi_list_init(&sessions);
    esi_reserve_use(true);
    for (es_ref handler = server_start_handler();;)
        es_receive {
            es_case(ES_TUPLE(command, &client, &tag, &map))
                server_start_session(&sessions, client, tag, map);
            es_case(ES_TUPLE(es_am_DOWN, handler, ES_ANY, ES_ANY, ES_ANY))
                handler = server_start_handler();
            es_case(ES_TUPLE(es_am_DOWN, &monitor, ES_ANY, ES_ANY, &reason))
                server_end_session(&sessions, monitor, reason);
            es_case(ES_ANY) {
            }
        }
}
