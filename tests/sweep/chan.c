/* chan.c - the sweep over engset/chan.h. */
#include "sweep.h"

static es_chan(int) new_channel(int64_t capacity)
{
    return es_chan_new(int, capacity);
}

/* A process that waits with it needs memory for it. */
typedef struct {
    int64_t numbers[32];
} large;

static es_err timed_out(es_err error)
{
    return error == ES_ETIMEOUT ? ES_OK : error;
}

typedef struct {
    es_term first, second;
} labels;
ES_STRUCT(labels, first, second);

static es_err send_labels(es_chan(labels) c)
{
    static const uint8_t bytes[300];
    es_term label = es_lend(ES_TUPLE(es_bytes(bytes, sizeof bytes)));
    return es_chan_send(c, (labels){label, label});
}

SWEEP(esi_chan_new_as, MAY_END)
{
    es_chan(labels) c = TRY(es_chan_new(labels, 4));
    EXPECT(send_labels(c) == ES_OK && es_chan_close(c) == ES_OK);
}

SWEEP(esi_chan_send_as, 0)
{
    es_chan(labels) c = es_chan_new(labels, 2);
    es_chan(large) unread = es_chan_new(large, 0);
    went_well(TRY(send_labels(c) ?: timed_out(es_chan_send_wait(unread, ((large){{1}}), 1))));
    EXPECT(es_chan_send_wait(unread, ((large){{1}}), 1) == ES_ETIMEOUT && es_chan_close(unread) == ES_OK);
    EXPECT(send_labels(c) == ES_OK && es_chan_close(c) == ES_OK);
}

SWEEP(esi_chan_recv_as, MAY_END)
{
    es_chan(labels) c = es_chan_new(labels, 1);
    labels value = {0};
    EXPECT(send_labels(c) == ES_OK);
    es_chan(large) empty = es_chan_new(large, 0);
    went_well(TRY(es_chan_recv(c, &value) ?: timed_out(es_chan_recv_wait(empty, &(large){{0}}, 1))));
    EXPECT(es_equal(value.first, value.second) && !es_is_none(value.first));
    EXPECT(es_chan_recv_wait(empty, &(large){{0}}, 1) == ES_ETIMEOUT && es_chan_close(empty) == ES_OK);
    es_drop(value.first);
    es_drop(value.second);
    EXPECT(es_chan_close(c) == ES_OK);
}

SWEEP(esi_chan_close, TAKES_NOTHING)
{
    es_chan(int) c = new_channel(0);
    EXPECT(TRY(es_chan_close(c)) == ES_OK);
}

SWEEP(esi_chan_share, TAKES_NOTHING)
{
    es_chan(int) c = new_channel(0);
    EXPECT(TRY(es_chan_share(c)) == ES_OK && es_chan_close(c) == ES_OK);
}

SWEEP(esi_chan_close_after_senders, TAKES_NOTHING)
{
    es_chan(int) c = new_channel(0);
    EXPECT(es_chan_share(c) == ES_OK && TRY(es_chan_close_after_senders(c)) == ES_OK &&
           es_chan_close(c) == ES_OK);
}

typedef struct {
    es_chan_out(int) out;
} stage;

static void sends_one(stage *self)
{
    es_chan_send(self->out, 1);
}

SWEEP(esi_ends_argument, 0)
{
    es_chan(int) c = new_channel(0);
    stage s = {es_out(c)};
    int value;
    if (es_pid_is_none(TRY(es_spawn(sends_one, ES_WITH_ENDS(&s, out)))))
        went_well(es_last_error());
    else
        EXPECT(es_chan_recv(c, &value) == ES_OK && es_chan_recv(c, &value) == ES_ECLOSED);
    EXPECT(es_chan_close(c) == ES_OK);
}

/* Waits for two channels and a timeout. */
static int chooses(es_chan(int) a, es_chan(int) b, int *value)
{
    int chosen = 0;
    es_alt {
        es_alt_recv(a, value) chosen = 1;
        es_alt_recv(b, value) chosen = 2;
        es_alt_after(1) chosen = 3;
    }
    return chosen;
}

SWEEP(esi_alt_next, MAY_END)
{
    es_chan(int) a = new_channel(0), b = new_channel(0);
    int value;
    EXPECT(TRY(chooses(a, b, &value)) == 3);
    EXPECT(es_chan_close(a) == ES_OK && es_chan_close(b) == ES_OK);
}

/* More guards than fit into the block. */
static int chooses_among_many(es_chan(int) a, int *value)
{
    int chosen = 0;
    es_alt {
        for (int i = 0; i < 2 * ESI_ALT_FEW; i++)
            es_alt_recv(a, value) chosen = 1;
        es_alt_skip chosen = 2;
    }
    return chosen;
}

SWEEP(esi_alt_add, MAY_END)
{
    es_chan(int) a = new_channel(0);
    int value;
    EXPECT(TRY(chooses_among_many(a, &value)) == 2);
    EXPECT(es_chan_close(a) == ES_OK);
}

SWEEP(esi_alt_end, TAKES_NOTHING)
{
    struct esi_alt alt;
    esi_alt_begin(&alt, false);
    TRY_VOID(esi_alt_end(&alt));
}

/* ---- giving ---- */

typedef struct {
    int64_t number;
} packet;
ES_STRUCT(packet, number);

SWEEP(es_chan_give, TAKES_NOTHING)
{
    es_chan(packet *) c = es_chan_new(packet *, 1);
    packet *given = es_new(packet), *back = NULL;
    EXPECT(TRY(es_chan_give(c, given)) == NULL);
    EXPECT(es_chan_recv(c, &back) == ES_OK);
    es_free(back);
    EXPECT(es_chan_close(c) == ES_OK);
}

SWEEP(es_chan_give_wait, MAY_END)
{
    es_chan(packet *) c = es_chan_new(packet *, 0);
    packet *given = es_new(packet), *rest = TRY(es_chan_give_wait(c, given, 1));
    EXPECT(rest != NULL && es_chan_close(c) == ES_OK);
    es_free(rest);
}

SWEEP(esi_chan_reason, 0)
{
    es_chan(int) c = new_channel(0);
    EXPECT(es_chan_close_with(es_out(c), ES_TUPLE(ask, 1)) == ES_OK);
    es_term reason = TRY(es_chan_reason(es_in(c)));
    EXPECT(!es_is_none(reason) && es_chan_close(es_in(c)) == ES_OK);
    es_drop(reason);
}

/* ---- branches and barriers ---- */

static void adds_one(int *number)
{
    ++*number;
}

static int runs_branches(int count)
{
    int numbers[3] = {0};
    es_par {
        for (int i = 0; i < count; i++)
            es_branch(adds_one, &numbers[i]);
    }
    return numbers[0] + numbers[1] + numbers[2];
}

SWEEP(esi_par_branch, MAY_END)
{
    EXPECT(TRY(runs_branches(3)) == 3);
}

SWEEP(esi_par_next, MAY_END)
{
    EXPECT(TRY(runs_branches(0)) == 0);
}

SWEEP(esi_par_end, TAKES_NOTHING)
{
    struct esi_par_block block = {0};
    TRY_VOID(esi_par_end(&block));
}

SWEEP(es_barrier_new, MAY_END)
{
    es_barrier barrier = TRY(es_barrier_new());
    es_barrier_sync(barrier);
    EXPECT(es_barrier_resign(barrier) == ES_OK);
}

static void enrols(es_barrier barrier)
{
    went_well(TRY(es_barrier_enrol(barrier)));
    EXPECT(es_barrier_enrol(barrier) == ES_OK);
}

SWEEP(es_barrier_enrol, 0)
{
    es_barrier barrier = es_barrier_new();
    es_par
        es_branch(enrols, barrier);
    EXPECT(es_barrier_resign(barrier) == ES_OK);
}

SWEEP(es_barrier_sync, TAKES_NOTHING)
{
    es_barrier barrier = es_barrier_new();
    TRY_VOID(es_barrier_sync(barrier));
    EXPECT(es_barrier_resign(barrier) == ES_OK);
}

SWEEP(es_barrier_resign, TAKES_NOTHING)
{
    es_barrier barrier = es_barrier_new();
    EXPECT(TRY(es_barrier_resign(barrier)) == ES_OK);
}

/* ---- conversations ---- */

/* The client sends a term, again and again. */
typedef struct {
    _Alignas(8) uint32_t number;
    _Alignas(8) es_term term;
} telling;

static const struct es_contract_field telling_fields[] = {{"term", 0, sizeof(es_term), ESI_FIELD_TERM, NULL}};
static const struct es_contract_message telling_messages[] = {
    {"Tell", telling_fields, 1, 0, ESI_CLIENT, false, true, sizeof(es_term)}};
static const struct es_contract_step telling_steps[] = {{0, 0, false}};
static const struct es_contract_state telling_states[] = {{"Open", telling_steps, 1, 0, 0}};
static const struct es_contract_level telling_levels[] = {{"telling", 1, 1}};
static const struct es_contract telling_contract = {"telling",
                                                    telling_messages,
                                                    {telling_states, telling_states},
                                                    telling_levels,
                                                    1,
                                                    {1, 1},
                                                    1,
                                                    {4, 4},
                                                    {sizeof(telling), sizeof(telling)},
                                                    {0}};
static const struct es_contract_place teller = {&telling_contract, ESI_CLIENT, 0},
                                      listener = {&telling_contract, ESI_SERVER, 0};

static void *new_conversation(void **server)
{
    void *client;
    esi_talk_new(&telling_contract, &client, server);
    return client;
}

SWEEP(esi_talk_new, MAY_END)
{
    void *server, *client = TRY(new_conversation(&server));
    esi_talk_close(client);
    esi_talk_close(server);
}

SWEEP(esi_talk_post, MAY_END)
{
    void *server, *client = new_conversation(&server);
    telling t = {.term = es_lend(ES_TUPLE(ask, "a text"))};
    client = TRY(esi_talk_send(client, &teller, 0, &t));
    esi_talk_close(client);
    esi_talk_close(server);
}

SWEEP(esi_talk_recv, TAKES_NOTHING)
{
    void *server, *client = new_conversation(&server), *next;
    telling t = {.term = es_lend(ES_TUPLE(ask, "a text"))};
    client = esi_talk_send(client, &teller, 0, &t);
    EXPECT(TRY(esi_talk_recv(server, &listener, &t, &next, 0)) == 0);
    es_drop(t.term);
    EXPECT(esi_talk_recv(next, &listener, &t, &next, 1) == ESI_TALK_NOTHING);
    esi_talk_close(client);
    esi_talk_close(next);
}

SWEEP(esi_talk_close, TAKES_NOTHING)
{
    void *server, *client = new_conversation(&server);
    TRY_VOID(esi_talk_close(client));
    esi_talk_close(server);
}

static void ends_the_conversation(void *client)
{
    (void)client;
    es_exit(ES_TUPLE(ask, 1));
}

SWEEP(es_peer_reason, 0)
{
    void *server, *client = new_conversation(&server), *next;
    telling t;
    es_spawn(ends_the_conversation, client);
    EXPECT(esi_talk_recv(server, &listener, &t, &next, ES_INFINITY) == ESI_TALK_GONE);
    es_drop(TRY(es_peer_reason()));
}

SWEEP(esi_given, TAKES_NOTHING)
{
    EXPECT(TRY(esi_given(NULL)) == NULL);
}

SWEEP(esi_talk_knows, TAKES_NOTHING)
{
    void *server, *client = new_conversation(&server);
    EXPECT(TRY(esi_talk_knows(client, &teller, 0)));
    esi_talk_close(client);
    esi_talk_close(server);
}

SWEEP(esi_talk_new_in, MAY_END)
{
    void *client, *server;
    TRY_VOID(esi_talk_new_in(&telling_contract, 0, &client, &server));
    esi_talk_close(client);
    esi_talk_close(server);
}

SWEEP(esi_talk_narrow, TAKES_NOTHING)
{
    void *server, *client = new_conversation(&server);
    EXPECT(TRY(esi_talk_narrow(client, &telling_contract)) == client);
    esi_talk_close(client);
    esi_talk_close(server);
}

SWEEP(esi_talk_is_peer_gone, 0)
{
    void *server, *client = new_conversation(&server);
    wait_for_end(es_spawn(ends_the_conversation, server));
    EXPECT(TRY(esi_talk_is_peer_gone(client)));
    esi_talk_close(client);
}

SWEEP(esi_talk_is_requested, TAKES_NOTHING)
{
    EXPECT(!TRY(esi_talk_is_requested(&telling_contract, es_nil())));
}

SWEEP(esi_contract_check_ranges, TAKES_NOTHING)
{
    TRY_VOID(esi_contract_check_ranges(&telling_contract, 0, &(telling){0}));
}

SWEEP(esi_contract_too_long, ENDS_ITSELF | AT_TIMES)
{
    TRY_VOID(esi_contract_too_long("text", 9, 8));
}

static void accepts_one(es_term unused)
{
    es_term from, request;
    (void)unused;
    es_receive {
        es_case_call(from, &request)
            esi_talk_close(esi_talk_accept(&telling_contract, from, request));
    }
}

SWEEP(esi_talk_connect, MAY_END)
{
    es_pid server = settled(es_spawn(accepts_one, ask));
    void *client = TRY(esi_talk_connect(&telling_contract, es_lend(ES_T(server)), ES_INFINITY));
    EXPECT(client || es_last_error() == ES_ENOMEM || es_last_error() == ES_ECLOSED);
    esi_talk_close(client);
    es_send_exit(server, es_am_kill);
}

static void connects(es_term to)
{
    esi_talk_close(esi_talk_connect(&telling_contract, to, 100));
}

SWEEP(esi_talk_accept, MAY_END)
{
    es_term from, request;
    es_spawn(connects, es_self());
    es_receive {
        es_case_call(from, &request) {
            void *server = TRY(esi_talk_accept(&telling_contract, from, request));
            esi_talk_close(server);
        }
    }
}

/* ---- who waits ---- */

static void calls_back(es_term caller)
{
    es_drop(es_call(caller, ask, ES_INFINITY));
}

static void calls_its_caller(void)
{
    es_drop(es_call(es_spawn_link(calls_back, es_self()), ask, ES_INFINITY));
}

SWEEP(es_deadlock_report, 0)
{
    char text[200];
    const es_pid member = es_spawn(calls_its_caller);
    es_sleep(1);
    const int64_t found = TRY(es_deadlock_report(text, sizeof text));
    EXPECT(!went_well(found) || found == 1);
    es_send_exit(member, es_am_kill);
    es_sleep(1);
}

SWEEP(es_chan_waiters, 0)
{
    es_waiters places[2];
    went_well((es_err)TRY(es_chan_waiters(0, places, 2)));
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
