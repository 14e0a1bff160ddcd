/* client.c - es_release_do(): sends a command to a node, and waits for its lines and its result. */
#include <engset/release.h>

#include <engset/link.h>
#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include "upgrade/command/request.h"
#include "cluster/node/identity.h"

ES_ATOMS(engset_release, command, confirm, line, done, moves, engset_successor, awaits);

enum { LINE_BYTES = 600, MOVE_MS = 60000, CALL_AGAIN_MS = 100 };

static void client_print_line(const es_release_command *c, es_bin text)
{
    char copy[LINE_BYTES];
    snprintf(copy, sizeof copy, "%.*s", text.size < LINE_BYTES ? (int)text.size : LINE_BYTES,
             (const char *)text.data);
    if (c->say)
        c->say(copy, c->context);
}

static es_err client_fail_lost(const char *node, es_term reason)
{
    if (es_is(reason, es_am_noproc))
        return es_fail(ES_ECLOSED, "%s was not started with a release folder", node);
    return es_fail(ES_ECLOSED, "%s cannot be reached, or has ended: check its name and its cookie", node);
}

static es_err client_await(const es_release_command *c, es_atom name, es_ref tag)
{
    const char *node = c->node ? c->node : "this node";
    es_term reason, secret;
    es_pid asker;
    es_bin text;
    int code;
    for (int64_t timeout_ms = ES_INFINITY, waited_ms = 0;;)
        es_receive {
            es_case(ES_TUPLE(tag, ES_TUPLE(confirm, &asker, &secret)))
                es_send(asker, ES_TUPLE(confirm, secret));
            es_case(ES_TUPLE(tag, ES_TUPLE(line, &text)))
                client_print_line(c, text);
            es_case(ES_TUPLE(tag, ES_TUPLE(done, &code, &text)))
                return code == ES_OK ? ES_OK
                                     : es_fail((es_err)code, "%.*s", (int)text.size, (const char *)text.data);
            es_case(ES_TUPLE(tag, moves)) {
                es_demonitor(tag, ES_DEMONITOR_FLUSH);
                timeout_ms = esi_self()->peer_port ? CALL_AGAIN_MS : MOVE_MS;
            }
            es_case(ES_TUPLE(es_am_DOWN, tag, ES_ANY, ES_ANY, &reason))
                return client_fail_lost(node, reason);
            es_after(timeout_ms) {
                waited_ms += timeout_ms;
                if (waited_ms >= MOVE_MS)
                    return es_fail(ES_ECLOSED,
                                   "%s has not reported the result of its restart: ask for its status", node);
                /* No port mapper knows this node, so it connects to the OS process that has the name now. */
                es_send(ES_AT(engset_successor, name), ES_TUPLE(awaits, es_self()));
            }
        }
}

es_err es_release_do(const es_release_command *c)
{
    es_atom node = es_node_name();
    es_term map;
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "release_do: only a process may call this");
    es_err error = c->node ? es_atom_make(c->node, strlen(c->node), &node) : ES_OK;
    if (error != ES_OK)
        return es_fail(error, "the name of the node cannot be an atom");
    error = esi_release_request_write(c, &map);
    if (error != ES_OK)
        return error;
    const es_ref tag = es_monitor(ES_AT(engset_release, node));
    error = es_send(ES_AT(engset_release, node), ES_TUPLE(command, es_self(), tag, map));
    es_drop(map);
    error = error == ES_ENOMEM ? es_fail(error, "there is no memory") : client_await(c, node, tag);
    es_demonitor(tag, ES_DEMONITOR_FLUSH);
    return error;
}
