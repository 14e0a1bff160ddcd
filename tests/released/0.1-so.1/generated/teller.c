/* teller.c - what teller.contract says, for C.
 *
 * Written by: engset contract teller.contract
 * Change that file, not this one. */
#include <string.h>
#include <engset/atoms.h>
#include <engset/process.h>
#include "teller.h"

/* Copies an argument. One that does not fit ends the process with badarg. */
static void es_put_string(char *to, size_t size, const char *from)
{
    size_t length = strlen(from);
    if (length >= size)
        es_exit(es_am_badarg);
    memcpy(to, from, length + 1);
}

static const struct es_struct_field teller_money_fields_[] = {
    {ESI_PLACE(teller_money, cents), ESI_FIELD_I64},
    {ESI_PLACE(teller_money, currency), ESI_FIELD_CHAR + ESI_FIELD_ARRAY},
};
static es_atom teller_money_atom_;
static const struct es_struct_descriptor teller_money_struct_ = {
    "money", sizeof(teller_money), 2, teller_money_fields_, &teller_money_atom_};

/* ------------------------ contract teller */

static const struct es_contract_field teller_Card_fields_[] = {
    {ESI_PLACE(teller_Card, number), ESI_FIELD_CHAR + ESI_FIELD_ARRAY, NULL},
};
static const struct es_contract_field teller_Pin_fields_[] = {
    {ESI_PLACE(teller_Pin, pin), ESI_FIELD_U16, NULL},
};
static const struct es_contract_field teller_Withdraw_fields_[] = {
    {ESI_PLACE(teller_Withdraw, amount), ESI_FIELD_STRUCT, &teller_money_struct_},
};
static const struct es_contract_field teller_Welcome_fields_[] = {
    {ESI_PLACE(teller_Welcome, name), ESI_FIELD_CHAR + ESI_FIELD_ARRAY, NULL},
};
static const struct es_contract_field teller_WrongPin_fields_[] = {
    {ESI_PLACE(teller_WrongPin, tries_left), ESI_FIELD_U8, NULL},
};
static const struct es_contract_field teller_Pay_fields_[] = {
    {ESI_PLACE(teller_Pay, amount), ESI_FIELD_STRUCT, &teller_money_struct_},
};
static const struct es_contract_field teller_TooLittle_fields_[] = {
    {ESI_PLACE(teller_TooLittle, balance), ESI_FIELD_STRUCT, &teller_money_struct_},
};
static const struct es_contract_field teller_Shown_fields_[] = {
    {ESI_PLACE(teller_Shown, balance), ESI_FIELD_STRUCT, &teller_money_struct_},
};

static const struct es_contract_message teller_messages_[] = {
    {.name = "Card", .level = 0, .sender = ESI_CLIENT,
     .fields = teller_Card_fields_, .field_count = 1, .size = sizeof(teller_Card)},
    {.name = "Pin", .level = 0, .sender = ESI_CLIENT,
     .fields = teller_Pin_fields_, .field_count = 1, .size = sizeof(teller_Pin)},
    {.name = "Withdraw", .level = 0, .sender = ESI_CLIENT,
     .fields = teller_Withdraw_fields_, .field_count = 1, .size = sizeof(teller_Withdraw)},
    {.name = "Balance", .level = 0, .sender = ESI_CLIENT},
    {.name = "Return", .level = 0, .sender = ESI_CLIENT},
    {.name = "AskPin", .level = 0, .sender = ESI_SERVER},
    {.name = "Welcome", .level = 0, .sender = ESI_SERVER,
     .fields = teller_Welcome_fields_, .field_count = 1, .size = sizeof(teller_Welcome)},
    {.name = "WrongPin", .level = 0, .sender = ESI_SERVER,
     .fields = teller_WrongPin_fields_, .field_count = 1, .size = sizeof(teller_WrongPin)},
    {.name = "Keep", .level = 0, .sender = ESI_SERVER},
    {.name = "Pay", .level = 0, .sender = ESI_SERVER,
     .fields = teller_Pay_fields_, .field_count = 1, .size = sizeof(teller_Pay)},
    {.name = "TooLittle", .level = 0, .sender = ESI_SERVER,
     .fields = teller_TooLittle_fields_, .field_count = 1, .size = sizeof(teller_TooLittle)},
    {.name = "Shown", .level = 0, .sender = ESI_SERVER,
     .fields = teller_Shown_fields_, .field_count = 1, .size = sizeof(teller_Shown)},
};

static const struct es_contract_step teller_client_Waiting_steps_[] = {
    {.message = 0, .next = 1}, /* Card */
    {.message = 4, .next = ESI_CONTRACT_END}, /* Return */
};
static const struct es_contract_step teller_client_Reading_steps_[] = {
    {.message = 5, .next = 2}, /* AskPin */
    {.message = 8, .next = ESI_CONTRACT_END}, /* Keep */
};
static const struct es_contract_step teller_client_Pinpad_steps_[] = {
    {.message = 1, .next = 3}, /* Pin */
    {.message = 4, .next = ESI_CONTRACT_END}, /* Return */
};
static const struct es_contract_step teller_client_Proving_steps_[] = {
    {.message = 6, .next = 4}, /* Welcome */
    {.message = 7, .next = 2}, /* WrongPin */
    {.message = 8, .next = ESI_CONTRACT_END}, /* Keep */
};
static const struct es_contract_step teller_client_Menu_steps_[] = {
    {.message = 2, .next = 5}, /* Withdraw */
    {.message = 3, .next = 6}, /* Balance */
    {.message = 4, .next = ESI_CONTRACT_END}, /* Return */
};
static const struct es_contract_step teller_client_Paying_steps_[] = {
    {.message = 9, .next = 4}, /* Pay */
    {.message = 10, .next = 4}, /* TooLittle */
};
static const struct es_contract_step teller_client_Showing_steps_[] = {
    {.message = 11, .next = 4}, /* Shown */
};
static const struct es_contract_state teller_client_states_[] = {
    {.name = "Waiting", .steps = teller_client_Waiting_steps_, .step_count = 2},
    {.name = "Reading", .steps = teller_client_Reading_steps_, .step_count = 2},
    {.name = "Pinpad", .steps = teller_client_Pinpad_steps_, .step_count = 2},
    {.name = "Proving", .steps = teller_client_Proving_steps_, .step_count = 3},
    {.name = "Menu", .steps = teller_client_Menu_steps_, .step_count = 3},
    {.name = "Paying", .steps = teller_client_Paying_steps_, .step_count = 2},
    {.name = "Showing", .steps = teller_client_Showing_steps_, .step_count = 1},
};

static const struct es_contract_step teller_server_Waiting_steps_[] = {
    {.message = 0, .next = 1}, /* Card */
    {.message = 4, .next = ESI_CONTRACT_END}, /* Return */
};
static const struct es_contract_step teller_server_Reading_steps_[] = {
    {.message = 5, .next = 2}, /* AskPin */
    {.message = 8, .next = ESI_CONTRACT_END}, /* Keep */
};
static const struct es_contract_step teller_server_Pinpad_steps_[] = {
    {.message = 1, .next = 3}, /* Pin */
    {.message = 4, .next = ESI_CONTRACT_END}, /* Return */
};
static const struct es_contract_step teller_server_Proving_steps_[] = {
    {.message = 6, .next = 4}, /* Welcome */
    {.message = 7, .next = 2}, /* WrongPin */
    {.message = 8, .next = ESI_CONTRACT_END}, /* Keep */
};
static const struct es_contract_step teller_server_Menu_steps_[] = {
    {.message = 2, .next = 5}, /* Withdraw */
    {.message = 3, .next = 6}, /* Balance */
    {.message = 4, .next = ESI_CONTRACT_END}, /* Return */
};
static const struct es_contract_step teller_server_Paying_steps_[] = {
    {.message = 9, .next = 4}, /* Pay */
    {.message = 10, .next = 4}, /* TooLittle */
};
static const struct es_contract_step teller_server_Showing_steps_[] = {
    {.message = 11, .next = 4}, /* Shown */
};
static const struct es_contract_state teller_server_states_[] = {
    {.name = "Waiting", .steps = teller_server_Waiting_steps_, .step_count = 2},
    {.name = "Reading", .steps = teller_server_Reading_steps_, .step_count = 2},
    {.name = "Pinpad", .steps = teller_server_Pinpad_steps_, .step_count = 2,
     .timeout_ms = 30000, .timeout_next = ESI_CONTRACT_END},
    {.name = "Proving", .steps = teller_server_Proving_steps_, .step_count = 3},
    {.name = "Menu", .steps = teller_server_Menu_steps_, .step_count = 3,
     .timeout_ms = 60000, .timeout_next = ESI_CONTRACT_END},
    {.name = "Paying", .steps = teller_server_Paying_steps_, .step_count = 2},
    {.name = "Showing", .steps = teller_server_Showing_steps_, .step_count = 1},
};

static const struct es_contract_level teller_levels_[] = {
    {"teller", 1, UINT64_C(0xb3fb6ed3eeb16b15)},
};

const struct es_contract teller_contract_ = {
    .name = "teller",
    .messages = teller_messages_,
    .states = {teller_client_states_, teller_server_states_},
    .levels = teller_levels_,
    .message_count = 12,
    .state_count = {7, 7},
    .level_count = 1,
    .room = {1, 1},
    .size = {sizeof(teller_to_client), sizeof(teller_to_server)},
};

void (teller_new)(teller_client_Waiting **client, teller_server_Waiting **server)
{
    void *ends[2];
    esi_talk_new(&teller_contract_, &ends[ESI_CLIENT], &ends[ESI_SERVER]);
    *client = ends[ESI_CLIENT];
    *server = ends[ESI_SERVER];
}

teller_client_Waiting *teller_connect(es_term to, int64_t timeout_ms)
{
    return esi_talk_connect(&teller_contract_, to, timeout_ms);
}

teller_server_Waiting *teller_accept(es_term from, es_term request)
{
    return esi_talk_accept(&teller_contract_, from, request);
}

static const struct es_contract_place teller_client_Waiting_place_ = {&teller_contract_, ESI_CLIENT, 0};

teller_client_Reading *teller_client_Waiting_send_Card(teller_client_Waiting *s, const char *number)
{
    teller_to_server es_m = {0};
    es_put_string(es_m.Card.number, sizeof es_m.Card.number, number);
    return esi_talk_send(s, &teller_client_Waiting_place_, 0, &es_m);
}

void teller_client_Waiting_send_Return(teller_client_Waiting *s)
{
    teller_to_server es_m = {0};
    (void)esi_talk_send(s, &teller_client_Waiting_place_, 1, &es_m);
}

void teller_client_Waiting_close(teller_client_Waiting *s)
{
    esi_talk_close(s);
}

teller_client_Waiting *teller_client_Waiting_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_client_Reading_place_ = {&teller_contract_, ESI_CLIENT, 1};

void *teller_client_Reading_take_(teller_client_Reading *s)
{
    return s;
}

unsigned teller_client_Reading_recv_(void *taken, teller_to_client *m, void **next, int64_t timeout_ms)
{
    return esi_talk_recv(taken, &teller_client_Reading_place_, m, next, timeout_ms);
}

void teller_client_Reading_dispatch(teller_client_Reading *s, void *self,
        teller_client_Reading_on_AskPin *on_AskPin,
        teller_client_Reading_on_Keep *on_Keep,
        teller_client_Reading_on_PEER_GONE *on_PEER_GONE)
{
    teller_to_client m;
    void *next = NULL;
    switch (esi_talk_recv(s, &teller_client_Reading_place_, &m, &next, ES_INFINITY)) {
    case 0:
        on_AskPin(self, next, &m.AskPin);
        break;
    case 1:
        on_Keep(self, &m.Keep);
        break;
    default:
        on_PEER_GONE(self);
        break;
    }
}

void teller_client_Reading_close(teller_client_Reading *s)
{
    esi_talk_close(s);
}

teller_client_Reading *teller_client_Reading_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_client_Pinpad_place_ = {&teller_contract_, ESI_CLIENT, 2};

teller_client_Proving *teller_client_Pinpad_send_Pin(teller_client_Pinpad *s, uint16_t pin)
{
    teller_to_server es_m = {.Pin = {.pin = pin}};
    return esi_talk_send(s, &teller_client_Pinpad_place_, 0, &es_m);
}

void teller_client_Pinpad_send_Return(teller_client_Pinpad *s)
{
    teller_to_server es_m = {0};
    (void)esi_talk_send(s, &teller_client_Pinpad_place_, 1, &es_m);
}

void teller_client_Pinpad_close(teller_client_Pinpad *s)
{
    esi_talk_close(s);
}

teller_client_Pinpad *teller_client_Pinpad_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_client_Proving_place_ = {&teller_contract_, ESI_CLIENT, 3};

void *teller_client_Proving_take_(teller_client_Proving *s)
{
    return s;
}

unsigned teller_client_Proving_recv_(void *taken, teller_to_client *m, void **next, int64_t timeout_ms)
{
    return esi_talk_recv(taken, &teller_client_Proving_place_, m, next, timeout_ms);
}

void teller_client_Proving_dispatch(teller_client_Proving *s, void *self,
        teller_client_Proving_on_Welcome *on_Welcome,
        teller_client_Proving_on_WrongPin *on_WrongPin,
        teller_client_Proving_on_Keep *on_Keep,
        teller_client_Proving_on_PEER_GONE *on_PEER_GONE)
{
    teller_to_client m;
    void *next = NULL;
    switch (esi_talk_recv(s, &teller_client_Proving_place_, &m, &next, ES_INFINITY)) {
    case 0:
        on_Welcome(self, next, &m.Welcome);
        break;
    case 1:
        on_WrongPin(self, next, &m.WrongPin);
        break;
    case 2:
        on_Keep(self, &m.Keep);
        break;
    default:
        on_PEER_GONE(self);
        break;
    }
}

void teller_client_Proving_close(teller_client_Proving *s)
{
    esi_talk_close(s);
}

teller_client_Proving *teller_client_Proving_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_client_Menu_place_ = {&teller_contract_, ESI_CLIENT, 4};

teller_client_Paying *teller_client_Menu_send_Withdraw(teller_client_Menu *s, teller_money amount)
{
    teller_to_server es_m = {.Withdraw = {.amount = amount}};
    return esi_talk_send(s, &teller_client_Menu_place_, 0, &es_m);
}

teller_client_Showing *teller_client_Menu_send_Balance(teller_client_Menu *s)
{
    teller_to_server es_m = {0};
    return esi_talk_send(s, &teller_client_Menu_place_, 1, &es_m);
}

void teller_client_Menu_send_Return(teller_client_Menu *s)
{
    teller_to_server es_m = {0};
    (void)esi_talk_send(s, &teller_client_Menu_place_, 2, &es_m);
}

void teller_client_Menu_close(teller_client_Menu *s)
{
    esi_talk_close(s);
}

teller_client_Menu *teller_client_Menu_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_client_Paying_place_ = {&teller_contract_, ESI_CLIENT, 5};

void *teller_client_Paying_take_(teller_client_Paying *s)
{
    return s;
}

unsigned teller_client_Paying_recv_(void *taken, teller_to_client *m, void **next, int64_t timeout_ms)
{
    return esi_talk_recv(taken, &teller_client_Paying_place_, m, next, timeout_ms);
}

void teller_client_Paying_dispatch(teller_client_Paying *s, void *self,
        teller_client_Paying_on_Pay *on_Pay,
        teller_client_Paying_on_TooLittle *on_TooLittle,
        teller_client_Paying_on_PEER_GONE *on_PEER_GONE)
{
    teller_to_client m;
    void *next = NULL;
    switch (esi_talk_recv(s, &teller_client_Paying_place_, &m, &next, ES_INFINITY)) {
    case 0:
        on_Pay(self, next, &m.Pay);
        break;
    case 1:
        on_TooLittle(self, next, &m.TooLittle);
        break;
    default:
        on_PEER_GONE(self);
        break;
    }
}

void teller_client_Paying_close(teller_client_Paying *s)
{
    esi_talk_close(s);
}

teller_client_Paying *teller_client_Paying_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_client_Showing_place_ = {&teller_contract_, ESI_CLIENT, 6};

void *teller_client_Showing_take_(teller_client_Showing *s)
{
    return s;
}

unsigned teller_client_Showing_recv_(void *taken, teller_to_client *m, void **next, int64_t timeout_ms)
{
    return esi_talk_recv(taken, &teller_client_Showing_place_, m, next, timeout_ms);
}

void teller_client_Showing_dispatch(teller_client_Showing *s, void *self,
        teller_client_Showing_on_Shown *on_Shown,
        teller_client_Showing_on_PEER_GONE *on_PEER_GONE)
{
    teller_to_client m;
    void *next = NULL;
    switch (esi_talk_recv(s, &teller_client_Showing_place_, &m, &next, ES_INFINITY)) {
    case 0:
        on_Shown(self, next, &m.Shown);
        break;
    default:
        on_PEER_GONE(self);
        break;
    }
}

void teller_client_Showing_close(teller_client_Showing *s)
{
    esi_talk_close(s);
}

teller_client_Showing *teller_client_Showing_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_server_Waiting_place_ = {&teller_contract_, ESI_SERVER, 0};

void *teller_server_Waiting_take_(teller_server_Waiting *s)
{
    return s;
}

unsigned teller_server_Waiting_recv_(void *taken, teller_to_server *m, void **next, int64_t timeout_ms)
{
    return esi_talk_recv(taken, &teller_server_Waiting_place_, m, next, timeout_ms);
}

void teller_server_Waiting_dispatch(teller_server_Waiting *s, void *self,
        teller_server_Waiting_on_Card *on_Card,
        teller_server_Waiting_on_Return *on_Return,
        teller_server_Waiting_on_PEER_GONE *on_PEER_GONE)
{
    teller_to_server m;
    void *next = NULL;
    switch (esi_talk_recv(s, &teller_server_Waiting_place_, &m, &next, ES_INFINITY)) {
    case 0:
        on_Card(self, next, &m.Card);
        break;
    case 1:
        on_Return(self, &m.Return);
        break;
    default:
        on_PEER_GONE(self);
        break;
    }
}

void teller_server_Waiting_close(teller_server_Waiting *s)
{
    esi_talk_close(s);
}

teller_server_Waiting *teller_server_Waiting_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_server_Reading_place_ = {&teller_contract_, ESI_SERVER, 1};

teller_server_Pinpad *teller_server_Reading_send_AskPin(teller_server_Reading *s)
{
    teller_to_client es_m = {0};
    return esi_talk_send(s, &teller_server_Reading_place_, 0, &es_m);
}

void teller_server_Reading_send_Keep(teller_server_Reading *s)
{
    teller_to_client es_m = {0};
    (void)esi_talk_send(s, &teller_server_Reading_place_, 1, &es_m);
}

void teller_server_Reading_close(teller_server_Reading *s)
{
    esi_talk_close(s);
}

teller_server_Reading *teller_server_Reading_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_server_Pinpad_place_ = {&teller_contract_, ESI_SERVER, 2};

void *teller_server_Pinpad_take_(teller_server_Pinpad *s)
{
    return s;
}

unsigned teller_server_Pinpad_recv_(void *taken, teller_to_server *m, void **next, int64_t timeout_ms)
{
    return esi_talk_recv(taken, &teller_server_Pinpad_place_, m, next, timeout_ms);
}

void teller_server_Pinpad_dispatch(teller_server_Pinpad *s, void *self,
        teller_server_Pinpad_on_Pin *on_Pin,
        teller_server_Pinpad_on_Return *on_Return,
        teller_server_Pinpad_on_PEER_GONE *on_PEER_GONE,
        teller_server_Pinpad_on_TIMEOUT *on_TIMEOUT)
{
    teller_to_server m;
    void *next = NULL;
    switch (esi_talk_recv(s, &teller_server_Pinpad_place_, &m, &next, ES_INFINITY)) {
    case 0:
        on_Pin(self, next, &m.Pin);
        break;
    case 1:
        on_Return(self, &m.Return);
        break;
    case ESI_TALK_TIMEOUT:
        on_TIMEOUT(self, 30000);
        break;
    default:
        on_PEER_GONE(self);
        break;
    }
}

void teller_server_Pinpad_close(teller_server_Pinpad *s)
{
    esi_talk_close(s);
}

teller_server_Pinpad *teller_server_Pinpad_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_server_Proving_place_ = {&teller_contract_, ESI_SERVER, 3};

teller_server_Menu *teller_server_Proving_send_Welcome(teller_server_Proving *s, const char *name)
{
    teller_to_client es_m = {0};
    es_put_string(es_m.Welcome.name, sizeof es_m.Welcome.name, name);
    return esi_talk_send(s, &teller_server_Proving_place_, 0, &es_m);
}

teller_server_Pinpad *teller_server_Proving_send_WrongPin(teller_server_Proving *s, uint8_t tries_left)
{
    teller_to_client es_m = {.WrongPin = {.tries_left = tries_left}};
    return esi_talk_send(s, &teller_server_Proving_place_, 1, &es_m);
}

void teller_server_Proving_send_Keep(teller_server_Proving *s)
{
    teller_to_client es_m = {0};
    (void)esi_talk_send(s, &teller_server_Proving_place_, 2, &es_m);
}

void teller_server_Proving_close(teller_server_Proving *s)
{
    esi_talk_close(s);
}

teller_server_Proving *teller_server_Proving_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_server_Menu_place_ = {&teller_contract_, ESI_SERVER, 4};

void *teller_server_Menu_take_(teller_server_Menu *s)
{
    return s;
}

unsigned teller_server_Menu_recv_(void *taken, teller_to_server *m, void **next, int64_t timeout_ms)
{
    return esi_talk_recv(taken, &teller_server_Menu_place_, m, next, timeout_ms);
}

void teller_server_Menu_dispatch(teller_server_Menu *s, void *self,
        teller_server_Menu_on_Withdraw *on_Withdraw,
        teller_server_Menu_on_Balance *on_Balance,
        teller_server_Menu_on_Return *on_Return,
        teller_server_Menu_on_PEER_GONE *on_PEER_GONE,
        teller_server_Menu_on_TIMEOUT *on_TIMEOUT)
{
    teller_to_server m;
    void *next = NULL;
    switch (esi_talk_recv(s, &teller_server_Menu_place_, &m, &next, ES_INFINITY)) {
    case 0:
        on_Withdraw(self, next, &m.Withdraw);
        break;
    case 1:
        on_Balance(self, next, &m.Balance);
        break;
    case 2:
        on_Return(self, &m.Return);
        break;
    case ESI_TALK_TIMEOUT:
        on_TIMEOUT(self, 60000);
        break;
    default:
        on_PEER_GONE(self);
        break;
    }
}

void teller_server_Menu_close(teller_server_Menu *s)
{
    esi_talk_close(s);
}

teller_server_Menu *teller_server_Menu_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_server_Paying_place_ = {&teller_contract_, ESI_SERVER, 5};

teller_server_Menu *teller_server_Paying_send_Pay(teller_server_Paying *s, teller_money amount)
{
    teller_to_client es_m = {.Pay = {.amount = amount}};
    return esi_talk_send(s, &teller_server_Paying_place_, 0, &es_m);
}

teller_server_Menu *teller_server_Paying_send_TooLittle(teller_server_Paying *s, teller_money balance)
{
    teller_to_client es_m = {.TooLittle = {.balance = balance}};
    return esi_talk_send(s, &teller_server_Paying_place_, 1, &es_m);
}

void teller_server_Paying_close(teller_server_Paying *s)
{
    esi_talk_close(s);
}

teller_server_Paying *teller_server_Paying_next_(void *next)
{
    return next;
}

static const struct es_contract_place teller_server_Showing_place_ = {&teller_contract_, ESI_SERVER, 6};

teller_server_Menu *teller_server_Showing_send_Shown(teller_server_Showing *s, teller_money balance)
{
    teller_to_client es_m = {.Shown = {.balance = balance}};
    return esi_talk_send(s, &teller_server_Showing_place_, 0, &es_m);
}

void teller_server_Showing_close(teller_server_Showing *s)
{
    esi_talk_close(s);
}

teller_server_Showing *teller_server_Showing_next_(void *next)
{
    return next;
}

