/* processes.c - `engset ps` and `engset inspect`: a list of processes, and the details of one. */
#include "cli/observe/subcommands/processes.h"

#include <string.h>
#include "cli/observe/run.h"
#include "cli/observe/table.h"

enum { VALUE_COLUMN = 16 };

/* ---- the list ---- */

static json_t *process_row(const json_t *process)
{
    const char *name = esi_field_text(process, "name", esi_field_text(process, "label", NULL));
    const struct esi_phrase function = esi_format("%s()", esi_field_text(process, "function", "??"));
    return json_pack("[sssssss]", esi_field_text(process, "pid", ""), name ? name : function.text,
                     esi_field_text(process, "state", ""),
                     esi_format_count(esi_field_int(process, "messages")).text,
                     esi_format_bytes(esi_field_int(process, "memory_bytes")).text,
                     esi_format("%lld%%", (esi_field_int(process, "cpu_permille") + 5) / 10).text,
                     esi_format_count(esi_field_int(process, "reductions")).text);
}

void esi_show_processes(FILE *out, const json_t *reply)
{
    json_t *rows = json_pack("[[sssssss]]", "PID", "NAME", "STATE", "MAILBOX", "MEMORY", "CPU", "REDUCTIONS"),
           *process;
    size_t i;
    json_array_foreach(json_object_get(reply, "processes"), i, process)
        json_array_append_new(rows, process_row(process));
    esi_table_print(out, "lclrrrr", rows);
}

static void ps_print(FILE *out, const json_t *reply)
{
    esi_show_processes(out, reply);
    esi_show_omitted(json_object_get(reply, "processes"), esi_field_int(reply, "matched"),
                     esi_field_int(reply, "total"), "process");
}

static void functions_print(FILE *out, const json_t *reply)
{
    const json_t *functions = json_object_get(reply, "functions"), *function;
    json_t *rows = json_pack("[[ssssss]]", "COUNT", "FUNCTION", "MAILBOX", "MEMORY", "CPU", "REDUCTIONS");
    size_t i;
    json_array_foreach(functions, i, function) {
        json_t *row = json_pack("[ss+ssss]", esi_format_count(esi_field_int(function, "count")).text,
                                esi_field_text(function, "function", "??"), "()",
                                esi_format_count(esi_field_int(function, "messages")).text,
                                esi_format_bytes(esi_field_int(function, "memory_bytes")).text,
                                esi_format("%lld%%", (esi_field_int(function, "cpu_permille") + 5) / 10).text,
                                esi_format_count(esi_field_int(function, "reductions")).text);
        json_array_append_new(rows, row);
    }
    esi_table_print(out, "rcrrrr", rows);
    const long long count = esi_field_int(reply, "function_count");
    esi_show_omitted(functions, count, esi_field_int(reply, "total"), count ? "function" : "process");
}

int esi_run_ps(const struct esi_observe_options *options, struct esi_target *target)
{
    json_t *arguments = json_pack("{s:s*,s:i,s:s*}", "sort", options->sort, "limit", options->limit, "filter",
                                  options->operands[0]);
    if (options->is_by_function)
        return esi_show_query(options, target, "functions", arguments, functions_print);
    return esi_show_query(options, target, "processes", arguments, ps_print);
}

/* ---- the details ---- */

enum { PEERS_MAX = 8 }; /* more would push the stack off the screen */

/* Prints nothing if `text` is NULL. */
static void detail_print(FILE *out, const char *title, const char *text)
{
    if (!text)
        return;
    fprintf(out, "  %-*s", VALUE_COLUMN - 2, title);
    esi_print_wrapped(out, VALUE_COLUMN, VALUE_COLUMN + 2, text);
}

static void details_print_stack(FILE *out, const json_t *process)
{
    const json_t *frame;
    size_t i;
    if (json_is_false(json_object_get(process, "has_stack"))) {
        detail_print(out, "stack", "none: it is not in a callback");
        frame = json_array_get(json_object_get(process, "stack"), 0);
        detail_print(out, "callback", esi_format_frame(frame).text);
        return;
    }
    json_array_foreach(json_object_get(process, "stack"), i, frame) {
        const bool is_program = esi_field_is_true(frame, "is_program");
        fprintf(out, "  %-*s%c ", VALUE_COLUMN - 4, i ? "" : "stack", is_program ? '>' : ' ');
        esi_print_style(out, is_program ? ESI_BOLD : ESI_PLAIN);
        esi_print_wrapped(out, VALUE_COLUMN, VALUE_COLUMN + 2, esi_format_frame(frame).text);
        esi_print_style(out, ESI_PLAIN);
    }
}

/* `total_key` names the length of the list before the node cut it. */
static void details_print_list(FILE *out, const json_t *process, const char *title, const char *key,
                               const char *total_key, size_t max)
{
    size_t i = 0;
    for (const json_t *item; i < max && (item = json_array_get(json_object_get(process, key), i)); i++)
        detail_print(out, i ? "" : title, json_string_value(item));
    const long long omitted = esi_field_int(process, total_key) - (long long)i;
    if (i > 0 && omitted > 0)
        detail_print(out, "", esi_format("and %s more", esi_format_count(omitted).text).text);
}

static void details_print_resources(FILE *out, const json_t *process)
{
    struct esi_phrase memory = esi_format_bytes(esi_field_int(process, "memory_bytes"));
    const json_t *item;
    const char *kind;
    size_t i = 0;
    json_object_foreach(json_object_get(process, "memory"), kind, item)
        if (json_integer_value(item) > 0)
            memory = esi_format("%s%c %s %s", memory.text, i++ ? ',' : ':', kind,
                                esi_format_bytes(json_integer_value(item)).text);
    detail_print(out, "memory", memory.text);
    detail_print(out, "processor",
                 esi_format("%lld%% of a core; %s so far", (esi_field_int(process, "cpu_permille") + 5) / 10,
                            esi_format_noun(esi_field_int(process, "reductions"), "reduction").text)
                     .text);
    json_array_foreach(json_object_get(process, "descriptors"), i, item)
        detail_print(
            out, i ? "" : "descriptors",
            esi_format("%lld %s", esi_field_int(item, "fd"), esi_field_text(item, "description", "")).text);
}

/* Returns what stands in place of a server's missing state, or NULL. */
static const char *details_state_hint(const json_t *process)
{
    static const char kind[] = "gen_server ";
    if (esi_field_is_true(process, "is_sensitive") ||
        strncmp(esi_field_text(process, "behaviour", ""), kind, sizeof kind - 1) != 0)
        return NULL;
    return "not shown: that needs .state = ES_STATE(TYPE), or format_status and a server that is not busy";
}

static void details_print_tables(FILE *out, const json_t *process)
{
    const json_t *table;
    size_t i;
    json_array_foreach(json_object_get(process, "tables"), i, table)
        detail_print(out, i ? "" : "tables",
                     esi_format("%s: %s %s, size %s, %s", esi_field_text(table, "table", ""),
                                esi_field_text(table, "access", ""), esi_field_text(table, "kind", ""),
                                esi_format_count(esi_field_int(table, "size")).text,
                                esi_format_bytes(esi_field_int(table, "memory_bytes")).text)
                         .text);
    const long long omitted = esi_field_int(process, "table_count") - (long long)i;
    if (omitted > 0)
        detail_print(out, "", esi_format("and %s more", esi_format_count(omitted).text).text);
}

void esi_show_process(FILE *out, const json_t *process)
{
    const long long state_ms = esi_field_int(process, "state_ms");
    struct esi_phrase title =
        esi_format("%s is %s", esi_format_process(process).text, esi_field_text(process, "state", ""));
    if (state_ms > 0)
        title = esi_format("%s (for %s)", title.text, esi_format_duration(state_ms).text);
    esi_print_style(out, ESI_BOLD);
    esi_print_wrapped(out, 0, VALUE_COLUMN, title.text);
    esi_print_style(out, ESI_PLAIN);
    if (!esi_field_is_true(process, "is_complete"))
        detail_print(out, "incomplete", "It is exiting, or could not be paused: the lists are missing.");
    if (esi_field_is_true(process, "is_sensitive"))
        detail_print(out, "sensitive", "Its state and its messages are not shown.");
    if (esi_field_text(process, "name", NULL))
        detail_print(out, "label", esi_field_text(process, "label", NULL));
    detail_print(out, "function", esi_field_text(process, "function", NULL));
    detail_print(out, "waits for", esi_field_text(process, "waits_for", NULL));
    detail_print(out, "own thread", esi_field_text(process, "keeps_thread", NULL));
    details_print_stack(out, process);
    detail_print(out, "behaviour", esi_field_text(process, "behaviour", NULL));
    detail_print(out, "state", esi_field_text(process, "behaviour_state", details_state_hint(process)));
    detail_print(out, "mailbox", esi_format_noun(esi_field_int(process, "messages"), "message").text);
    details_print_list(out, process, "", "first_messages", "messages", SIZE_MAX);
    details_print_resources(out, process);
    details_print_tables(out, process);
    detail_print(out, "parent", esi_field_text(process, "parent", NULL));
    details_print_list(out, process, "links", "links", "link_count", PEERS_MAX);
    details_print_list(out, process, "monitors", "monitors", "monitor_count", PEERS_MAX);
    details_print_list(out, process, "monitored by", "monitored_by", "monitored_by_count", PEERS_MAX);
}

int esi_run_inspect(const struct esi_observe_options *options, struct esi_target *target)
{
    json_t *arguments =
        json_pack("{s:s,s:i}", "process", options->operands[0], "messages", options->messages);
    return esi_show_query(options, target, "process", arguments, esi_show_process);
}
