/* observe/request.h - parses the untrusted bytes of a request. */
#ifndef OBSERVE_REQUEST_H
#define OBSERVE_REQUEST_H

#include "observe/etf.h"

enum { ESI_REQUEST_KEYS_MAX = 32 };

struct esi_observe_request {
    int count;
    struct esi_etf_item keys[ESI_REQUEST_KEYS_MAX], values[ESI_REQUEST_KEYS_MAX];
};

/* Terminates the texts within `packet`, which `*out` borrows. False: it is not a flat map, has too many keys,
 * or a text has a NUL. */
bool esi_observe_request_parse(struct esi_etf_packet packet, struct esi_observe_request *out);

/* NULL: the key is absent, or its value is null. */
const struct esi_etf_item *esi_observe_request_find(const struct esi_observe_request *request,
                                                    const char *key);

#endif
