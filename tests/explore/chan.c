/* chan.c - processes that meet at channels, by es_chan_send(), es_chan_recv(), es_chan_give() and es_alt
 * (src/chan): each value arrives once, nobody waits although a partner waits too, and nobody touches the
 * memory of a process that is gone. */
#include "explorer.h"
#include "stage.h"

#include <engset/chan.h>
#include <engset/contract.h>
#include <engset/link.h>
#include "chan/waiter.h"
#include "contract/runtime/endpoint.h"
#include "platform/clock.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"

ES_ATOMS(hello);

enum { CHANNELS = 3, PLAYERS = 3, PATIENCE_MS = 100 };
#define LATE_NS (10 * ESI_NS_PER_S)

static es_chan(int) c[CHANNELS];
static void *objects;
static es_pid maker, player[PLAYERS];
static int64_t blocks;

/* The result of each player. A player writes only its own. */
static struct {
    int sent, received, value;
    es_err error;
    bool had_message, is_done;
} did[PLAYERS];

static void run_0(void)
{
    stage_run(0);
}

static void run_1(void)
{
    stage_run(1);
}

static void run_2(void)
{
    stage_run(2);
}

/* The player has this end from the beginning. */
static void own(int number, void *chan, int end)
{
    struct esi_process *p = esi_process_slot(player[number].id);
    stage_become(0, NULL);
    explore_expect(esi_chan_waiter_take_end(esi_chan_of(chan), end, esi_chan_waiter_of(p)) == ES_OK);
    esi_worker_become(NULL);
}

/* A process that waits for ever has made all channels. */
static void set_up(void)
{
    esi_link_is_wanted();
    stage_open(3, 3);
    struct esi_process *p = stage_process();
    maker = esi_process_pid(p);
    stage_become(0, p);
    for (int i = 0; i < CHANNELS; i++)
        c[i] = es_chan_new(int, 0);
    objects = es_chan_new(void *, 0);
    esi_worker_become(NULL);
    blocks = stage_blocks();
}

static void (*function)(void);

static void spawn_player(void)
{
    es_spawn(function);
}

static void play(int number, void (*what)(void))
{
    function = what;
    player[number] = esi_process_pid(stage_spawn(number, NULL, spawn_player));
}

/* From here on the player may wait for ever. */
static void is_done(void)
{
    for (int i = 0; i < PLAYERS; i++)
        if (player[i].id == es_self().id)
            did[i].is_done = true;
}

/* The last call of a player whose end is of no interest: each end makes ten times more interleavings. */
static void rest(void)
{
    is_done();
    es_sleep(ES_INFINITY);
}

/* Nobody waits at a channel, and all memory is given back. */
static void all_ended(void)
{
    for (int i = 0; i < PLAYERS; i++) {
        bool has_ended = es_pid_is_none(player[i]) || esi_process_has_ended(player[i].id);
        explore_expect(has_ended || did[i].is_done);
        if (!has_ended)
            es_send_exit(player[i], es_am_kill);
    }
    stage_run(0);
    explore_expect(stage_blocks() == blocks);
}

/* ------------------------------------------------------------ one sends, one receives */

static void sends(void)
{
    explore_expect(es_chan_send(c[0], 7) == ES_OK);
}

static void receives(void)
{
    explore_expect(es_chan_recv(c[0], &did[1].value) == ES_OK);
}

static void set_up_meeting(void)
{
    set_up();
    play(0, sends);
    play(1, receives);
}

static void met(void)
{
    all_ended();
    explore_expect(did[1].value == 7);
}

/* ------------------------------------------------------------ two send to one */

static void sends_one(void)
{
    explore_expect(es_chan_send(c[0], 1) == ES_OK);
    rest();
}

static void sends_two(void)
{
    explore_expect(es_chan_send(c[0], 2) == ES_OK);
    rest();
}

static void receives_both(void)
{
    int value = 0;
    for (int i = 0; i < 2; i++) {
        explore_expect(es_chan_recv(c[0], &value) == ES_OK);
        did[0].value += value;
    }
    rest();
}

static void set_up_two_senders(void)
{
    set_up();
    esi_chan_of(c[0])->is_shared[ESI_CHAN_OUT] = true;
    play(0, receives_both);
    play(1, sends_one);
    play(2, sends_two);
}

static void both_arrived(void)
{
    all_ended();
    explore_expect(did[0].value == 3);
}

/* ------------------------------------------------------------ es_alt against es_alt */

/* Offers to send on one channel and to receive from another. */
static void choose(int number, int to, int from)
{
    int value = number + 1;
    es_pri_alt
    {
        es_alt_send(c[to], &value) did[number].sent += es_alt_error() == ES_OK;
        es_alt_recv(c[from], &did[number].value) did[number].received += es_alt_error() == ES_OK;
    }
}

static void chooses_0(void)
{
    choose(0, 0, 1);
}

static void chooses_1(void)
{
    choose(1, 1, 0);
}

static void chooses_1_of_3(void)
{
    choose(1, 1, 2);
}

static void chooses_2_of_3(void)
{
    choose(2, 2, 0);
}

static void set_up_two_choose(void)
{
    set_up();
    play(0, chooses_0);
    play(1, chooses_1);
}

static void one_exchange(void)
{
    all_ended();
    explore_expect(did[0].sent + did[0].received == 1 && did[1].sent + did[1].received == 1);
    explore_expect(did[0].sent == did[1].received);
    explore_expect(did[0].sent ? did[1].value == 1 : did[0].value == 2);
}

static void set_up_three_choose(void)
{
    set_up();
    play(0, chooses_0);
    play(1, chooses_1_of_3);
    play(2, chooses_2_of_3);
}

/* 0 sends to 2, 1 to 0, and 2 to 1. The remaining one finds that the other two have ended. */
static void one_exchange_of_two(void)
{
    int exchanges = 0;
    all_ended();
    for (int i = 0; i < 3; i++) {
        int receiver = (i + 2) % 3;
        explore_expect(did[i].sent == did[receiver].received);
        if (did[i].sent)
            explore_expect(did[receiver].value == i + 1);
        exchanges += did[i].sent;
    }
    explore_expect(exchanges == 1);
}

/* ------------------------------------------------------------ a partner, or something else */

static void tries_to_send(void)
{
    did[1].error = es_chan_send_wait(c[0], 7, 0);
    rest();
}

static void waits_for_a_while(void)
{
    did[0].error = es_chan_recv_wait(c[0], &did[0].value, PATIENCE_MS);
}

static void pass_time(void)
{
    explore_clock(LATE_NS);
}

/* As a worker before it sleeps. */
static void run_0_with_timers(void)
{
    stage_run(0);
    esi_scheduler_fire_timers(&esi_node.schedulers[0], esi_clock_now_ns());
    stage_run(0);
}

static void set_up_late(void)
{
    set_up();
    play(0, waits_for_a_while);
    play(1, tries_to_send);
}

static void was_in_time_or_late(void)
{
    stage_become(0, NULL);
    explore_clock(2 * LATE_NS);
    esi_scheduler_fire_timers(&esi_node.schedulers[0], 2 * LATE_NS);
    stage_run(0);
    all_ended();
    explore_expect((did[0].error == ES_OK) == (did[1].error == ES_OK));
    explore_expect(did[0].value == (did[0].error == ES_OK ? 7 : 0));
}

static void waits_for_value_or_message(void)
{
    es_alt {
        es_alt_recv(c[0], &did[0].value) did[0].received += es_alt_error() == ES_OK;
        es_alt_message did[0].had_message = true;
    }
}

static void sends_a_message(void)
{
    es_send(player[0], hello);
    rest();
}

static void set_up_message(void)
{
    set_up();
    play(0, waits_for_value_or_message);
    play(1, tries_to_send);
    play(2, sends_a_message);
}

static void had_one_of_them(void)
{
    all_ended();
    explore_expect(did[0].received + did[0].had_message <= 1); /* 0: the sender has ended */
    explore_expect(did[0].received == (did[1].error == ES_OK));
    explore_expect(did[0].value == 7 * did[0].received);
}

/* ------------------------------------------------------------ closed */

static void receives_or_hears(void)
{
    did[0].error = es_chan_recv(c[0], &did[0].value);
}

static void closes_for_senders(void)
{
    es_chan_close(es_out(c[0]));
}

static void sends_or_hears(void)
{
    did[1].error = es_chan_send(c[0], 7);
}

static void set_up_close(void)
{
    set_up();
    play(0, receives_or_hears);
    play(1, sends_or_hears);
    play(2, closes_for_senders);
}

static void received_or_was_notified(void)
{
    all_ended();
    explore_expect(did[0].error == did[1].error && (did[0].error == ES_OK || did[0].error == ES_ECLOSED));
    explore_expect(did[0].value == (did[0].error == ES_OK ? 7 : 0));
}

static void receives_until_the_end(void)
{
    while (es_chan_recv(c[0], &did[0].value) == ES_OK)
        did[0].received++;
    did[0].error = es_chan_recv(c[0], &did[0].value);
}

static void set_up_end(void)
{
    set_up();
    play(0, receives_until_the_end);
    play(1, sends);
}

static void had_all(void)
{
    all_ended();
    explore_expect(did[0].received == 1 && did[0].value == 7 && did[0].error == ES_ECLOSED);
}

/* The next channel is made in the memory of the one that is closed. */
static void set_up_memory_again(void)
{
    set_up();
    while (esi_chan_take_free() < esi_chan_of(c[0]) + 127) {
    }
    play(0, closes_for_senders);
    play(1, sends_or_hears);
}

static void closes_and_makes_one(void)
{
    es_chan_close(es_in(c[0]));
    es_chan(int) next = es_chan_new(int, 1);
    explore_expect(es_chan_send_wait(next, 9, 0) == ES_OK);
    explore_expect(es_chan_recv_wait(next, &did[2].value, 0) == ES_OK && did[2].value == 9);
}

static void set_up_again(void)
{
    set_up_memory_again();
    play(2, closes_and_makes_one);
}

static void only_the_old_one_is_closed(void)
{
    all_ended();
    explore_expect(did[1].error == ES_ECLOSED && did[2].value == 9);
}

/* ------------------------------------------------------------ a kill while a partner copies */

static void kills_0(void)
{
    es_send_exit(player[0], es_am_kill);
    rest();
}

typedef struct {
    int64_t number;
} thing;
ES_STRUCT(thing, number);

static void gives(void)
{
    thing *object = es_new(thing);
    object->number = 7;
    thing *back = es_chan_give(objects, object);
    if (back)
        es_free(back);
    rest();
}

static void is_given(void)
{
    thing *object = NULL;
    if (esi_chan_recv_as(objects, &object, ES_INFINITY, sizeof object, NULL) == ES_OK)
        explore_expect(object->number == 7);
    rest();
}

/* While another process copies to it. */
static void set_up_killed_taker(void)
{
    set_up();
    play(0, is_given);
    play(1, gives);
    play(2, kills_0);
    own(0, objects, ESI_CHAN_IN);
}

/* The object is on its way when the taker is killed, or it is not sent. */
static void gives_and_kills(void)
{
    thing *object = es_new(thing);
    object->number = 7;
    es_free(es_chan_give(objects, object));
    kills_0();
}

static void set_up_given_and_killed(void)
{
    set_up();
    play(0, is_given);
    play(1, gives_and_kills);
    own(0, objects, ESI_CHAN_IN);
}

static void kills_and_takes(void)
{
    es_send_exit(player[0], es_am_kill);
    is_given();
}

static void set_up_killed_giver(void)
{
    set_up();
    play(0, gives);
    play(1, kills_and_takes);
    own(0, objects, ESI_CHAN_OUT);
}

/* A contract by which the client moves one thing. Its send meets a fast-path clause without a claim. */
typedef struct {
    _Alignas(8) uint32_t number;
    _Alignas(8) thing *object;
} packet;

static const struct es_contract_field parcel_fields[] = {
    {"object", 0, sizeof(thing *), ESI_FIELD_OBJECT, &thing_has_no_ES_STRUCT}};
static const struct es_contract_message parcel_messages[] = {
    {"Parcel", parcel_fields, 1, 0, ESI_CLIENT, false, true, sizeof(thing *)}};
static const struct es_contract_step parcel_steps[] = {{0, ESI_CONTRACT_END, false}};
static const struct es_contract_state parcel_states[] = {{"Open", parcel_steps, 1, 0, 0}};
static const struct es_contract_level parcel_levels[] = {{"post", 1, 1}};
static const struct es_contract post = {"post",
                                        parcel_messages,
                                        {parcel_states, parcel_states},
                                        parcel_levels,
                                        1,
                                        {1, 1},
                                        1,
                                        {1, 1},
                                        {sizeof(packet), sizeof(packet)},
                                        {0}};
static const struct es_contract_place sender = {&post, ESI_CLIENT, 0}, receiver = {&post, ESI_SERVER, 0};
static void *client, *server;

static void receives_parcel(void)
{
    packet p;
    void *next;
    if (esi_talk_recv(server, &receiver, &p, &next, ES_INFINITY) == 0)
        es_free(p.object);
}

static void kills_and_sends_parcel(void)
{
    packet p = {.object = es_new(thing)};
    es_send_exit(player[0], es_am_kill);
    explore_expect(esi_talk_send(client, &sender, 0, &p) == NULL);
    is_done();
}

static void give_endpoint(int number, void *endpoint)
{
    stage_become(0, NULL);
    explore_expect(esi_endpoint_take(endpoint, esi_chan_waiter_of(esi_process_slot(player[number].id))) ==
                   ES_OK);
    esi_worker_become(NULL);
}

static void set_up_killed_receiver_of_contract(void)
{
    set_up();
    stage_become(0, esi_process_slot(maker.id));
    esi_talk_new(&post, &client, &server);
    esi_worker_become(NULL);
    play(0, receives_parcel);
    play(1, kills_and_sends_parcel);
    give_endpoint(0, server);
    give_endpoint(1, client);
}

/* Of two that give at one end the second ends with `not_owner`. */
static void gives_in_vain(void)
{
    is_done();
    gives();
}

static void set_up_taken_end(void)
{
    set_up();
    play(0, gives_in_vain);
    play(1, gives_in_vain);
}

/* ------------------------------------------------------------ the reason of the end */

static void reads_the_reason(void)
{
    es_drop(esi_chan_reason(c[0]));
}

static void closes_for_receivers(void)
{
    es_chan_close(es_in(c[0]));
}

static void set_up_reason(void)
{
    set_up();
    stage_become(0, esi_process_slot(maker.id));
    es_chan_close_with(es_out(c[0]), ES_TUPLE(hello, 7));
    esi_worker_become(NULL);
    play(0, reads_the_reason);
    play(1, closes_for_receivers);
}

static const struct explore_script scripts[] = {
    {"a sender and a receiver meet", set_up_meeting, {run_0, run_1}, met, 0},
    {"two send to one", set_up_two_senders, {run_0, run_1, run_2}, both_arrived, 0},
    {"of two that choose each finds the other, once", set_up_two_choose, {run_0, run_1}, one_exchange, 0},
    {"of three that choose two find each other",
     set_up_three_choose,
     {run_0, run_1, run_2},
     one_exchange_of_two,
     0},
    {"a partner comes in time, or goes away",
     set_up_late,
     {run_0_with_timers, run_1, pass_time},
     was_in_time_or_late,
     0},
    {"a value or a message, and the other one stays",
     set_up_message,
     {run_0, run_1, run_2},
     had_one_of_them,
     0},
    {"a process that waits at a channel is notified when it closes",
     set_up_close,
     {run_0, run_1, run_2},
     received_or_was_notified,
     0},
    {"a receiver has what was sent before it hears of the end", set_up_end, {run_0, run_1}, had_all, 0},
    {"an old handle does not reach the next channel",
     set_up_again,
     {run_0, run_1, run_2},
     only_the_old_one_is_closed,
     0},
    {"what is given to a process that is killed is freed",
     set_up_given_and_killed,
     {run_0, run_1},
     all_ended,
     0},
    {"also while it is copied", set_up_killed_taker, {run_0, run_1, run_2}, all_ended, 0},
    {"what a process gives that is killed arrives whole, or is freed",
     set_up_killed_giver,
     {run_0, run_1},
     all_ended,
     0},
    {"what a contract moves to a process that is killed is freed",
     set_up_killed_receiver_of_contract,
     {run_0, run_1},
     all_ended,
     0},
    {"what is given at an end that another process has is freed",
     set_up_taken_end,
     {run_0, run_1},
     all_ended,
     0},
    {"the reason of the end is whole, though the channel goes", set_up_reason, {run_0, run_1}, all_ended, 0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
