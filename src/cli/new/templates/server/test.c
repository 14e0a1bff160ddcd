/* test.c - runs the application in a simulated world. Each seed schedules the processes differently. */
#include "counter.h"

static void client(void)
{
    es_ask(counter, ES_TUPLE(add, 10), ES_INFINITY, ES_TUPLE(ok, ES_ANY));
}

/* es_ask() fails the test if the reply does not match its last argument. */
static void test_clients_lose_no_addition(void)
{
    es_par {
        for (int i = 0; i < 5; i++)
            es_branch(client);
    }
    es_ask(counter, get, ES_INFINITY, ES_TUPLE(ok, 50));
}

static void test_the_total_stays_within_its_limit(void)
{
    es_ask(counter, ES_TUPLE(add, INT64_MAX), ES_INFINITY, ES_TUPLE(es_am_error, out_of_range));
}

static void test_a_counter_that_is_killed_starts_again(void)
{
    es_send_exit(es_whereis(counter), es_am_kill);
    while (es_try_ask(counter, get, ES_INFINITY, ES_TUPLE(ok, 0)) != ES_OK)
        es_sleep(100); /* simulated time costs nothing; a world that never ends fails */
}

static void run_tests(void *unused)
{
    es_must(es_application_start("my_app", ES_START_PERMANENT, ES_INFINITY, NULL));
    test_clients_lose_no_addition();
    test_the_total_stays_within_its_limit();
    test_a_counter_that_is_killed_starts_again();
}

int main(void)
{
    return es_simulate(run_tests, NULL, &(es_simulation){.faults = ES_FAULTS_ORDER});
}
