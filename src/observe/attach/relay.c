/* relay.c - serves a watcher on another node.
 *
 * A caller can name any pid as the watcher. Only that process gets the secret, so the
 * rights are those of its node. */
#include "observe/attach/relay.h"

#include <engset/call.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/memory.h>
#include <engset/proc.h>
#include <engset/receive.h>
#include <stdlib.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "cluster/node/identity.h"
#include "observe/attach/session.h"
#include "proc/node/hooks.h"
#include "proc/process/own.h"
#include "term/atom.h"
#include "upgrade/release/operators.h"

enum { POLL_MS = 1000 };

struct watch_relay {
    const char *node;
    es_ref monitor; /* of the watcher */
    struct esi_session *session;
    struct esi_etf_packet reply;
};

static void watch_relay_fini(void *argument)
{
    struct watch_relay *r = argument;
    if (r->session)
        esi_session_close(r->session);
    free(r->reply.bytes);
}

static bool watch_relay_ask(struct watch_relay *r, es_bin request)
{
    static const char restriction[] = "the command is not an operator of the node: give --name with the name "
                                      "of one, or add it there by --operator";
    const uint32_t before = esi_uninterrupted_begin();
    uint8_t *copy = malloc(request.size + 1);
    const bool is_copied = copy;
    if (is_copied) {
        memcpy(copy, request.data, request.size);
        esi_session_ask(r->session, (struct esi_etf_packet){copy, request.size},
                        esi_is_operator(r->node) ? NULL : restriction);
    }
    esi_uninterrupted_end(before);
    return is_copied;
}

static void watch_relay_reply(struct watch_relay *r, es_term from)
{
    while (!esi_session_take(r->session, 0, &r->reply))
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, r->monitor, ES_ANY, ES_ANY, ES_ANY))
                es_exit(es_am_normal);
            es_case(ES_ANY) {
            }
            es_after(POLL_MS) {
            }
        }
    if (!r->reply.bytes || es_reply_to(from, es_bytes(r->reply.bytes, r->reply.size)) != ES_OK)
        es_exit(es_am_system_limit);
    es_drop(from);
    const uint32_t before = esi_uninterrupted_begin();
    free(r->reply.bytes);
    r->reply.bytes = NULL;
    esi_uninterrupted_end(before);
}

static void watch_relay_serve(struct watch_relay *r, uint64_t secret)
{
    es_term from;
    es_bin request;
    for (;;)
        es_receive {
            es_case_call(from, ES_TUPLE(secret, &request)) {
                if (esi_remote_only_messages) /* the program has set it since */
                    return;
                if (request.size > ESI_REQUEST_BYTES_MAX || !watch_relay_ask(r, request))
                    es_exit(es_am_system_limit);
                watch_relay_reply(r, es_keep(from));
            }
            es_case(ES_TUPLE(es_am_DOWN, r->monitor, ES_ANY, ES_ANY, ES_ANY))
                return;
            es_case(ES_ANY) {
            }
        }
}

static void watch_relay_main(es_term arguments)
{
    es_pid watcher;
    uint64_t secret;
    if (!es_match(arguments, ES_LIST(&watcher)) || !watcher.node)
        return;
    es_label("engset watcher");
    esi_secret_bytes(&secret, sizeof secret);
    struct watch_relay *r = es_alloc(sizeof *r);
    *r = (struct watch_relay){.node = es_atom_text(esi_atom_of_index(watcher.node)),
                              .monitor = es_monitor(watcher)};
    es_sensitive(true); /* its messages have the secret */
    const char *refusal = esi_own_private(r, watch_relay_fini) == ES_OK
                              ? esi_session_open(r->node, es_self(), &r->session)
                              : "the node has no memory for a watcher";
    if (refusal)
        es_send(watcher, ES_TUPLE(es_am_error, refusal));
    else if (es_send(watcher, ES_TUPLE(es_self(), secret)) == ES_OK)
        watch_relay_serve(r, secret);
}

es_term esi_watch_relay_start(es_term arguments)
{
    if (es_pid_is_none(es_spawn(watch_relay_main, arguments)))
        es_exit(es_am_system_limit);
    return es_none();
}
