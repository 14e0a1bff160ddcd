/* orders.c - a stored order, whose names the macros change. `orders DATABASE REQUEST` prints the reply of the order 1.
 * With -DVERSION it is a module. It also compiles with Engset 0.8.
 *
 * names.sql is a dump after `orders FILE cancel` with -DSTAGES=OPEN,PAID,CANCELLED -DMORE=tip, and then `orders FILE pay`
 * without macros. */
#include <engset.h>

#ifndef STAGES
#define STAGES OPEN, PAID
#endif
#ifndef LISTED
#define LISTED STAGES
#endif
#ifndef CENTS
#define CENTS cents
#endif
#ifndef FIELDS
#define FIELDS .stored_version = 1
#endif
#ifdef MORE
#define AMOUNTS CENTS, MORE
#else
#define AMOUNTS CENTS
#endif

ES_ATOMS(database, pay, cancel, cents, paid, other);

typedef struct {
    enum { STAGES } status;
    int64_t AMOUNTS;
} order;
ES_STRUCT(order, status, AMOUNTS);
#if defined(ES_ENUM) && !defined(UNDECLARED)
ES_ENUM(order, status, LISTED);
#endif

static es_answer order_call(order *self, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, pay)) {
        self->status = PAID;
        self->CENTS += 500;
    } else if (es_is(request, cancel)) {
        self->status = PAID + 1;
    } else if (es_is_integer(request)) {
        self->CENTS++;
    }
#ifdef WRITES_BOTH
    self->MORE = self->CENTS;
#endif
    return es_reply(ES_TUPLE(self->status == PAID ? paid : other, self->CENTS));
}

static es_err order_change(order *self, es_term old, es_term extra)
{
    (void)old;
    es_get_int64(es_map_get(extra, es_from_atom(cents)), &self->CENTS);
    return ES_OK;
}
ES_SERVER(order_server, order, .call = order_call, .code_change = order_change, .state = ES_STATE(order));

#ifdef CONVERTS_FROM
static es_err order_convert(order *to, const order *from, es_term extra)
{
    (void)extra;
    *to = *from;
    return ES_OK;
}
ES_CONVERT(order_server, CONVERTS_FROM, order, order_convert);
ES_CONVERT_BACK(order_server, CONVERTS_FROM, order, order_convert);
#endif

ES_ENTITIES(orders, .server = &order_server, .shards = 2, .settings = "app", FIELDS);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "orders", ES_START(orders)}));

#ifdef VERSION
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
#else
ES_APPLICATION(app, .supervisor = &root);

ES_MAIN(args)
{
    es_term request;
    es_must(es_parse_term(args.values[2], &request));
    es_must(es_application_load("app"));
    es_must(es_application_set_env("app", database, args.values[1]));
    es_must(es_application_start("app", ES_START_TEMPORARY, ES_INFINITY, NULL));
    es_fprint(stdout, es_call(ES_ENTITY("orders", 1), request, ES_INFINITY));
}
#endif
