/* entities.c - `engset entities`: prints the rows or the pending work of a service, or one entity. It also drops a
 * message, and resumes delivery. */
#include "cli/observe/run.h"
#include "cli/observe/table.h"

static void row_print(const json_t *row)
{
    const char *error = esi_field_text(row, "error", NULL);
    esi_print_text(stdout, esi_field_text(row, "key", ""), ESI_ANY_WIDTH);
    fputs(error ? "\terror: " : "\t", stdout);
    esi_print_text(stdout, error ? error : esi_field_text(row, "state", "(private)"), ESI_ANY_WIDTH);
    putchar('\n');
}

/* Returns the number of rows that cannot be read. */
static long long page_show(const struct esi_observe_options *options, json_t *reply)
{
    const json_t *rows = json_object_get(reply, "entities");
    long long error_count = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        error_count += esi_field_text(row, "error", NULL) != NULL;
        if (!options->is_json)
            row_print(row);
    }
    if (options->is_json)
        esi_show_json(reply);
    return error_count;
}

static void restriction_note(const json_t *reply)
{
    const char *restriction = esi_field_text(reply, "restriction", NULL);
    if (restriction)
        esi_print_note("Only a watcher that may act sees states, alarms and messages: %s.", restriction);
}

static int errors_report(long long count)
{
    if (count == 0)
        return ESI_DONE;
    esi_print_note("error: %s cannot be read.", esi_format_noun(count, "row").text);
    return ESI_FAILED;
}

static json_t *arguments_new(const struct esi_observe_options *options, const char *after)
{
    return json_pack("{s:s,s:s*,s:s*,s:s*,s:s*,s:I}", "service", options->operands[0], "key",
                     options->operands[1], "peer", options->peer, "receiver", options->receiver, "after",
                     after, "timeout_ms", (json_int_t)options->target.timeout_ms);
}

static int entities_list(const struct esi_observe_options *options, struct esi_target *target)
{
    struct esi_target_error error;
    long long error_count = 0;
    json_t *arguments = arguments_new(options, NULL);
    for (bool is_first = true; arguments; is_first = false) {
        json_t *reply = esi_target_ask(target, "entities", arguments, &error);
        if (!reply)
            return esi_show_error(options, &error);
        const char *next = esi_field_text(reply, "next", NULL);
        error_count += page_show(options, reply);
        if (is_first && !options->is_json && !next)
            esi_print_note("The service has no rows.");
        else if (is_first && !options->is_json)
            restriction_note(reply);
        arguments = next && !ferror(stdout) ? arguments_new(options, next) : NULL; /* main() reports that */
        json_decref(reply);
    }
    return errors_report(error_count);
}

static void work_print(const json_t *row)
{
    const long long alarm_ms = esi_field_int(row, "alarm_ms"), posted_ms = esi_field_int(row, "posted_ms");
    const long long attempts = esi_field_int(row, "alarm_attempts");
    const char *receiver = esi_field_text(row, "receiver", NULL);
    if (esi_field_text(row, "error", NULL)) {
        row_print(row);
        return;
    }
    esi_print_text(stdout, esi_field_text(row, "key", ""), ESI_ANY_WIDTH);
    printf("\talarm: %s", alarm_ms ? esi_format_time(alarm_ms).text : "none");
    if (attempts > 0)
        printf(", after %s", esi_format_noun(attempts, "attempt").text);
    printf("\tunsent messages: %lld", esi_field_int(row, "message_count"));
    if (posted_ms)
        printf(", since %s", esi_format_time(posted_ms).text);
    if (receiver) {
        fputs("\twaits for: ", stdout);
        esi_print_text(stdout, receiver, ESI_ANY_WIDTH);
    }
    putchar('\n');
}

static int work_list(const struct esi_observe_options *options, struct esi_target *target)
{
    struct esi_target_error error;
    long long count = 0, error_count = 0;
    for (json_t *arguments = arguments_new(options, NULL); arguments;) {
        json_t *reply = esi_target_ask(target, "entity_work", arguments, &error);
        if (!reply)
            return esi_show_error(options, &error);
        const json_t *rows = json_object_get(reply, "work");
        const char *next = esi_field_text(reply, "next", NULL);
        for (size_t i = 0; i < json_array_size(rows); i++, count++) {
            error_count += esi_field_text(json_array_get(rows, i), "error", NULL) != NULL;
            if (!options->is_json)
                work_print(json_array_get(rows, i));
        }
        if (options->is_json && (json_array_size(rows) > 0 || !next))
            esi_show_json(reply);
        arguments = next && !ferror(stdout) ? arguments_new(options, next) : NULL;
        json_decref(reply);
    }
    if (count == 0 && !options->is_json)
        esi_print_note("The service has no alarms and no unsent messages.");
    return errors_report(error_count);
}

static void pending_print(const json_t *pending)
{
    const json_t *messages = json_object_get(pending, "messages");
    const long long alarm_ms = esi_field_int(pending, "alarm_ms");
    const long long attempts = esi_field_int(pending, "alarm_attempts");
    const long long count = esi_field_int(pending, "message_count");
    printf("alarm: %s", alarm_ms ? esi_format_time(alarm_ms).text : "none");
    if (attempts > 0)
        printf(", after %s", esi_format_noun(attempts, "attempt").text);
    printf("\nreceipts: %lld\nunsent messages: %lld\n", esi_field_int(pending, "receipts"), count);
    if (json_array_size(messages) == 0)
        return;
    json_t *rows = json_pack("[[s,s,s]]", "RECEIVER", "ATTEMPTS", "MESSAGE");
    for (size_t i = 0; i < json_array_size(messages); i++) {
        const json_t *message = json_array_get(messages, i);
        json_array_append_new(rows, json_pack("[s,s,s]", esi_field_text(message, "receiver", ""),
                                              esi_format_count(esi_field_int(message, "attempts")).text,
                                              esi_field_text(message, "message", "(private)")));
    }
    esi_table_print(stdout, "lrc", rows);
    if ((long long)json_array_size(messages) < count)
        esi_print_note("Only the first %zu messages are shown.", json_array_size(messages));
}

static int entity_show(const struct esi_observe_options *options, struct esi_target *target)
{
    struct esi_target_error error;
    json_t *reply = esi_target_ask(target, "entities", arguments_new(options, NULL), &error);
    if (!reply)
        return esi_show_error(options, &error);
    const json_t *pending = json_object_get(reply, "pending");
    const char *pending_error = esi_field_text(reply, "pending_error", NULL);
    const long long error_count = page_show(options, reply);
    if (!options->is_json) {
        if (json_array_size(json_object_get(reply, "entities")) == 0)
            esi_print_note("The key has no row.");
        if (json_is_object(pending))
            pending_print(pending);
        if (pending_error)
            esi_print_note("Its alarm and messages are unknown: %s", pending_error);
        restriction_note(reply);
    }
    json_decref(reply);
    return errors_report(error_count);
}

/* Actions are silent. */
static void action_print(FILE *out, const json_t *reply)
{
    (void)out, (void)reply;
}

int esi_run_entities(const struct esi_observe_options *options, struct esi_target *target)
{
    if (options->receiver)
        return esi_show_query(options, target, "entity_drop", arguments_new(options, NULL), action_print);
    if (options->peer)
        return esi_show_query(options, target, "entity_resume", arguments_new(options, NULL), action_print);
    if (options->is_pending)
        return work_list(options, target);
    return options->operands[1] ? entity_show(options, target) : entities_list(options, target);
}
