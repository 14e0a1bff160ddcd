/* upgrade/release/state.h - the options, the record and the handler of the open release. */
#ifndef UPGRADE_RELEASE_STATE_H
#define UPGRADE_RELEASE_STATE_H

#include <limits.h>
#include "upgrade/load/version.h"
#include "upgrade/release/record.h"

/* With the defaults, and the resolved path of the folder. Any thread reads them; only the next three
 * functions change them. */
extern es_release_options esi_release_options;

/* Checks and copies the options of es_release_open(). ES_EINVAL, ES_ENOTFOUND. */
es_err esi_release_set_options(const es_release_options *options);
/* Borrows `name` as the option `node`. */
void esi_release_set_node(const char *name);
/* Resolves the path of the folder again. True: a symbolic link leads to another folder now. */
bool esi_release_resolve_folder(void);

/* It belongs to the release handler. Other threads read the copy of snapshot.h. */
extern struct esi_record esi_release_record;

/* Returns the name of the known good version. */
const char *esi_release_good(void);

/* The version from which the node has gone back, or whose canary it has rejected, since its last upgrade or promotion.
 * NULL: there is none. The release handler. */
const char *esi_release_left(void);
void esi_release_set_left(const char *version);

/* The pid id of the release handler (seq_cst). Only command/server.c sets it. */
extern _Atomic(uint64_t) esi_release_handler;

/* Makes the handler do its periodic work now. Any thread, in the runtime. */
void esi_release_wake_handler(void);

#endif
