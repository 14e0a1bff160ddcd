/* report_text.c - writes who waits for whom, with the line of the program at which it waits. */
#include "deadlock/report_text.h"

#include <stdio.h>
#include <string.h>
#include "backtrace/symbol.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/log.h"

/* ---- snapshots ---- */

void esi_cycles_free(struct esi_cycle **cycles)
{
    while (*cycles) {
        struct esi_cycle *first = *cycles;
        *cycles = first->next;
        esi_free(first);
    }
}

static struct esi_identity identity_of(uint64_t id)
{
    struct esi_identity identity = {.id = id};
    if (id && !esi_process_has_ended(id)) {
        identity.name = esi_process_slot(id)->name;
        esi_label_get(id, identity.label);
    }
    return identity;
}

void esi_wait_snapshot_take(struct esi_process *p, uint64_t partner, struct esi_wait_snapshot *out)
{
    out->awaited = esi_waits_get(p, 0);
    out->alternatives = esi_waits_count(p);
    out->process = identity_of(p->id);
    out->partner = identity_of(partner ? partner : out->awaited.partner);
    out->function = p->function;
    esi_waits_unwind(p, &out->trace);
}

/* ---- the call site ---- */

/* `engset contract` names the functions that wait CONTRACT_SIDE_STATE_OPERATION. */
static bool function_is_generated(const char *name)
{
    const char *side = strstr(name, "_client_");
    if (!side)
        side = strstr(name, "_server_");
    const char *state = side ? side + strlen("_client_") : "";
    return strstr(state, "_recv") || strstr(state, "_dispatch") || strstr(state, "_send_");
}

/* After a tail call the stack may have no frame of the program. The process's function then stands for it. */
uintptr_t esi_wait_call_site(const struct esi_wait_snapshot *wait)
{
    for (int i = esi_error_trace_first_of_user(&wait->trace); i < wait->trace.count; i++) {
        const uintptr_t pc = wait->trace.frames[i] - 1;
        struct esi_symbol symbol;
        esi_symbol_find(pc, false, &symbol);
        if (!wait->awaited.is_conversation || !function_is_generated(symbol.function))
            return esi_place_for_people(pc, wait->function);
    }
    return (uintptr_t)wait->function;
}

static void describe_call_site(struct esi_text *text, const struct esi_wait_snapshot *wait)
{
    const uintptr_t pc = esi_wait_call_site(wait);
    struct esi_symbol symbol;
    esi_symbol_find_outer(pc, &symbol);
    esi_symbol_text_and_line(&symbol, pc, text);
}

/* ---- lines ---- */

static void describe_process(struct esi_text *text, const struct esi_identity *process)
{
    char word[96];
    es_print(word, sizeof word, esi_from_local_pid(process->id));
    esi_text_str(text, word);
    if (process->name) {
        es_print(word, sizeof word, es_from_atom((es_atom){process->name}));
        esi_text_char(text, ' ');
        esi_text_str(text, word);
    }
    if (process->label[0] && strcmp(process->label, word) != 0) {
        esi_text_char(text, ' ');
        esi_text_printable(text, process->label, strlen(process->label));
    }
}

void esi_describe_line(struct esi_text *out, const char *line)
{
    if (!out) {
        esi_log(ESI_LOG_ERROR, "%s", line);
        return;
    }
    esi_text_str(out, line);
    esi_text_char(out, '\n');
}

void esi_describe_wait(struct esi_text *out, const char *indent, const struct esi_wait_snapshot *wait)
{
    static const struct {
        const char *action, *before_partner;
    } words[] = {
        [ESI_WAIT_OTHER] = {" waits for a message, a descriptor or a time", NULL},
        [ESI_WAIT_CALL] = {" calls ", NULL},
        [ESI_WAIT_START] = {" waits", " for the start of "},
        [ESI_WAIT_MAILBOX] = {" sends", " to the full mailbox of "},
        [ESI_WAIT_SEND] = {" sends", " to "},
        [ESI_WAIT_RECEIVE] = {" receives", " from "},
        [ESI_WAIT_PAR] = {" waits in es_par", " for its branch "},
        [ESI_WAIT_BARRIER] = {" waits in a barrier", " for "},
        [ESI_WAIT_MUTEX] = {" locks a mutex", " held by "},
    };
    static const char *const doubts[] = {
        [ESI_DOUBT_NONE] = "",
        [ESI_DOUBT_OWN] = "",
        [ESI_DOUBT_UNUSED] = ", which created the other end; no process has used it",
        [ESI_DOUBT_SHARED] = "; the other end is shared",
    };
    const enum esi_wait_kind kind = wait->awaited.kind;
    char bytes[768];
    struct esi_text line;
    esi_text_init(&line, bytes, sizeof bytes);
    esi_text_str(&line, indent);
    describe_process(&line, &wait->process);
    esi_text_str(&line, words[kind].action);
    if (kind == ESI_WAIT_CALL)
        describe_process(&line, &wait->partner);
    esi_text_str(&line, " at ");
    describe_call_site(&line, wait);
    if (words[kind].before_partner && wait->partner.id) {
        esi_text_str(&line, words[kind].before_partner);
        describe_process(&line, &wait->partner);
    }
    esi_text_str(&line, doubts[wait->awaited.doubt]);
    if (wait->alternatives > 1) {
        esi_text_str(&line, "; es_alt with ");
        esi_text_i64(&line, wait->alternatives);
        esi_text_str(&line, " channels");
    }
    esi_describe_line(out, bytes);
}

void esi_describe_cycle(struct esi_text *out, const struct esi_cycle *cycle, bool is_proved)
{
    char line[100];
    snprintf(line, sizeof line, "%sdeadlock: %u %s", is_proved ? "" : "suspected ", cycle->length,
             cycle->length == 1 ? "process waits for itself:"
                                : "processes wait for each other. A cycle of them:");
    esi_describe_line(out, line);
    esi_assert(cycle->shown <= cycle->length);
    for (uint32_t i = 0; i < cycle->shown; i++)
        esi_describe_wait(out, "  ", &cycle->waits[i]);
    if (cycle->shown < cycle->length)
        esi_describe_line(out, "  the others are omitted");
}
