/* options.c - the options of the subcommands that look into a node, and their values. */
#include "cli/observe/options.h"

#include <stdlib.h>
#include <string.h>
#include "base/utf8.h"
#include "cli/observe/format.h"
#include "observe/doctor/kinds.h"

#define OF(name)  (1u << ESI_IS_##name)
#define AT(field) offsetof(struct esi_observe_options, field)
#define LEVELS    "debug, info, notice, warning, error, critical, alert, emergency"

enum { HOUR_MS = 3600000 };

/* ---- values ---- */

static void number_read(const struct esi_option *option, const char *text, void *field)
{
    char *end;
    const long value = strtol(text, &end, 10);
    if (*end || value < option->min || value > option->max)
        esi_syntax_refuse("%s needs a number from %d to %d, not '%s'", option->name, option->min, option->max,
                          text);
    *(int *)field = (int)value;
}

static void time_read(const struct esi_option *option, const char *text, void *field)
{
    static const struct {
        const char *name;
        double ms;
    } units[] = {{"", 1000}, {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", HOUR_MS}};
    char *end;
    const double number = strtod(text, &end);
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        const double ms = number * units[i].ms;
        if (strcmp(end, units[i].name) == 0 && ms >= option->min && ms <= option->max) {
            *(int64_t *)field = (int64_t)ms;
            return;
        }
    }
    esi_syntax_refuse("%s needs a time from %dms to %dm, such as 2s, not '%s'", option->name, option->min,
                      option->max / 60000, text);
}

static void text_read(const struct esi_option *option, const char *text, void *field)
{
    for (const char *word = text; option->choices; word++) {
        word += option->is_list ? strspn(word, " ") : 0;
        const int length = (int)strcspn(word, ",");
        if ((word[length] && !option->is_list) ||
            !strstr(esi_format(" %s,", option->choices).text, esi_format(" %.*s,", length, word).text))
            esi_syntax_refuse("%s needs %s of %s, not '%s'", option->name, option->is_list ? "some" : "one",
                              option->choices, text);
        word += length;
        if (!*word)
            break;
    }
    *(const char **)field = text;
}

static void text_check(const char *text)
{
    if (!esi_utf8_is_valid(text, strlen(text)))
        esi_syntax_refuse("'%s' is not valid UTF-8", text);
}

static void list_append(const struct esi_option *option, const char *text, void *field)
{
    char *list = field;
    const size_t length = strlen(list);
    text_check(text);
    if (length + strlen(",") + strlen(text) >= ESI_OPTION_LIST_BYTES)
        esi_syntax_refuse("the values of %s are too long", option->name);
    (void)snprintf(list + length, ESI_OPTION_LIST_BYTES - length, "%s%s", length ? "," : "", text);
}

/* ---- the command line ---- */

/* An option that means different things to different subcommands has several rows. The dependent options have
 * no meaning if NODE is a pid. */
static const struct esi_option options[] = {
    /* clang-format off */
    {"--for", "TIME", OF(doctor), time_read, AT(duration_ms), "how long it watches", "2s",
     .min = 500, .max = 600000},
    {"--skip", "KIND", OF(doctor), list_append, AT(skip),
     .help = "skips a rule, and may be repeated: " ESI_DOCTOR_KINDS},
    {"--all", NULL, OF(doctor), esi_read_flag, AT(is_all), .help = "examines the connected nodes too"},
    {"--by-function", NULL, OF(ps), esi_read_flag, AT(is_by_function),
     .help = "counts processes by their initial function"},
    {"--sort", "KEY", OF(ps), text_read, AT(sort), "the order (mailbox; with --by-function count)",
     .choices = "mailbox, memory, cpu, reductions, pid, count"},
    {"--sort", "KEY", OF(tables), text_read, AT(sort), "the order", "memory", .choices = "memory, size"},
    {"--limit", "N", OF(tables) | OF(sockets), number_read, AT(limit), "at most N rows", "100",
     .min = 1, .max = 10000},
    {"--for", "TIME", OF(loglevel), time_read, AT(duration_ms), "how long LEVEL lasts (10m)",
     .min = 1, .max = 24 * HOUR_MS},
    {"--sort", "KEY", OF(top), text_read, AT(sort), "the order", "mailbox",
     .choices = "mailbox, memory, cpu, reductions, pid"},
    {"--limit", "N", OF(ps), number_read, AT(limit), "at most N rows", "20", .min = 1, .max = 10000},
    {"--limit", "N", OF(top), number_read, AT(limit), "at most N processes (one screen; with --once 20)",
     .min = 1, .max = 10000},
    {"--limit", "N", OF(tree), number_read, AT(limit), "at most N lines for each supervisor", "100",
     .min = 1, .max = 5000},
    {"--limit", "N", OF(crashes), number_read, AT(limit), "at most N crashes (20)", .min = 1, .max = 256},
    {"--limit", "N", OF(log), number_read, AT(limit), "at most N past events", "100", .max = 1024},
    {"--interval", "TIME", OF(top), time_read, AT(interval_ms), "the pause between refreshes (2s)",
     .min = 100, .max = HOUR_MS},
    {"--once", NULL, OF(top), esi_read_flag, AT(is_once), .help = "prints one screen as plain text"},
    {"--messages", "N", OF(inspect), number_read, AT(messages), "at most N messages", "5", .max = 100},
    {"--follow", NULL, OF(log), esi_read_flag, AT(follows), .help = "prints new events until Ctrl-C"},
    {"-f", NULL, OF(log), esi_read_flag, AT(follows), .help = "the same as --follow"},
    {"--level", "LEVEL", OF(log), text_read, AT(level), "the lowest level", "debug", .choices = LEVELS},
    {"--for", "TIME", OF(profile), time_read, AT(duration_ms), "how long it samples", "5s",
     .min = 1, .max = 600000},
    {"--hz", "N", OF(profile), number_read, AT(hz), "samples per second of processor time", "99",
     .min = 1, .max = 1000},
    {"--for", "TIME", OF(trace), time_read, AT(duration_ms), "how long it records", "5s",
     .min = 1, .max = 600000},
    {"--max", "N", OF(trace), number_read, AT(limit), "at most N events", "1000", .min = 1, .max = 20000},
    {"--events", "LIST", OF(trace), text_read, AT(events), "the kinds, with commas", "all",
     .choices = "messages, spawns, links, exits, all", .is_list = true},
    {"--format", "FORMAT", OF(trace), text_read, AT(format), "the output",
     .choices = "text, svg, mermaid, perfetto"},
    {"--wait", NULL, OF(services), esi_read_flag, AT(waits),
     .help = "waits until all services run, and the node votes in each"},
    {"--timeout", "TIME", OF(services), time_read, AT(target.timeout_ms),
     "how long it waits (10s; with --wait 60s)", .min = 1, .max = HOUR_MS},
    {"--drop", "RECEIVER", OF(entities), text_read, AT(receiver),
     .help = "drops the oldest unsent message for {Service, Key}; `alarm` clears the alarm"},
    {"--pending", NULL, OF(entities), esi_read_flag, AT(is_pending),
     .help = "lists the entities that have an alarm or unsent messages"},
    {"--resume", "SERVICE", OF(entities), text_read, AT(peer),
     .help = "resumes delivery although that service's store is from a different time"},
    {"--undo", NULL, OF(drain), esi_read_flag, AT(undoes), .help = "lets the node hold services again"},
    {"--timeout", "TIME", OF(drain), time_read, AT(target.timeout_ms),
     "how long it waits for the moves (60s)", .min = 1, .max = HOUR_MS},
    {"--http-port", "N", OF(observe), number_read, AT(http_port), "the dashboard's port (a free one)",
     .max = 65535},
    {"--actions", NULL, OF(observe), esi_read_flag, AT(has_actions), .help = "lets the page kill a process"},
    {"--token-file", "FILE", OF(observe), text_read, AT(token_file), .help = "a fixed token (a random one)"},
    {"--pid-file", "FILE", OF(observe), text_read, AT(pid_file),
     .help = "instead of NODE: follows the pid in FILE"},

    {"--json", NULL, ESI_ALL, esi_read_flag, AT(is_json),
     .help = "prints JSON, with the version of its schema"},
    {"--timeout", "TIME", ~(OF(services) | OF(drain)), time_read, AT(target.timeout_ms),
     "how long it waits for a reply", "10s", .min = 1, .max = HOUR_MS},
    {"--name", "NAME", ESI_ALL, text_read, AT(target.name), "this command's name as a node",
     .is_dependent = true, .heading = "NODE is the pid of an OS process, or a node's name. With a name:"},
    {"--cookie-file", "FILE", ESI_ALL, text_read, AT(target.cookie_file),
     "the cluster's cookie (~/.erlang.cookie)", .is_dependent = true},
    {"--certs", "FOLDER", ESI_ALL, text_read, AT(target.certs), "uses TLS, with the files from engset certs",
     .is_dependent = true},
    {"--insecure-cleartext", NULL, ESI_ALL, esi_read_flag, AT(target.insecure_cleartext),
     "connects to another host without encryption", .is_dependent = true},
    {"--insecure-cookie", NULL, ESI_ALL, esi_read_flag, AT(target.insecure_cookie),
     "with --insecure-cleartext, accepts a cookie that is easy to guess", .is_dependent = true},
    {"--listen", "ADDRESS", ESI_ALL, text_read, AT(target.listen_address),
     "where this command listens as a node", .is_dependent = true},
    {"--port", "N", ESI_ALL, number_read, AT(target.port), "where NODE listens, if it has no port mapper",
     .min = 1, .max = 65535, .is_dependent = true},
    {0},
};

#define SYNTAX(name, summary, operands, example, help) \
    {#name, operands, options, ESI_IS_##name, "Example: engset " #name " " example "\n" \
     "Usage:   engset " #name " " operands " [OPTION]...\n\n" help, .refuses_empty = true},
/* clang-format on */
static const struct esi_syntax subcommands[] = {ESI_OBSERVE_SUBCOMMANDS(SYNTAX)};

static void combinations_check(const struct esi_observe_options *given)
{
    if (given->sort && strcmp(given->sort, given->is_by_function ? "pid" : "count") == 0)
        esi_syntax_refuse("--sort %s %s --by-function", given->sort,
                          given->is_by_function ? "excludes" : "needs");
    if (given->receiver && !given->operands[1])
        esi_syntax_refuse("--drop needs KEY, the entity that has posted the message");
    if ((given->is_pending || given->peer) && given->operands[1])
        esi_syntax_refuse("%s excludes KEY", given->peer ? "--resume" : "--pending");
    if (given->is_pending && given->peer)
        esi_syntax_refuse("--resume excludes --pending");
    if (given->peer)
        text_check(given->peer);
    if (given->receiver)
        text_check(given->receiver);
    if (given->subcommand != ESI_IS_loglevel)
        return;
    const char *level = given->operands[0];
    if (level)
        text_read(&(struct esi_option){.name = "LEVEL", .choices = LEVELS ", reset"}, level, (void *)&level);
    if (given->duration_ms && (!level || strcmp(level, "reset") == 0))
        esi_syntax_refuse("--for needs a level, such as debug");
}

static bool node_is_pid(const char *node)
{
    return !node[strspn(node, "0123456789")];
}

void esi_observe_options_read(int argc, char **argv, struct esi_observe_options *out)
{
    const struct esi_syntax *syntax =
        esi_syntax_find(subcommands, ESI_OBSERVE_SUBCOMMAND_COUNT, argc > 1 ? argv[1] : "");
    *out = (struct esi_observe_options){.subcommand = (enum esi_observe_subcommand)syntax->number};
    const struct esi_arguments given = esi_syntax_read(syntax, argc - 1, argv + 1, out);
    const struct esi_option *for_name = given.dependent;
    char **operands = given.operands;
    const int count = given.count;
    out->operands = operands + (count > 0);
    if (out->format && out->is_json)
        esi_syntax_refuse("use --format or --json, not both");
    out->peers = out->target;
    out->peers.port = 0;
    if ((out->is_all || out->subcommand == ESI_IS_observe) && !out->target.port &&
        (count == 0 || node_is_pid(operands[0]))) {
        out->target = (struct esi_target_options){.timeout_ms = out->target.timeout_ms};
        for_name = NULL; /* those options are for the peers */
    }
    if (out->pid_file && (count > 0 || for_name))
        esi_syntax_refuse("use --pid-file or %s, not both", count > 0 ? "NODE" : for_name->name);
    if (count == 0)
        return;
    esi_syntax_check_count(&given);
    for (int i = 0; i < count; i++)
        text_check(operands[i]);
    combinations_check(out);
    const char *node = out->target.node = operands[0];
    if (for_name && node_is_pid(node))
        esi_syntax_refuse("%s applies to a node's name, and %s is a pid", for_name->name, node);
}
