/* log.c - `engset log` and `engset loglevel`: the events of the node's log, and its level. */
#include <poll.h>
#include <string.h>
#include <unistd.h>
#include "cli/observe/run.h"

enum { BATCH_MAX = 1024, WAIT_MS = 1000 };

static enum esi_style level_style(const char *level)
{
    if (strcmp(level, "warning") == 0)
        return ESI_YELLOW;
    return strstr("debug info notice", level) ? ESI_PLAIN : ESI_RED;
}

/* Further lines are indented, so that a text cannot pose as another event. */
static void event_print(const json_t *event)
{
    const long long time_ms = esi_field_int(event, "time_ms");
    const char *level = esi_field_text(event, "level", "");
    const struct esi_phrase process = esi_format_process(event);
    int column = printf("%s.%03lld ", esi_format_time(time_ms).text, time_ms % 1000);
    esi_print_style(stdout, level_style(level));
    column += esi_print_text(stdout, esi_format("%-7s ", level).text, ESI_ANY_WIDTH);
    esi_print_style(stdout, ESI_PLAIN);
    if (process.text[0]) {
        column += esi_print_text(stdout, process.text, esi_print_width() / 2 - 8);
        column += printf(": ");
    }
    esi_print_lines(stdout, column, 4, esi_field_text(event, "text", ""));
}

static void log_print(const json_t *reply)
{
    const long long dropped = esi_field_int(reply, "dropped");
    const json_t *event;
    size_t i;
    if (dropped > 0)
        esi_print_note("%s dropped: the node logs faster than this command reads.",
                       esi_format_noun(dropped, "event").text);
    json_array_foreach(json_object_get(reply, "events"), i, event)
        event_print(event);
}

/* `engset log -f | grep -m 1` ends without a further event. */
static bool output_is_open(void)
{
    return fflush(stdout) == 0 && poll(&(struct pollfd){.fd = STDOUT_FILENO}, 1, 0) <= 0;
}

int esi_run_log(const struct esi_observe_options *options, struct esi_target *target)
{
    json_int_t next = -1;
    do {
        struct esi_target_error error;
        json_t *arguments =
            next < 0 ? json_pack("{s:i}", "limit", options->limit)
                     : json_pack("{s:i,s:I,s:i}", "limit", BATCH_MAX, "after", next, "wait_ms", WAIT_MS);
        json_object_set_new(arguments, "level", json_string(options->level));
        json_t *reply = esi_target_ask(target, "log", arguments, &error);
        if (!reply)
            return esi_show_error(options, &error);
        if (!options->is_json)
            log_print(reply);
        else if (next < 0 || json_array_size(json_object_get(reply, "events")) ||
                 esi_field_int(reply, "dropped"))
            esi_show_json(reply);
        next = esi_field_int(reply, "next");
        json_decref(reply);
    } while (options->follows && output_is_open());
    return ESI_DONE;
}

static void level_print(FILE *out, const json_t *reply)
{
    const char *restored = esi_field_text(reply, "restored_level", NULL);
    struct esi_phrase text = esi_format("%s", esi_field_text(reply, "node_level", "unknown"));
    if (restored)
        text = esi_format("%s for %s, then %s", text.text,
                          esi_format_duration(esi_field_int(reply, "restored_in_ms")).text, restored);
    esi_print_wrapped(out, 0, 0, text.text);
}

int esi_run_loglevel(const struct esi_observe_options *options, struct esi_target *target)
{
    if (!options->operands[0])
        return esi_show_query(options, target, "log", json_pack("{s:i}", "limit", 0), level_print);
    json_t *arguments = json_pack("{s:s}", "level", options->operands[0]);
    if (options->duration_ms)
        json_object_set_new(arguments, "for_ms", json_integer(options->duration_ms));
    return esi_show_query(options, target, "log_level", arguments, level_print);
}
