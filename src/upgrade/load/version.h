/* upgrade/load/version.h - the versions that are loaded, and which of them is the current one.
 *
 * One process at a time changes them: the release handler (command/handler.h). Any thread may call the
 * functions that are marked so, for an address of a version that it holds. The atomics are seq_cst. */
#ifndef UPGRADE_LOAD_VERSION_H
#define UPGRADE_LOAD_VERSION_H

#include <engset/release.h>
#include <stdatomic.h>
#include "upgrade/load/retired.h"
#include "upgrade/load/score_types.h"
#include "upgrade/load/statics.h"

enum { ESI_VERSIONS = 8 };

struct esi_version {
    _Atomic uintptr_t start, end; /* of its module. end 0: the slot is free */
    char name[ESI_VERSION_BYTES];
    es_atom atom; /* of the name */
    bool is_builtin;
    bool may_retire;    /* it was needed once: it is retired as soon as nothing holds it */
    bool may_unmap;     /* the operator vouches that nothing outside the runtime refers to it */
    bool is_on_a_route; /* a route has used its conversions: it stays during a trial */
    bool has_way_back;  /* the versions between it and the known good one were loaded with it */
    bool is_unchecked;  /* the operator has vouched for the layouts on the way back from it */
    bool has_run;       /* it was current or a candidate, so its static variables may have changed */
    bool may_send;      /* its files are open; under the lock of for_child.h */
    struct esi_setup_runs setup;
    int64_t inherited_setup; /* it may use what the runs of .setup up to this number have created */
    const es_application *application;
    struct esi_part **parts;
    size_t part_count;
    struct esi_object *objects; /* objects.h */
    struct esi_loaded loaded;
    struct esi_statics statics;
    struct esi_retired *retired; /* allocated before its constructors run, so that retiring cannot fail */
    struct esi_scores scores;
};
extern struct esi_version esi_versions[ESI_VERSIONS];

/* NULL: none. A candidate is about to become current, or is tried by a proxy: its behaviours start as they are. */
extern struct esi_version *_Atomic esi_version_current, *_Atomic esi_version_candidate;

/* The id of a process that runs code of the candidate for the moment, and of the last behaviour that it has started.
 * 0: none. */
extern _Atomic uint64_t esi_version_deputy, esi_version_deputy_child;

/* The version whose constructors or destructors may run now. NULL: none. */
extern struct esi_version *_Atomic esi_version_in_loader;

static inline struct esi_span esi_version_span(const struct esi_version *version)
{
    uintptr_t end = version->end;
    return (struct esi_span){end ? version->start : 0, end};
}

/* Finds a loaded version; NULL: there is none. esi_version_at(): any thread. */
struct esi_version *esi_version_named(const char *name);
struct esi_version *esi_version_at(uintptr_t address);

/* Finds the version `name`, and loads it if necessary. The errors are those of ES_RELEASE_LOAD. `compares`: a
 * version that is loaded must still have the same files. */
es_err esi_version_load(const es_release_options *release, const char *name, bool compares,
                        struct esi_version **out);

/* Returns whether the module of the version `name` is not a guarded build. It loads nothing, and returns false if
 * the version cannot be read. */
bool esi_version_is_plain(const es_release_options *release, const char *name);

/* Retires a version that nothing holds, and unloads it if it has `may_unmap`. `*obstacle` is NULL, or the
 * reason for which the loader keeps its module in spite of that. ES_ENOMEM. */
es_err esi_version_unload(struct esi_version *version, const char **obstacle);

/* Unloads a retired version, and frees `retired`. Otherwise as esi_version_unload(). */
es_err esi_version_unload_retired(struct esi_retired *retired, const char **obstacle);

/* From now on es_current() and the lists of the runtime give the parts of `version`. Does not wait. */
void esi_version_make_current(struct esi_version *version);

/* Finds a part by its kind and name. NULL: there is none. */
const struct esi_part *esi_version_part(const struct esi_version *version, int kind, const char *name);

/* Finds the behaviour whose processes run `function`. NULL: there is none. */
const struct esi_part *esi_version_part_by_main(const struct esi_version *version, const void *function);

/* Returns the ES_HTTP() whose connections `part` serves. NULL: there is none. */
const struct esi_http_site *esi_version_http_site(const struct esi_part *part);

/* Is `function` that of a request's process, in an ES_HTTP() of a loaded version? */
bool esi_version_is_http_request(const void *function);

/* Returns the hooks of the ES_HTTP() whose connections run `function`. NULL: no loaded version has one. */
const struct esi_http_hooks *esi_version_http_hooks(const void *function);

/* A module may define further applications. NULL stands before the first and after the last. Any thread. */
const es_application *esi_version_next_application(const struct esi_version *version,
                                                   const es_application *after);
const es_application *esi_version_application(const struct esi_version *version, const char *name);

/* es_current() in a candidate returns its own functions. NULL: there is none from now on. */
void esi_version_set_candidate(struct esi_version *version);

/* Returns the candidate if the caller works for it, and otherwise the current version. Any thread. */
const struct esi_version *esi_version_of_caller(void);

/* For struct esi_version_hooks. */
bool esi_version_is_next(const void *address);
void esi_version_declares(void);
bool esi_version_is_current(const void *address);
const char *esi_version_name_at(const void *address);
bool esi_version_is_in_module(const void *address);
const void *esi_version_current_of(const void *what);
const es_behaviour *esi_version_candidate_of(const es_behaviour *behaviour);

/* As esi_folder_highest(), for a process. */
es_err esi_version_highest(const es_release_options *release, const char *below,
                           char out[static ESI_VERSION_BYTES]);

/* Puts a text, as for printf, and ": " in front of es_last_detail(). Returns `error`. Any thread. */
es_err esi_fail_within(es_err error, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
