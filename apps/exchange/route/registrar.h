/* exchange/registrar.h - who is reached where, and until when. A number has up to REGISTRAR_BINDINGS_A_USER
 * telephones.
 *
 * A table in the caller's memory. No clock, no messages: REGISTER goes in, the status to answer comes out.
 * Source: RFC 3261, section 10. */
#ifndef EXCHANGE_REGISTRAR_H
#define EXCHANGE_REGISTRAR_H

#include "sip.h"

enum {
    REGISTRAR_EXPIRES_DEFAULT_S = 3600,
    REGISTRAR_EXPIRES_MAX_S = 7200,
    REGISTRAR_BINDINGS_A_USER = 8,
    REGISTRAR_BINDINGS = 512, /* places of the exchange's own table at first */
    REGISTRAR_BUCKETS = 1 << 14,
};

/* Where a telephone is. Over when `until_ms` is not in the future. */
struct registrar_binding {
    int64_t until_ms;
    struct sip_address address; /* where datagrams go */
    char user[SIP_USER_MAX];
    char contact[SIP_URI_MAX];
    uint32_t next; /* in its bucket, or among the free ones: index + 1; 0: the last one */
};

struct registrar {
    struct registrar_binding *bindings; /* `capacity` of them, lent by the caller */
    size_t capacity, used;              /* bindings[used] and above were never used */
    uint32_t free;
    uint32_t buckets[REGISTRAR_BUCKETS];
};

/* Makes an empty registrar in `bindings`, which are not touched before they are needed. */
void registrar_init(struct registrar *r, struct registrar_binding *bindings, size_t capacity);

/* Whether the next message surely finds room: it may bring a number's telephones. */
bool registrar_has_room(struct registrar *r, int64_t now_ms);

/* Goes on in a larger array, into which all bindings are copied. Gives the one before: it is the caller's. */
struct registrar_binding *registrar_move(struct registrar *r, struct registrar_binding *bindings,
                                         size_t capacity);

/* What to answer to a REGISTER. */
struct registrar_answer {
    uint16_t status;     /* 200; 400: no usable Contact; 503: no room */
    int32_t expires_s;   /* granted; -1: this telephone is not registered now */
    const char *contact; /* what it is registered with, or NULL; lent until the next call */
};

/* Registers, renews, removes (expires 0; Contact "*": all of the number) or asks (no Contact).
 *
 * A telephone is known by the address to which datagrams go. That is its Contact's, or the sender's where the
 * Contact names a host by its name or an address other than the sender's, as behind a NAT. When a number has
 * no room, the telephone whose binding ends first makes it. */
struct registrar_answer registrar_register(struct registrar *r, const struct sip_message *message,
                                           int64_t now_ms);

/* Where a telephone of `user` is now, or NULL. Lent until the next registrar_register(). */
const struct registrar_binding *registrar_find(const struct registrar *r, const char *user, int64_t now_ms);

/* Where all telephones of `user` are now, the last that came first. Gives how many. Lent as above. */
size_t registrar_find_all(const struct registrar *r, const char *user, int64_t now_ms,
                          const struct registrar_binding *out[static REGISTRAR_BINDINGS_A_USER]);

/* Takes a binding that was known before, or that another exchange has; of two for the same telephone the one
 * that ends later is kept. One that is over ends the telephone's. False: it is over, or there is no room. */
bool registrar_restore(struct registrar *r, const struct registrar_binding *binding, int64_t now_ms);

#endif
