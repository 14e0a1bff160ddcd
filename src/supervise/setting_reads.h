/* supervise/setting_reads.h - remembers who has read each setting in a release, and what it has expected. A reload checks
 * new values against that. The table has a few entries for each key and behaviour, however many processes and versions
 * there are. Any process; no lock is taken under its lock. */
#ifndef SUPERVISE_SETTING_READS_H
#define SUPERVISE_SETTING_READS_H

#include "supervise/application.h"

enum esi_read_time {
    ESI_READ_BY_LIBRARY, /* ESI_SETTING_OF_LIBRARY */
    ESI_READ_IN_SETUP,   /* also in .start, or in a start phase */
    ESI_READ_IN_INIT,
    ESI_READ_LATER, /* in .configure, or in other code that may run again */
};

struct esi_setting_read {
    es_atom application, key;
    es_atom behaviour; /* 0: the reader is none */
    enum esi_read_time time;
    es_pid process; /* one of the readers */
    struct esi_versioned_rule {
        es_atom version; /* 0: there is no rule */
        struct esi_setting_rule rule;
        bool is_optional; /* the reader has also called es_application_env(), which accepts a missing key */
    } rules[2];           /* of the current version, and of the last other one, in any order */
};

/* Records a read of the caller, whose rule is rules[0]. `current` is the current version. ES_ENOMEM. */
es_err esi_setting_reads_add(const struct esi_setting_read *read, es_atom current);

/* Was `version` the current one at the first read? */
bool esi_setting_reads_began_in(es_atom version);

/* Replaces `*read` by the next entry. All zero stands before the first. False: there is none. */
bool esi_setting_reads_next(struct esi_setting_read *read);

/* The same, but only for one setting. */
bool esi_setting_reads_next_of(es_atom application, es_atom key, struct esi_setting_read *read);

/* Does `process` still live? Other readers may outlive it. */
bool esi_setting_read_is_held(const struct esi_setting_read *read);

#endif
