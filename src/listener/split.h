/* listener/split.h - a listener's part in a canary release: it divides its clients between two versions, and its
 * connections report how each of them serves. upgrade/canary/split.c decides and counts. */
#ifndef LISTENER_SPLIT_H
#define LISTENER_SPLIT_H

#include <engset/listener.h>

enum { ESI_SPLIT_ALL = 100 };        /* the highest share */
enum { ESI_SPLIT_SERIAL_BITS = 22 }; /* a connection may outlast thousands of canaries */

/* A connection or an HTTP request that was assigned to a version. All zero: it was not. */
struct esi_split_client {
    uint32_t id;                             /* requests with the same sticky key have the same one */
    uint32_t serial : ESI_SPLIT_SERIAL_BITS; /* of the split; never 0 */
    uint32_t share : 7;                      /* of the new version at that time, in per cent */
    bool is_new : 1;
    bool is_request : 1; /* libengset-http reports for it, and not the connection */
    bool is_sticky : 1;
};

/* A connection has at most one piece of work at a time. Without one, an outcome other than a crash is ignored. */
enum esi_split_event {
    ESI_SPLIT_INIT, /* these five begin it */
    ESI_SPLIT_PACKET,
    ESI_SPLIT_MESSAGE, /* any other callback */
    ESI_SPLIT_REQUEST,
    ESI_SPLIT_PROBE, /* a request with .is_probe */
    ESI_SPLIT_OK,
    ESI_SPLIT_ERROR,
    ESI_SPLIT_TIMEOUT,
    ESI_SPLIT_CRASH,
    ESI_SPLIT_CANCEL, /* the client has caused a delay, so the work does not count */
    ESI_SPLIT_SHED,   /* it was rejected, since it would have timed out. It counts as if it had */
};

/* Returns the value of a cookie or header in the head of a request. Size 0: there is none. */
typedef es_bin esi_split_key_finder(es_bin head, const char *name, bool is_cookie);

/* The functions run in any process, outside the runtime, also after the split has ended. They never wait. */
extern struct esi_split_hooks {
    /* The listener whose connections, or whose HTTP requests, are divided. NULL: none. */
    const es_listener_spec *_Atomic by_connection, *_Atomic by_request;

    /* Returns the listener of the new version, or NULL for the old one. `find_key` is NULL for a connection. */
    const es_listener_spec *(*choose)(es_bin head, esi_split_key_finder *find_key,
                                      struct esi_split_client *out);
    /* Returns that listener's arguments, which the caller owns. es_none(): they are the same, or there is no memory. */
    es_term (*new_args)(void);
    void (*report)(struct esi_split_client *client, enum esi_split_event event);
} esi_split_hooks;

#endif
