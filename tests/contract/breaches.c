/* breaches.c - proves the breaches of conversations, and their messages as terms. */
#include "outcome.h"
#include <engset/contract.h>
#include "contract/runtime/wire.h"

ES_ATOMS(first);

typedef struct {
    int32_t x, y;
} point;
ES_STRUCT(point, x, y);

typedef struct {
    uint16_t port;
    point corners[2];
    es_term bytes;
} draw;

typedef struct {
    _Alignas(8) uint32_t number;
    draw draw;
} letter;

enum { DRAW, CANCEL, REFUSAL, HINT, NEWS, MESSAGES };
enum { OPEN, BUSY };

static const struct es_contract_field draw_fields[] = {
    {ESI_PLACE(draw, port), ESI_FIELD_U16, NULL},
    {ESI_PLACE(draw, corners), ESI_FIELD_STRUCT, &point_has_no_ES_STRUCT},
    {ESI_PLACE(draw, bytes), ESI_FIELD_BYTES, NULL}};
static const struct es_contract_message messages[] = {
    {"Draw", draw_fields, 3, 0, ESI_CLIENT, false, true, sizeof(draw)},
    {"CancelIO", NULL, 0, 0, ESI_CLIENT, false, false, 0},
    {"CouldNot", NULL, 0, 0, ESI_SERVER, false, false, 0},
    {"HTTPHint", NULL, 0, 1, ESI_CLIENT, true, false, 0},
    {"Big_News", NULL, 0, 1, ESI_CLIENT, false, false, 0}};
static const struct es_contract_step open_steps[] = {{CANCEL, BUSY, false},
                                                     {HINT, OPEN, false},
                                                     {NEWS, OPEN, false}},
                                     busy_steps[] = {{REFUSAL, OPEN, false}};
static const struct es_contract_state states[] = {{"Open", open_steps, 3, OPEN, 0},
                                                  {"Busy", busy_steps, 1, ESI_CONTRACT_END, 50}};
static const struct es_contract_level levels[] = {{"pen", 1, 5}, {"pen2", 2, 7}};

static struct es_contract release_of(const struct es_contract_level *known, uint16_t count)
{
    return (struct es_contract){"pen", messages, {states, states},
                                known, MESSAGES, {2, 2},
                                count, {2, 2},   {sizeof(letter), sizeof(letter)},
                                {0}};
}

static struct es_contract pen, other;
static const struct es_contract_place client_open = {&pen, ESI_CLIENT, OPEN},
                                      client_busy = {&pen, ESI_CLIENT, BUSY},
                                      server_open = {&pen, ESI_SERVER, OPEN};

static void *sends(void *client, unsigned step)
{
    return esi_talk_send(client, &client_open, step, &(letter){0});
}

static bool is_ready_within(void *endpoint, int64_t time_ms)
{
    bool is_ready = false;
    es_alt {
        es_alt_conversation(endpoint) is_ready = true;
        es_alt_after(time_ms)
        {
        }
    }
    return is_ready;
}

/* Accepts one client with the contract `other`, and exits with the step of its first message. */
static void serves(void)
{
    es_term from, request;
    es_receive
        es_case_call(from, &request) {
            letter m;
            EXPECT(esi_talk_accept(&other, from, es_from_atom(first)) == NULL); /* this one is not answered */
            void *s = esi_talk_accept(&other, from, request);
            if (s)
                es_exit(esi_talk_recv(s, &(struct es_contract_place){&other, ESI_SERVER, OPEN}, &m, &s,
                                      ES_INFINITY));
        }
}

static void *connects(es_pid server)
{
    return esi_talk_connect(&pen, es_lend(ES_T(server)), 100);
}

/* ---- breaches ---- */

static void breaks_a_rule(es_term which)
{
    letter m;
    void *c = connects(es_spawn(serves));
    if (es_match(which, 0)) {
        (void)sends(c, 2);
    } else if (es_match(which, 1)) {
        (void)sends(sends(c, 0), 0);
    } else if (es_match(which, 2)) {
        (void)sends(c, 1);
        esi_talk_close(c);
    } else if (es_match(which, 3)) {
        (void)sends(c, 1);
        (void)is_ready_within(c, 0);
    } else {
        (void)esi_talk_recv(sends(c, 0), &client_busy, &m, &c, -2);
    }
}

SIMULATED_STORY(a_breach_names_the_contract_the_state_what_was_allowed_and_what_happened, "")
{
    static const char *const reasons[] = {
        "{protocol,pen,'Open',['CancelIO','HTTPHint','Big_News'],not_supported}",
        "{protocol,pen,'Busy',['CouldNot'],'CancelIO'}", "{protocol,stale_state}", "{protocol,stale_state}",
        "{badarg,contract}"};
    pen = release_of(levels, 2);
    other = release_of(levels, 1);
    for (int i = 0; i < 5; i++) {
        es_ref ref;
        es_term reason;
        es_spawn_monitor(&ref, breaks_a_rule, i);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason))
                EXPECT(reads(reason, reasons[i]));
    }
}

static void uses_an_old_state(void)
{
    void *c, *s;
    esi_talk_new(&pen, &c, &s);
    (void)sends(c, 1);
    (void)sends(c, 1);
}

SIMULATED_STORY(a_breach_lists_all_of_many_messages, "")
{
    static const struct es_contract_step steps[1000] = {[1] = {HINT, OPEN, false}};
    static const struct es_contract_state wide = {"Open", steps, 1000, OPEN, 0};
    es_term expected, name;
    es_ref ref;
    int count = 0;
    pen = release_of(levels, 2);
    pen.states[ESI_CLIENT] = &wide;
    es_spawn_monitor(&ref, uses_an_old_state);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY,
                         ES_TUPLE(es_am_protocol, ES_ANY, ES_ANY, &expected, es_am_stale_state)))
            while (es_get_cons(expected, &name, &expected))
                count++;
        es_case(ES_ANY)
            count = -1;
    }
    EXPECT(count == 1000);
}

/* ---- messages as terms ---- */

static es_term parsed(const char *text)
{
    es_term term = es_none();
    EXPECT(es_parse_term(text, &term) == ES_OK);
    return term;
}

SIMULATED_STORY(a_message_has_its_name_in_erlangs_way_and_its_fields_in_order, "")
{
    static const char *const texts[] = {"{pen,first,draw,80,[{point,1,2},{point,3,-4}],<<\"ink\">>}",
                                        "{pen,first,cancel_io}", "{pen,first,could_not}",
                                        "{pen,first,http_hint}", "{pen,first,big_news}"};
    pen = release_of(levels, 2);
    for (int number = 0; number < MESSAGES; number++) {
        letter m;
        es_term term = parsed(texts[number]), back = es_none();
        EXPECT(esi_wire_number(&pen, term) == number && esi_wire_read(&pen, number, term, &m) == ES_OK);
        EXPECT(number != DRAW || (m.draw.port == 80 && m.draw.corners[0].y == 2 && m.draw.corners[1].x == 3));
        EXPECT(esi_wire_write(&pen, es_from_atom(first), &m, &back) == ES_OK && reads(back, texts[number]));
    }
    EXPECT(esi_wire_number(&pen, parsed("{pen,first,cancel}")) == -1 &&
           esi_wire_number(&pen, parsed("{pen,first,1}")) == -1);
}

SIMULATED_STORY(a_term_that_does_not_fit_its_message_is_refused, "")
{
    static const struct {
        const char *text;
        es_err error;
    } rows[] = {{"{pen,r,draw,65535,[{point,1,2},{point,3,4}],<<>>}", ES_OK},
                {"{pen,r,draw,65536,[{point,1,2},{point,3,4}],<<>>}", ES_ERANGE},
                {"{pen,r,draw,80,[{point,1,2}],<<>>}", ES_ERANGE},
                {"{pen,r,draw,80,[{point,1,2},{point,3,4},{point,5,6}],<<>>}", ES_ERANGE},
                {"{pen,r,draw,80,{point,1,2},<<>>}", ES_EINVAL},
                {"{pen,r,draw,80,[{point,1,2},{spot,3,4}],<<>>}", ES_EINVAL},
                {"{pen,r,draw,80,[{point,1,2},{point,3,4}],ink}", ES_EINVAL},
                {"{pen,r,draw,80,[{point,1,2},{point,3,4}]}", ES_EINVAL},
                {"{pen,r,draw,80,[{point,1,2},{point,3,4}],<<>>,more}", ES_EINVAL}};
    pen = release_of(levels, 2);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        EXPECT(esi_wire_read(&pen, DRAW, parsed(rows[i].text), &(letter){0}) == rows[i].error);
}

/* ---- who has an endpoint ---- */

static void waits_for_a_message(void *server)
{
    letter m;
    es_exit(esi_talk_recv(server, &server_open, &m, &server, ES_INFINITY));
}

static void *copied;

static void uses_the_copy(void)
{
    waits_for_a_message(copied);
}

SIMULATED_STORY(an_endpoint_on_which_another_process_waits_is_not_used, "")
{
    void *c;
    es_ref ref;
    pen = release_of(levels, 2);
    esi_talk_new(&pen, &c, &copied);
    es_spawn_monitor(&ref, waits_for_a_message, copied);
    let_all_come_to_rest();
    EXPECT(process_ends_with(es_am_not_owner, uses_the_copy));
    EXPECT(sends(c, 1) != NULL && got_down(ref, ES_ANY, 1));
}

static es_chan(void *) gifts;

static void gives(void *endpoint)
{
    EXPECT(es_chan_give(gifts, endpoint) == NULL);
}

SIMULATED_STORY(an_endpoint_on_its_way_outlives_its_giver_and_closes_with_the_channel, "")
{
    void *c, *s;
    letter m;
    pen = release_of(levels, 2);
    gifts = es_chan_new(void *, 1);
    esi_talk_new(&pen, &c, &s);
    wait_for_end(es_spawn(gives, c));
    EXPECT(!is_ready_within(s, 0) && es_chan_close(es_in(gifts)) == ES_OK);
    EXPECT(esi_talk_recv(s, &server_open, &m, &s, 0) == ESI_TALK_GONE &&
           es_is(es_peer_reason(), es_am_normal));
}

static void *not_an_endpoint;

static void uses_what_is_no_endpoint(es_term call)
{
    if (es_match(call, 0))
        es_exit(esi_talk_is_peer_gone(not_an_endpoint));
    es_alt {
        es_alt_conversation(not_an_endpoint) return;
    }
}

SIMULATED_STORY(an_address_or_a_channel_in_place_of_an_endpoint_ends_only_its_user, "")
{
    static _Alignas(64) uint8_t zeros[128];
    for (int i = 0; i < 4; i++) {
        not_an_endpoint = i < 2 ? (void *)zeros : (void *)es_chan_new(int, 1);
        EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, ES_ANY), uses_what_is_no_endpoint, i % 2));
    }
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
