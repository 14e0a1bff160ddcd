/* runtime.c - proves what the run-time half of contracts promises. The tables and functions below are those
 * that `engset contract` would write for
 *
 *     contract bank {
 *         in  Deposit(i64 amount, move object receipt slip);
 *         in  Leave();
 *         in  Pass(move bank.server@Open other);
 *         out Balance(i64 amount, term note);
 *         state Open    { Deposit? -> Answers; Pass? -> Open; Leave? -> end; }
 *         state Answers { Balance! -> Open; }
 *     } */
#include "story.h"
#include <engset/contract.h>
#include <stddef.h>
#include <string.h>

ES_ATOMS(done, note);

typedef struct {
    int64_t number;
} receipt;
ES_STRUCT(receipt, number);

typedef struct {
    int64_t amount;
    receipt *slip;
} bank_Deposit;

typedef struct {
    void *other;
} bank_Pass;

typedef struct {
    int64_t amount;
    es_term note;
} bank_Balance;

typedef struct {
    _Alignas(8) uint32_t es_message;
    _Alignas(8) union {
        bank_Deposit Deposit;
        bank_Pass Pass;
        bank_Balance Balance;
    };
} bank_message;
_Static_assert(offsetof(bank_message, Deposit) == 8, "");

enum { DEPOSIT, LEAVE, PASS, BALANCE };
enum { OPEN, ANSWERS };

static const struct es_contract bank;
static const struct es_contract_place server_open = {&bank, ESI_SERVER, OPEN},
                                      server_answers = {&bank, ESI_SERVER, ANSWERS},
                                      client_open = {&bank, ESI_CLIENT, OPEN},
                                      client_answers = {&bank, ESI_CLIENT, ANSWERS};

static const struct es_contract_field deposit_fields[] = {
    {"amount", offsetof(bank_Deposit, amount), 8, ESI_FIELD_I64, NULL},
    {"slip", offsetof(bank_Deposit, slip), 8, ESI_FIELD_OBJECT, &receipt_has_no_ES_STRUCT},
};
static const struct es_contract_field pass_fields[] = {
    {"other", offsetof(bank_Pass, other), 8, ESI_FIELD_ENDPOINT, &server_open},
};
static const struct es_contract_field balance_fields[] = {
    {"amount", offsetof(bank_Balance, amount), 8, ESI_FIELD_I64, NULL},
    {"note", offsetof(bank_Balance, note), 8, ESI_FIELD_TERM, NULL},
};
static const struct es_contract_message messages[] = {
    {"Deposit", deposit_fields, 2, 0, ESI_CLIENT, false, true, sizeof(bank_Deposit)},
    {"Leave", NULL, 0, 0, ESI_CLIENT, false, false, 0},
    {"Pass", pass_fields, 1, 0, ESI_CLIENT, false, true, sizeof(bank_Pass)},
    {"Balance", balance_fields, 2, 0, ESI_SERVER, false, true, sizeof(bank_Balance)},
};
static const struct es_contract_step open_steps[] = {
    {DEPOSIT, ANSWERS, false}, {PASS, OPEN, false}, {LEAVE, ESI_CONTRACT_END, false}};
static const struct es_contract_step answers_steps[] = {{BALANCE, OPEN, false}};
static const struct es_contract_state states[] = {{"Open", open_steps, 3, OPEN, 0},
                                                  {"Answers", answers_steps, 1, ANSWERS, STORY_PATIENCE_MS}};
static const struct es_contract_level levels[] = {{"bank", 1, 1}};
static const struct es_contract bank = {"bank", messages, {states, states},
                                        levels, 4,        {2, 2},
                                        1,      {1, 4},   {sizeof(bank_message), sizeof(bank_message)},
                                        {0}};

static es_pid boss;

/* ---- the two sides ---- */

static void *deposit(void *s, int64_t amount)
{
    receipt *slip = es_new(receipt);
    slip->number = amount;
    bank_message m = {.Deposit = {amount, slip}};
    return esi_talk_send(s, &client_open, 0, &m);
}

static void *answer(void *s, int64_t amount)
{
    bank_message m = {.Balance = {amount, es_lend(ES_TUPLE(note, "a text that needs memory", amount))}};
    return esi_talk_send(s, &server_answers, 0, &m);
}

static void teller(void *s)
{
    int64_t balance = 0;
    bank_message m;
    while (s) {
        void *next;
        unsigned step = esi_talk_recv(s, &server_open, &m, &next, ES_INFINITY);
        s = next;
        if (step == 0) {
            EXPECT(m.Deposit.slip->number == m.Deposit.amount);
            es_free(m.Deposit.slip);
            s = answer(s, balance += m.Deposit.amount);
        } else if (step == 1) {
            es_spawn(teller, m.Pass.other);
        }
    }
    es_send(boss, done);
}

static void *expect_balance(void *c, int64_t balance)
{
    bank_message m = {0};
    void *next = NULL;
    EXPECT(esi_talk_recv(c, &client_answers, &m, &next, ES_INFINITY) == 0 && m.Balance.amount == balance);
    EXPECT(es_match(m.Balance.note, ES_TUPLE(note, "a text that needs memory", balance)));
    es_drop(m.Balance.note);
    return next;
}

static void *leave(void *c)
{
    bank_message m = {0};
    return esi_talk_send(c, &client_open, 2, &m);
}

STORY(a_conversation_follows_its_contract, "CHN-13")
{
    void *c, *s;
    boss = es_self();
    esi_talk_new(&bank, &c, &s);
    es_spawn(teller, s);
    for (int i = 1; i <= 5; i++)
        c = expect_balance(deposit(c, 10), 10 * i);
    EXPECT(leave(c) == NULL);
    EXPECT(got(done));
}

STORY(an_endpoint_moves_in_a_message, "CHN-14")
{
    void *c, *s, *c2, *s2;
    boss = es_self();
    esi_talk_new(&bank, &c, &s);
    esi_talk_new(&bank, &c2, &s2);
    es_spawn(teller, s);
    bank_message m = {.Pass = {s2}};
    c = esi_talk_send(c, &client_open, 1, &m);
    c2 = expect_balance(deposit(c2, 3), 3);
    EXPECT(leave(c) == NULL && got(done));
    c2 = expect_balance(deposit(c2, 4), 7);
    EXPECT(leave(c2) == NULL && got(done));
}

static void takes_and_ends(void *s)
{
    bank_message m;
    void *next;
    EXPECT(esi_talk_recv(s, &server_open, &m, &next, ES_INFINITY) == 0);
    es_exit(es_am_kill);
}

STORY(the_other_side_is_notified_when_the_holder_ends, "CHN-15")
{
    void *c, *s, *next;
    bank_message m;
    esi_talk_new(&bank, &c, &s);
    es_spawn(takes_and_ends, s);
    c = deposit(c, 1);
    EXPECT(esi_talk_recv(c, &client_answers, &m, &next, ES_INFINITY) == ESI_TALK_GONE && next == NULL);
}

static void never_receives(void *s)
{
    (void)s;
}

STORY(so_it_is_when_the_holder_never_used_its_end, "CHN-15")
{
    void *c, *s, *next;
    bank_message m;
    esi_talk_new(&bank, &c, &s);
    es_spawn(never_receives, s);
    EXPECT(esi_talk_recv(deposit(c, 1), &client_answers, &m, &next, ES_INFINITY) == ESI_TALK_GONE);
}

static es_chan(int) numbers;

static void faults_with_three_partners(void *s)
{
    es_term from;
    int number;
    (void)s;
    es_receive
        es_case_call(from, go)
            es_alt {
                es_alt_recv(numbers, &number) * (volatile int *)8 = number;
            }
}

STORY(a_fault_is_reported_to_the_partners_of_a_call_a_channel_and_a_conversation, "CRH-10")
{
    void *c, *s, *next;
    bank_message m;
    es_term reason;
    numbers = es_chan_new(int, 1);
    esi_talk_new(&bank, &c, &s);
    EXPECT(es_chan_send(numbers, 1) == ES_OK);
    es_pid pid = es_spawn(faults_with_three_partners, s);
    if (!EXPECT(es_try_call(pid, go, STORY_PATIENCE_MS, &reason) == ES_ECLOSED))
        return;
    EXPECT(es_match(reason, ES_TUPLE(es_am_signal, ES_ANY, ES_ANY)));
    EXPECT(es_chan_send(numbers, 2) == ES_ECLOSED);
    EXPECT(esi_talk_recv(deposit(c, 1), &client_answers, &m, &next, ES_INFINITY) == ESI_TALK_GONE);
}

/* ---- beginning by a call ---- */

/* An older release of the contract does not know Pass. */
static const struct es_contract_step old_steps[] = {{DEPOSIT, ANSWERS, false},
                                                    {LEAVE, ESI_CONTRACT_END, false}};
static const struct es_contract_state old_states[] = {{"Open", old_steps, 2, OPEN, 0},
                                                      {"Answers", answers_steps, 1, ANSWERS, 0}};
static const struct es_contract_message new_messages[] = {
    {"Deposit", deposit_fields, 2, 0, ESI_CLIENT, false, true, sizeof(bank_Deposit)},
    {"Leave", NULL, 0, 0, ESI_CLIENT, false, false, 0},
    {"Pass", pass_fields, 1, 1, ESI_CLIENT, false, true, sizeof(bank_Pass)},
    {"Balance", balance_fields, 2, 0, ESI_SERVER, false, true, sizeof(bank_Balance)},
};
static const struct es_contract_level two_levels[] = {{"bank", 1, 1}, {"bank2", 2, 7}};
static const struct es_contract old_bank = {"bank", messages, {old_states, old_states},   levels, 4, {2, 2},
                                            1,      {1, 4},   {24, sizeof(bank_message)}, {0}},
                                new_bank = {"bank",
                                            new_messages,
                                            {states, states},
                                            two_levels,
                                            4,
                                            {2, 2},
                                            2,
                                            {1, 4},
                                            {sizeof(bank_message), sizeof(bank_message)},
                                            {0}};

/* Serves one client with the contract, as a release of it. */
static void accepts(const struct es_contract *contract)
{
    es_term from, request;
    es_send(boss, go);
    es_receive
        es_case_call(from, &request) {
            void *s = esi_talk_accept(contract, from, request), *next;
            bank_message m;
            const struct es_contract_place open = {contract, ESI_SERVER, OPEN},
                                           answering = {contract, ESI_SERVER, ANSWERS};
            if (!s)
                return;
            if (esi_talk_recv(s, &open, &m, &next, ES_INFINITY) != 0)
                return;
            int64_t amount = m.Deposit.amount;
            es_free(m.Deposit.slip);
            m = (bank_message){
                .Balance = {amount, es_lend(ES_TUPLE(note, "a text that needs memory", amount))}};
            next = esi_talk_send(next, &answering, 0, &m);
            EXPECT(esi_talk_recv(next, &open, &m, &next, ES_INFINITY) == ESI_TALK_GONE);
            es_send(boss, done);
        }
}

static void *connects(const struct es_contract *client, const struct es_contract *server)
{
    es_pid pid = es_spawn(accepts, server);
    EXPECT(got(go));
    return esi_talk_connect(client, es_lend(ES_T(pid)), STORY_PATIENCE_MS);
}

STORY(releases_of_a_contract_use_what_both_know, "")
{
    const struct es_contract_place open = {&new_bank, ESI_CLIENT, OPEN},
                                   answers = {&new_bank, ESI_CLIENT, ANSWERS};
    receipt *slip = es_new(receipt);
    void *next, *c;
    boss = es_self();
    c = connects(&new_bank, &old_bank);
    EXPECT(esi_talk_knows(c, &open, 0) && !esi_talk_knows(c, &open, 1));
    slip->number = 5;
    bank_message m = {.Deposit = {5, slip}};
    c = esi_talk_send(c, &open, 0, &m);
    EXPECT(esi_talk_recv(c, &answers, &m, &next, ES_INFINITY) == 0 && m.Balance.amount == 5);
    es_drop(m.Balance.note);
    esi_talk_close(next);
    EXPECT(got(done));
    c = connects(&new_bank, &new_bank);
    EXPECT(esi_talk_knows(c, &open, 1));
    esi_talk_close(c);
}

/* ---- what the compiler did not see ---- */

static void keeps_an_old_state(void *c)
{
    (void)deposit(c, 1);
    (void)deposit(c, 1);
}

static void casts_to_another_state(void *c)
{
    bank_message m;
    void *next;
    (void)esi_talk_recv(c, &client_answers, &m, &next, ES_INFINITY);
}

static void expect_breach(void (*function)(void *), const char *state, const char *breach)
{
    void *c, *s;
    es_ref ref;
    es_atom found;
    es_term got_it;
    esi_talk_new(&bank, &c, &s);
    es_spawn_monitor(&ref, function, c);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY,
                         ES_TUPLE(es_am_protocol, ES_ANY, &found, ES_ANY, &got_it))) {
            EXPECT(strcmp(es_atom_text(found), state) == 0);
            es_atom what;
            EXPECT(es_get_atom(got_it, &what) && strcmp(es_atom_text(what), breach) == 0);
        }
        es_after(STORY_PATIENCE_MS)
            EXPECT(!"no breach");
    }
    esi_talk_close(s);
}

STORY(what_the_compiler_did_not_see_ends_the_process, "CHN-13")
{
    expect_breach(keeps_an_old_state, "Open", "stale_state");
    expect_breach(casts_to_another_state, "Open", "receive");
}

static void *copied;

static void makes_and_ends(void)
{
    void *server;
    esi_talk_new(&bank, &copied, &server);
}

/* It was not given, and its owner has ended. */
static void uses_a_copy(void *unused)
{
    bank_message m = {0};
    (void)unused;
    esi_talk_send(copied, &client_open, 2, &m);
}

STORY(a_copy_of_an_endpoint_is_over_when_its_owner_has_ended, "")
{
    es_ref ref;
    es_spawn_monitor(&ref, makes_and_ends);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_normal)));
    expect_breach(uses_a_copy, "Open", "stale_state");
}
