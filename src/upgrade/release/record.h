/* upgrade/release/record.h - the record of a node's good and refused versions, and its text form.
 * docs/upgrades/release-directory.md has the format. No function here uses a file. */
#ifndef UPGRADE_RELEASE_RECORD_H
#define UPGRADE_RELEASE_RECORD_H

#include <stdint.h>
#include "upgrade/load/folder.h"

enum { ESI_GOOD_MAX = 8, ESI_REFUSED_MAX = 64, ESI_REFUSAL_BYTES = 200 };
enum { ESI_LOOP_COUNT = 3, ESI_LOOP_S = 600 }; /* so many failures, each within that time, are a loop */
enum {
    ESI_RECORD_BYTES = 32 + (ESI_GOOD_MAX + ESI_REFUSED_MAX) * (ESI_VERSION_BYTES + ESI_REFUSAL_BYTES + 16)
};

/* Both lists have the oldest entry first, which is dropped when a list is full. */
struct esi_record {
    int good_count, refused_count;
    char good[ESI_GOOD_MAX][ESI_VERSION_BYTES];
    struct esi_refusal {
        char version[ESI_VERSION_BYTES], reason[ESI_REFUSAL_BYTES];
    } refused[ESI_REFUSED_MAX];
};

/* Parses the text of `record`. ES_ESYNTAX: es_last_detail() has the line. */
es_err esi_record_parse(const char *text, size_t size, struct esi_record *out);
/* Writes the text of `record`, and returns its length. */
size_t esi_record_print(const struct esi_record *record, char out[static ESI_RECORD_BYTES]);

#define ESI_STARTS_FORMAT "engset-starts 1"

/* Reads the text of `starts` by the same rules. Writes as many lines "VERSION HASH" as fit, also after
 * ES_ESYNTAX: then es_last_detail() has the first line that was left out. */
es_err esi_record_parse_starts(const char *text, size_t size, char *out, size_t capacity);

/* Returns the known good version for `back` 0, the one before it for 1; NULL: there is none. */
const char *esi_record_good(const struct esi_record *record, int back);
bool esi_record_was_good(const struct esi_record *record, const char *version);
/* Returns the reason for which `version` is refused; NULL: it is not. */
const char *esi_record_refusal(const struct esi_record *record, const char *version);

/* These make `version` neither good nor refused, the known good one, and refused, respectively. */
void esi_record_forget(struct esi_record *record, const char *version);
void esi_record_promote(struct esi_record *record, const char *version);
void esi_record_refuse(struct esi_record *record, const char *version, const char *reason);

/* Refuses versions for the crashes of the node in `text`: lines "VERSION SECONDS", with the time since 1970.
 * Other lines are ignored. Those from the offset `short_runs_at` on are of consecutive short runs. True: it has
 * refused one. */
bool esi_record_check_crashes(struct esi_record *record, const char *text, size_t size, size_t short_runs_at,
                              int64_t now_s);

#endif
