/* blocks_often.c - makes a finding of each place at which the watchdog has often taken a scheduler away.
 * docs/operations/doctor.md states the rule `blocking` for users. */
#include "observe/doctor/blocks_often.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "observe/doctor/held_thread.h"
#include "proc/fault/place.h"

enum { COUNT_MIN = 10, A_SECOND_MIN = 10, ADVICE_BYTES = 240 };

#define GIVE_AWAY "ES_BLOCKING { } around the call, or .blocks = true for its server or pool"

static void advice_print(const struct esi_blocked_call *call, char advice[static ADVICE_BYTES])
{
    if (call->is_in_section)
        snprintf(
            advice, ADVICE_BYTES,
            "An Engset call in ES_BLOCKING, or in a callback with .blocks, has taken the scheduler back. "
            "Put another ES_BLOCKING { } around the call that blocks.");
    else if (call->socket_library[0])
        snprintf(advice, ADVICE_BYTES,
                 "Call es_cooperate(\"%s\") at the start, so that it waits without a thread.",
                 call->socket_library);
    else if (call->system_call == ESI_SYSTEM_CALL_HIDDEN)
        snprintf(advice, ADVICE_BYTES,
                 "Use es_cooperate() for a library that waits for sockets; else " GIVE_AWAY ".");
    else
        snprintf(advice, ADVICE_BYTES, "Use " GIVE_AWAY ".");
}

static void place_report(struct esi_finding *finding, const struct esi_blocked_call *call, int64_t a_second)
{
    struct esi_identity process = {.id = call->id, .name = call->name};
    struct esi_source_frame location = {.is_program = true};
    char advice[ADVICE_BYTES];
    if (esi_doctor_is_expected(call->id, "blocking") || esi_doctor_is_expected(call->id, "blocked") ||
        !esi_finding_begin(finding, "blocking"))
        return;
    memcpy(process.label, call->label, sizeof process.label);
    esi_symbol_find_outer(call->place, &location.symbol);
    const struct esi_culprit *culprit = esi_finding_add(finding, &process, &location);
    const char *system_call = esi_system_call_name(call->system_call);
    esi_finding_print(finding, "%s blocks its thread", culprit->title);
    esi_finding_print_location(finding, culprit);
    if (system_call)
        esi_finding_print(finding, ", in %s(2)", system_call);
    if (call->socket_library[0])
        esi_finding_print(finding, " of %s", call->socket_library);
    esi_finding_print(finding, ". Processes lose their scheduler there %" PRId64 " times a second.",
                      a_second);
    advice_print(call, advice);
    const char *for_library = esi_finding_print_cause(finding, call);
    esi_finding_end(finding, 1, for_library ? for_library : advice, "top", "");
}

/* The most frequent place stands first. */
static int place_compare(const void *left, const void *right)
{
    const struct esi_blocked_place *a = left, *b = right;
    return (a->count < b->count) - (a->count > b->count);
}

void esi_doctor_report_blocks_often(struct esi_finding *finding, struct esi_blocked_tally *tally,
                                    int64_t duration_ms)
{
    qsort(tally->places, tally->place_count, sizeof *tally->places, place_compare);
    for (size_t i = 0; i < tally->place_count; i++) {
        const struct esi_blocked_place *place = &tally->places[i];
        const int64_t a_second = place->count * 1000 / duration_ms;
        if (place->count >= COUNT_MIN && a_second >= A_SECOND_MIN)
            place_report(finding, &place->call, a_second);
    }
}
