/* cli/observe/transport/transport.h - the two ways to a node: observe/attach/protocol.h. */
#ifndef CLI_OBSERVE_TRANSPORT_TRANSPORT_H
#define CLI_OBSERVE_TRANSPORT_TRANSPORT_H

#include "cli/observe/transport/codec.h"

struct esi_transport {
    /* Returns the state for the other functions, which is not connected yet; or NULL. */
    void *(*open)(const struct esi_target_options *options, struct esi_target_error *error);
    bool (*connect)(void *state, struct esi_target_error *error);
    /* `is_stop`: the node may end before it replies. */
    json_t *(*ask)(void *state, struct esi_etf_packet request, int64_t timeout_ms, bool is_stop,
                   struct esi_target_error *error);
    void (*await_end)(void *state);  /* waits for the node's exit, as far as this transport sees it */
    void (*disconnect)(void *state); /* also after connect() has failed, and twice */
    void (*close)(void *state);
};

extern const struct esi_transport esi_transport_by_pid, esi_transport_by_name;

#endif
