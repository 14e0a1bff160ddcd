/* crash.h - runs a process that crashes, and keeps its exit reason and its report, for the tests crash_*.c. */
#ifndef STORY_CRASH_H
#define STORY_CRASH_H

#include <pthread.h>
#include "as_written.h"
#include "case.h"
#include "rounds.h"
#include <engset.h>
#include "platform/sanitize.h"
#include "proc/fault/report.h"

static UNCHECKED __attribute__((unused)) void read_null(void)
{
    volatile int *volatile nothing = NULL;
    (void)*nothing;
}

static struct seen {
    char reason[200]; /* of the process that ended last */
    char report[8192];
    int reports, ended, links_fired, status;
    es_node_info node;
} seen;
static pthread_mutex_t report_lock = PTHREAD_MUTEX_INITIALIZER;

static inline void keep_report(const char *text, size_t length)
{
    pthread_mutex_lock(&report_lock);
    snprintf(seen.report, sizeof seen.report, "%.*s", (int)length, text);
    seen.reports++;
    pthread_mutex_unlock(&report_lock);
}

static inline void run(void (*first)(void *), void *argument)
{
    es_options options = {.schedulers = 2};
    es_node_info before;
    es_node_info_get(&before);
    seen = (struct seen){0};
    esi_report_configure(); /* no report is suppressed */
    esi_report_set_sink(keep_report);
    seen.status = es_run(first, argument, &options);
    seen.node.crashes_contained -= before.crashes_contained;
    seen.node.handovers -= before.handovers;
    seen.node.threads -= before.threads;
    esi_report_set_sink(NULL);
}

static inline void await_down(es_ref monitor)
{
    es_term reason;
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, es_am_process, ES_ANY, &reason)) {
            es_print(seen.reason, sizeof seen.reason, reason);
            seen.ended++;
        }
        es_after(20000)
            snprintf(seen.reason, sizeof seen.reason, "nothing came");
    }
}

static inline void one_crash(void *misdeed)
{
    es_ref monitor;
    es_trap_exit(true);
    es_spawn_opt(ES_WITH(.monitor = &monitor, .link = true, .label = "crasher"), (void (*)(void))misdeed);
    await_down(monitor);
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY))
            seen.links_fired++;
        es_after(20000)
            es_exit(es_am_timeout);
    }
    es_node_info_get(&seen.node);
}

static inline void assert_ends_as(void (*misdeed)(void), const char *reason, const char *where)
{
    run(one_crash, (void *)misdeed);
    if (strncmp(seen.reason, reason, strlen(reason)) != 0 || !strstr(seen.reason, where))
        fail_msg("%s, not %s ... %s", seen.reason, reason, where);
    assert_int_equal(seen.status, 0);
    assert_int_equal(seen.links_fired, 1);
    assert_int_equal(seen.reports, 1);
    assert_int_equal(seen.node.crashes_contained, 1);
}

static inline void assert_reported(const char *part)
{
    if (!strstr(seen.report, part))
        fail_msg("\"%s\" is missing in:\n%s", part, seen.report);
}

#endif
