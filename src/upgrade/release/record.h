/* upgrade/release/record.h - what a node remembers of its versions, and the text of that. docs/reference/release-folder.md
 * has the format. No function here uses a file. */
#ifndef UPGRADE_RELEASE_RECORD_H
#define UPGRADE_RELEASE_RECORD_H

#include <stdint.h>
#include "upgrade/load/folder.h"

enum { ESI_GOOD_MOST = 8, ESI_REFUSED_MOST = 64, ESI_WHY_BYTES = 200 };
enum {
    ESI_RECORD_BYTES = 32 + (ESI_GOOD_MOST + ESI_REFUSED_MOST) * (ESI_VERSION_BYTES + ESI_WHY_BYTES + 16)
};

/* Both lists have the oldest entry first, which goes when a list is full. */
struct esi_record {
    int good_count, refused_count;
    char good[ESI_GOOD_MOST][ESI_VERSION_BYTES];
    struct esi_refusal {
        char version[ESI_VERSION_BYTES], why[ESI_WHY_BYTES];
    } refused[ESI_REFUSED_MOST];
};

/* ES_ESYNTAX: es_last_detail() has the line. */
es_err esi_record_parse(const char *text, size_t size, struct esi_record *out);
/* Returns the length. */
size_t esi_record_print(const struct esi_record *record, char out[static ESI_RECORD_BYTES]);

#define ESI_STARTS_FORMAT "engset-starts 1"

/* Reads the text of `starts` by the same rules. Writes as many lines "VERSION HASH" as fit, also after
 * ES_ESYNTAX: then es_last_detail() has the first line that was left out. */
es_err esi_record_parse_starts(const char *text, size_t size, char *out, size_t capacity);

/* Returns the known good version for `back` 0, the one before it for 1; NULL: there is none. */
const char *esi_record_good(const struct esi_record *record, int back);
/* Returns why `version` is refused; NULL: it is not. */
const char *esi_record_refusal(const struct esi_record *record, const char *version);

/* `version` is neither good nor refused from now on; the known good one; refused. */
void esi_record_forget(struct esi_record *record, const char *version);
void esi_record_promote(struct esi_record *record, const char *version);
void esi_record_refuse(struct esi_record *record, const char *version, const char *why);

/* Refuses versions for the crashes of the node in `text`: lines "VERSION SECONDS", with the time since 1970. Other
 * lines are ignored. True: it has refused one. */
bool esi_record_judge_crashes(struct esi_record *record, const char *text, size_t size, int64_t now_s);

#endif
