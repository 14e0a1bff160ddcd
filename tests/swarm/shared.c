/* tests/swarm/shared.c - synchronizes the nodes, and passes the first failure to the runner. */
#include "shared.h"
#include <stdarg.h>
#include <unistd.h>
#include "plan.h"

enum { LOG_FLUSH_MS = 1000 };

struct shared *shared;

void shared_barrier(void)
{
    static int expected;
    expected += plan.node_count;
    shared->arrivals++;
    while (shared->arrivals < expected)
        es_sleep(1);
}

const char *swarm_format(char *buffer, es_term term)
{
    es_print(buffer, SWARM_TEXT_BYTES, term);
    return buffer;
}

void swarm_fail(const char *file, int line, const char *rule, const char *format, ...)
{
    /* The flag comes first, so that the seed fails even if the caller is killed below. */
    const bool is_first = !atomic_exchange(&shared->has_failed, true);
    if (is_first) {
        va_list arguments;
        va_start(arguments, format);
        const int length = snprintf(shared->failure, sizeof shared->failure, "%s:%d: %s: ", file, line, rule);
        vsnprintf(shared->failure + length, sizeof shared->failure - length, format, arguments);
        va_end(arguments);
        es_log_flush(LOG_FLUSH_MS);
    } else {
        es_sleep(LOG_FLUSH_MS);
    }
    _exit(1);
}
