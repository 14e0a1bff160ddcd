/* backlog.c - threads may use the records of late handlers concurrently. */
#include "http/backlog.h"

#include <pthread.h>
#include "case.h"

enum { THREADS = 3, ROUNDS = 5000 };

static const es_http_route routes[2];

static void *thread_has_late_handlers(void *unused)
{
    const struct esi_location location = {0};
    for (int i = 0; i < ROUNDS; i++) {
        const es_http_route *route = &routes[i % 2];
        struct esi_http_backlog *backlog = esi_http_backlog_join(route, 1, &location);
        struct esi_http_rejection rejection;
        const struct esi_breaker_request request = {.client = (uint64_t)i};
        const enum esi_breaker_pass pass = esi_http_backlog_admit(route, request, &rejection);
        if (pass != ESI_PASS_REJECTED)
            esi_http_backlog_refund(route, pass);
        esi_http_backlog_on_success(route, 0, INT64_MAX);
        esi_http_backlog_level(backlog);
        esi_http_backlog_count(backlog);
        esi_http_backlog_leave(backlog, i % 3 != 0);
    }
    return unused;
}

TEST(test_no_record_remains_after_the_last_late_handler)
{
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, thread_has_late_handlers, NULL), 0);
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(esi_http_backlog_bits, 0);
}
