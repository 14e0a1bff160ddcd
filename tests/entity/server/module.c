/* module.c - the versions of test_release.py. With STORED 2 an account has more fields. */
#include <engset.h>
#include <engset/entity.h>
#include <stdlib.h>

ES_ATOMS(add, who, crash);

#ifndef ACTIVE_MAX
#define ACTIVE_MAX 0
#endif

#ifndef BALANCE
#define BALANCE int64_t
#endif

#if defined(SLOTS)
typedef struct {
    int64_t balance;
    es_atom slots[SLOTS];
} account;
ES_STRUCT(account, balance, slots);
#elif STORED == 1
typedef struct {
    BALANCE balance;
} account;
#ifdef TRANSIENT
ES_STRUCT(account, ES_TRANSIENT(balance));
#else
ES_STRUCT(account, balance);
#endif
#else
typedef struct {
    int64_t changes, points, balance;
} account;
ES_STRUCT(account, changes, points, balance);
#endif

static es_answer account_call(account *self, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, who))
        return es_reply((int64_t)es_self().id);
    if (es_is(request, crash))
        es_exit(crash);
    self->balance += es_is(request, add);
#if STORED == 1
    return es_reply(self->balance);
#else
    self->points += es_is(request, add);
    return es_reply(ES_TUPLE(atoi(VERSION), self->balance, self->points, self->changes));
#endif
}

static es_answer account_cast(account *self, es_term message)
{
    self->balance += es_is(message, add);
    return es_noreply();
}

static es_err account_change(account *self, es_term old, es_term fields)
{
    (void)self, (void)old, (void)fields;
#if STORED == 2
    self->changes++;
#endif
    return ES_OK;
}

ES_SERVER(account_server, account, .call = account_call, .cast = account_cast, .code_change = account_change,
          .state = ES_STATE(account));
#ifdef CONVERTS
ES_CONVERT_FIELDS(account_server, "1");
#endif
ES_ENTITIES(accounts, .server = &account_server, .stored_version = STORED, .active_max = ACTIVE_MAX);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "accounts", ES_START(accounts)}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
