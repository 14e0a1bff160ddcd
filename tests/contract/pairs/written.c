/* written.c - proves that the C files of `engset contract` do with the library what their contract says. */
#include <math.h>
#include "../pairs.h"
#include "desk.h"
#include "tpm.h"
#include "typed.h"

ES_ATOMS(blue);

/* ------------------------ values */

static void clerk(es_pid peer)
{
    (void)peer;
    desk_server_Open *s = ACCEPT(desk);
    desk_server_Open_RECV(s, m)
        ES_ON(Take)
            WANT(false);
        ES_ON(Fill) {
            WANT(m.Fill.filled->number == 7);
            es_free(m.Fill.filled);
        }
        ES_ON(Plain) {
            WANT(strcmp(m.Plain.name, "Ada") == 0 && m.Plain.key[15] == 16 && m.Plain.quad[3] == 4);
            WANT(m.Plain.place.x == -1 && m.Plain.place.y == 2);
            WANT(es_match(m.Plain.more, ES_TUPLE(blue, "a text that needs memory")));
            es_drop(m.Plain.more);
        }
        ES_ON(PEER_GONE)
            es_exit(es_peer_reason());
    ES_ON_END
}

static void sends_values(es_pid peer)
{
    const uint8_t key[16] = {[15] = 16};
    const uint32_t quad[4] = {1, 2, 3, 4};
    desk_client_Open_send_Plain(CONNECT(desk, peer), "Ada", key, quad, (desk_point){-1, 2},
                                es_lend(ES_TUPLE(blue, "a text that needs memory")));
}

PAIR(plain_values_structs_and_terms_arrive, sends_values, clerk);

static void fills_a_form(es_pid peer)
{
    form *filled = es_new(form);
    filled->number = 7;
    desk_client_Open_send_Fill(CONNECT(desk, peer), filled);
}

PAIR(an_object_arrives, fills_a_form, clerk);

static void sends_a_long_name(es_pid peer)
{
    const uint8_t key[16] = {0};
    const uint32_t quad[4] = {0};
    char name[65] = {0};
    memset(name, 'n', 64);
    desk_client_Open_send_Plain(CONNECT(desk, peer), name, key, quad, (desk_point){0, 0}, es_nil());
}

PAIR_ENDING(a_string_that_does_not_fit_ends_its_sender, sends_a_long_name, clerk, "badarg", "badarg");

static void sends_edges(es_pid peer)
{
    void *s = edges_client_Start_send_Floats(CONNECT(edges, peer), (double)INFINITY, -INFINITY,
                                             (typed_f64_max1){1, {(double)NAN}}, ES_NO_PID);
    edges_client_Start_Floats_send_Singles(s, (uint32_t[]){1}, (uint8_t[]){2}, (uint8_t[]){3},
                                           (typed_spot[]){{4}}, (typed_kind[]){typed_kind_SymbolicLink},
                                           (int8_t[]){-5, 6}, (bool[]){false, true});
}

static void receives_edges(es_pid peer)
{
    edges_to_server m;
    (void)peer;
    void *s = NEXT(edges, ESI_SERVER, Start, ACCEPT(edges), m, Floats);
    WANT(isinf(m.Floats.high) && m.Floats.high > 0 && isinf(m.Floats.low) && m.Floats.low < 0 &&
         isnan(m.Floats.others.items[0]) && es_pid_is_none(m.Floats.nobody));
    NEXT(edges, ESI_SERVER, Start_Floats, s, m, Singles);
    WANT(m.Singles.number[0] == 1 && m.Singles.byte[0] == 2 && m.Singles.key[0] == 3 &&
         m.Singles.point[0].x == 4);
    WANT(m.Singles.kinds[0] == typed_kind_SymbolicLink && m.Singles.small[0] == -5 && m.Singles.flags[1]);
}

PAIR(infinite_numbers_and_arrays_of_one_value_arrive, sends_edges, receives_edges);

/* ------------------------ races */

/* Each side sends without a receive, so the messages cross for certain. */
static void cancels_a_command(es_pid peer)
{
    tpm_client_Running *runs = tpm_client_Ready_send_Send(CONNECT(tpm, peer), es_keep("a command"));
    es_sleep(pair_delay_ms[ESI_CLIENT]);
    tpm_client_Cancelling *cancels = tpm_client_Running_send_Cancel(runs);
    tpm_client_Cancelling_RECV(cancels, m) /* Complete comes first, and is dropped */
        ES_ON(Cancelled, next)
            tpm_client_Ready_close(next);
        ES_ON(PEER_GONE)
            WANT(false);
    ES_ON_END
}

static void completes_a_command(es_pid peer)
{
    (void)peer;
    tpm_server_Ready *server = ACCEPT(tpm);
    tpm_server_Running *works = NULL;
    tpm_server_Cancelling *stops = NULL;
    es_sleep(pair_delay_ms[ESI_SERVER]);
    tpm_server_Ready_RECV(server, m)
        ES_ON(Send, next) {
            es_drop(m.Send.command);
            works = next;
        }
        ES_ON(Cancel, next)
            tpm_server_Cancelling_close(next);
        ES_ON(Release)
            WANT(false);
        ES_ON(PEER_GONE)
            WANT(false);
    ES_ON_END
    WANT(works != NULL);

    server = tpm_server_Running_send_Complete(works, es_keep("an answer"));
    tpm_server_Ready_RECV(server, m)
        ES_ON(Cancel, next)
            stops = next;
        ES_ON(Send, next) {
            es_drop(m.Send.command);
            tpm_server_Running_close(next);
        }
        ES_ON(Release)
            WANT(false);
        ES_ON(PEER_GONE)
            WANT(false);
    ES_ON_END
    WANT(stops != NULL);

    server = tpm_server_Cancelling_send_Cancelled(stops);
    tpm_server_Ready_close(server);
}

PAIR(a_cancel_that_crosses_the_answer_wins, cancels_a_command, completes_a_command);

/* ------------------------ time, and functions as handlers */

static void stays_silent(es_pid peer)
{
    void *s = CONNECT(tcp, peer);
    WANT(RECEIVE(tcp, ESI_CLIENT, Ready, s, ES_INFINITY) == ESI_TALK_GONE);
}

static void waits_three_times(es_pid peer)
{
    (void)peer;
    tcp_server_Ready *server = ACCEPT(tcp);
    int waits_left = 3;
    while (waits_left) {
        tcp_server_Ready_RECV_WAIT(server, m, 1)
            ES_ON(NOTHING, same) {
                server = same;
                waits_left--;
            }
            ES_ON(Connect, next)
                tcp_server_ConnResult_close(next);
            ES_ON(Close)
                WANT(false);
            ES_ON(TIMEOUT)
                WANT(false);
            ES_ON(PEER_GONE)
                WANT(false);
        ES_ON_END
    }
    tcp_server_Ready_close(server);
}

PAIR(a_wait_with_a_limit_stays_in_the_state, stays_silent, waits_three_times);

struct office {
    int connects, ends;
};

static void on_Connect(void *self, tcp_server_ConnResult *next, const tcp_Connect *m)
{
    struct office *office = self;
    office->connects += m->port;
    tcp_server_ConnResult_close(next);
}

static void on_Close(void *self, const tcp_Close *m)
{
    (void)self, (void)m;
}

static void on_PEER_GONE(void *self)
{
    struct office *office = self;
    office->ends++;
}

static void on_TIMEOUT(void *self, int64_t timeout_ms)
{
    struct office *office = self;
    WANT(timeout_ms == 30000);
    office->ends += 10;
}

static void dispatch(tcp_server_Ready *server, struct office *office)
{
    tcp_server_Ready_dispatch(server, office, on_Connect, on_Close, on_PEER_GONE, on_TIMEOUT);
}

/* Only a simulated world waits for the timeout of 30 s. */
static void connects_closes_and_waits(es_pid peer)
{
    tcp_client_ConnResult_close(tcp_client_Ready_send_Connect(CONNECT(tcp, peer), 1, 80));
    tcp_client_Ready_close(CONNECT(tcp, peer));
    if (pair_machines)
        stays_silent(peer);
}

static void dispatches(es_pid peer)
{
    (void)peer;
    struct office office = {0};
    for (int i = 0; i < (pair_machines ? 3 : 2); i++)
        dispatch(ACCEPT(tcp), &office);
    WANT(office.connects == 80 && office.ends == (pair_machines ? 11 : 1));
}

PAIR(functions_are_called_for_each_message_end_and_timeout, connects_closes_and_waits, dispatches);
