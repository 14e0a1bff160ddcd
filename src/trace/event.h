/* trace/event.h - turns the runtime's probes into the events that a user sees in a trace. */
#ifndef TRACE_EVENT_H
#define TRACE_EVENT_H

#include "base/probe.h"
#include "proc/mailbox/message.h"
#include "proc/process/label.h"

enum esi_trace_kind {
    ESI_TRACE_SEND,
    ESI_TRACE_CALL,
    ESI_TRACE_REPLY,
    ESI_TRACE_SPAWN,
    ESI_TRACE_SPAWN_LINK,
    ESI_TRACE_LINK,
    ESI_TRACE_UNLINK,
    ESI_TRACE_EXIT_SIGNAL,
    ESI_TRACE_EXIT,
};

/* The arguments of a tap. */
struct esi_trace_probe {
    enum esi_probe_kind kind;
    uint64_t a, b, c;
};

/* A local process; else another node or `timer`, by name; else the runtime, or a thread outside it. */
struct esi_trace_address {
    uint64_t id;
    es_atom name;
};

/* Valid until the tap returns. */
struct esi_trace_event {
    enum esi_trace_kind kind;
    struct esi_trace_address from, to;
    es_term term;                    /* or none */
    const struct esi_message *typed; /* or NULL */
};

/* An address with the names that it had at the event. */
struct esi_trace_party {
    uint64_t id;
    es_atom name;
    uintptr_t function;
    char label[ESI_LABEL_BYTES];
};

/* An event that can be kept. */
struct esi_trace_record {
    uint64_t time_ns;
    enum esi_trace_kind kind;
    struct esi_trace_party from, to;
    char text[200];
};

struct esi_trace_party_text {
    char id[256], name[96];
};

/* False: the probe is no event. Needs little stack. Call from: a tap. */
bool esi_trace_decode(const struct esi_trace_probe *probe, struct esi_trace_event *out);

/* Does the event concern only processes that the library has started for its own work? Call from: a tap. */
bool esi_trace_is_internal(const struct esi_trace_event *event);

/* Fills in all but the time. Call from: a tap, on the side stack. */
void esi_trace_describe(const struct esi_trace_event *event, struct esi_trace_record *out);

/* The name is the registered one, else the label, else the function. May read a symbol table. Any thread. */
void esi_trace_party_print(const struct esi_trace_party *party, struct esi_trace_party_text *out);

const char *esi_trace_kind_name(enum esi_trace_kind kind);

#endif
