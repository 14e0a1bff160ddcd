/* entity/server/stamp.h - identifies the version of the program that posts or receives a message. */
#ifndef ENTITY_SERVER_STAMP_H
#define ENTITY_SERVER_STAMP_H

#include <stdint.h>

/* Returns a hash of the name of the caller's version; without a release, of the build ID of the file that has its
 * server. Call from: an entity, outside the runtime. */
uint64_t esi_entity_stamp(void);

#endif
