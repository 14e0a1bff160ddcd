/* event.c - finds sender, receiver and content of a probe.
 *
 * All loads from control blocks are relaxed: the values are only shown. */
#include "trace/event.h"

#include <engset/match.h>
#include <stdio.h>
#include "backtrace/symbol.h"
#include "backtrace/symbol_name.h"
#include "base/character.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/control.h"
#include "proc/mailbox/typed.h"
#include "proc/process/sensitive.h"
#include "proc/schedule/current.h"
#include "term/atom.h"
#include "term/print.h"
#include "term/tag.h"

ES_ATOMS(signal_, timer);

static struct esi_process *event_process(uint64_t id)
{
    struct esi_process *p = id ? esi_process_slot(id) : NULL;
    return p && esi_process_is(p, id) ? p : NULL;
}

static bool event_is_of_library(uint64_t id)
{
    struct esi_process *p = event_process(id);
    return p && (atomic_load_explicit(&p->origin, memory_order_relaxed) & ESI_ORIGIN_MARKED);
}

/* `term` is a pid, a name, or {Name, Node}. */
static struct esi_trace_address event_address(es_term term)
{
    struct esi_trace_address address = {0};
    es_pid pid;
    if (!es_get_pid(term, &pid))
        es_get_atom(es_tuple_get(term, 1), &address.name);
    else if (pid.node)
        address.name = esi_atom_of_index(pid.node);
    else
        address.id = pid.id;
    return address;
}

/* ---- decoding ---- */

/* A signal for another node is the message {signal, Control, Message} to its connection process. */
static bool event_unwrap_remote(struct esi_trace_event *event)
{
    const es_term control = es_tuple_get(event->term, 1);
    int64_t number = 0;
    es_get_int64(es_tuple_get(control, 0), &number);
    if (number == ESI_CONTROL_PAYLOAD_EXIT2)
        event->kind = ESI_TRACE_EXIT_SIGNAL;
    else if (number != ESI_CONTROL_SEND && number != ESI_CONTROL_SEND_SENDER &&
             number != ESI_CONTROL_REG_SEND && number != ESI_CONTROL_ALTERNATIVE)
        return false;
    event->from = event_address(es_tuple_get(control, number == ESI_CONTROL_ALTERNATIVE ? 2 : 1));
    event->to = (struct esi_trace_address){.name = esi_conn_table_node(event->to.id)};
    event->term = es_tuple_get(event->term, 2);
    return true;
}

static bool event_decode_message(const struct esi_trace_probe *probe, struct esi_trace_event *event)
{
    const struct esi_message *block = (const struct esi_message *)(uintptr_t)probe->c;
    if (!probe->b)
        return false;
    event->to.id = probe->b;
    if (block->is_typed) {
        event->typed = block;
        return true;
    }
    event->term = block->term;
    if (es_is(es_tuple_get(event->term, 0), signal_) && event_is_of_library(probe->b) &&
        !event_unwrap_remote(event))
        return false;
    es_term first = es_tuple_get(event->term, 0), head, tail;
    const size_t size = es_tuple_size(event->term);
    if (size == 3 && es_is(first, es_am_gen_call))
        event->kind = ESI_TRACE_CALL;
    else if (size == 2 && es_get_cons(first, &head, &tail) && es_is(head, es_am_alias))
        event->kind = ESI_TRACE_REPLY;
    else
        return true;
    event->term = es_tuple_get(event->term, size - 1);
    return true;
}

/* EXIT and DOWN become messages only at their receiver. A monitor may have another tag than DOWN. */
static bool event_decode_delivery(const struct esi_trace_probe *probe, struct esi_trace_event *event)
{
    const struct esi_message *block = (const struct esi_message *)(uintptr_t)probe->c;
    const bool is_exit = block->tag == esi_tuple_tag(3, es_am_EXIT);
    if (!is_exit && !(es_tuple_size(block->term) == 5 && es_is(es_tuple_get(block->term, 2), es_am_process)))
        return false;
    event->from = event_address(es_tuple_get(block->term, is_exit ? 1 : 3));
    event->to.id = probe->a;
    event->term = block->term;
    return true;
}

bool esi_trace_decode(const struct esi_trace_probe *probe, struct esi_trace_event *out)
{
    *out = (struct esi_trace_event){.kind = ESI_TRACE_SEND};
    switch (probe->kind) {
    case ESI_PROBE_SEND:
        out->from.id = probe->a;
        return event_decode_message(probe, out);
    case ESI_PROBE_POST:
        out->from.id = probe->a ? probe->a : esi_current_id();
        return event_decode_message(probe, out);
    case ESI_PROBE_TIMER:
        out->from.name = timer;
        return event_decode_message(probe, out);
    case ESI_PROBE_REMOTE:
        out->from.name.w = probe->a;
        return event_decode_message(probe, out);
    case ESI_PROBE_DELIVER:
        return probe->b && event_decode_delivery(probe, out);
    case ESI_PROBE_REPLY:
        out->kind = ESI_TRACE_REPLY;
        out->from.id = probe->a ? probe->a : esi_current_id();
        out->to.id = probe->b;
        out->term.w = probe->c;
        return probe->c != 0;
    case ESI_PROBE_SPAWN:
        out->kind = esi_process_slot(probe->a)->links ? ESI_TRACE_SPAWN_LINK : ESI_TRACE_SPAWN;
        out->from.id = probe->b;
        out->to.id = probe->a;
        return true;
    case ESI_PROBE_LINK:
    case ESI_PROBE_UNLINK:
        out->kind = probe->kind == ESI_PROBE_LINK ? ESI_TRACE_LINK : ESI_TRACE_UNLINK;
        out->from = event_address((es_term){probe->a});
        out->to = event_address((es_term){probe->b});
        return true;
    case ESI_PROBE_EXIT_SIGNAL:
        out->kind = ESI_TRACE_EXIT_SIGNAL;
        out->from = event_address(es_tuple_get((es_term){probe->b}, 1));
        out->to.id = probe->a;
        out->term = es_tuple_get((es_term){probe->b}, 2);
        return true;
    case ESI_PROBE_EXIT:
        out->kind = ESI_TRACE_EXIT;
        out->from.id = out->to.id = probe->a;
        out->term.w = probe->b;
        return true;
    default:
        return false;
    }
}

bool esi_trace_is_internal(const struct esi_trace_event *event)
{
    return (!event->from.id || event_is_of_library(event->from.id)) &&
           (!event->to.id || event_is_of_library(event->to.id));
}

/* ---- describing ---- */

/* Returns whether the process is sensitive. */
static bool event_describe_party(struct esi_trace_address address, struct esi_trace_party *out)
{
    struct esi_process *p = event_process(address.id);
    *out = (struct esi_trace_party){.id = address.id, .name = address.name};
    if (!p)
        return false;
    out->name.w = atomic_load_explicit(&p->name, memory_order_relaxed);
    out->function = (uintptr_t)__atomic_load_n(&p->function, __ATOMIC_RELAXED);
    esi_label_get(address.id, out->label);
    return atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_SENSITIVE;
}

void esi_trace_describe(const struct esi_trace_event *event, struct esi_trace_record *out)
{
    static const char ellipsis[] = "...";
    const struct esi_print_limits limits = {.depth = 6, .elements = 16, .bytes = 96};
    const bool is_from_sensitive = event_describe_party(event->from, &out->from);
    const bool is_to_sensitive = event_describe_party(event->to, &out->to);
    struct esi_text text;
    esi_text_init(&text, out->text, sizeof out->text - strlen(ellipsis));
    out->kind = event->kind;
    if (event->kind <= ESI_TRACE_REPLY && (is_from_sensitive || is_to_sensitive)) {
        esi_text_str(&text, ESI_SENSITIVE_TEXT);
    } else if (event->kind <= ESI_TRACE_REPLY && event->to.id && !event_process(event->to.id)) {
        esi_text_str(&text, "(the receiver has ended)"); /* and may have been sensitive */
    } else if (event->typed && event->typed->type) {
        struct esi_message *tuple = esi_struct_to_message(event->typed->type, event->typed->words);
        if (tuple) {
            esi_print_bounded(&text, tuple->term, limits);
            esi_message_free(tuple);
        }
    } else if (!es_is_none(event->term)) {
        esi_print_bounded(&text, event->term, limits);
    }
    if (text.cut)
        memcpy(out->text + text.length, ellipsis, sizeof ellipsis);
}

void esi_trace_party_print(const struct esi_trace_party *party, struct esi_trace_party_text *out)
{
    struct esi_symbol symbol;
    const char *name = party->name.w ? es_atom_text(party->name) : party->label;
    if (!party->id) {
        snprintf(out->id, sizeof out->id, "%s", *name ? name : "runtime");
        out->name[0] = '\0';
        return;
    }
    if (!*name && party->function) {
        esi_symbol_find(party->function, false, &symbol);
        esi_symbol_name_by_offset(&symbol);
        name = symbol.function;
    }
    es_print(out->id, sizeof out->id, esi_from_local_pid(party->id));
    const int length = snprintf(out->name, sizeof out->name, "%s", name);
    esi_character_trim(out->name, sizeof out->name, length);
}

const char *esi_trace_kind_name(enum esi_trace_kind kind)
{
    static const char *const names[] = {"send", "call",   "reply",       "spawn", "spawn_link",
                                        "link", "unlink", "exit_signal", "exit"};
    _Static_assert(sizeof names / sizeof *names == ESI_TRACE_EXIT + 1, "each kind has a name");
    return names[kind];
}
