/* upgrade_proxy.c - upgrade by proxy: a server is replaced, and its clients notice no interruption.
 *
 * Clients know only the name `shop`, which belongs to a proxy. After the upgrade the proxy sends new sessions
 * to the new server. Open sessions finish in the old server, so no state needs to be converted. The proxy
 * then retires that server.
 *
 * `engset upgrade --proxy` does the same with a version that it loads: docs/upgrades/upgrade.md. */
#include <engset.h>
#include <stdio.h>

ES_ATOMS(shop, add, pay, upgrade, ok, old);

enum { ALICE, BOB, CUSTOMER_COUNT };

/* ---- two versions of a server. A customer's session lasts from the first `add` until `pay` ---- */

typedef struct {
    int items[CUSTOMER_COUNT];
} carts;

static es_answer carts_serve(carts *self, es_term request, int price)
{
    int customer;
    if (es_match(request, ES_TUPLE(add, &customer))) {
        self->items[customer]++;
        return es_reply(ok);
    }
    if (es_match(request, ES_TUPLE(pay, &customer))) {
        const int total = self->items[customer] * price;
        self->items[customer] = 0;
        return es_reply(total);
    }
    return es_unknown(request);
}

static es_answer old_call(carts *self, es_term request, es_from from)
{
    (void)from;
    return carts_serve(self, request, 10);
}
ES_SERVER(old_server, carts, .call = old_call);

static es_answer new_call(carts *self, es_term request, es_from from)
{
    (void)from;
    return carts_serve(self, request, 7);
}
ES_SERVER(new_server, carts, .call = new_call);

/* ---- the proxy ---- */

/* The server first handles the calls that are in its mailbox. */
static void retire_if_idle(es_pid server, const es_pid *sessions)
{
    for (int customer = 0; customer < CUSTOMER_COUNT; customer++) {
        if (es_pid_equal(sessions[customer], server))
            return;
    }
    es_stop_process(server, es_am_normal, 5000);
}

static void proxy_main(void)
{
    es_pid current = es_start_opt(ES_WITH(.link = true, .name = "old"), &old_server, 0);
    es_pid sessions[CUSTOMER_COUNT] = {0}; /* the server of each open session */
    es_term from, action;
    int customer;
    for (;;)
        es_receive {
            es_case_call(from, upgrade) {
                const es_pid previous = current;
                current = es_start_link(&new_server, 0);
                retire_if_idle(previous, sessions);
                es_reply_to(from, ok);
            }
            es_case_call(from, ES_TUPLE(&action, &customer)) {
                if (es_pid_is_none(sessions[customer]))
                    sessions[customer] = current;
                const es_pid server = sessions[customer];
                /* The call keeps its `from`, so the server replies directly to the client. */
                es_send(server, ES_TUPLE(es_am_gen_call, from, ES_TUPLE(action, customer)));
                if (es_is(action, pay))
                    sessions[customer] = ES_NO_PID;
                if (!es_pid_equal(server, current))
                    retire_if_idle(server, sessions);
            }
        }
}

/* ---- the clients ---- */

static void buy_and_pay(const char *name, int customer)
{
    int total;
    es_ask(shop, ES_TUPLE(add, customer), 5000, ok);
    es_ask(shop, ES_TUPLE(pay, customer), 5000, &total);
    printf("%s pays %d\n", name, total);
}

ES_MAIN(args)
{
    es_spawn_opt(ES_WITH(.name = "shop", .link = true), proxy_main);
    es_ask(shop, ES_TUPLE(add, ALICE), 5000, ok);
    const es_ref monitor = es_monitor(old);

    es_ask(shop, upgrade, 5000, ok);
    puts("the new version lowers the price from 10 to 7");

    buy_and_pay("Bob", BOB);     /* a new session: one item at the new price */
    buy_and_pay("Alice", ALICE); /* her open session: two items at the old price */
    buy_and_pay("Alice", ALICE); /* her next session, at the new price */

    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_normal))
            puts("the old server is retired");
    }
}

/* Prints:
 *   the new version lowers the price from 10 to 7
 *   Bob pays 7
 *   Alice pays 20
 *   Alice pays 7
 *   the old server is retired
 */
