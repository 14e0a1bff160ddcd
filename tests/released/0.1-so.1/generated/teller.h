/* teller.h - what teller.contract says, for C.
 *
 * Written by: engset contract teller.contract
 * Change that file, not this one.
 *
 * A function of a contract takes the present state and returns the next one; the present one is invalid then.
 * Names that end with _ are for the macros. engset/contract.h tells the rest. */
#ifndef TELLER_CONTRACT_H
#define TELLER_CONTRACT_H

#include <engset/contract.h>
#if !defined(ES_NO_STRICT) /* a handler for a message that cannot come */
#pragma GCC diagnostic error "-Wunused-label"
#endif

typedef struct teller_client_Waiting teller_client_Waiting;
typedef struct teller_client_Reading teller_client_Reading;
typedef struct teller_client_Pinpad teller_client_Pinpad;
typedef struct teller_client_Proving teller_client_Proving;
typedef struct teller_client_Menu teller_client_Menu;
typedef struct teller_client_Paying teller_client_Paying;
typedef struct teller_client_Showing teller_client_Showing;
typedef struct teller_server_Waiting teller_server_Waiting;
typedef struct teller_server_Reading teller_server_Reading;
typedef struct teller_server_Pinpad teller_server_Pinpad;
typedef struct teller_server_Proving teller_server_Proving;
typedef struct teller_server_Menu teller_server_Menu;
typedef struct teller_server_Paying teller_server_Paying;
typedef struct teller_server_Showing teller_server_Showing;

typedef struct {
    int64_t cents;
    char currency[4];
} teller_money;

/* ------------------------ contract teller, version 1 */

/* The messages. In a handler m.MESSAGE.ARGUMENT is what was sent. */
typedef struct {
    char number[20];
} teller_Card;

typedef struct {
    uint16_t pin;
} teller_Pin;

typedef struct {
    teller_money amount;
} teller_Withdraw;

typedef struct {
    char es_nothing;
} teller_Balance;

typedef struct {
    char es_nothing;
} teller_Return;

typedef struct {
    char es_nothing;
} teller_AskPin;

typedef struct {
    char name[64];
} teller_Welcome;

typedef struct {
    uint8_t tries_left;
} teller_WrongPin;

typedef struct {
    char es_nothing;
} teller_Keep;

typedef struct {
    teller_money amount;
} teller_Pay;

typedef struct {
    teller_money balance;
} teller_TooLittle;

typedef struct {
    teller_money balance;
} teller_Shown;

typedef struct {
    _Alignas(8) uint32_t es_message;
    _Alignas(8) union {
        char es_nothing;
        teller_Card Card;
        teller_Pin Pin;
        teller_Withdraw Withdraw;
        teller_Balance Balance;
        teller_Return Return;
    };
} teller_to_server;

typedef struct {
    _Alignas(8) uint32_t es_message;
    _Alignas(8) union {
        char es_nothing;
        teller_AskPin AskPin;
        teller_Welcome Welcome;
        teller_WrongPin WrongPin;
        teller_Keep Keep;
        teller_Pay Pay;
        teller_TooLittle TooLittle;
        teller_Shown Shown;
    };
} teller_to_client;

/* Makes a conversation. Both ends belong to the caller, who can give one to another process. */
void teller_new(teller_client_Waiting **client, teller_server_Waiting **server);
#define teller_new(client, server) ESI_TALK_NEW(teller_new, teller_client_Waiting, teller_server_Waiting, client, server)

/* Calls a server, which accepts the call: see esi_talk_connect(). NULL: es_last_error() has the cause. */
teller_client_Waiting *teller_connect(es_term to, int64_t timeout_ms) ESI_FRESH;

/* Accepts the call of a client. NULL: `request` is no such call, or no version is known to both sides. */
teller_server_Waiting *teller_accept(es_term from, es_term request) ESI_FRESH;

/* The client in Waiting. */
teller_client_Reading *teller_client_Waiting_send_Card(teller_client_Waiting *s, const char *number) ESI_STEP;
void teller_client_Waiting_send_Return(teller_client_Waiting *s) ESI_TAKES(1);
void teller_client_Waiting_close(teller_client_Waiting *s) ESI_TAKES(1);

/* The client in Reading:
 *
 *     teller_client_Reading_RECV(s, m)
 *         ES_ON(AskPin, next)              teller_client_Pinpad *next
 *         ES_ON(Keep)
 *         ES_ON(PEER_GONE)
 *     ES_ON_END
 */
void teller_client_Reading_close(teller_client_Reading *s) ESI_TAKES(1);
typedef void teller_client_Reading_on_AskPin(void *self, teller_client_Pinpad *next, const teller_AskPin *m);
typedef void teller_client_Reading_on_Keep(void *self, const teller_Keep *m);
typedef void teller_client_Reading_on_PEER_GONE(void *self);
void teller_client_Reading_dispatch(teller_client_Reading *s, void *self,
        teller_client_Reading_on_AskPin *on_AskPin,
        teller_client_Reading_on_Keep *on_Keep,
        teller_client_Reading_on_PEER_GONE *on_PEER_GONE) ESI_TAKES(1)
        __attribute__((nonnull(3, 4, 5)));

/* The client in Pinpad. */
teller_client_Proving *teller_client_Pinpad_send_Pin(teller_client_Pinpad *s, uint16_t pin) ESI_STEP;
void teller_client_Pinpad_send_Return(teller_client_Pinpad *s) ESI_TAKES(1);
void teller_client_Pinpad_close(teller_client_Pinpad *s) ESI_TAKES(1);

/* The client in Proving:
 *
 *     teller_client_Proving_RECV(s, m)
 *         ES_ON(Welcome, next)             teller_client_Menu *next
 *         ES_ON(WrongPin, next)            teller_client_Pinpad *next
 *         ES_ON(Keep)
 *         ES_ON(PEER_GONE)
 *     ES_ON_END
 */
void teller_client_Proving_close(teller_client_Proving *s) ESI_TAKES(1);
typedef void teller_client_Proving_on_Welcome(void *self, teller_client_Menu *next, const teller_Welcome *m);
typedef void teller_client_Proving_on_WrongPin(void *self, teller_client_Pinpad *next, const teller_WrongPin *m);
typedef void teller_client_Proving_on_Keep(void *self, const teller_Keep *m);
typedef void teller_client_Proving_on_PEER_GONE(void *self);
void teller_client_Proving_dispatch(teller_client_Proving *s, void *self,
        teller_client_Proving_on_Welcome *on_Welcome,
        teller_client_Proving_on_WrongPin *on_WrongPin,
        teller_client_Proving_on_Keep *on_Keep,
        teller_client_Proving_on_PEER_GONE *on_PEER_GONE) ESI_TAKES(1)
        __attribute__((nonnull(3, 4, 5, 6)));

/* The client in Menu. */
teller_client_Paying *teller_client_Menu_send_Withdraw(teller_client_Menu *s, teller_money amount) ESI_STEP;
teller_client_Showing *teller_client_Menu_send_Balance(teller_client_Menu *s) ESI_STEP;
void teller_client_Menu_send_Return(teller_client_Menu *s) ESI_TAKES(1);
void teller_client_Menu_close(teller_client_Menu *s) ESI_TAKES(1);

/* The client in Paying:
 *
 *     teller_client_Paying_RECV(s, m)
 *         ES_ON(Pay, next)                 teller_client_Menu *next
 *         ES_ON(TooLittle, next)           teller_client_Menu *next
 *         ES_ON(PEER_GONE)
 *     ES_ON_END
 */
void teller_client_Paying_close(teller_client_Paying *s) ESI_TAKES(1);
typedef void teller_client_Paying_on_Pay(void *self, teller_client_Menu *next, const teller_Pay *m);
typedef void teller_client_Paying_on_TooLittle(void *self, teller_client_Menu *next, const teller_TooLittle *m);
typedef void teller_client_Paying_on_PEER_GONE(void *self);
void teller_client_Paying_dispatch(teller_client_Paying *s, void *self,
        teller_client_Paying_on_Pay *on_Pay,
        teller_client_Paying_on_TooLittle *on_TooLittle,
        teller_client_Paying_on_PEER_GONE *on_PEER_GONE) ESI_TAKES(1)
        __attribute__((nonnull(3, 4, 5)));

/* The client in Showing:
 *
 *     teller_client_Showing_RECV(s, m)
 *         ES_ON(Shown, next)               teller_client_Menu *next
 *         ES_ON(PEER_GONE)
 *     ES_ON_END
 */
void teller_client_Showing_close(teller_client_Showing *s) ESI_TAKES(1);
typedef void teller_client_Showing_on_Shown(void *self, teller_client_Menu *next, const teller_Shown *m);
typedef void teller_client_Showing_on_PEER_GONE(void *self);
void teller_client_Showing_dispatch(teller_client_Showing *s, void *self,
        teller_client_Showing_on_Shown *on_Shown,
        teller_client_Showing_on_PEER_GONE *on_PEER_GONE) ESI_TAKES(1)
        __attribute__((nonnull(3, 4)));

/* The server in Waiting:
 *
 *     teller_server_Waiting_RECV(s, m)
 *         ES_ON(Card, next)                teller_server_Reading *next
 *         ES_ON(Return)
 *         ES_ON(PEER_GONE)
 *     ES_ON_END
 */
void teller_server_Waiting_close(teller_server_Waiting *s) ESI_TAKES(1);
typedef void teller_server_Waiting_on_Card(void *self, teller_server_Reading *next, const teller_Card *m);
typedef void teller_server_Waiting_on_Return(void *self, const teller_Return *m);
typedef void teller_server_Waiting_on_PEER_GONE(void *self);
void teller_server_Waiting_dispatch(teller_server_Waiting *s, void *self,
        teller_server_Waiting_on_Card *on_Card,
        teller_server_Waiting_on_Return *on_Return,
        teller_server_Waiting_on_PEER_GONE *on_PEER_GONE) ESI_TAKES(1)
        __attribute__((nonnull(3, 4, 5)));

/* The server in Reading. */
teller_server_Pinpad *teller_server_Reading_send_AskPin(teller_server_Reading *s) ESI_STEP;
void teller_server_Reading_send_Keep(teller_server_Reading *s) ESI_TAKES(1);
void teller_server_Reading_close(teller_server_Reading *s) ESI_TAKES(1);

/* The server in Pinpad, for at most 30000 ms:
 *
 *     teller_server_Pinpad_RECV(s, m)
 *         ES_ON(Pin, next)                 teller_server_Proving *next
 *         ES_ON(Return)
 *         ES_ON(TIMEOUT)
 *         ES_ON(PEER_GONE)
 *     ES_ON_END
 */
void teller_server_Pinpad_close(teller_server_Pinpad *s) ESI_TAKES(1);
typedef void teller_server_Pinpad_on_Pin(void *self, teller_server_Proving *next, const teller_Pin *m);
typedef void teller_server_Pinpad_on_Return(void *self, const teller_Return *m);
typedef void teller_server_Pinpad_on_PEER_GONE(void *self);
typedef void teller_server_Pinpad_on_TIMEOUT(void *self, int64_t timeout_ms);
void teller_server_Pinpad_dispatch(teller_server_Pinpad *s, void *self,
        teller_server_Pinpad_on_Pin *on_Pin,
        teller_server_Pinpad_on_Return *on_Return,
        teller_server_Pinpad_on_PEER_GONE *on_PEER_GONE,
        teller_server_Pinpad_on_TIMEOUT *on_TIMEOUT) ESI_TAKES(1)
        __attribute__((nonnull(3, 4, 5, 6)));

/* The server in Proving. */
teller_server_Menu *teller_server_Proving_send_Welcome(teller_server_Proving *s, const char *name) ESI_STEP;
teller_server_Pinpad *teller_server_Proving_send_WrongPin(teller_server_Proving *s, uint8_t tries_left) ESI_STEP;
void teller_server_Proving_send_Keep(teller_server_Proving *s) ESI_TAKES(1);
void teller_server_Proving_close(teller_server_Proving *s) ESI_TAKES(1);

/* The server in Menu, for at most 60000 ms:
 *
 *     teller_server_Menu_RECV(s, m)
 *         ES_ON(Withdraw, next)            teller_server_Paying *next
 *         ES_ON(Balance, next)             teller_server_Showing *next
 *         ES_ON(Return)
 *         ES_ON(TIMEOUT)
 *         ES_ON(PEER_GONE)
 *     ES_ON_END
 */
void teller_server_Menu_close(teller_server_Menu *s) ESI_TAKES(1);
typedef void teller_server_Menu_on_Withdraw(void *self, teller_server_Paying *next, const teller_Withdraw *m);
typedef void teller_server_Menu_on_Balance(void *self, teller_server_Showing *next, const teller_Balance *m);
typedef void teller_server_Menu_on_Return(void *self, const teller_Return *m);
typedef void teller_server_Menu_on_PEER_GONE(void *self);
typedef void teller_server_Menu_on_TIMEOUT(void *self, int64_t timeout_ms);
void teller_server_Menu_dispatch(teller_server_Menu *s, void *self,
        teller_server_Menu_on_Withdraw *on_Withdraw,
        teller_server_Menu_on_Balance *on_Balance,
        teller_server_Menu_on_Return *on_Return,
        teller_server_Menu_on_PEER_GONE *on_PEER_GONE,
        teller_server_Menu_on_TIMEOUT *on_TIMEOUT) ESI_TAKES(1)
        __attribute__((nonnull(3, 4, 5, 6, 7)));

/* The server in Paying. */
teller_server_Menu *teller_server_Paying_send_Pay(teller_server_Paying *s, teller_money amount) ESI_STEP;
teller_server_Menu *teller_server_Paying_send_TooLittle(teller_server_Paying *s, teller_money balance) ESI_STEP;
void teller_server_Paying_close(teller_server_Paying *s) ESI_TAKES(1);

/* The server in Showing. */
teller_server_Menu *teller_server_Showing_send_Shown(teller_server_Showing *s, teller_money balance) ESI_STEP;
void teller_server_Showing_close(teller_server_Showing *s) ESI_TAKES(1);

/* ------------------------ contract teller: for the macros */

extern const struct es_contract teller_contract_;
teller_client_Waiting *teller_client_Waiting_next_(void *next) ESI_FRESH;
teller_client_Reading *teller_client_Reading_next_(void *next) ESI_FRESH;
teller_client_Pinpad *teller_client_Pinpad_next_(void *next) ESI_FRESH;
teller_client_Proving *teller_client_Proving_next_(void *next) ESI_FRESH;
teller_client_Menu *teller_client_Menu_next_(void *next) ESI_FRESH;
teller_client_Paying *teller_client_Paying_next_(void *next) ESI_FRESH;
teller_client_Showing *teller_client_Showing_next_(void *next) ESI_FRESH;
teller_server_Waiting *teller_server_Waiting_next_(void *next) ESI_FRESH;
teller_server_Reading *teller_server_Reading_next_(void *next) ESI_FRESH;
teller_server_Pinpad *teller_server_Pinpad_next_(void *next) ESI_FRESH;
teller_server_Proving *teller_server_Proving_next_(void *next) ESI_FRESH;
teller_server_Menu *teller_server_Menu_next_(void *next) ESI_FRESH;
teller_server_Paying *teller_server_Paying_next_(void *next) ESI_FRESH;
teller_server_Showing *teller_server_Showing_next_(void *next) ESI_FRESH;

void *teller_client_Reading_take_(teller_client_Reading *s) ESI_TAKES(1);
unsigned teller_client_Reading_recv_(void *taken, teller_to_client *m, void **next, int64_t timeout_ms);
#define teller_client_Reading_RECV(s, m)                                                                    \
    ESI_RECV(es_on_AskPin_and_next, es_on_Keep, es_on_PEER_GONE)                                            \
    teller_to_client m __attribute__((unused));                                                             \
    teller_client_Pinpad *es_next_AskPin __attribute__((unused));                                           \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_client_Reading_recv_)(                                                       \
        ESI_WATCHED(teller_client_Reading_take_)(s), &m, &es_next, ES_INFINITY)) {                          \
    case 0:                                                                                                 \
        es_next_AskPin = teller_client_Pinpad_next_(es_next);                                               \
        goto es_on_AskPin_and_next;                                                                         \
    case 1:                                                                                                 \
        goto es_on_Keep;                                                                                    \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

#define teller_client_Reading_RECV_WAIT(s, m, timeout_ms)                                                   \
    ESI_RECV(es_on_AskPin_and_next, es_on_Keep, es_on_NOTHING_and_next, es_on_PEER_GONE)                    \
    teller_to_client m __attribute__((unused));                                                             \
    teller_client_Pinpad *es_next_AskPin __attribute__((unused));                                           \
    teller_client_Reading *es_next_NOTHING __attribute__((unused));                                         \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_client_Reading_recv_)(                                                       \
        ESI_WATCHED(teller_client_Reading_take_)(s), &m, &es_next, (timeout_ms))) {                         \
    case 0:                                                                                                 \
        es_next_AskPin = teller_client_Pinpad_next_(es_next);                                               \
        goto es_on_AskPin_and_next;                                                                         \
    case 1:                                                                                                 \
        goto es_on_Keep;                                                                                    \
    case ESI_TALK_NOTHING:                                                                                  \
        es_next_NOTHING = teller_client_Reading_next_(es_next);                                             \
        goto es_on_NOTHING_and_next;                                                                        \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

void *teller_client_Proving_take_(teller_client_Proving *s) ESI_TAKES(1);
unsigned teller_client_Proving_recv_(void *taken, teller_to_client *m, void **next, int64_t timeout_ms);
#define teller_client_Proving_RECV(s, m)                                                                    \
    ESI_RECV(es_on_Welcome_and_next, es_on_WrongPin_and_next, es_on_Keep, es_on_PEER_GONE)                  \
    teller_to_client m __attribute__((unused));                                                             \
    teller_client_Menu *es_next_Welcome __attribute__((unused));                                            \
    teller_client_Pinpad *es_next_WrongPin __attribute__((unused));                                         \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_client_Proving_recv_)(                                                       \
        ESI_WATCHED(teller_client_Proving_take_)(s), &m, &es_next, ES_INFINITY)) {                          \
    case 0:                                                                                                 \
        es_next_Welcome = teller_client_Menu_next_(es_next);                                                \
        goto es_on_Welcome_and_next;                                                                        \
    case 1:                                                                                                 \
        es_next_WrongPin = teller_client_Pinpad_next_(es_next);                                             \
        goto es_on_WrongPin_and_next;                                                                       \
    case 2:                                                                                                 \
        goto es_on_Keep;                                                                                    \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

#define teller_client_Proving_RECV_WAIT(s, m, timeout_ms)                                                   \
    ESI_RECV(es_on_Welcome_and_next, es_on_WrongPin_and_next, es_on_Keep, es_on_NOTHING_and_next, es_on_PEER_GONE) \
    teller_to_client m __attribute__((unused));                                                             \
    teller_client_Menu *es_next_Welcome __attribute__((unused));                                            \
    teller_client_Pinpad *es_next_WrongPin __attribute__((unused));                                         \
    teller_client_Proving *es_next_NOTHING __attribute__((unused));                                         \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_client_Proving_recv_)(                                                       \
        ESI_WATCHED(teller_client_Proving_take_)(s), &m, &es_next, (timeout_ms))) {                         \
    case 0:                                                                                                 \
        es_next_Welcome = teller_client_Menu_next_(es_next);                                                \
        goto es_on_Welcome_and_next;                                                                        \
    case 1:                                                                                                 \
        es_next_WrongPin = teller_client_Pinpad_next_(es_next);                                             \
        goto es_on_WrongPin_and_next;                                                                       \
    case 2:                                                                                                 \
        goto es_on_Keep;                                                                                    \
    case ESI_TALK_NOTHING:                                                                                  \
        es_next_NOTHING = teller_client_Proving_next_(es_next);                                             \
        goto es_on_NOTHING_and_next;                                                                        \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

void *teller_client_Paying_take_(teller_client_Paying *s) ESI_TAKES(1);
unsigned teller_client_Paying_recv_(void *taken, teller_to_client *m, void **next, int64_t timeout_ms);
#define teller_client_Paying_RECV(s, m)                                                                     \
    ESI_RECV(es_on_Pay_and_next, es_on_TooLittle_and_next, es_on_PEER_GONE)                                 \
    teller_to_client m __attribute__((unused));                                                             \
    teller_client_Menu *es_next_Pay __attribute__((unused));                                                \
    teller_client_Menu *es_next_TooLittle __attribute__((unused));                                          \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_client_Paying_recv_)(                                                        \
        ESI_WATCHED(teller_client_Paying_take_)(s), &m, &es_next, ES_INFINITY)) {                           \
    case 0:                                                                                                 \
        es_next_Pay = teller_client_Menu_next_(es_next);                                                    \
        goto es_on_Pay_and_next;                                                                            \
    case 1:                                                                                                 \
        es_next_TooLittle = teller_client_Menu_next_(es_next);                                              \
        goto es_on_TooLittle_and_next;                                                                      \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

#define teller_client_Paying_RECV_WAIT(s, m, timeout_ms)                                                    \
    ESI_RECV(es_on_Pay_and_next, es_on_TooLittle_and_next, es_on_NOTHING_and_next, es_on_PEER_GONE)         \
    teller_to_client m __attribute__((unused));                                                             \
    teller_client_Menu *es_next_Pay __attribute__((unused));                                                \
    teller_client_Menu *es_next_TooLittle __attribute__((unused));                                          \
    teller_client_Paying *es_next_NOTHING __attribute__((unused));                                          \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_client_Paying_recv_)(                                                        \
        ESI_WATCHED(teller_client_Paying_take_)(s), &m, &es_next, (timeout_ms))) {                          \
    case 0:                                                                                                 \
        es_next_Pay = teller_client_Menu_next_(es_next);                                                    \
        goto es_on_Pay_and_next;                                                                            \
    case 1:                                                                                                 \
        es_next_TooLittle = teller_client_Menu_next_(es_next);                                              \
        goto es_on_TooLittle_and_next;                                                                      \
    case ESI_TALK_NOTHING:                                                                                  \
        es_next_NOTHING = teller_client_Paying_next_(es_next);                                              \
        goto es_on_NOTHING_and_next;                                                                        \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

void *teller_client_Showing_take_(teller_client_Showing *s) ESI_TAKES(1);
unsigned teller_client_Showing_recv_(void *taken, teller_to_client *m, void **next, int64_t timeout_ms);
#define teller_client_Showing_RECV(s, m)                                                                    \
    ESI_RECV(es_on_Shown_and_next, es_on_PEER_GONE)                                                         \
    teller_to_client m __attribute__((unused));                                                             \
    teller_client_Menu *es_next_Shown __attribute__((unused));                                              \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_client_Showing_recv_)(                                                       \
        ESI_WATCHED(teller_client_Showing_take_)(s), &m, &es_next, ES_INFINITY)) {                          \
    case 0:                                                                                                 \
        es_next_Shown = teller_client_Menu_next_(es_next);                                                  \
        goto es_on_Shown_and_next;                                                                          \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

#define teller_client_Showing_RECV_WAIT(s, m, timeout_ms)                                                   \
    ESI_RECV(es_on_Shown_and_next, es_on_NOTHING_and_next, es_on_PEER_GONE)                                 \
    teller_to_client m __attribute__((unused));                                                             \
    teller_client_Menu *es_next_Shown __attribute__((unused));                                              \
    teller_client_Showing *es_next_NOTHING __attribute__((unused));                                         \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_client_Showing_recv_)(                                                       \
        ESI_WATCHED(teller_client_Showing_take_)(s), &m, &es_next, (timeout_ms))) {                         \
    case 0:                                                                                                 \
        es_next_Shown = teller_client_Menu_next_(es_next);                                                  \
        goto es_on_Shown_and_next;                                                                          \
    case ESI_TALK_NOTHING:                                                                                  \
        es_next_NOTHING = teller_client_Showing_next_(es_next);                                             \
        goto es_on_NOTHING_and_next;                                                                        \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

void *teller_server_Waiting_take_(teller_server_Waiting *s) ESI_TAKES(1);
unsigned teller_server_Waiting_recv_(void *taken, teller_to_server *m, void **next, int64_t timeout_ms);
#define teller_server_Waiting_RECV(s, m)                                                                    \
    ESI_RECV(es_on_Card_and_next, es_on_Return, es_on_PEER_GONE)                                            \
    teller_to_server m __attribute__((unused));                                                             \
    teller_server_Reading *es_next_Card __attribute__((unused));                                            \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_server_Waiting_recv_)(                                                       \
        ESI_WATCHED(teller_server_Waiting_take_)(s), &m, &es_next, ES_INFINITY)) {                          \
    case 0:                                                                                                 \
        es_next_Card = teller_server_Reading_next_(es_next);                                                \
        goto es_on_Card_and_next;                                                                           \
    case 1:                                                                                                 \
        goto es_on_Return;                                                                                  \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

#define teller_server_Waiting_RECV_WAIT(s, m, timeout_ms)                                                   \
    ESI_RECV(es_on_Card_and_next, es_on_Return, es_on_NOTHING_and_next, es_on_PEER_GONE)                    \
    teller_to_server m __attribute__((unused));                                                             \
    teller_server_Reading *es_next_Card __attribute__((unused));                                            \
    teller_server_Waiting *es_next_NOTHING __attribute__((unused));                                         \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_server_Waiting_recv_)(                                                       \
        ESI_WATCHED(teller_server_Waiting_take_)(s), &m, &es_next, (timeout_ms))) {                         \
    case 0:                                                                                                 \
        es_next_Card = teller_server_Reading_next_(es_next);                                                \
        goto es_on_Card_and_next;                                                                           \
    case 1:                                                                                                 \
        goto es_on_Return;                                                                                  \
    case ESI_TALK_NOTHING:                                                                                  \
        es_next_NOTHING = teller_server_Waiting_next_(es_next);                                             \
        goto es_on_NOTHING_and_next;                                                                        \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

void *teller_server_Pinpad_take_(teller_server_Pinpad *s) ESI_TAKES(1);
unsigned teller_server_Pinpad_recv_(void *taken, teller_to_server *m, void **next, int64_t timeout_ms);
#define teller_server_Pinpad_RECV(s, m)                                                                     \
    ESI_RECV(es_on_Pin_and_next, es_on_Return, es_on_TIMEOUT, es_on_PEER_GONE)                              \
    teller_to_server m __attribute__((unused));                                                             \
    teller_server_Proving *es_next_Pin __attribute__((unused));                                             \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_server_Pinpad_recv_)(                                                        \
        ESI_WATCHED(teller_server_Pinpad_take_)(s), &m, &es_next, ES_INFINITY)) {                           \
    case 0:                                                                                                 \
        es_next_Pin = teller_server_Proving_next_(es_next);                                                 \
        goto es_on_Pin_and_next;                                                                            \
    case 1:                                                                                                 \
        goto es_on_Return;                                                                                  \
    case ESI_TALK_TIMEOUT:                                                                                  \
        goto es_on_TIMEOUT;                                                                                 \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

#define teller_server_Pinpad_RECV_WAIT(s, m, timeout_ms)                                                    \
    ESI_RECV(es_on_Pin_and_next, es_on_Return, es_on_TIMEOUT, es_on_NOTHING_and_next, es_on_PEER_GONE)      \
    teller_to_server m __attribute__((unused));                                                             \
    teller_server_Proving *es_next_Pin __attribute__((unused));                                             \
    teller_server_Pinpad *es_next_NOTHING __attribute__((unused));                                          \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_server_Pinpad_recv_)(                                                        \
        ESI_WATCHED(teller_server_Pinpad_take_)(s), &m, &es_next, (timeout_ms))) {                          \
    case 0:                                                                                                 \
        es_next_Pin = teller_server_Proving_next_(es_next);                                                 \
        goto es_on_Pin_and_next;                                                                            \
    case 1:                                                                                                 \
        goto es_on_Return;                                                                                  \
    case ESI_TALK_TIMEOUT:                                                                                  \
        goto es_on_TIMEOUT;                                                                                 \
    case ESI_TALK_NOTHING:                                                                                  \
        es_next_NOTHING = teller_server_Pinpad_next_(es_next);                                              \
        goto es_on_NOTHING_and_next;                                                                        \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

void *teller_server_Menu_take_(teller_server_Menu *s) ESI_TAKES(1);
unsigned teller_server_Menu_recv_(void *taken, teller_to_server *m, void **next, int64_t timeout_ms);
#define teller_server_Menu_RECV(s, m)                                                                       \
    ESI_RECV(es_on_Withdraw_and_next, es_on_Balance_and_next, es_on_Return, es_on_TIMEOUT, es_on_PEER_GONE) \
    teller_to_server m __attribute__((unused));                                                             \
    teller_server_Paying *es_next_Withdraw __attribute__((unused));                                         \
    teller_server_Showing *es_next_Balance __attribute__((unused));                                         \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_server_Menu_recv_)(                                                          \
        ESI_WATCHED(teller_server_Menu_take_)(s), &m, &es_next, ES_INFINITY)) {                             \
    case 0:                                                                                                 \
        es_next_Withdraw = teller_server_Paying_next_(es_next);                                             \
        goto es_on_Withdraw_and_next;                                                                       \
    case 1:                                                                                                 \
        es_next_Balance = teller_server_Showing_next_(es_next);                                             \
        goto es_on_Balance_and_next;                                                                        \
    case 2:                                                                                                 \
        goto es_on_Return;                                                                                  \
    case ESI_TALK_TIMEOUT:                                                                                  \
        goto es_on_TIMEOUT;                                                                                 \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

#define teller_server_Menu_RECV_WAIT(s, m, timeout_ms)                                                      \
    ESI_RECV(es_on_Withdraw_and_next, es_on_Balance_and_next, es_on_Return, es_on_TIMEOUT,                  \
             es_on_NOTHING_and_next, es_on_PEER_GONE)                                                       \
    teller_to_server m __attribute__((unused));                                                             \
    teller_server_Paying *es_next_Withdraw __attribute__((unused));                                         \
    teller_server_Showing *es_next_Balance __attribute__((unused));                                         \
    teller_server_Menu *es_next_NOTHING __attribute__((unused));                                            \
    void *es_next = NULL;                                                                                   \
    switch (ESI_WATCHED(teller_server_Menu_recv_)(                                                          \
        ESI_WATCHED(teller_server_Menu_take_)(s), &m, &es_next, (timeout_ms))) {                            \
    case 0:                                                                                                 \
        es_next_Withdraw = teller_server_Paying_next_(es_next);                                             \
        goto es_on_Withdraw_and_next;                                                                       \
    case 1:                                                                                                 \
        es_next_Balance = teller_server_Showing_next_(es_next);                                             \
        goto es_on_Balance_and_next;                                                                        \
    case 2:                                                                                                 \
        goto es_on_Return;                                                                                  \
    case ESI_TALK_TIMEOUT:                                                                                  \
        goto es_on_TIMEOUT;                                                                                 \
    case ESI_TALK_NOTHING:                                                                                  \
        es_next_NOTHING = teller_server_Menu_next_(es_next);                                                \
        goto es_on_NOTHING_and_next;                                                                        \
    default:                                                                                                \
        goto es_on_PEER_GONE;                                                                               \
    }                                                                                                       \
    {

/* ------------------------ contract teller: for gcc, which finds states that are used twice */

#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ >= 11
#define teller_client_Waiting_ENDS_                                                                         \
    __attribute__((malloc(teller_client_Waiting_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),   \
                   malloc(teller_client_Waiting_send_Card, 1),                                              \
                   malloc(teller_client_Waiting_send_Return, 1)))
#define teller_client_Reading_ENDS_                                                                         \
    __attribute__((malloc(teller_client_Reading_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),   \
                   malloc(teller_client_Reading_take_, 1)))
#define teller_client_Pinpad_ENDS_                                                                          \
    __attribute__((malloc(teller_client_Pinpad_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),    \
                   malloc(teller_client_Pinpad_send_Pin, 1),                                                \
                   malloc(teller_client_Pinpad_send_Return, 1)))
#define teller_client_Proving_ENDS_                                                                         \
    __attribute__((malloc(teller_client_Proving_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),   \
                   malloc(teller_client_Proving_take_, 1)))
#define teller_client_Menu_ENDS_                                                                            \
    __attribute__((malloc(teller_client_Menu_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),      \
                   malloc(teller_client_Menu_send_Withdraw, 1),                                             \
                   malloc(teller_client_Menu_send_Balance, 1),                                              \
                   malloc(teller_client_Menu_send_Return, 1)))
#define teller_client_Paying_ENDS_                                                                          \
    __attribute__((malloc(teller_client_Paying_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),    \
                   malloc(teller_client_Paying_take_, 1)))
#define teller_client_Showing_ENDS_                                                                         \
    __attribute__((malloc(teller_client_Showing_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),   \
                   malloc(teller_client_Showing_take_, 1)))
#define teller_server_Waiting_ENDS_                                                                         \
    __attribute__((malloc(teller_server_Waiting_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),   \
                   malloc(teller_server_Waiting_take_, 1)))
#define teller_server_Reading_ENDS_                                                                         \
    __attribute__((malloc(teller_server_Reading_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),   \
                   malloc(teller_server_Reading_send_AskPin, 1),                                            \
                   malloc(teller_server_Reading_send_Keep, 1)))
#define teller_server_Pinpad_ENDS_                                                                          \
    __attribute__((malloc(teller_server_Pinpad_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),    \
                   malloc(teller_server_Pinpad_take_, 1)))
#define teller_server_Proving_ENDS_                                                                         \
    __attribute__((malloc(teller_server_Proving_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),   \
                   malloc(teller_server_Proving_send_Welcome, 1),                                           \
                   malloc(teller_server_Proving_send_WrongPin, 1),                                          \
                   malloc(teller_server_Proving_send_Keep, 1)))
#define teller_server_Menu_ENDS_                                                                            \
    __attribute__((malloc(teller_server_Menu_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),      \
                   malloc(teller_server_Menu_take_, 1)))
#define teller_server_Paying_ENDS_                                                                          \
    __attribute__((malloc(teller_server_Paying_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),    \
                   malloc(teller_server_Paying_send_Pay, 1),                                                \
                   malloc(teller_server_Paying_send_TooLittle, 1)))
#define teller_server_Showing_ENDS_                                                                         \
    __attribute__((malloc(teller_server_Showing_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1),   \
                   malloc(teller_server_Showing_send_Shown, 1)))
extern __typeof__(teller_client_Waiting_next_) teller_client_Waiting_next_ teller_client_Waiting_ENDS_;
extern __typeof__(teller_client_Waiting_send_Card) teller_client_Waiting_send_Card teller_client_Reading_ENDS_;
extern __typeof__(teller_client_Reading_next_) teller_client_Reading_next_ teller_client_Reading_ENDS_;
extern __typeof__(teller_client_Pinpad_next_) teller_client_Pinpad_next_ teller_client_Pinpad_ENDS_;
extern __typeof__(teller_client_Pinpad_send_Pin) teller_client_Pinpad_send_Pin teller_client_Proving_ENDS_;
extern __typeof__(teller_client_Proving_next_) teller_client_Proving_next_ teller_client_Proving_ENDS_;
extern __typeof__(teller_client_Menu_next_) teller_client_Menu_next_ teller_client_Menu_ENDS_;
extern __typeof__(teller_client_Menu_send_Withdraw) teller_client_Menu_send_Withdraw teller_client_Paying_ENDS_;
extern __typeof__(teller_client_Menu_send_Balance) teller_client_Menu_send_Balance teller_client_Showing_ENDS_;
extern __typeof__(teller_client_Paying_next_) teller_client_Paying_next_ teller_client_Paying_ENDS_;
extern __typeof__(teller_client_Showing_next_) teller_client_Showing_next_ teller_client_Showing_ENDS_;
extern __typeof__(teller_server_Waiting_next_) teller_server_Waiting_next_ teller_server_Waiting_ENDS_;
extern __typeof__(teller_server_Reading_next_) teller_server_Reading_next_ teller_server_Reading_ENDS_;
extern __typeof__(teller_server_Reading_send_AskPin) teller_server_Reading_send_AskPin teller_server_Pinpad_ENDS_;
extern __typeof__(teller_server_Pinpad_next_) teller_server_Pinpad_next_ teller_server_Pinpad_ENDS_;
extern __typeof__(teller_server_Proving_next_) teller_server_Proving_next_ teller_server_Proving_ENDS_;
extern __typeof__(teller_server_Proving_send_Welcome) teller_server_Proving_send_Welcome teller_server_Menu_ENDS_;
extern __typeof__(teller_server_Proving_send_WrongPin) teller_server_Proving_send_WrongPin teller_server_Pinpad_ENDS_;
extern __typeof__(teller_server_Menu_next_) teller_server_Menu_next_ teller_server_Menu_ENDS_;
extern __typeof__(teller_server_Paying_next_) teller_server_Paying_next_ teller_server_Paying_ENDS_;
extern __typeof__(teller_server_Paying_send_Pay) teller_server_Paying_send_Pay teller_server_Menu_ENDS_;
extern __typeof__(teller_server_Paying_send_TooLittle) teller_server_Paying_send_TooLittle teller_server_Menu_ENDS_;
extern __typeof__(teller_server_Showing_next_) teller_server_Showing_next_ teller_server_Showing_ENDS_;
extern __typeof__(teller_server_Showing_send_Shown) teller_server_Showing_send_Shown teller_server_Menu_ENDS_;
extern __typeof__(teller_connect) teller_connect teller_client_Waiting_ENDS_;
extern __typeof__(teller_accept) teller_accept teller_server_Waiting_ENDS_;
#endif

#endif
