/* processes.c - the queries `processes` and `functions`: one pass over the table, with a filter. */
#include "observe/query/processes.h"

#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "backtrace/symbol_name.h"
#include "inspect/process.h"
#include "observe/queries.h"
#include "observe/query/cpu_usage.h"
#include "observe/query/optional.h"
#include "observe/query/ranking.h"
#include "platform/clock.h"
#include "term/print.h"

enum { LIMIT_DEFAULT = 20, CPU_MS = 100, CPU_SORTED_MS = 250 };

enum sort { SORT_MAILBOX, SORT_MEMORY, SORT_CPU, SORT_REDUCTIONS, SORT_PID, SORT_COUNT, SORTS };
static const char *const sort_names[SORTS] = {"mailbox", "memory", "cpu", "reductions", "pid", "count"};

static const char *const state_names[] = {
    [ES_STATE_RUNNING] = "running",     [ES_STATE_RUNNABLE] = "runnable",     [ES_STATE_WAITING] = "waiting",
    [ES_STATE_SUSPENDED] = "suspended", [ES_STATE_HIBERNATED] = "hibernated", [ES_STATE_EXITING] = "exiting",
    [ES_STATE_STRANDED] = "stranded"};

/* ---- a row ---- */

__attribute__((noinline, no_sanitize("thread"))) static bool
seems_a_behaviour(const volatile struct esi_process *p)
{
    return p && p->has_behaviour;
}

void esi_process_function(const es_info *info, struct esi_symbol *out)
{
    *out = (struct esi_symbol){0};
    if (!esi_inspect_enter())
        return;
    esi_symbol_find((uintptr_t)info->function, false, out);
    char *suffix = strrchr(out->function, '_');
    if (suffix && strcmp(suffix, "_main") == 0 && seems_a_behaviour(esi_process_slot(info->pid.id)))
        *suffix = '\0';
    esi_symbol_name_by_offset(out);
    esi_inspect_leave();
}

static int64_t process_total_bytes(const es_info *info)
{
    return info->memory_bytes + info->runtime_bytes;
}

static void process_put_names(struct esi_query *query, const es_info *info)
{
    struct esi_symbol symbol;
    esi_process_function(info, &symbol);
    esi_put_process(query, "pid", info->pid);
    esi_put_atom_text(query, "name", info->name);
    esi_put_text(query, "label", info->label[0] ? info->label : NULL);
    esi_put_text(query, "function", symbol.function[0] ? symbol.function : NULL);
}

void esi_put_process_row(struct esi_query *query, const es_info *info, int64_t cpu_permille)
{
    const int64_t state_ns = (int64_t)esi_clock_now_ns() - info->since_ns;
    process_put_names(query, info);
    esi_put_text(query, "state", state_names[info->state]);
    esi_put_int(query, "messages", info->messages);
    esi_put_int(query, "memory_bytes", process_total_bytes(info));
    esi_put_int(query, "reductions", info->reductions);
    esi_put_int(query, "cpu_permille", cpu_permille);
    esi_put_int(query, "state_ms", state_ns > 0 ? state_ns / (int64_t)ESI_NS_PER_MS : 0);
}

void esi_put_owner(struct esi_query *query, es_pid pid)
{
    es_info info;
    if (!es_process_info(pid, &info)) {
        esi_put_text(query, "owner", NULL);
        return;
    }
    esi_put_object(query, "owner");
    process_put_names(query, &info);
    esi_put_end(query);
}

/* ---- the filter ---- */

void esi_process_filter_init(struct esi_process_filter *filter, struct esi_query *query)
{
    const char *text = esi_query_text(query, "filter", "");
    *filter = (struct esi_process_filter){.text = text, .may_be_pid = !text[strspn(text, "<0123456789.>")]};
}

static bool filter_matches_function(struct esi_process_filter *filter, const es_info *info)
{
    struct esi_filter_verdict *verdict = &filter->verdicts[(uintptr_t)info->function % ESI_FILTER_VERDICTS];
    if (verdict->function != info->function) {
        struct esi_symbol symbol;
        esi_process_function(info, &symbol);
        char shown[sizeof symbol.function + 2];
        (void)snprintf(shown, sizeof shown, "%s()", symbol.function);
        *verdict = (struct esi_filter_verdict){info->function, strcasestr(shown, filter->text) != NULL};
    }
    return verdict->matches;
}

static bool filter_matches(struct esi_process_filter *filter, const es_info *info)
{
    if (!filter->text[0] || filter_matches_function(filter, info) ||
        strcmp(state_names[info->state], filter->text) == 0 ||
        (info->label[0] && strcasestr(info->label, filter->text)) ||
        (info->name.w && strcasestr(es_atom_text(info->name), filter->text)))
        return true;
    if (!filter->may_be_pid)
        return false;
    char pid[48];
    struct esi_text text;
    esi_text_init(&text, pid, sizeof pid);
    esi_print_short(&text, esi_from_local_pid(info->pid.id));
    return strstr(pid, filter->text) != NULL;
}

bool esi_process_filter_matches(struct esi_process_filter *filter, es_pid pid)
{
    es_info info;
    return es_process_info(pid, &info) && filter_matches(filter, &info);
}

/* ---- the pass ---- */

/* The figures of one process, or their sums for a function. */
struct row {
    int64_t figures[SORTS];
    es_info info; /* of the first process */
};

struct list {
    struct esi_query *query;
    enum sort sort;
    struct esi_process_filter filter;
    struct esi_cpu_usage usage;
    struct esi_ranking ranking;
    void *functions; /* a tree of rows, for tsearch() */
};

/* `own_sort` is the one of SORT_PID and SORT_COUNT that this list has. False: the query has failed. */
static bool list_init(struct list *list, struct esi_query *query, enum sort default_sort, enum sort own_sort)
{
    const char *sort = esi_query_text(query, "sort", sort_names[default_sort]);
    *list = (struct list){.query = query};
    esi_process_filter_init(&list->filter, query);
    while (list->sort < SORTS && strcmp(sort, sort_names[list->sort]) != 0)
        list->sort++;
    if (list->sort > SORT_REDUCTIONS && list->sort != own_sort) {
        esi_query_fail(query, "cannot sort by \"%s\"; use mailbox, memory, cpu, reductions or %s", sort,
                       sort_names[own_sort]);
        return false;
    }
    if (!esi_ranking_init(&list->ranking, query, LIMIT_DEFAULT, sizeof(struct row)))
        return false;
    if (!esi_query_int(query, "skips_cpu", false))
        esi_cpu_usage_measure(query, list->sort == SORT_CPU ? CPU_SORTED_MS : CPU_MS, &list->usage);
    return true;
}

static void list_fini(struct list *list)
{
    (void)tdestroy(list->functions, free); /* it has no result */
    esi_cpu_usage_fini(&list->usage);
    esi_ranking_fini(&list->ranking);
}

/* Calls `add` for each process that matches, and writes the counts. */
static void list_collect(struct list *list, void (*add)(struct list *, const struct row *))
{
    struct row row = {.figures[SORT_COUNT] = 1};
    int64_t total = 0, matched = 0;
    uint64_t index = 0;
    if (!esi_inspect_enter()) {
        esi_query_fail(list->query, "the node is stopping");
        return;
    }
    for (struct esi_process *p; (p = esi_table_next(&index));) {
        if (!esi_inspect_info(esi_process_pid(p), &row.info))
            continue;
        total++;
        if (!filter_matches(&list->filter, &row.info))
            continue;
        matched++;
        row.figures[SORT_MAILBOX] = row.info.messages;
        row.figures[SORT_MEMORY] = process_total_bytes(&row.info);
        row.figures[SORT_CPU] = esi_cpu_usage_permille(&list->usage, row.info.pid);
        row.figures[SORT_REDUCTIONS] = row.info.reductions;
        add(list, &row);
    }
    esi_inspect_leave();
    esi_put_int(list->query, "total", total);
    esi_put_int(list->query, "matched", matched);
}

static void list_offer(struct list *list, const struct row *row)
{
    int64_t rank = row->figures[list->sort];
    if (list->sort == SORT_CPU) /* of equal ones, a running process comes first */
        rank = rank * 2 + (row->info.state == ES_STATE_RUNNING);
    esi_ranking_offer(&list->ranking, rank, row);
}

static void list_put(struct list *list, const char *key, void (*put)(struct esi_query *, const struct row *))
{
    esi_ranking_cut(&list->ranking);
    esi_put_list(list->query, key);
    for (size_t i = 0; i < list->ranking.count; i++) {
        esi_put_object(list->query, NULL);
        put(list->query, esi_ranking_get(&list->ranking, i));
        esi_put_end(list->query);
    }
    esi_put_end(list->query);
}

/* ---- a row for each process ---- */

static void process_put(struct esi_query *query, const struct row *row)
{
    esi_put_process_row(query, &row->info, row->figures[SORT_CPU]);
}

void esi_answer_processes(struct esi_query *query)
{
    struct list list;
    if (!list_init(&list, query, SORT_MAILBOX, SORT_PID))
        return;
    list_collect(&list, list_offer);
    list_put(&list, "processes", process_put);
    list_fini(&list);
}

/* ---- a row for each function ---- */

static int function_compare(const void *left, const void *right)
{
    const struct row *a = left, *b = right;
    const uintptr_t x = (uintptr_t)a->info.function, y = (uintptr_t)b->info.function;
    return (x > y) - (x < y);
}

static void function_add(struct list *list, const struct row *row)
{
    struct row **sums = (struct row **)tfind(row, &list->functions, function_compare);
    if (sums) {
        for (int i = 0; i < SORTS; i++)
            (*sums)->figures[i] += row->figures[i];
        return;
    }
    struct row *first = malloc(sizeof *first);
    if (first) {
        *first = *row;
        sums = (struct row **)tsearch(first, &list->functions, function_compare);
    }
    if (!sums) {
        free(first);
        esi_query_fail(list->query, "the node has no memory for the list");
    }
} /* NOLINT(clang-analyzer-unix.Malloc): the tree owns `first` */

static void function_offer(const void *node, VISIT visit, void *list)
{
    if (visit == postorder || visit == leaf)
        list_offer(list, *(const struct row *const *)node);
}

static void function_put(struct esi_query *query, const struct row *row)
{
    struct esi_symbol symbol;
    esi_process_function(&row->info, &symbol);
    esi_put_nonempty(query, "function", symbol.function);
    esi_put_int(query, "count", row->figures[SORT_COUNT]);
    esi_put_int(query, "messages", row->figures[SORT_MAILBOX]);
    esi_put_int(query, "memory_bytes", row->figures[SORT_MEMORY]);
    esi_put_int(query, "reductions", row->figures[SORT_REDUCTIONS]);
    esi_put_int(query, "cpu_permille", row->figures[SORT_CPU]);
}

void esi_answer_functions(struct esi_query *query)
{
    struct list list;
    if (!list_init(&list, query, SORT_COUNT, SORT_COUNT))
        return;
    list_collect(&list, function_add);
    (void)twalk_r(list.functions, function_offer, &list); /* it has no result */
    esi_put_int(query, "function_count", list.ranking.offered);
    list_put(&list, "functions", function_put);
    list_fini(&list);
}
