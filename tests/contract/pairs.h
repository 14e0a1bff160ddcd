/* pairs.h - how the files of pairs/ declare a story of two processes. everywhere.c runs each in one node and
 * between two, and ../cluster/erlang/contract_test.erl with Erlang on either side. A side that sees something wrong
 * exits with its line. */
#ifndef CONTRACT_PAIRS_H
#define CONTRACT_PAIRS_H

#include <engset.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PAIR_PATIENCE_MS = 30000 };

struct pair {
    const char *name;
    void (*sides[2])(es_pid peer);
    const char *reasons[2]; /* with which the sides end */
    struct pair *next;
};

extern struct pair *pair_list;

#define PAIR(name, client, server) PAIR_ENDING(name, client, server, "normal", "normal")
#define PAIR_ENDING(name, client, server, client_reason, server_reason) \
    static struct pair name;                                            \
    __attribute__((constructor)) static void name##_add(void)           \
    {                                                                   \
        name.next = pair_list;                                          \
        pair_list = &name;                                              \
    }                                                                   \
    static struct pair name = {#name, {client, server}, {client_reason, server_reason}, NULL}

/* A process that answers two calls. `list`: [{Name, ClientReason, ServerReason}]. {Name, Side}: a new
 * process, which plays that side when it gets {go, Peer}. */
void pair_starter(void);

/* Only a simulated world sets these. */
extern int pair_machines;
extern int64_t pair_delay_ms[2]; /* how long each side waits before it acts */
extern uint32_t *pair_sent;      /* how many blocks of a stream are sent */

#define WANT(holds) ((holds) ? (void)0 : es_exit(ES_TUPLE(es_am_error, __LINE__, es_peer_reason())))

/* For upper bounds of time, which a real node does not keep. */
#define WANT_IF_SIMULATED(holds) WANT(!pair_machines || (holds))

#define CONNECT(contract, peer) contract##_connect(es_lend(ES_T(peer)), PAIR_PATIENCE_MS)
#define ACCEPT(contract)        pair_accept(&contract##_contract_)

static inline void *pair_accept(const struct es_contract *contract)
{
    es_term from, request;
    void *s = NULL;
    es_receive
        es_case_call(from, &request)
            s = esi_talk_accept(contract, from, request);
    return s;
}

/* The sides order their steps by the message `go`, outside of the conversation. */
void pair_notify(es_pid peer);
void pair_wait(void);

bool pair_is_ready_within(void *s, int64_t time_ms);

/* Receives without keeping the message, and returns as esi_talk_recv(). `*s` becomes the next state. */
unsigned pair_receive(const struct es_contract *contract, int side, const char *state, void **s,
                      int64_t timeout_ms);
#define RECEIVE(contract, side, state, s, timeout_ms) \
    pair_receive(&contract##_contract_, side, #state, &(s), timeout_ms)

static inline int64_t ms_since(int64_t begin_ns)
{
    return (es_now_ns() - begin_ns) / 1000000;
}

/* Receives the message `name` into `m`, and gives the next state. No other message is right. */
#define NEXT(contract, side, state, s, m, name) \
    pair_next(&(struct es_contract_place){&contract##_contract_, side, 0}, #state, (s), &(m), #name)

static inline void *pair_next(struct es_contract_place *place, const char *state, void *s, void *m,
                              const char *name)
{
    while (strcmp(place->contract->states[place->side][place->state].name, state) != 0)
        place->state++;
    WANT(esi_talk_recv(s, place, m, &s, ES_INFINITY) < ESI_TALK_GONE);
    WANT(strcmp(place->contract->messages[*(uint32_t *)m].name, name) == 0);
    return s;
}

#endif
