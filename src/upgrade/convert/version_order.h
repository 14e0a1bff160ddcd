/* code/age.h - decides which of two versions is the older one. Only the release handler. */
#ifndef CODE_AGE_H
#define CODE_AGE_H

#include "code/catalog.h"

/* True: `to` is older than `from`. Call it before each change, since it notes which version runs. */
bool esi_age_is_older(struct esi_catalog *catalog, const char *to, const char *from);

/* True: the version has been current in this OS process, or the record has it as good. */
bool esi_age_has_run(const char *version);

#endif
