/* tests/upgrade/account.c - a module whose state changes by the macros that are defined. `put` stores an
 * account, and each request shows it. */
#include <engset.h>
#include <stdio.h>
#include <string.h>
#include <sys/queue.h>

ES_ATOMS(put, leave);

#ifndef NUMBERS
#define NUMBERS int64_t balance, limit
#endif
#ifndef OWNER
#define OWNER char name[16]
#endif
#ifndef STANDINGS
#define STANDINGS OPEN, BLOCKED
#endif
#ifndef TOTALS
#define TOTALS int paid, owed
#endif
#ifndef SHOWN /* a further number in the answer */
#define SHOWN 0
#endif
#ifndef SERVER
#define SERVER account_server
#endif

enum standing { STANDINGS };
struct owner {
    OWNER;
};
struct totals {
    TOTALS;
};

#define OTHER_MEMBERS       \
    enum standing standing; \
    struct owner *owner;    \
    struct hidden *hidden;  \
    void *context;          \
    void (*hook)(void);     \
    FILE *file;             \
    es_term mark

typedef struct {
    NUMBERS;
    OTHER_MEMBERS;
} account;

static void waits(void)
{
    es_label("night shift");
    es_sleep(ES_INFINITY);
}

static es_answer account_call(account *self, es_term request, es_from from)
{
    static int requests;
    char text[200], mark[64] = "";
    (void)from;
    if (es_is(request, leave)) {
        es_spawn_opt(ES_WITH(.name = "waiter"), waits);
        es_spawn(waits);
        *(int *)es_persistent("untyped", sizeof(int)) = 1;
#ifndef NO_TOTALS
        es_persistent_typed(totals, struct totals)->paid++;
#endif
        return es_reply(++requests);
    }
    if (es_is(request, put)) {
        *self = (account){.balance = 120,
                          .limit = 5000,
                          .standing = BLOCKED,
                          .owner = calloc(1, sizeof *self->owner),
                          .mark = es_none()};
        strcpy(self->owner->name, "Ada");
    }
    if (!self->owner)
        return es_reply("empty");
    if (!es_is_none(self->mark))
        es_print(mark, sizeof mark, self->mark);
    snprintf(text, sizeof text, "%s %d of %d %s %d %s", self->owner->name, (int)self->balance,
             (int)self->limit, self->standing == BLOCKED ? "blocked" : "open", (int)(SHOWN), mark);
    return es_reply((const char *)text);
}

#ifdef MARKS
static es_err account_change(account *self, es_term old, es_term extra)
{
    (void)extra;
    self->mark = es_keep(ES_TUPLE(VERSION, old));
    return ES_OK;
}
#else
#define account_change NULL
#endif
#define DEFINE_SERVER(name) ES_SERVER(name, account, .call = account_call, .code_change = account_change)
DEFINE_SERVER(SERVER);

#ifdef FROM
#ifndef OLD_NUMBERS
#define OLD_NUMBERS int64_t balance, limit
#endif
typedef struct {
    OLD_NUMBERS;
    OTHER_MEMBERS;
} account_before;

/* The balance shows how many conversions have run. */
static es_err account_up(account *new, const account_before *old, es_term extra)
{
    (void)extra;
    *new = (account){.balance = old->balance * 10,
                     .limit = old->limit,
                     .standing = old->standing,
                     .owner = old->owner,
                     .mark = old->mark};
#ifdef FREES
    *(new->owner = malloc(sizeof *new->owner)) = *old->owner;
    free(old->owner);
#elif defined REALLOCATES
    new->owner = realloc(old->owner, 1 << 20);
#endif
    return ES_OK;
}
ES_CONVERT(account_server, FROM, account_before, account_up);

static es_err account_down(account_before *old, const account *new, es_term extra)
{
    (void)extra;
    *old = (account_before){.balance = new->balance / 10,
                            .limit = new->limit,
                            .standing = new->standing,
                            .owner = new->owner,
                            .mark = new->mark};
    return ES_OK;
}
ES_CONVERT_BACK(account_server, FROM, account_before, account_down);
#endif

#ifdef FIELDS_FROM
ES_CONVERT_FIELDS(account_server, FIELDS_FROM);
#endif

/* ---- a nested state with .state, which counts its requests ---- */

typedef struct {
#ifdef WIDER
    int64_t more;
#endif
    int32_t count;
} inner;
#ifdef WIDER
ES_STRUCT(inner, more, count);
#else
ES_STRUCT(inner, count);
#endif

typedef struct {
    inner inner;
    int32_t twice;
} outer;
ES_STRUCT(outer, ES_NESTED(inner, inner), twice);

static es_answer outer_call(outer *self, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, leave))
        es_exit(leave);
    self->inner.count++;
    self->twice += 2;
    return es_reply(ES_TUPLE(self->inner.count, self->twice));
}
ES_SERVER(outer_server, outer, .call = outer_call, .state = ES_STATE(outer));
#ifdef WIDER
ES_CONVERT_FIELDS(outer_server, "1");
#endif

ES_SUPERVISOR(root, .intensity = 3, .period_s = 3600,
              ES_CHILDREN({.id = "account", ES_START(SERVER, .name = "account")},
                          {.id = "outer", ES_START(outer_server, .name = "outer")}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
