/* backlog.c - rare orders of events in the backlog and the queues. The test plays the process of the alarms. */
#include "entity/outbox/queues.h"
#include "wallets.h"

static struct esi_backlog backlog;
static struct esi_marks marks;
static struct esi_queues queues;

/* Returns the entry of a payer, whose real outbox is empty. */
static struct esi_backlog_entry *backlog_start(void)
{
    uint8_t key[ESI_KEY_BYTES_MAX];
    wallets_start();
    es_sleep(SETTLE_MS);
    marks = (struct esi_marks){.service = record_of("payers")};
    esi_backlog_init(&backlog, marks.service);
    esi_queues_init(&queues, &backlog, &marks);
    const int64_t size = esi_entity_key_encode(es_lend(ES_T(1)), key);
    return esi_backlog_entry_of(&backlog, 0, es_bytes(key, (size_t)size));
}

static void sender_report_message(struct esi_backlog_entry *sender)
{
    esi_backlog_on_report(&backlog, sender,
                          (struct esi_work){.wait_ms = ESI_RETRY_MAX_MS, .message_count = 1});
    esi_queues_add(&queues, sender, es_lend(ES_TUPLE("payees", 1)));
}

/* Starts a relay, and returns its pid when it has exited. The queues do not know of the exit yet. */
static es_pid relay_run(void)
{
    es_pid pid = ES_NO_PID;
    es_trap_exit(true);
    esi_queues_run(&queues);
    EXPECT(got(ES_TUPLE(es_am_EXIT, &pid, es_am_normal)));
    return pid;
}

SHORT_STORY(a_message_that_is_reported_while_its_relay_exits_gets_another_relay)
{
    struct esi_backlog_entry *sender = backlog_start();
    sender_report_message(sender);
    const es_pid relay = relay_run();
    sender_report_message(sender);
    esi_queues_on_exit(&queues, relay, es_from_atom(es_am_normal));
    esi_queues_run(&queues);
    EXPECT_INT(queues.relays.count, 1);
}

SHORT_STORY(a_sender_is_woken_soon_after_its_relay_has_crashed)
{
    sender_report_message(backlog_start());
    esi_queues_on_exit(&queues, relay_run(), es_from_atom(crash));
    EXPECT_INT(esi_backlog_run(&backlog), ESI_RETRY_MIN_MS);
}

SHORT_STORY(a_late_report_does_not_cancel_work_that_the_scan_has_found)
{
    struct esi_backlog_entry *entry = backlog_start();
    esi_backlog_on_due(&backlog, entry, ESI_ALWAYS_DUE);
    esi_backlog_on_report(&backlog, entry, (struct esi_work){.wait_ms = -1});
    esi_backlog_run(&backlog);
    EXPECT_INT(backlog.wakers.count, 1);
}

SHORT_STORY(only_half_of_the_jobs_wait_long_for_entities_that_hang)
{
    struct esi_jobs jobs;
    int patient_count = 0;
    esi_jobs_init(&jobs, INT32_MAX);
    while (esi_jobs_next_start_ms(&jobs, 0) != ESI_NEVER) {
        const es_pid pid = {.id = (uint64_t)jobs.count + 1};
        if (esi_jobs_timeout_ms(&jobs) > ESI_JOB_STALLED_MS)
            patient_count++;
        esi_jobs_add(&jobs, es_alloc(sizeof(struct esi_job)), pid, 0);
    }
    EXPECT_INT(patient_count, jobs.count / 2);
}
