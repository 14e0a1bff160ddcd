/* response_counts.c - the counts of a server are those of all schedulers together. */
#include "listener/response_counts.h"
#include "expect.h"
#include "proc/schedule/current.h"
#include "story.h"

static bool is_pretending;
static int pretended_scheduler;

int __real_esi_current_scheduler(void);
int __wrap_esi_current_scheduler(void);
int __wrap_esi_current_scheduler(void)
{
    return is_pretending ? pretended_scheduler : __real_esi_current_scheduler();
}

/* The counts last as long as the OS process, and so outlive a world. */
SIMULATED_STORY(a_reading_has_the_responses_of_each_scheduler_and_of_a_thread_without_one, "")
{
    const int server = esi_response_counts_find_server("web");
    const int other = esi_response_counts_find_server("admin");
    const struct esi_response_counts before = esi_response_counts_read(server, 0);
    is_pretending = true;
    for (int i = ESI_NO_SCHEDULER; i < ESI_SCHEDULERS_MAX; i++) {
        pretended_scheduler = i;
        esi_response_counts_add("web", 0, true);
        esi_response_counts_add("web", 0, false);
        esi_response_counts_add("web", 0, false);
    }
    is_pretending = false;
    const struct esi_response_counts after = esi_response_counts_read(server, 0);
    EXPECT_INT(after.errors - before.errors, ESI_SCHEDULERS_MAX + 1);
    EXPECT_INT(after.successes - before.successes, 2 * (ESI_SCHEDULERS_MAX + 1));
    EXPECT_INT(esi_response_counts_read(other, 0).errors, 0);
}
