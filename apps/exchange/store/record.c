/* record.c - what is written of a call. */
#include "record.h"
#include "word.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

size_t record_write(const struct record *r, char out[static RECORD_LINE_MAX])
{
    struct line line = {.bytes = out, .room = RECORD_LINE_MAX};
    const time_t begun = (time_t)(r->begun_ms / 1000);
    struct tm at;
    char when[32];
    gmtime_r(&begun, &at);
    strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &at);
    line_add_word(&line, when);
    line_add_word(&line, r->who);
    line_add_word(&line, r->whom);
    if (r->answered_ms)
        line_add(&line, " %.1f", (double)(r->ended_ms - r->answered_ms) / 1000);
    else
        line_add(&line, " -");
    line_add_word(&line, r->end[0] ? r->end : "crashed");
    line_add_word(&line, r->call_id);
    line_add(&line, "\n");
    return line.length;
}

void record_end_text(enum leg_reason reason, unsigned status, char out[static 32])
{
    if (reason == LEG_REJECTED && (status == 486 || status == 600))
        snprintf(out, 32, "busy");
    else if (reason == LEG_REJECTED)
        snprintf(out, 32, "refused-%u", status);
    else
        snprintf(out, 32, "%s", leg_reason_text(reason));
    for (char *c = out; (c = strchr(c, ' '));)
        *c = '-';
}
