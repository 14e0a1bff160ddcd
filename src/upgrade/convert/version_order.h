/* upgrade/convert/version_order.h - decides which of two versions is the older one.
 * Call from: the release handler. */
#ifndef UPGRADE_CONVERT_VERSION_ORDER_H
#define UPGRADE_CONVERT_VERSION_ORDER_H

#include "upgrade/convert/catalog.h"

/* True: `to` is older than `from`. Call it before each change, since it notes which version runs. */
bool esi_version_is_older(struct esi_catalog *catalog, const char *to, const char *from);

/* True: the version has been current in this OS process, or the record has it as good. */
bool esi_version_has_run(const char *version);

#endif
