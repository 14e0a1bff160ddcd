/* observe/doctor/kinds.h - the names of doctor's rules. The command includes this file, too. */
#ifndef OBSERVE_DOCTOR_KINDS_H
#define OBSERVE_DOCTOR_KINDS_H

#include <stdint.h>
#include <string.h>

/* One space stands between two kinds. The first list has the rules that doctor.c runs itself, and each of the
 * others those of a folder. */
#define ESI_KINDS_OF_DOCTOR                                                                     \
    "deadlock lock blocked blocking spinning mailbox memory stranded crash_loop limit service " \
    "pending_restart trial release database slow_query route crash_leak certificate"
#define ESI_KINDS_OF_WAITING "bottleneck backlog no_reply pool init backoff peer timeouts overload errors"
#define ESI_KINDS_OF_GROWTH  "timers monitors table processes descriptors atoms threads malloc"

/* At most 64. */
#define ESI_DOCTOR_KINDS ESI_KINDS_OF_DOCTOR " " ESI_KINDS_OF_WAITING " " ESI_KINDS_OF_GROWTH

/* Returns the bit that stands for the `length` bytes at `kind` in a set of kinds; 0: there is no such kind. */
static inline uint64_t esi_doctor_kind_find(const char *kind, size_t length)
{
    uint64_t bit = 1;
    for (const char *at = ESI_DOCTOR_KINDS; *at; bit <<= 1) {
        const size_t known = strcspn(at, " ");
        if (known == length && memcmp(at, kind, length) == 0)
            return bit;
        at += known;
        at += strspn(at, " ");
    }
    return 0;
}

static inline uint64_t esi_doctor_kind(const char *kind)
{
    return esi_doctor_kind_find(kind, strlen(kind));
}

#endif
