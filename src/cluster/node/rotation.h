/* cluster/node/rotation.h - follows the changes of a node's cookie file: es_join_options.cookie_rotation_ms. */
#ifndef CLUSTER_NODE_ROTATION_H
#define CLUSTER_NODE_ROTATION_H

#include <engset/cluster.h>
#include "cluster/node/identity.h"

/* Writes how long a replaced cookie stays valid, by `options` or else the environment; 0: the file is not
 * reread. ES_EINVAL. Any thread. */
ES_CHECKED es_err esi_rotation_read_option(const es_join_options *options, int64_t *overlap_ms);

/* Starts to follow `file`; NULL: the default one. Also accepts the cookie of FILE.previous for `overlap_ms`, if
 * that exists. Call from: net_sup, before the node is a member. */
ES_CHECKED es_err esi_rotation_begin(const char *file, int64_t overlap_ms);

/* Rereads the file, if `self` follows one, and drops the cookies whose time has passed. Process only. */
void esi_rotation_refresh(struct esi_self *self);

/* Copies the cookies of `self`. The caller erases the copy before it waits, since a core file would have it.
 * Process only. */
void esi_rotation_copy(const struct esi_self *self, struct esi_keyring *out);

/* The process that does the work of esi_rotation_refresh() once per second, and logs a failure that lasts. */
void esi_rotation_main(es_term unused);

#endif
