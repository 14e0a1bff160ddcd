/* broker.c - a message broker with two bugs that crash nothing. docs/operations/doctor.md finds them.
 *
 * It runs until it is stopped. */
#include <engset.h>
#include <stdio.h>

ES_ATOMS(publish, published);

static void archive_main(void)
{
    for (int64_t value;;) {
        es_receive
            es_case(ES_TUPLE(publish, &value)) {
                int64_t *record = es_alloc(1000); /* the first bug: it is never freed */
                *record = value;
            }
    }
}

static void display_main(void)
{
    for (int64_t value;;) {
        es_receive
            es_case(ES_TUPLE(published, &value)) { /* the second bug: no message has this tag */
                printf("%lld\n", (long long)value);
            }
    }
}

ES_MAIN(args)
{
    const es_pid subscribers[] = {es_spawn_opt(&(es_spawn_options){.name = "archive"}, archive_main),
                                  es_spawn_opt(&(es_spawn_options){.name = "display"}, display_main)};
    puts("ready");
    fflush(stdout);
    for (int64_t value = 0;; value++) {
        for (size_t i = 0; i < sizeof subscribers / sizeof *subscribers; i++)
            es_send(subscribers[i], ES_TUPLE(publish, value));
        es_sleep(10);
    }
}

/* Prints:
 *   ready
 */
