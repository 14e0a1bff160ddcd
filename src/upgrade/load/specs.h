/* upgrade/load/specs.h - rejects a module whose specifications could never start. */
#ifndef UPGRADE_LOAD_SPECS_H
#define UPGRADE_LOAD_SPECS_H

#include <engset/application.h>

/* Each returns ES_EINVAL, with the cause. Any thread. */
ES_CHECKED es_err esi_specs_check_part(const struct esi_part *part);
ES_CHECKED es_err esi_specs_check_application(const es_application *application);

/* Is it an ES_POOL() with .isolated? */
bool esi_part_is_isolated_pool(const struct esi_part *part);

#endif
