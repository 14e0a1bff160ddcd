/* services.c - `engset services` and `engset drain`: show the services of a node, and wait for their moves. */
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "cli/observe/run.h"
#include "cli/observe/table.h"

enum { WAIT_MS = 60000, ANSWER_MS = 10000, POLL_US = 100000 };

/* ---- printing ---- */

static bool service_has_entities(const json_t *service)
{
    return strcmp(esi_field_text(service, "kind", ""), "entities") == 0;
}

static struct esi_phrase service_format_holders(const json_t *service)
{
    const json_t *nodes = json_object_get(service, "nodes"), *node;
    struct esi_phrase all = {""};
    size_t i;
    json_array_foreach(nodes, i, node) {
        const long long shards = esi_field_int(node, "shards");
        if (shards > 0)
            all = esi_format("%s%s%s", all.text, all.text[0] ? ", " : "", esi_field_text(node, "name", ""));
        if (shards > 0 && service_has_entities(service))
            all = esi_format("%s (%lld)", all.text, shards);
    }
    return all.text[0] ? all : esi_format("%s", esi_field_int(service, "held") ? "this node alone" : "-");
}

static json_t *service_row(const json_t *service)
{
    const size_t nodes = json_array_size(json_object_get(service, "nodes"));
    const struct esi_phrase none = {"-"};
    const struct esi_phrase votes =
        nodes ? esi_format("%lld/%zu", esi_field_int(service, "votes"), nodes) : none;
    const struct esi_phrase entities =
        service_has_entities(service) ? esi_format_count(esi_field_int(service, "entities")) : none;
    return json_pack("[sssssss]", esi_field_text(service, "name", ""), esi_field_text(service, "state", ""),
                     votes.text, esi_format_count(esi_field_int(service, "moves")).text,
                     esi_format_count(esi_field_int(service, "failed_moves")).text, entities.text,
                     service_format_holders(service).text);
}

static void service_print_note(FILE *out, const json_t *service, const char *text)
{
    esi_print_wrapped(out, 0, 2, esi_format("%s: %s", esi_field_text(service, "name", ""), text).text);
}

/* HOLDERS has the members with shards. */
static void service_print_members(FILE *out, const json_t *service)
{
    const json_t *node;
    size_t i;
    service_print_note(
        out, service,
        esi_format("elastic, with %lld members%s", esi_field_int(service, "members"),
                   esi_field_is_true(service, "is_client") ? "; this node is only a client" : "")
            .text);
    json_array_foreach(json_object_get(service, "nodes"), i, node) {
        const char *state = esi_field_text(node, "state", "");
        if (strcmp(state, "active") != 0 || esi_field_int(node, "shards") == 0)
            service_print_note(out, service,
                               esi_format("%s is %s", esi_field_text(node, "name", ""), state).text);
    }
    json_array_foreach(json_object_get(service, "evicted"), i, node)
        service_print_note(out, service,
                           esi_format("%s was evicted %s ago", esi_field_text(node, "name", ""),
                                      esi_format_duration(esi_field_int(node, "age_ms")).text)
                               .text);
}

static void service_print_votes(FILE *out, const json_t *service)
{
    const json_t *node;
    size_t i;
    if (esi_field_is_true(service, "is_client")) {
        service_print_note(out, service, "this node is only a client: its name is not in `nodes`");
        return;
    }
    json_array_foreach(json_object_get(service, "nodes"), i, node)
        if (!esi_field_is_true(node, "is_voter"))
            service_print_note(out, service,
                               esi_format("no vote comes from %s", esi_field_text(node, "name", "")).text);
}

static void service_print_notes(FILE *out, const json_t *service)
{
    const char *problem = esi_field_text(service, "problem", NULL);
    if (esi_field_is_true(service, "is_drained"))
        service_print_note(out, service, "this node is drained");
    if (esi_field_is_true(service, "is_elastic"))
        service_print_members(out, service);
    else
        service_print_votes(out, service);
    if (problem)
        service_print_note(out, service, problem);
}

static void services_print(FILE *out, const json_t *reply)
{
    const json_t *services = json_object_get(reply, "services"), *service;
    size_t i;
    if (json_array_size(services) == 0) {
        fputs("The node has no services.\n", out);
        return;
    }
    json_t *rows =
        json_pack("[[sssssss]]", "SERVICE", "STATE", "VOTES", "MOVES", "FAILED", "ENTITIES", "HOLDERS");
    json_array_foreach(services, i, service)
        json_array_append_new(rows, service_row(service));
    esi_table_print(out, "clrrrrl", rows);
    json_array_foreach(services, i, service)
        service_print_notes(out, service);
}

/* ---- waiting ---- */

struct wait {
    const struct esi_observe_options *options;
    /* Returns what a service still lacks, or NULL. */
    const char *(*check)(const json_t *service);
    const json_t *refusals;    /* by name: the services that are not waited for */
    struct esi_target *target; /* NULL: the node was not reached yet */
    struct esi_target_options target_options;
    struct esi_target_error error; /* why the wait goes on */
};

static const char *service_check_served(const json_t *service)
{
    if (!json_object_get(service, "kind"))
        return "has no status";
    if (esi_field_int(service, "unheld") > 0)
        return service_has_entities(service) ? "has shards with no holder" : "has no holder";
    return esi_field_is_true(service, "is_served") ? NULL : "has not started on its holder";
}

static const char *service_check_ready(const json_t *service)
{
    const bool must_vote = esi_field_int(service, "majority") > 0 && !esi_field_is_true(service, "is_client");
    if (must_vote && !esi_field_is_true(service, "is_voter"))
        return "has no vote of this node";
    if (json_is_false(json_object_get(service, "is_ready")))
        return "is not ready on this node";
    if (esi_field_is_true(service, "is_store_failing"))
        return "cannot use its store";
    return service_check_served(service);
}

static const char *service_check_drained(const json_t *service)
{
    if (esi_field_is_true(service, "is_client"))
        return NULL;
    if (json_is_false(json_object_get(service, "is_drained")))
        return "is no longer drained here";
    if (esi_field_int(service, "held") > 0 || esi_field_int(service, "entities") > 0)
        return "still runs on this node";
    return service_check_served(service);
}

static void error_set(struct esi_target_error *error, struct esi_phrase phrase)
{
    size_t length = strnlen(phrase.text, sizeof error->text - 1);
    while (length > 0 && (phrase.text[length] & 0xc0) == 0x80) /* within a character of UTF-8 */
        length--;
    memcpy(error->text, phrase.text, length);
    error->text[length] = '\0';
    error->status = ESI_FAILED;
}

static bool wait_is_over(struct wait *wait, const json_t *services)
{
    const json_t *service;
    size_t i;
    wait->error.is_lost = false;
    if (wait->options->waits && json_array_size(services) == 0) {
        error_set(&wait->error, esi_format("the node has started no service"));
        return false;
    }
    json_array_foreach(services, i, service) {
        const char *name = esi_field_text(service, "name", ""),
                   *problem = esi_field_text(service, "problem", "");
        const char *lack = wait->check(service);
        if (lack && !json_object_get(wait->refusals, name)) {
            error_set(&wait->error,
                      esi_format("the service %s %s%s%s", name, lack, *problem ? ": " : "", problem));
            return false;
        }
    }
    return true;
}

static int64_t clock_now_ms(void)
{
    struct timespec now = {0};
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Returns the reply that has ended the wait. NULL: see `wait->error`. */
static json_t *wait_run(struct wait *wait)
{
    const int64_t limit_ms = wait->options->target.timeout_ms ? wait->options->target.timeout_ms : WAIT_MS;
    wait->target_options = wait->options->target;
    wait->target_options.timeout_ms = limit_ms < ANSWER_MS ? limit_ms : ANSWER_MS;
    const int64_t deadline_ms = clock_now_ms() + limit_ms;
    do {
        if (!wait->target)
            wait->target = esi_target_open(&wait->target_options, &wait->error);
        json_t *reply = wait->target ? esi_target_ask(wait->target, "services", NULL, &wait->error) : NULL;
        const bool may_start_later =
            wait->options->waits && wait->error.is_lost && wait->error.status != ESI_MISUSED;
        if (reply ? wait_is_over(wait, json_object_get(reply, "services")) : !may_start_later)
            return reply;
        json_decref(reply);
        usleep(POLL_US);
    } while (clock_now_ms() < deadline_ms);
    error_set(&wait->error,
              esi_format("after %s: %s%s", esi_format_duration(limit_ms).text, wait->error.text,
                         wait->options->waits ? "" : ". The drain goes on until engset drain --undo"));
    return NULL;
}

/* Takes `reply`, which is NULL after an error. */
static int wait_show(const struct wait *wait, json_t *reply)
{
    if (!reply)
        return esi_show_error(wait->options, &wait->error);
    if (wait->options->is_json)
        esi_show_json(reply);
    else
        services_print(stdout, reply);
    json_decref(reply);
    return ESI_DONE;
}

/* ---- the subcommands ---- */

/* With --wait `target` is NULL, since the node may start later. */
int esi_run_services(const struct esi_observe_options *options, struct esi_target *target)
{
    if (!options->waits)
        return esi_show_query(options, target, "services", NULL, services_print);
    struct wait wait = {.options = options, .check = service_check_ready};
    const int status = wait_show(&wait, wait_run(&wait));
    esi_target_close(wait.target);
    return status;
}

int esi_run_drain(const struct esi_observe_options *options, struct esi_target *target)
{
    struct wait wait = {.options = options, .check = service_check_drained, .target = target};
    json_t *begun =
        esi_target_ask(target, "drain", json_pack("{s:b}", "is_drained", !options->undoes), &wait.error);
    if (!begun)
        return esi_show_error(options, &wait.error);
    json_t *refusals = json_object_get(begun, "refusals"), *reason;
    wait.refusals = refusals;
    json_t *reply = options->undoes ? esi_target_ask(target, "services", NULL, &wait.error) : wait_run(&wait);
    if (reply)
        json_object_update(reply, begun);
    int status = wait_show(&wait, reply);
    const char *name;
    json_object_foreach(refusals, name, reason) {
        esi_print_note("error: the service %s stays as it was: %s", name, esi_field_text(refusals, name, ""));
        status = ESI_FAILED;
    }
    json_decref(begun);
    return status;
}
