/* engset/doctor.h - tells `engset doctor` what a process does by design. */
#ifndef ENGSET_DOCTOR_H
#define ENGSET_DOCTOR_H

#include <engset/term.h>

ES_BEGIN_DECLS

/* Declares that the calling process behaves by design as the rule `kind` of `engset doctor` describes.
 *
 * Examples: "spinning" for a batch job, "memory" for a growing cache, "blocked" for a reader of a device.
 * `doctor` then reports nothing of that kind about the process. A process may expect several kinds. The
 * declaration lasts until the process exits, and a child does not inherit it, so a server calls this in its
 * init. The page "Find the process that is in trouble" lists the kinds.
 *
 * Never waits. The calling process exits with {badarg, doctor_expect} if there is no such kind, and with
 * `system_limit` if there is no memory.
 *
 * Call from: a process. In another thread it does nothing. */
ES_API void es_doctor_expect(const char *kind);

/* For Engset's other libraries. Makes `doctor` report this text about `process` under the rule `kind`, for
 * `lasts_ms` or until the next notice with the same process, kind and key. `kind` and `advice` are static. A
 * notice for which there is no space is dropped. Process only. */
ES_API __attribute__((format(printf, 6, 7))) void esi_doctor_notice(es_pid process, const char *kind, int key,
                                                                    int64_t lasts_ms, const char *advice,
                                                                    const char *format, ...);

/* The same for a notice about the exit of the process `exited`. If that has crashed, `doctor` adds the crash
 * site. */
ES_API __attribute__((format(printf, 7, 8))) void esi_doctor_notice_exit(es_pid exited, es_pid process,
                                                                         const char *kind, int key,
                                                                         int64_t lasts_ms, const char *advice,
                                                                         const char *format, ...);

ES_END_DECLS
#endif
