/* crashes.c - the query `crashes`: the last crashes, newest first, with their reports. */
#include "observe/query/crashes.h"

#include <stdlib.h>
#include "observe/queries.h"
#include "observe/query/optional.h"
#include "observe/stack.h"
#include "proc/node/outside.h"

enum { DEFAULT_LIMIT = 20 };

void esi_put_crash_location(struct esi_query *q, const char *key, const struct esi_crash *crash)
{
    struct esi_symbol symbol;
    bool is_found = false;
    if (esi_outside_enter()) {
        is_found = esi_crash_locate(crash, &symbol);
        esi_outside_leave();
    }
    if (!is_found) {
        esi_put_text(q, key, NULL);
        return;
    }
    esi_put_frame(q, key, &(struct esi_source_frame){.symbol = symbol, .is_program = true});
}

static void crash_put(struct esi_query *q, const struct esi_crash *crash)
{
    char report[ESI_CRASH_REPORT_BYTES];
    esi_put_object(q, NULL);
    esi_put_int(q, "id", crash->id);
    esi_put_int(q, "time_ms", crash->time_ms);
    esi_put_process(q, "pid", crash->pid);
    esi_put_atom_text(q, "name", crash->name);
    esi_put_nonempty(q, "label", crash->label);
    esi_put_text(q, "reason", crash->reason);
    esi_put_crash_location(q, "location", crash);
    esi_put_text(q, "report", esi_crash_history_report(crash->id, report) ? report : NULL);
    esi_put_end(q);
}

void esi_answer_crashes(struct esi_query *q)
{
    const int64_t limit = esi_query_int(q, "limit", DEFAULT_LIMIT), id = esi_query_int(q, "id", 0);
    int64_t total, shown = 0;
    struct esi_crash *crashes = malloc(ESI_CRASHES_KEPT * sizeof *crashes);
    if (!crashes) {
        esi_query_fail(q, "the node has no memory for the list of crashes");
        return;
    }
    const size_t count = esi_crash_history_read(crashes, &total);
    esi_put_int(q, "total", total);
    esi_put_list(q, "crashes");
    for (size_t i = 0; i < count; i++) {
        if (id ? crashes[i].id == id : shown < limit) {
            crash_put(q, &crashes[i]);
            shown++;
        }
    }
    esi_put_end(q);
    free(crashes);
    if (id < 0 || id > total)
        esi_query_fail(q, "there is no crash %lld: the node has had %lld", (long long)id, (long long)total);
    else if (id && !shown)
        esi_query_fail(q, "the node no longer keeps crash %lld: see its log", (long long)id);
}
