/* crash_history.c - keeps the last crashes of the node, in static memory.
 *
 * Reasons are printed, and addresses get their names, when they are read. So a crash stays cheap. */
#include "proc/fault/crash_history.h"

#include <stdlib.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "platform/clock.h"
#include "proc/fault/module_kind.h"
#include "proc/node/hooks.h"
#include "term/copy.h"
#include "term/print.h"
#include "term/stale.h"

enum { RING_SLOTS = ESI_CRASHES_KEPT / 2, EXIT_SLOTS = 64, REASON_WORDS = 64 };

/* A copy of a small reason. It points only into `words`, so it outlives the process and its module. */
struct reason_copy {
    es_term term; /* es_none(): the crash has the text */
    size_t used;
    uint64_t words[REASON_WORDS];
};

struct crash_ring {
    int64_t count;
    struct esi_crash slots[RING_SLOTS];
    struct reason_copy reasons[RING_SLOTS];
};

/* Guards the following. No other lock is taken while it is held. */
static pthread_mutex_t history_lock = PTHREAD_MUTEX_INITIALIZER;
static struct crash_ring reported, unreported;
static char reports[RING_SLOTS][ESI_CRASH_REPORT_BYTES]; /* by slot of `reported` */
static struct {
    uint64_t id;
    uintptr_t return_address;
} exits[EXIT_SLOTS];

/* Returns `count` words, or NULL if `copy` is full. */
static uint64_t *reason_reserve(struct reason_copy *copy, uint64_t count)
{
    if (count > REASON_WORDS - copy->used)
        return NULL;
    uint64_t *words = copy->words + copy->used;
    copy->used += count;
    return words;
}

/* Unlike esi_term_copy(), this takes no reference to shared bytes. */
static __attribute__((noinline)) uint64_t reason_copy_bits(struct reason_copy *copy, es_term term)
{
    const uint8_t *bytes;
    uint64_t bit_count;
    if (esi_is_box(term.w, ESI_BIN_SEGMENTS) || !es_get_bits(term, &bytes, &bit_count))
        return 0;
    const uint64_t count = (bit_count + 63) / 64;
    uint64_t *box = reason_reserve(copy, 2 + count);
    if (!box)
        return 0;
    box[0] = ESI_HEADER(ESI_BIN, count);
    box[1] = bit_count;
    if (count > 0)
        memcpy(box + 2, bytes, (bit_count + 7) / 8);
    return esi_word_of_box(box);
}

static uint64_t reason_copy_words(struct reason_copy *copy, uint64_t word);

/* Returns the copy of `word`, or 0 if it does not fit or is invalid. REASON_WORDS bounds the recursion. */
ESI_INLINE uint64_t reason_copy_term(struct reason_copy *copy, uint64_t word)
{
    if (esi_term_is_word((es_term){word}))
        return word;
    const bool is_cons = esi_tag(word) == ESI_TAG_CONS;
    if (!word || (!is_cons && esi_tag(word) != ESI_TAG_BOX) || esi_term_is_freed(word))
        return 0;
    if (es_is_bitstring((es_term){word}))
        return reason_copy_bits(copy, (es_term){word});
    return reason_copy_words(copy, word);
}

/* For a list cell, or a box that is not a bitstring. */
static uint64_t reason_copy_words(struct reason_copy *copy, uint64_t word)
{
    const bool is_cons = esi_tag(word) == ESI_TAG_CONS;
    const uint64_t *from = is_cons ? esi_cons(word) : esi_box(word);
    const uint64_t count = is_cons ? 2 : 1 + esi_box_body(from[0]);
    const uint64_t first_term = is_cons ? 0 : count - esi_box_terms(from[0]);
    uint64_t *to = reason_reserve(copy, count);
    if (!to)
        return 0;
    for (uint64_t i = 0; i < first_term; i++)
        to[i] = from[i];
    for (uint64_t i = first_term; i < count; i++) {
        to[i] = reason_copy_term(copy, from[i]);
        if (!to[i])
            return 0;
    }
    return is_cons ? esi_word_of_cons(to) : esi_word_of_box(to);
}

static void crash_print_reason(struct esi_crash *crash, es_term reason)
{
    struct esi_text text;
    esi_text_init(&text, crash->reason, sizeof crash->reason);
    esi_print_short(&text, reason);
}

static size_t crash_ring_size(const struct crash_ring *ring)
{
    return ring->count < RING_SLOTS ? (size_t)ring->count : RING_SLOTS;
}

void esi_crash_history_note_exit(uint64_t id, uintptr_t return_address)
{
    pthread_mutex_lock(&history_lock);
    exits[id % EXIT_SLOTS].id = id;
    exits[id % EXIT_SLOTS].return_address = return_address;
    pthread_mutex_unlock(&history_lock);
}

static void crash_copy_frames(struct esi_error_trace *out, const struct esi_process *p, uint64_t id,
                              const struct esi_fault *fault)
{
    if (fault) {
        out->count = fault->frame_count;
        memcpy(out->frames, fault->frames, sizeof out->frames);
    } else if (p->extra && p->extra->trace) {
        *out = *p->extra->trace;
    } else {
        out->count = exits[id % EXIT_SLOTS].id == id;
        out->frames[0] = exits[id % EXIT_SLOTS].return_address;
    }
}

void esi_crash_history_add(struct esi_process *p, es_term reason, const struct esi_fault *fault,
                           bool is_reported)
{
    if (esi_node.is_sim)
        return;
    const int64_t time_ms = (int64_t)esi_clock_wall_ns() / ESI_NS_PER_MS;
    const int64_t at_ns = (int64_t)esi_clock_now_ns();
    struct crash_ring *ring = is_reported ? &reported : &unreported;

    pthread_mutex_lock(&history_lock);
    const size_t slot = (size_t)ring->count++ % RING_SLOTS;
    struct esi_crash *crash = &ring->slots[slot];
    crash->id = reported.count + unreported.count;
    crash->time_ms = time_ms;
    crash->at_ns = at_ns;
    crash->pid = esi_process_pid(p);
    crash->parent = (es_pid){.id = p->parent};
    crash->name = (es_atom){p->name};
    crash->function = (uintptr_t)p->function;
    crash->is_fault = fault != NULL;
    esi_label_get(crash->pid.id, crash->label);
    crash_copy_frames(&crash->trace, p, crash->pid.id, fault);
    struct reason_copy *copy = &ring->reasons[slot];
    copy->used = 0;
    copy->term.w = reason_copy_term(copy, reason.w);
    if (es_is_none(copy->term)) /* this stops when the text is full */
        crash_print_reason(crash, reason);
    if (is_reported)
        reports[slot][0] = '\0';
    pthread_mutex_unlock(&history_lock);
}

void esi_crash_history_add_report(uint64_t id, const struct esi_log_event *report)
{
    const uint32_t before = esi_uninterrupted_lock(&history_lock);
    for (int64_t i = reported.count - (int64_t)crash_ring_size(&reported); i < reported.count; i++) {
        if (reported.slots[i % RING_SLOTS].pid.id != id || reports[i % RING_SLOTS][0])
            continue;
        struct esi_text text;
        esi_text_init(&text, reports[i % RING_SLOTS], ESI_CRASH_REPORT_BYTES);
        esi_log_text(&text, report, false);
        break;
    }
    esi_uninterrupted_unlock(&history_lock, before);
}

static int crash_compare(const void *a, const void *b)
{
    const struct esi_crash *x = a, *y = b;
    return (x->id < y->id) - (x->id > y->id);
}

/* Prints the reasons that no reader has seen yet, and copies the crashes. Returns their number. */
static size_t crash_ring_read(struct crash_ring *ring, struct esi_crash *out)
{
    const size_t count = crash_ring_size(ring);
    for (size_t i = 0; i < count; i++) {
        if (!es_is_none(ring->reasons[i].term))
            crash_print_reason(&ring->slots[i], ring->reasons[i].term);
        ring->reasons[i].term = es_none();
        out[i] = ring->slots[i];
    }
    return count;
}

size_t esi_crash_history_read(struct esi_crash out[ESI_CRASHES_KEPT], int64_t *total)
{
    const uint32_t before = esi_uninterrupted_lock(&history_lock);
    const size_t first = crash_ring_read(&reported, out);
    const size_t second = crash_ring_read(&unreported, out + first);
    *total = reported.count + unreported.count;
    esi_uninterrupted_unlock(&history_lock, before);
    qsort(out, first + second, sizeof *out, crash_compare);
    return first + second;
}

static const struct esi_crash *crash_ring_find(const struct crash_ring *ring, es_pid pid)
{
    for (size_t i = 0; i < crash_ring_size(ring); i++) {
        if (ring->slots[i].pid.id == pid.id)
            return &ring->slots[i];
    }
    return NULL;
}

bool esi_crash_history_find(es_pid pid, struct esi_crash *out)
{
    const uint32_t before = esi_uninterrupted_lock(&history_lock);
    const struct esi_crash *crash = crash_ring_find(&reported, pid);
    if (!crash)
        crash = crash_ring_find(&unreported, pid);
    if (crash)
        *out = *crash;
    esi_uninterrupted_unlock(&history_lock, before);
    return crash != NULL;
}

int64_t esi_crash_history_total(void)
{
    const uint32_t before = esi_uninterrupted_lock(&history_lock);
    const int64_t total = reported.count + unreported.count;
    esi_uninterrupted_unlock(&history_lock, before);
    return total;
}

bool esi_crash_history_report(int64_t id, char out[ESI_CRASH_REPORT_BYTES])
{
    out[0] = '\0';
    const uint32_t before = esi_uninterrupted_lock(&history_lock);
    for (size_t i = 0; i < crash_ring_size(&reported); i++)
        if (reported.slots[i].id == id)
            memcpy(out, reports[i], ESI_CRASH_REPORT_BYTES);
    esi_uninterrupted_unlock(&history_lock, before);
    return out[0] != '\0';
}

static bool place_has_line(uintptr_t pc)
{
    struct esi_symbol symbol;
    esi_symbol_find(pc, true, &symbol);
    return symbol.line != 0;
}

/* A place in a library counts only if the library is contained and has lines, or if no place in the program
 * is known. */
static uintptr_t crash_address(const struct esi_crash *crash)
{
    uintptr_t in_library = 0;
    const struct esi_error_trace *trace = &crash->trace;
    for (int i = crash->is_fault ? 0 : esi_error_trace_first_of_user(trace); i < trace->count; i++) {
        const uintptr_t pc = trace->frames[i] - (i > 0 || !crash->is_fault);
        const enum esi_module_kind kind = esi_module_kind_of(pc);
        if (esi_place_is_below_all(pc))
            break;
        if (kind == ESI_MODULE_MARKED || (kind == ESI_MODULE_CONTAINED && place_has_line(pc)))
            return pc;
        if ((kind == ESI_MODULE_FOREIGN || kind == ESI_MODULE_CONTAINED) && !in_library)
            in_library = pc;
    }
    return in_library ? in_library : crash->function;
}

bool esi_crash_locate(const struct esi_crash *crash, struct esi_symbol *out)
{
    const uintptr_t pc = crash_address(crash);
    esi_symbol_find(pc, true, out);
    if (esi_symbol_needs_outer_line(out))
        esi_symbol_find_outer(pc, out);
    return out->module[0] != '\0';
}

static void crash_history_clear(void)
{
    pthread_mutex_lock(&history_lock);
    reported.count = unreported.count = 0;
    pthread_mutex_unlock(&history_lock);
}

__attribute__((constructor(150))) static void crash_history_register(void)
{
    static struct esi_node_hooks hooks = {.after_threads = crash_history_clear};
    esi_node_hooks_add(&hooks);
}
