/* upgrade/load/try_in_child.h - tries a version in an OS process of its own, before the node loads it. */
#ifndef UPGRADE_LOAD_TRY_IN_CHILD_H
#define UPGRADE_LOAD_TRY_IN_CHILD_H

#include <engset/release.h>
#include "upgrade/load/module.h"

/* Starts this program again, which loads `version` in place of main(), and unloads it unless it has started a
 * thread. Its files must have `hash`.
 * ES_EINVAL, ES_ETIMEOUT, and the errors of es_child_start(). Process only. */
es_err esi_probe(const es_release_options *release, const char *version, const char *hash);

/* Finds the application of a module that is loaded, and checks that it is `version`. ES_EINVAL. Any
 * thread. */
es_err esi_probe_application(const struct esi_loaded *loaded, const char *version,
                             const es_application **out);

#endif
