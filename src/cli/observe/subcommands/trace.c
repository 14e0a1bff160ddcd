/* trace.c - `engset trace`. A thread waits for the reply, while the main thread reads the events so far. */
#include "cli/observe/subcommands/trace.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include "cli/observe/run.h"

enum { READ_INTERVAL_MS = 100 };

static void trace_summarize(const json_t *trace, char *text, size_t size)
{
    const size_t count = json_array_size(json_object_get(trace, "events"));
    const long long elapsed_ms = esi_field_int(trace, "elapsed_ms");
    const long long dropped = esi_field_int(trace, "dropped");
    if (strcmp(esi_field_text(trace, "ended_by", ""), "max") == 0)
        snprintf(text, size, "ended after %lld ms at its limit of %zu events; %lld more were dropped",
                 elapsed_ms, count, dropped);
    else
        snprintf(text, size, "%zu event%s in %lld ms; none was dropped", count, count == 1 ? "" : "s",
                 elapsed_ms);
}

static bool trace_write_from(FILE *file, const json_t *trace, enum esi_chart_format format, size_t first)
{
    const json_t *list = json_object_get(trace, "events");
    struct esi_chart_event *events = calloc(json_array_size(list) + 1, sizeof *events);
    size_t count = 0;
    char caption[160];
    if (!events)
        return false;
    for (const json_t *event; (event = json_array_get(list, first + count)); count++)
        events[count] = (struct esi_chart_event){.time_ns = esi_field_int(event, "time_ns"),
                                                 .kind = esi_field_text(event, "kind", ""),
                                                 .from = esi_field_text(event, "from", ""),
                                                 .from_name = esi_field_text(event, "from_name", ""),
                                                 .to = esi_field_text(event, "to", ""),
                                                 .to_name = esi_field_text(event, "to_name", ""),
                                                 .text = esi_field_text(event, "text", "")};
    trace_summarize(trace, caption, sizeof caption);
    const bool is_written = esi_chart_write(file, format, events, count, caption);
    free(events);
    return is_written && fflush(file) == 0;
}

bool esi_trace_write(FILE *file, const json_t *trace, enum esi_chart_format format)
{
    return trace_write_from(file, trace, format, 0);
}

struct trace_request {
    struct esi_target *target;
    json_t *arguments, *reply;
    struct esi_target_error *error;
    _Atomic(bool) is_done;
};

static _Atomic(bool) trace_is_interrupted;

static void trace_interrupt(int number)
{
    (void)number;
    trace_is_interrupted = true;
}

static void *trace_ask(void *argument)
{
    struct trace_request *request = argument;
    request->reply = esi_target_ask(request->target, "trace", request->arguments, request->error);
    request->is_done = true;
    return NULL;
}

/* Returns how many events it has printed. Errors do not count here: the last reply has all events. */
static size_t trace_poll(struct esi_target *target, const struct trace_request *request, json_int_t id,
                         bool is_live)
{
    size_t printed = 0;
    /* A signal only ends the pause early. */
    for (bool has_begun = false; !request->is_done; (void)poll(NULL, 0, READ_INTERVAL_MS)) {
        struct esi_target_error ignored;
        json_t *arguments = json_pack("{sIsi}", "id", id, "interrupt", (int)trace_is_interrupted);
        if (is_live)
            json_object_set_new(arguments, "after", json_integer((json_int_t)printed));
        json_t *part = esi_target_ask(target, "trace_read", arguments, &ignored);
        if (!has_begun && json_is_true(json_object_get(part, "is_running"))) {
            fputs("tracing; Ctrl-C ends it early\n", stderr);
            has_begun = true;
        }
        if (esi_trace_write(stdout, part, ESI_CHART_TEXT))
            printed += json_array_size(json_object_get(part, "events"));
        else
            trace_is_interrupted = true;
        json_decref(part);
    }
    return printed;
}

/* Runs a trace until its bound or SIGINT. Takes `arguments`. `second` is another connection to the node. With
 * `is_live` the events are printed as they come. Returns the reply, or NULL. */
static json_t *trace_follow(struct esi_target *target, struct esi_target *second, json_t *arguments,
                            bool is_live, struct esi_target_error *error)
{
    struct trace_request request = {.target = target, .arguments = arguments, .error = error};
    struct timespec now;
    pthread_t thread;
    size_t printed = 0;
    char summary[160];
    clock_gettime(CLOCK_REALTIME, &now);
    const json_int_t id = now.tv_nsec + 1; /* need only differ from those of the few other traces */
    json_object_set_new(arguments, "id", json_integer(id));
    if (pthread_create(&thread, NULL, trace_ask, &request) == 0) {
        /* If this fails, SIGINT ends the command, as a second one does. */
        (void)sigaction(
            SIGINT,
            &(struct sigaction){.sa_handler = trace_interrupt, .sa_flags = (int)(SA_RESETHAND | SA_RESTART)},
            NULL);
        printed = trace_poll(second, &request, id, is_live);
        pthread_join(thread, NULL);
    } else {
        trace_ask(&request);
    }
    if (!request.reply)
        return NULL;
    if (is_live && !trace_write_from(stdout, request.reply, ESI_CHART_TEXT, printed)) {
        *error = (struct esi_target_error){.status = ESI_FAILED, .text = "cannot write the events"};
        json_decref(request.reply);
        return NULL;
    }
    trace_summarize(request.reply, summary, sizeof summary);
    fprintf(stderr, "%s\n", summary);
    return request.reply;
}

/* Returns the operands with commas between them; NULL if there are none. */
static json_t *trace_join(char **operands)
{
    json_t *list = *operands ? json_string(*operands++) : NULL;
    for (; *operands; operands++) {
        json_t *longer = json_sprintf("%s,%s", json_string_value(list), *operands);
        json_decref(list);
        list = longer;
    }
    return list;
}

int esi_run_trace(const struct esi_observe_options *options, struct esi_target *target)
{
    struct esi_target_error error;
    enum esi_chart_format format = ESI_CHART_TEXT;
    if (options->format)
        (void)esi_chart_format_parse(options->format, &format); /* options.c has checked it */
    json_t *arguments =
        json_pack("{s:I,s:i,s:s,s:o*}", "duration_ms", (json_int_t)options->duration_ms, "max",
                  options->limit, "events", options->events, "processes", trace_join(options->operands));
    struct esi_target *second = esi_target_open(&options->target, &error);
    if (!second) {
        json_decref(arguments);
        return esi_show_error(options, &error);
    }
    json_t *reply =
        trace_follow(target, second, arguments, format == ESI_CHART_TEXT && !options->is_json, &error);
    esi_target_close(second);
    if (!reply)
        return esi_show_error(options, &error);
    if (options->is_json)
        esi_show_json(reply);
    const bool is_written = format == ESI_CHART_TEXT || esi_trace_write(stdout, reply, format);
    json_decref(reply);
    return is_written ? ESI_DONE : ESI_FAILED;
}
