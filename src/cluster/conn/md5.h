/* cluster/conn/md5.h - the digest MD5, by which Erlang's nodes prove that they know the cookie.
 *
 * It stands here, and not in a library, so that a program which links libengset.a needs no other one. */
#ifndef CLUSTER_CONN_MD5_H
#define CLUSTER_CONN_MD5_H

#include <stddef.h>
#include <stdint.h>

enum { ESI_MD5_BYTES = 16 };

void esi_md5(const void *data, size_t size, uint8_t out[ESI_MD5_BYTES]);

#endif
