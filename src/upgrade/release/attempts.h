/* upgrade/release/attempts.h - the counts that a node keeps for its versions across resets, and their text form.
 * docs/upgrades/release-directory.md has the format. No function here uses a file. */
#ifndef UPGRADE_RELEASE_ATTEMPTS_H
#define UPGRADE_RELEASE_ATTEMPTS_H

#include <stdint.h>
#include "upgrade/load/folder.h"

enum esi_attempt_kind {
    ESI_ATTEMPT_START,      /* starts that have not ended: starts.c */
    ESI_ATTEMPT_TRIAL,      /* trials that have not ended: trial/killed_trials.c */
    ESI_ATTEMPT_RUN,        /* the first byte in `crashes` that is of a short run, from 1: record_io.c */
    ESI_ATTEMPT_WITHDRAWAL, /* refusals that were withdrawn: trial/control.c */
    ESI_ATTEMPT_KINDS
};

enum { ESI_ATTEMPTS_MAX = 32, ESI_ATTEMPTS_BYTES = 32 + ESI_ATTEMPTS_MAX * (ESI_VERSION_BYTES + 32) };

/* The one that was changed first comes first, and is dropped when the list is full. */
struct esi_attempts {
    int count;
    struct esi_attempt {
        enum esi_attempt_kind kind;
        char version[ESI_VERSION_BYTES];
        int64_t number; /* above 0 */
    } all[ESI_ATTEMPTS_MAX];
};

/* Ignores malformed lines, and a text of another format. */
void esi_attempts_parse(const char *text, size_t size, struct esi_attempts *out);
/* Returns the length of the text. */
size_t esi_attempts_print(const struct esi_attempts *attempts, char out[static ESI_ATTEMPTS_BYTES]);

/* A number that is not listed is 0. Setting one to 0 or less removes it. */
int64_t esi_attempts_get(const struct esi_attempts *attempts, enum esi_attempt_kind kind,
                         const char *version);
void esi_attempts_set(struct esi_attempts *attempts, enum esi_attempt_kind kind, const char *version,
                      int64_t number);

#endif
