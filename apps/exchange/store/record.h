/* exchange/record.h - a line a call: when, who, whom, how long they talked, how it ended, and the Call-ID.
 *
 *     2026-12-19T23:58:52Z anna bob 63.2 hung-up 17-4711@10.0.0.7
 *     2026-12-19T23:59:10Z bob anna - busy 18-4711@10.0.0.8
 *
 * Each part is a word (word.h), so what telephones say cannot make a line, or another part. Nobody answered:
 * "-" in place of the seconds. */
#ifndef EXCHANGE_RECORD_H
#define EXCHANGE_RECORD_H

#include "dialog.h"

enum { RECORD_LINE_MAX = 1400 };

/* A call as it is so far. */
struct record {
    int64_t begun_ms, answered_ms, ended_ms; /* since 1970; 0: not yet */
    char who[SIP_USER_MAX], whom[SIP_USER_MAX];
    char call_id[SIP_CALL_ID_MAX];
    char end[32]; /* "": nobody said how, for its process crashed */
};

/* Writes the line with its end into `out`, and gives its length. */
size_t record_write(const struct record *record, char out[static RECORD_LINE_MAX]);

/* How a call ended that a leg released for `reason`: "hung-up", "busy", "refused-403". */
void record_end_text(enum leg_reason reason, unsigned status, char out[static 32]);

#endif
