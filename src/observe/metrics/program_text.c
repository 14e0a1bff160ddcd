/* program_text.c - es_metrics_text(). A thread of port/blocking.h asks the queries as a watcher would. */
#include <engset/proc.h>
#include <stdlib.h>
#include <string.h>
#include "base/memstream.h"
#include "observe/metrics/exposition.h"
#include "observe/metrics/reply.h"
#include "observe/queries.h"
#include "platform/clock.h"
#include "port/blocking.h"
#include "proc/node/outside.h"
#include "proc/schedule/current.h"
#include "proc/schedule/schedule.h"

struct collection {
    char *text; /* NULL: no memory */
    size_t size;
};

/* Only `processes` reads the arguments. The caller frees `*out`, also after a failure. */
static bool collection_ask(void (*answer)(struct esi_query *), struct esi_etf_packet *out)
{
    struct esi_watcher watcher = {.name = "es_metrics_text()"};
    struct esi_etf_writer request = {0};
    esi_park_init(&watcher.gone);
    esi_etf_write(&request, NULL, (struct esi_etf_item){.kind = ESI_ETF_MAP});
    esi_etf_write(&request, "sort", (struct esi_etf_item){ESI_ETF_TEXT, sizeof "mailbox" - 1, "mailbox"});
    esi_etf_write(&request, "limit", (struct esi_etf_item){.kind = ESI_ETF_INT, .number = 1});
    esi_etf_write(&request, "skips_cpu", (struct esi_etf_item){.kind = ESI_ETF_BOOL, .number = true});
    esi_etf_write_end(&request);
    if (!request.failure)
        *out = esi_query_run(&watcher, request.packet, answer);
    free(request.packet.bytes);
    return esi_reply_item(esi_reply_root(*out)).kind == ESI_ETF_MAP;
}

/* In a simulated world, and if no thread can be started, the caller's worker thread runs the job. These queries
 * may wait for processes, so it must not ask them. */
static bool collection_ask_runtime(struct esi_etf_packet replies[ESI_METRIC_REPLIES])
{
    if (esi_is_worker_thread() || !esi_outside_enter())
        return true;
    const bool is_answered = collection_ask(esi_answer_overview, &replies[ESI_FROM_OVERVIEW]) &&
                             collection_ask(esi_answer_processes, &replies[ESI_FROM_PROCESSES]) &&
                             collection_ask(esi_answer_nodes, &replies[ESI_FROM_NODES]) &&
                             collection_ask(esi_answer_services, &replies[ESI_FROM_SERVICES]);
    esi_outside_leave();
    return is_answered;
}

static void collection_run(void *block)
{
    struct collection *collection = block;
    struct esi_etf_packet replies[ESI_METRIC_REPLIES] = {0};
    const bool is_answered =
        collection_ask_runtime(replies) && collection_ask(esi_answer_metrics, &replies[ESI_FROM_METRICS]);
    FILE *out = is_answered ? esi_memstream_open(&collection->text, &collection->size) : NULL;
    if (out) {
        esi_exposition_write(replies, esi_exposition_text(out));
        (void)fclose(out); /* after a failure the text is NULL */
    }
    for (int i = 0; i < ESI_METRIC_REPLIES; i++)
        free(replies[i].bytes);
}

static void collection_release(void *block)
{
    const struct collection *collection = block;
    free(collection->text);
}

char *es_metrics_text(void)
{
    struct esi_process *self = esi_enter();
    if (!self) {
        esi_fail(NULL, ES_ENOPROC, "metrics_text: only a process may call it");
        return NULL;
    }
    struct collection *collection = esi_job_new(self, sizeof *collection, collection_run, collection_release);
    /* Not ESI_JOB_CALL: the metrics are needed most when the program has used up those threads. */
    const es_err error = collection ? esi_job_do(self, ESI_JOB_FILE, collection, ES_INFINITY) : ES_ENOMEM;
    char *text = NULL;
    if (error == ES_OK && collection->text) {
        esi_leave();
        text = memcpy(es_alloc(collection->size + 1), collection->text, collection->size + 1);
        self = esi_enter();
    } else {
        esi_fail(self, ES_ENOMEM, "metrics_text: no memory");
    }
    if (error == ES_OK)
        esi_job_free(self, collection);
    esi_leave();
    return text;
}
