/* shop.c - a small supervision tree with traffic, a crash, and markup wherever a program can put text. */
#include <engset.h>
#include <stdio.h>

#define MARKUP "<img src=x id=injected>"

ES_ATOMS(stock);

static es_answer counter_call(int *calls, es_term request, es_from from)
{
    (void)request, (void)from;
    return es_reply(++*calls);
}
ES_SERVER(counter, int, .call = counter_call);

static es_answer customer_timeout(int *answer)
{
    es_ask(stock, MARKUP, ES_INFINITY, answer);
    return es_with_timeout(es_noreply(), 100);
}

static es_answer customer_init(int *answer, es_term args)
{
    (void)answer, (void)args;
    es_label(MARKUP);
    return es_with_timeout(es_ok(), 100);
}
ES_SERVER(customer, int, .init = customer_init, .timeout = customer_timeout);

ES_SUPERVISOR(front, .intensity = 10,
              ES_CHILDREN({.id = MARKUP, ES_START(customer)},
                          {.id = "cart", ES_START(counter, .name = "cart")}));
ES_SUPERVISOR(shop, ES_CHILDREN({.id = "stock", ES_START(counter, .name = "stock")},
                                {.id = "front", ES_START(front)}));

static void crash(void)
{
    es_label(MARKUP);
    abort();
}

ES_MAIN(args)
{
    es_start_link(&shop, 0);
    es_spawn(crash);
    puts("ready");
    fflush(stdout);
    es_sleep(ES_INFINITY);
}
