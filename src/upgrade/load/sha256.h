/* upgrade/load/sha256.h - the digest SHA-256, as sha256sum writes it. The library links only libc. Source:
 * FIPS 180-4. */
#ifndef UPGRADE_LOAD_SHA256_H
#define UPGRADE_LOAD_SHA256_H

#include <stddef.h>

enum { ESI_HASH_DIGITS = 64 };

/* Writes the digest of `size` bytes as hexadecimal digits, and a zero byte. Any thread. */
void esi_sha256(const void *data, size_t size, char out[static ESI_HASH_DIGITS + 1]);

#endif
