/* exchange/registrar.h - where the telephones of one number are reached, and until when.
 *
 * No memory, no clock, no messages: REGISTER goes in, the status to answer comes out. Source: RFC 3261, section
 * 10. */
#ifndef EXCHANGE_REGISTRAR_H
#define EXCHANGE_REGISTRAR_H

#include "sip.h"

enum {
    REGISTRAR_EXPIRES_DEFAULT_S = 3600,
    REGISTRAR_EXPIRES_MAX_S = 7200,
    REGISTRAR_BINDINGS_A_USER = 8,
};

/* Where a telephone is. Over when `until_ms` is not in the future. */
struct registrar_binding {
    int64_t until_ms;
    struct sip_address address; /* where datagrams go */
    char contact[SIP_URI_MAX];
};

/* The telephones of a number, in the order in which they came. */
struct registrar_number {
    size_t count;
    struct registrar_binding all[REGISTRAR_BINDINGS_A_USER];
};

/* What to answer to a REGISTER. */
struct registrar_answer {
    uint16_t status;     /* 200; 400: no usable Contact */
    int32_t expires_s;   /* granted; -1: this telephone is not registered now */
    const char *contact; /* what it is registered with, or NULL; it points into the number */
};

/* Registers, renews, removes (expires 0; Contact "*": all of the number) or asks (no Contact).
 *
 * A telephone is known by the address to which datagrams go. That is its Contact's, or the sender's where the
 * Contact names a host by its name or an address other than the sender's, as behind a NAT. When a number has
 * no room, the telephone whose binding ends first makes it. */
struct registrar_answer registrar_register(struct registrar_number *number, const struct sip_message *message,
                                           int64_t now_ms);

/* The index of the telephone at `address`; the number's `count` if there is none. */
size_t registrar_find(const struct registrar_number *number, struct sip_address address);

/* Takes a binding that was known before, or that another exchange has; of two for the same telephone the one
 * that ends later is kept. One that is over ends the telephone's. */
void registrar_restore(struct registrar_number *number, const struct registrar_binding *binding,
                       int64_t now_ms);

#endif
