/* leak_report.c - names the owner, the amount, an example and the next step. */
#include "observe/doctor/growth/leak_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>
#include "backtrace/symbol_name.h"
#include "base/character.h"
#include "observe/doctor/growth/census.h"
#include "observe/query/processes.h"
#include "platform/proc_self.h"
#include "term/atom.h"

enum { CANDIDATES_MAX = 3, EXAMPLE_BYTES = 200 };

static const struct {
    const char *kind, *things, *advice;
} leaks[ESI_LEAKS] = {
    [ESI_LEAK_PROCESSES] = {"processes", "processes",
                            "Give their wait a timeout, or let them monitor the process that they work for."},
    [ESI_LEAK_TIMERS] = {"timers", "timers",
                         "Call es_cancel_timer() when the work is done, and before a timer is restarted."},
    [ESI_LEAK_MONITORS] = {"monitors", "monitors",
                           "Call es_demonitor() when the work is done, or monitor each process once."},
    [ESI_LEAK_ENTRIES] =
        {"table", "entries",
         "Delete old entries. The owner of a cache that fills calls es_doctor_expect(\"table\")."},
    [ESI_LEAK_TABLES] = {"table", "tables",
                         "A table lives as long as its owner. Call es_table_free() when the work is done."},
    [ESI_LEAK_DESCRIPTORS] = {"descriptors", "descriptors",
                              "Close them on every path, including error paths."},
    [ESI_LEAK_ATOMS] = {"atoms", "atoms",
                        "Atoms are never freed. Keep input in binaries, or use es_atom_find()."},
    [ESI_LEAK_THREADS] =
        {"threads", "threads outside the runtime",
         "Make them exit, or use es_blocking(). In gdb, `thread apply all bt` shows where they are."},
    [ESI_LEAK_MALLOC] = {"malloc", "KiB of heap",
                         "Look for malloc() without free(): run the program under heaptrack, or under "
                         "valgrind --leak-check=full."},
};

static const char *const doubts[] = {
    [ESI_GROWTH_IN_USE] = "Most of them are in use or have a timeout, so the load may be rising",
    [ESI_GROWTH_SMALL] = "That is little so far",
    [ESI_GROWTH_REPLACED] = "The tables hold more than that, and their replaced entries stay resident",
    [ESI_GROWTH_RECENT] = "The growth has just begun",
    [ESI_GROWTH_SLOWS] = "The growth slows down",
    [ESI_GROWTH_VARIES] = "The figure also falls at times",
};

const char *esi_leak_kind(enum esi_leak leak)
{
    return leaks[leak].kind;
}

static void amount_print(struct esi_finding *finding, const struct esi_leak_case *leak)
{
    const int64_t *samples = leak->account->samples;
    const int64_t unit = leak->leak == ESI_LEAK_MALLOC ? 1024 : 1;
    esi_finding_print(finding, " %" PRId64 " %s, %" PRId64 " more than %.1f s ago.",
                      samples[ESI_TREND_LAST] / unit, leaks[leak->leak].things,
                      esi_trend_gain(samples) / unit, (double)leak->ledger->times_ms[ESI_TREND_LAST] / 1000);
}

static void function_print(struct esi_finding *finding, const struct esi_account *account)
{
    const es_info info = {.pid.id = account->process, .function = (void *)(uintptr_t)account->owner.value};
    struct esi_symbol symbol;
    esi_process_function(&info, &symbol);
    esi_symbol_name_by_offset(&symbol);
    esi_finding_print(finding, "%s()", symbol.function);
}

static void process_print(struct esi_finding *finding, const char *before, uint64_t id)
{
    const struct esi_culprit *culprit = esi_finding_add_living(finding, id);
    esi_finding_print(finding, "%s%s", before, culprit->title);
    if (culprit->has_location)
        esi_finding_print_location(finding, culprit);
}

/* 0: it has none that lives. */
static uint64_t process_parent(uint64_t id)
{
    es_info info;
    if (!es_process_info((es_pid){.id = id}, &info) || info.parent.node ||
        esi_process_has_ended(info.parent.id))
        return 0;
    return info.parent.id;
}

static void processes_print(struct esi_finding *finding, const struct esi_leak_case *leak, uint64_t example)
{
    function_print(finding, leak->account);
    esi_finding_print(finding, " is the function of");
    amount_print(finding, leak);
    if (leak->closed_percent)
        esi_finding_print(finding, " The peer has closed %d %% of their connections.", leak->closed_percent);
    process_print(finding, " One is ", example);
    const uint64_t parent = process_parent(example);
    if (parent)
        process_print(finding, ". Its parent is ", parent);
    esi_finding_print(finding, ".");
}

static void holder_print(struct esi_finding *finding, const struct esi_leak_case *leak)
{
    const struct esi_account *account = leak->account;
    if (account->is_shared) {
        esi_finding_print(finding, "The processes that started in ");
        function_print(finding, account);
        esi_finding_print(finding, " hold");
        amount_print(finding, leak);
        process_print(finding, " One is ", account->process);
    } else {
        const struct esi_culprit *culprit = esi_finding_add_living(finding, account->process);
        esi_finding_print(finding, "%s holds", culprit->title);
        if (account->owner.kind == ESI_OWNER_TABLE) {
            char name[EXAMPLE_BYTES];
            es_print(name, sizeof name, (es_term){account->owner.value});
            esi_finding_print(finding, " the table %s with", name);
        }
        amount_print(finding, leak);
        esi_finding_print(finding, " It is");
        esi_finding_print_location(finding, culprit);
    }
    esi_finding_print(finding, ".");
}

/* Nothing records who has made these things. If few owners have run whenever they grew, this names them. */
static void candidates_print(struct esi_finding *finding, const struct esi_leak_case *leak)
{
    uint64_t candidates[CANDIDATES_MAX];
    size_t count = 0;
    for (const struct esi_account *work = NULL;
         (work = esi_ledger_next(leak->ledger, ESI_FIGURE_REDUCTIONS, work));) {
        if (!esi_trend_accompanies(work->samples, leak->account->samples))
            continue;
        if (count == CANDIDATES_MAX)
            return;
        candidates[count++] = work->process;
    }
    for (size_t i = 0; i < count; i++)
        process_print(finding, i ? " and " : " Each rise coincided with work of ", candidates[i]);
    if (count)
        esi_finding_print(finding, ".");
}

/* Names the function that has made the newest atom in most samples. */
static void atom_maker_print(struct esi_finding *finding, const struct esi_ledger *ledger)
{
    const struct esi_account *maker = NULL;
    int64_t maker_count = 0;
    for (const struct esi_account *each = NULL;
         (each = esi_ledger_next(ledger, ESI_FIGURE_ATOM_MAKER, each));) {
        int64_t count = 0;
        for (int i = 1; i < ESI_TREND_SAMPLES; i++)
            count += each->samples[i];
        if (count > maker_count) {
            maker = each;
            maker_count = count;
        }
    }
    if (!maker)
        return;
    if (!maker->process || esi_process_has_ended(maker->process)) {
        esi_finding_print(finding, " They come from processes that started in ");
        function_print(finding, maker);
    } else {
        process_print(finding, " They come from ", maker->process);
    }
    esi_finding_print(finding, ".");
}

static void example_print(struct esi_finding *finding, const struct esi_leak_case *leak)
{
    char example[EXAMPLE_BYTES] = "";
    if (leak->leak == ESI_LEAK_ATOMS) {
        const uint32_t newest = (uint32_t)leak->account->samples[ESI_TREND_LAST] - 1;
        es_print(example, sizeof example, (es_term){esi_atom_of_index(newest).w});
        esi_finding_print(finding, " The newest atom is %s.", example);
    } else if (leak->leak == ESI_LEAK_DESCRIPTORS) {
        const int fd = esi_census_descriptor(leak->account->process);
        char path[64];
        (void)snprintf(path, sizeof path, "%s/%d", ESI_PROC_SELF("fd"), fd);
        const ssize_t length = readlink(path, example, sizeof example - 1);
        if (length == sizeof example - 1)
            esi_character_trim(example, sizeof example, sizeof example);
        if (length > 0)
            esi_finding_print(finding, " Descriptor %d, for example, is %s.", fd, example);
    }
}

/* Of processes that pile up, this is a new one: the old ones may have another parent. */
static uint64_t leak_process(const struct esi_leak_case *leak)
{
    const struct esi_account *abandoned =
        esi_ledger_get(leak->ledger, ESI_FIGURE_RECENCY, leak->account->owner);
    return leak->leak == ESI_LEAK_PROCESSES && abandoned->samples[ESI_TREND_LAST] ? abandoned->process
                                                                                  : leak->account->process;
}

static bool leak_is_expected(enum esi_leak leak, uint64_t process)
{
    if (!process)
        return esi_doctor_is_expected_by_any(leaks[leak].kind);
    if (leak == ESI_LEAK_PROCESSES && esi_doctor_is_expected(process_parent(process), leaks[leak].kind))
        return true;
    return esi_doctor_is_expected(process, leaks[leak].kind);
}

void esi_leak_report(struct esi_finding *finding, const struct esi_leak_case *leak)
{
    const char *kind = leaks[leak->leak].kind;
    const uint64_t process = leak_process(leak);
    if (leak_is_expected(leak->leak, process))
        return;
    const bool is_note = leak->verdict != ESI_GROWTH_LEAK;
    const bool has_begun = is_note ? esi_finding_begin_note(finding, kind) : esi_finding_begin(finding, kind);
    if (!has_begun)
        return;

    if (leak->leak == ESI_LEAK_PROCESSES) {
        processes_print(finding, leak, process);
    } else if (process) {
        holder_print(finding, leak);
    } else {
        esi_finding_print(finding, "The node has");
        amount_print(finding, leak);
        if (leak->leak == ESI_LEAK_MALLOC)
            esi_finding_print(finding,
                              " No process or table holds that gain, so it is likely from malloc().");
        if (leak->leak == ESI_LEAK_ATOMS)
            atom_maker_print(finding, leak->ledger);
        else
            candidates_print(finding, leak);
    }
    example_print(finding, leak);

    if (is_note) {
        esi_finding_print(finding, " %s.", doubts[leak->verdict]);
        esi_finding_end(finding, 1, "Watch for longer to be sure.", "doctor",
                        leak->ledger->times_ms[ESI_TREND_LAST] < ESI_TREND_LONG_MS ? "--for 1m"
                                                                                   : "--for 10m");
    } else if (finding->culprit_count) {
        esi_finding_end(finding, 1, leaks[leak->leak].advice, "inspect", finding->culprits[0].number);
    } else {
        esi_finding_end(finding, 1, leaks[leak->leak].advice, "top", "");
    }
}
