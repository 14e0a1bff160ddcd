/* upgrade/canary/split.h - divides the clients of one listener between two versions, and measures both:
 * listener/split.h. Call from: the release handler. */
#ifndef UPGRADE_CANARY_SPLIT_H
#define UPGRADE_CANARY_SPLIT_H

#include "upgrade/canary/tally.h"

struct esi_split_options {
    const es_listener_spec *specs[ESI_SIDES];
    const char *versions[ESI_SIDES];
    const char *args; /* of the new listener; NULL: as those of the old one */
    const char *sticky_cookie, *sticky_header;
    bool is_http;
};

/* Copies the strings. The share is 0 at first. ES_ENOMEM. */
es_err esi_split_open(const struct esi_split_options *options);

/* All new clients go to the listener's own version again. Reports are ignored from now on. */
void esi_split_close(void);
bool esi_split_is_open(void);

void esi_split_begin_step(int share);

/* Counts the work that is overdue or whose process has exited, and returns the figures. */
void esi_split_read(struct esi_tally_figures out[static ESI_SPLIT_KINDS]);

/* Does the new version still have work that began before `time_ns` of the active time? */
bool esi_split_has_work_from(int64_t time_ns);

#endif
