/* stop_together.c - `terminate` waits for a process outside the tree, which must have its signal by then.
 *
 * Changed: Set `ES_STOP_MS`
 * Only: 0.4.0 */
#include "support/check.h"

static atomic_bool is_up, has_producer_stopped, is_saved;

static void producer_stop(void *unused)
{
    has_producer_stopped = true;
}

static void producer(void)
{
    es_must(es_own(&is_up, producer_stop));
    is_up = true;
    es_sleep(ES_INFINITY);
}

static es_answer consumer_init(int *self, es_term args)
{
    es_trap_exit(true);
    return es_ok();
}

static void consumer_terminate(int *self, es_term reason)
{
    AWAIT(has_producer_stopped);
    is_saved = true;
}
ES_SERVER(consumer, int, .init = consumer_init, .terminate = consumer_terminate);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "consumer", ES_START(consumer)}));

static void start(void *unused)
{
    es_start_link(&root, 0);
    es_spawn(producer);
    AWAIT(is_up);
}

int main(void)
{
    const es_options options = {.schedulers = 2, IF_RECOMPILED(.stops_together = true)};
    CHECK(es_run(start, NULL, &options) == 0);
    CHECK(is_saved);

    is_up = has_producer_stopped = is_saved = false;
    CHECK(es_node_start(&options) == ES_OK);
    es_spawn(start, NULL);
    while (!is_up)
        usleep(5000);
    CHECK(es_node_stop(60000) == ES_OK);
    CHECK(is_saved);
    pass();
}
