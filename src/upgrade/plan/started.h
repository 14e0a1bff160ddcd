/* upgrade/plan/started.h - remembers what running processes were started with. An entry counts while its process lives.
 *
 * A field has an entry only while it differs from the current version, so the process needs a restart. A start
 * therefore costs nothing. Any thread; no lock is taken under the lock of these tables. */
#ifndef UPGRADE_PLAN_STARTED_H
#define UPGRADE_PLAN_STARTED_H

#include <engset/proc.h>

enum { ESI_SUBJECT_BYTES = 96 };

enum esi_started_table {
    ESI_STARTED_FIELDS,
    ESI_STARTED_SETTINGS, /* the defaults that the init of a named child or of a pool's worker has read */
    ESI_STARTED_TABLES
};

struct esi_started {
    es_pid pid, owner;               /* as in survey.h */
    uint64_t key;                    /* the address of the field in rules.h, or the atom of the setting */
    uint64_t value;                  /* rules.h */
    es_atom version;                 /* that had this value */
    es_atom known_good;              /* at that time */
    char subject[ESI_SUBJECT_BYTES]; /* the path of the child, or the application of the setting */
};

/* Adds a copy, unless the process has an entry with that key. ES_ENOMEM. */
es_err esi_started_add(enum esi_started_table table, const struct esi_started *entry);

void esi_started_remove(enum esi_started_table table, es_pid pid, uint64_t key);
bool esi_started_find(enum esi_started_table table, es_pid pid, uint64_t key, struct esi_started *out);

/* Replaces `*entry` by the next one, in the order of pids. All zero stands before the first. False: there is none. */
bool esi_started_next(enum esi_started_table table, struct esi_started *entry);

/* The processes of one subject that need a restart for one field. */
struct esi_pending_restart {
    struct esi_started first;
    const char *field;
    int64_t count;
};

/* Writes up to `capacity` of them, and returns their number. `*omitted` counts the entries that did not fit. */
size_t esi_pending_restarts(struct esi_pending_restart *out, size_t capacity, int64_t *omitted);

#endif
