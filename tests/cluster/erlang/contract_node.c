/* contract_node.c - a node whose processes talk to Erlang processes by contracts: contract_test.erl is the
 * other side. */
#include <engset.h>
#include <stdio.h>
#include "../../contract/pairs.h"
#include "screen.h"
#include "tcp.h"

ES_ATOMS(done, refused, gone);

enum { PATIENCE_MS = 30000 };

/* ------------------------ servers of conversations */

static void serve_connection(tcp_server_Connected *s)
{
    tcp_server_Connected_RECV(s, m)
        ES_ON(Close)
            return;
        ES_ON(PEER_GONE)
            es_exit(es_peer_reason());
    ES_ON_END
}

/* Ends with the reason of its client, if that one ends. */
static void serve(tcp_server_Ready *s)
{
    for (;;) {
        tcp_server_Ready_RECV(s, m)
            ES_ON(Connect, next) {
                if (m.Connect.ip != 0) {
                    serve_connection(tcp_server_ConnResult_send_OK(next));
                    return;
                }
                s = tcp_server_ConnResult_send_CouldNot(next, -m.Connect.port);
            }
            ES_ON(Close)
                return;
            ES_ON(TIMEOUT)
                return;
            ES_ON(PEER_GONE)
                es_exit(es_peer_reason());
        ES_ON_END
    }
}

/* Serves one client at a time; each call makes a new process with the name. */
static void line(void)
{
    es_term from, request;
    es_receive
        es_case_call(from, &request) {
            tcp_server_Ready *s = tcp_accept(from, request);
            if (s)
                serve(s);
        }
}

static es_term start(es_term arguments)
{
    es_atom name;
    if (!es_match(arguments, ES_LIST(&name)))
        es_exit(es_am_badarg);
    es_pid pid = es_spawn_opt(ES_WITH(.name = es_atom_text(name)), line);
    return es_keep(pid);
}
ES_EXPORT(contract_node, start, 1, start);

/* ------------------------ a client */

/* [Server]: connects to an Erlang process, twice. Returns the results. */
static es_term dial(es_term arguments)
{
    es_term to;
    if (!es_match(arguments, ES_LIST(&to)))
        es_exit(es_am_badarg);
    tcp_client_Ready *s = tcp_connect(to, PATIENCE_MS);
    for (uint32_t ip = 0; s; ip++) {
        tcp_client_ConnResult *asked = tcp_client_Ready_send_Connect(s, ip, 80);
        tcp_client_ConnResult_RECV(asked, m)
            ES_ON(OK, talking) {
                tcp_client_Connected_send_Close(talking);
                return es_from_atom(done);
            }
            ES_ON(CouldNot, again)
                s = again;
            ES_ON(PEER_GONE)
                return es_keep(ES_TUPLE(gone, es_peer_reason()));
        ES_ON_END
    }
    return es_from_atom(refused);
}
ES_EXPORT(contract_node, dial, 1, dial);

/* ------------------------ an interface */

typedef struct {
    int64_t total;
} state;

static es_answer on_call(state *self, es_term request, es_from from)
{
    screen_CALL(request, m) ES_ON(add) return screen_add_reply(self->total += m.add.n);
    ES_ON(get)
        return screen_get_reply(self->total, "main", (screen_point){-1, "left"}, es_nil());
    ES_ON(clear) {
        self->total = 0;
        return screen_clear_reply();
    }
    ES_ON(measure)
        return screen_measure_reply(m.measure.width * m.measure.sizes[2] * m.measure.corners[1].x);
    ES_ON(UNKNOWN)
        return es_unknown(request);
ES_ON_END
(void)from;
}

static es_answer on_cast(state *self, es_term message)
{
    screen_CAST(message, m) ES_ON(reset) self->total = 0;
    ES_ON(moveTo)
        self->total = m.moveTo.place.x;
    ES_ON(fill) {
        self->total = m.fill.filled->number;
        es_free(m.fill.filled);
    }
    ES_ON(draw)
        es_free(m.draw.drawn);
    ES_ON(erase)
        es_free(m.erase.erased);
    ES_ON(UNKNOWN)
        return es_unknown(message);
ES_ON_END
return es_noreply();
}

ES_SERVER(screen_server, state, .call = on_call, .cast = on_cast, .info = on_cast);

/* [Server]: calls and casts to a gen_server of Erlang. Returns its total. */
static es_term use(es_term arguments)
{
    es_term to;
    int64_t total;
    form *filled = es_new(form);
    filled->number = 40;
    if (!es_match(arguments, ES_LIST(&to)) || screen_fill(to, filled) != ES_OK ||
        screen_add(to, 2, PATIENCE_MS, &total) != ES_OK)
        es_exit(es_am_badarg);
    return es_keep(total);
}
ES_EXPORT(contract_node, use, 1, use);

ES_MAIN(args)
{
    es_start_opt(ES_WITH(.name = "screen"), &screen_server, 0);
    es_spawn_opt(ES_WITH(.name = "pairs"), pair_starter);
    if (es_node_join(args.values[1], NULL) != ES_OK) {
        fprintf(stderr, "contract_node: %s\n", es_last_detail());
        es_halt(1);
    }
    printf("%s is ready\n", args.values[1]);
    fflush(stdout);
    es_sleep(ES_INFINITY);
}
