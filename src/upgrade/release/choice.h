/* upgrade/release/choice.h - chooses the version in which a node starts. docs/upgrades/release-directory.md lists the same
 * order for users. The function reads no file and no clock, and changes nothing. */
#ifndef UPGRADE_RELEASE_CHOICE_H
#define UPGRADE_RELEASE_CHOICE_H

#include "upgrade/release/attempts.h"
#include "upgrade/release/record.h"

struct esi_version_names {
    int count;
    char all[ESI_GOOD_MAX][ESI_VERSION_BYTES];
};

bool esi_version_names_have(const struct esi_version_names *names, const char *name);

struct esi_start_facts {
    const struct esi_record *record; /* it has a known good version */
    const struct esi_attempts *attempts;
    const char *named; /* by --version; NULL: none */
    const char
        *crashed_good; /* the known good version that this start has refused for its crashes; NULL: none */
    /* One es_release_run() starts another node after a failed start. These are of its earlier nodes. */
    bool has_failed_start;
    const struct esi_version_names *skipped;
};

/* The node starts in the first candidate that it can load. The names point into the facts. */
struct esi_start_choice {
    int count;
    struct esi_start_candidate {
        const char *name;
        bool is_earlier_good; /* it was known good before the version that is so now */
    } candidates[ESI_GOOD_MAX + 2];
    int skipped_count; /* so many of the newest good versions are put back, since their starts do not end */
};

struct esi_start_choice esi_choose_start(const struct esi_start_facts *facts);

#endif
