/* bank.h - accounts that pay each other by posted messages. Their balances sum to 0 when all have arrived.
 *
 *   {pay, Service, Key, Amount}   pays now, in two messages, and once more at an alarm
 *   a binary                      becomes a part of the state
 *
 * Version 2 has a new kind of message. The includer defines bank_version(). */
#ifndef HISTORY_BANK_H
#define HISTORY_BANK_H

#include <engset.h>

ES_ATOMS(pay, credit, bonus);
ES_ATOM(left_bank, "left");
ES_ATOM(right_bank, "right");

enum { BANK_ALARM_MS = 700 };

static int bank_version(void);

typedef struct {
    int64_t balance;
    int64_t reserved; /* taken from the balance, and posted by the alarm */
    es_term ballast;
} account;
ES_STRUCT(account, balance, reserved, ballast);

static es_answer account_call(account *self, es_term request, es_from from)
{
    es_atom service;
    int64_t key, amount;
    (void)from;
    if (!es_match(request, ES_TUPLE(pay, &service, &key, &amount))) {
        self->ballast = es_keep(request);
        return es_reply(es_am_ok);
    }
    const es_term payee = ES_ENTITY(es_atom_text(service), key);
    if (es_entity_post(payee, ES_TUPLE(credit, amount)) != ES_OK)
        return es_reply(es_am_error);
    self->balance -= amount;
    if (es_entity_post(payee, ES_TUPLE(bank_version() == 2 ? bonus : credit, amount + 1)) == ES_OK)
        self->balance -= amount + 1;
    if (!self->reserved && es_entity_set_alarm(es_wall_ms() + BANK_ALARM_MS) == ES_OK) {
        self->reserved = amount + 2;
        self->balance -= self->reserved;
    }
    return es_reply(es_am_ok);
}

static es_answer account_cast(account *self, es_term message)
{
    es_atom kind;
    int64_t amount;
    if (!es_match(message, ES_TUPLE(&kind, &amount)) || (es_atom_equal(kind, bonus) && bank_version() != 2))
        return es_unknown(message);
    self->balance += amount;
    return es_ok();
}

/* An alarm that rings twice creates money. */
static es_answer account_info(account *self, es_term message)
{
    if (!es_is(message, es_am_alarm))
        return es_unknown(message);
    es_must(es_entity_post(ES_ENTITY("left", 0), ES_TUPLE(credit, self->reserved ? self->reserved : 1)));
    self->reserved = 0;
    return es_ok();
}

ES_SERVER(account_server, account, .call = account_call, .cast = account_cast, .info = account_info,
          .state = ES_STATE(account));

/* The amounts are random, so that two errors do not cancel each other. Returns whether the payment was confirmed. */
static bool bank_pay_at_random(int key_count, int64_t timeout_ms)
{
    const char *const names[] = {"left", "right"};
    const uint64_t payer = es_random() % (uint64_t)key_count, payee = es_random() % (uint64_t)key_count;
    const char *service = names[es_random() % 2];
    const es_literal request =
        ES_TUPLE(pay, es_random() % 2 ? left_bank : right_bank, payee, es_random() % 1000000);
    return es_try_ask(ES_ENTITY(service, payer), request, timeout_ms, es_am_ok) == ES_OK;
}

/* Adds the stored balances of a service to `*sum`. */
static es_err bank_add_balances(const char *service, int64_t *sum)
{
    es_listing listing = {.service = service};
    account one;
    es_entities_each(&listing, account, &one)
        *sum += one.balance;
    return listing.error;
}

#endif
