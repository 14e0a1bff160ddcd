/* options.c - the options of the subcommands that are a node, and their values. */
#include "cli/node/options.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cli/syntax.h"
#include "cli/verb.h"
#include "upgrade/command/request.h"

#define NUMBER(name, ...) IS_##name,
enum { ESI_SUBCOMMANDS(ESI_NO_ROW, NUMBER) SUBCOMMANDS };
#define OF(name)  (1u << IS_##name)
#define CHANGES   (OF(upgrade) | OF(rollback))
#define UPGRADE   OF(upgrade)
#define AT(field) offsetof(struct esi_command_line, field)

/* ---- values ---- */

static int64_t scaled(const struct esi_option *option, const char *text, double scale)
{
    char *end;
    const double value = strtod(text, &end) * scale;
    if (*end || !(value >= 1 && value < 1e15) || (scale == 1 && value != (double)(int64_t)value))
        esi_syntax_refuse("%s needs a number above 0, not '%s'", option->name, text);
    return (int64_t)value;
}

static void count_read(const struct esi_option *option, const char *text, void *field)
{
    *(int64_t *)field = scaled(option, text, 1);
}

static void int_read(const struct esi_option *option, const char *text, void *field)
{
    const int64_t value = scaled(option, text, 1);
    *(int *)field = value < INT_MAX ? (int)value : INT_MAX;
}

static void seconds_read(const struct esi_option *option, const char *text, void *field)
{
    const bool is_never = strstr(option->value, "never") && strcmp(text, "never") == 0;
    *(int64_t *)field = is_never ? ES_INFINITY : scaled(option, text, 1000);
}

static void percent_read(const struct esi_option *option, const char *text, void *field)
{
    char *end;
    const double value = strtod(text, &end);
    if (*end || !(value >= 0.0001 && value <= 99.999))
        esi_syntax_refuse("%s needs a number from 0.0001 to 99.999, not '%s'", option->name, text);
    *(float *)field = (float)value;
}

static void steps_read(const struct esi_option *option, const char *text, void *command_line)
{
    struct esi_command_line *w = command_line;
    char *end = NULL;
    memset(w->steps, 0, sizeof w->steps); /* the option may come twice */
    for (int i = 0; !end || *end; i++, text = end + 1) {
        const long share = strtol(text, &end, 10);
        if (i == ESI_LIST_MAX || share < 1 || share > 100 || (*end && *end != ',') ||
            (i > 0 && share <= w->steps[i - 1]))
            esi_syntax_refuse("%s needs increasing numbers from 1 to 100, as in 10,50,100", option->name);
        w->steps[i] = (int)share;
    }
    w->command.proxy.steps = w->steps;
}

/* The text lasts as long as the program. */
static const char *whole_name(const char *name, char *out)
{
    if (snprintf(out, ESI_NODE_TEXT, "%s%s", name, strchr(name, '@') ? "" : "@127.0.0.1") >= ESI_NODE_TEXT)
        esi_syntax_refuse("the name '%.40s...' is too long", name);
    return out;
}

static void name_read(const struct esi_option *option, const char *text, void *field)
{
    (void)option;
    whole_name(text, field);
}

static void peer_read(const struct esi_option *option, const char *name, void *command_line)
{
    (void)option;
    struct esi_command_line *w = command_line;
    static char names[ESI_LIST_MAX][ESI_NODE_TEXT];
    int count = 0;
    while (w->peers[count])
        count++;
    if (count == ESI_LIST_MAX)
        esi_syntax_refuse("there are more than %d peers: use --peers-dns", ESI_LIST_MAX);
    if (strpbrk(name, ", "))
        esi_syntax_refuse("--peer takes one name: repeat it for each node");
    w->peers[count] = whole_name(name, names[count]);
    w->discovery.nodes = w->peers;
}

static void operator_read(const struct esi_option *option, const char *name, void *command_line)
{
    (void)option;
    struct esi_command_line *w = command_line;
    static char names[ESI_LIST_MAX][ESI_NODE_TEXT];
    int count = 0;
    while (w->operators[count])
        count++;
    if (count == ESI_LIST_MAX)
        esi_syntax_refuse("there are more than %d operators", ESI_LIST_MAX);
    w->operators[count] = whole_name(name, names[count]);
    w->release.operators = w->operators;
}

/* The node gets the names with spaces between them. */
static void loss_read(const struct esi_option *option, const char *name, void *field)
{
    static char names[ESI_LIST_MAX * ESI_NODE_TEXT];
    char *end = names + strlen(names);
    if (!*name)
        esi_syntax_refuse("%s needs the name of a loss, as the rejection prints it", option->name);
    if (strlen(name) + sizeof " " > (size_t)(names + sizeof names - end))
        esi_syntax_refuse("the names of the accepted losses exceed %zu bytes", sizeof names);
    for (; *name; name++)
        *end++ = *name == ' ' ? '_' : *name;
    *end = ' ';
    *(const char **)field = names;
}

static void canary_read(const struct esi_option *option, const char *text, void *service)
{
    (void)option, (void)text;
    if (!*(const char **)service) /* --proxy is more specific */
        *(const char **)service = ESI_ONLY_LISTENER;
}

/* ---- the command line ---- */

/* The dependent options need a canary. The application reads the options of settings. */
static const struct esi_option options[] = {
    {"--name", "NAME", ESI_ALL, name_read, AT(name),
     .help = "the name of this node (run: FOLDER's name; otherwise engset_command_N)"},
    {"--cookie-file", "FILE", ESI_ALL, esi_read_text, AT(join.cookie_file),
     .help = "the cluster's cookie (~/.erlang.cookie)", .is_common = true},
    {"--certs", "FOLDER", ESI_ALL, esi_read_text, AT(certs),
     .help = "uses TLS, with the files from engset certs for NAME, or else for NODE"},
    {"--insecure-cleartext", NULL, ESI_ALL, esi_read_flag, AT(join.insecure_cleartext),
     .help = "lets other hosts connect without encryption"},
    {"--insecure-cookie", NULL, ESI_ALL, esi_read_flag, AT(join.insecure_cookie),
     .help = "with --insecure-cleartext, accepts a cookie that is easy to guess"},
    {"--listen", "ADDRESS", ESI_ALL, esi_read_text, AT(join.listen_address),
     .help = "where this node listens (at the addresses of its host's name)"},
    {"--port", "N", ~OF(run), int_read, AT(join.peer_port),
     .help = "where NODE listens, if it has no port mapper"},
    {"--peer", "NODE", OF(run), peer_read, .help = "a node to stay connected to; may be repeated"},
    {"--peers-dns", "NAME@HOST", OF(run), esi_read_text, AT(discovery.dns),
     .help = "stays connected to NAME@ADDRESS, for each address of HOST"},
    {"--no-cluster", NULL, OF(run), esi_read_flag, AT(has_no_cluster),
     .help = "needs no cookie and opens no port; accepts no command such as upgrade"},
    {"--keep-pid", NULL, OF(run), esi_read_flag, AT(keeps_pid),
     .help = "this OS process outlives upgrade --restart: the default for PID 1 and its children"},
    {"--notify", NULL, OF(run), esi_read_flag, AT(release.notifies_systemd),
     .help = "tells systemd when the application has started (Type=notify)"},
    {"--version", "VERSION", OF(run), esi_read_text, AT(release.version),
     .help = "the version for the first start, or if the known good one cannot be loaded"},
    {"--operator", "NODE", OF(run), operator_read,
     .help = "a node that may send commands; may be repeated (nodes with this host in their name)"},
    {"--trial-seconds", "N|never", OF(run), seconds_read, AT(release.trial_ms),
     .help = "the minimum time until a version is known good (600)"},
    {"--trial-reductions", "N", OF(run), count_read, AT(release.trial_reductions),
     .help = "the minimum work until then, in reductions (10000)"},
    {"--insecure-files", NULL, OF(run), esi_read_flag, AT(release.insecure_files),
     .help = "loads files of other users, and files that everyone may write"},
    {"--auto-purge", NULL, OF(run), esi_read_flag, AT(release.auto_purge),
     .help = "unloads old versions; no thread or library may still refer to them"},
    {"--hibernate-seconds", "N", OF(run), seconds_read, AT(node_options.hibernate_after_ms),
     .help = "a process that waits this long releases its stack memory (never)"},
    {"--set", "APP.KEY=TERM", OF(run), NULL, AT(settings),
     .help = "an application setting; a string needs no quotes"},
    {"--set-env", "APP.KEY=VAR", OF(run), NULL, AT(settings),
     .help = "a setting from an environment variable"},
    {"--set-secret", "APP.KEY=FILE", OF(run), NULL, AT(settings),
     .help = "a setting read from a file; it is never shown"},
    {"--config", "FILE", OF(run), NULL, AT(settings),
     .help = "a file with settings: a map, or Erlang's sys.config"},
    {"--all", NULL, CHANGES | OF(promote) | OF(reload) | OF(status), esi_read_flag, AT(is_for_all),
     .help = "on all nodes of the cluster that run the application of NODE", .is_common = true},
    {"--dry-run", NULL, CHANGES, esi_read_flag, AT(command.dry_run),
     .help = "prints the plan, converts copies of the states, and changes nothing", .is_common = true},
    {"--dry-run", NULL, OF(reload), esi_read_flag, AT(command.dry_run),
     .help = "checks the values, prints the keys that differ, and changes nothing"},
    {"--restart-children", NULL, CHANGES, esi_read_flag, AT(command.restart_children),
     .help = "restarts the children whose changes cannot be applied in place", .is_common = true},
    {"--accept-loss", "NAMES", UPGRADE, loss_read, AT(command.accepted_losses),
     .help = "accepts losses, as the rejection names them, with commas; may be repeated", .is_common = true},
    {"--verbose", NULL, CHANGES, esi_read_flag, AT(is_verbose),
     .help = "also prints the unchanged states and routine notes of the plan"},
    {"--json", NULL, CHANGES | OF(reload), esi_read_flag, AT(command.json),
     .help = "prints the plan and the result as JSON"},
    {"--json", NULL, OF(status), esi_read_flag, AT(command.json), .help = "prints the status as JSON"},
    {"--extra", "TERM", CHANGES, esi_read_text, AT(command.extra),
     .help = "the argument for the conversions ([])"},
    {"--timeout", "SECONDS", CHANGES, seconds_read, AT(command.timeout_ms),
     .help = "how long it waits for processes (5), or for old work (600)"},
    {"--timeout", "SECONDS", OF(reload), seconds_read, AT(command.timeout_ms),
     .help = "how long it waits for the files, and for each busy process (5)"},
    {"--skip-busy", NULL, CHANGES, esi_read_flag, AT(command.skip_busy),
     .help = "skips processes that are still busy at the timeout; they change over later"},
    {"--unchecked", NULL, CHANGES, esi_read_flag, AT(command.unchecked),
     .help = "keeps states as they are, even if their layout has changed"},
    {"--unchecked", NULL, OF(promote), esi_read_flag, AT(command.unchecked),
     .help = "even if another node of upgrade --all does not run the version"},
    {"--again", NULL, UPGRADE, esi_read_flag, AT(command.again), .help = "retries a refused version",
     .is_common = true},
    {"--restart", NULL, UPGRADE, esi_read_flag, AT(command.restart),
     .help = "starts a new OS process; the old one drains", .is_common = true},
    {"--reload-config", NULL, UPGRADE, esi_read_flag, AT(command.reload_config),
     .help = "reads the node's configuration file and secret files again", .is_common = true},
    {"--canary", NULL, UPGRADE, canary_read, AT(command.proxy.service),
     .help = "first tries the version on a share of the clients of the only listener", .is_common = true},
    {"--proxy", "SERVICE", UPGRADE, esi_read_text, AT(command.proxy.service),
     .help = "as --canary, for this listener or server"},
    {"--steps", "N,N,...", UPGRADE, steps_read, .help = "the proxy's shares in percent (10,50,100)",
     .is_dependent = true},
    {"--step-seconds", "N", UPGRADE, seconds_read, AT(command.proxy.step_ms),
     .help = "the minimum time of a step (10)", .is_dependent = true},
    {"--step-calls", "N", UPGRADE, count_read, AT(command.proxy.step_calls),
     .help = "the minimum number of calls to the new version in a step (20)", .is_dependent = true},
    {"--max-error-percent", "N", UPGRADE, percent_read, AT(command.proxy.max_error_percent),
     .help = "continues the canary until its calls rule out this error rate", .is_dependent = true},
    {"--key", "N", UPGRADE, int_read, AT(command.proxy.key),
     .help = "identifies a session by element N of a request (by its caller)", .is_dependent = true},
    {"--random", NULL, UPGRADE, esi_read_flag, AT(command.proxy.at_random),
     .help = "assigns sessions to versions at random (by their key)", .is_dependent = true},
    {"--idle-seconds", "N", UPGRADE, seconds_read, AT(command.proxy.idle_ms),
     .help = "a session ends when it is idle this long (30)", .is_dependent = true},
    {"--sticky-cookie", "NAME", UPGRADE, esi_read_text, AT(command.proxy.sticky_cookie),
     .help = "HTTP requests with the same value of this cookie get one version", .is_dependent = true,
     .is_common = true},
    {"--sticky-header", "NAME", UPGRADE, esi_read_text, AT(command.proxy.sticky_header),
     .help = "likewise for a header", .is_dependent = true},
    {"--kill", NULL, OF(purge) | OF(rollback), esi_read_flag, AT(command.kill),
     .help = "kills the processes that use the version"},
    {0},
};

/* clang-format off */
#define SYNTAX(name, summary, command, operands, help) \
    {#name, operands, options, IS_##name, "Usage: engset " #name " " operands " [OPTION]...\n\n" help, \
     .notes = "A node's name without @HOST is at 127.0.0.1.", .has_short_help = IS_##name == IS_upgrade},
/* clang-format on */
#define COMMAND(name, summary, command, ...) command,
static const struct esi_syntax subcommands[] = {ESI_SUBCOMMANDS(ESI_NO_ROW, SYNTAX)};
static const es_release_verb commands[] = {ESI_SUBCOMMANDS(ESI_NO_ROW, COMMAND)};

/* A release is named after its folder. */
static void choose_name(struct esi_command_line *w)
{
    char path[PATH_MAX], name[ESI_NODE_TEXT];
    const char *last = realpath(w->release.folder, path) ? strrchr(path, '/') + 1 : "";
    snprintf(name, sizeof name, "%.200s", *last ? last : "release");
    for (char *c = name; *c; c++)
        if (!isalnum((unsigned char)*c) && *c != '-')
            *c = '_';
    whole_name(name, w->name);
}

void esi_command_line_read(int argc, char **argv, struct esi_command_line *w)
{
    const int subcommand = esi_syntax_find(subcommands, SUBCOMMANDS, argc > 1 ? argv[1] : "")->number;
    w->settings.values = (char **)calloc((size_t)argc + 1, sizeof(char *));
    if (!w->settings.values) {
        fputs("error: no memory\n", stderr);
        exit(ESI_FAILED);
    }
    w->settings.values[w->settings.count++] = argv[0];
    const struct esi_arguments given = esi_syntax_read(&subcommands[subcommand], argc - 1, argv + 1, w);
    esi_syntax_check_count(&given);
    char **operands = given.operands;
    if (given.dependent && !w->command.proxy.service)
        esi_syntax_refuse("the options of a proxy need --proxy SERVICE or --canary");
    if (w->is_for_all && subcommand == IS_rollback && !operands[1])
        esi_syntax_refuse("--all needs the VERSION to leave, since some nodes may have left it already");
    if (w->is_for_all && subcommand == IS_promote && w->command.unchecked)
        esi_syntax_refuse("use --all or --unchecked, not both");
    if (w->is_for_all && w->command.restart && w->command.dry_run)
        esi_syntax_refuse("a restart has no dry run");
    if (w->has_no_cluster && (w->discovery.nodes || w->discovery.dns))
        esi_syntax_refuse("use --no-cluster or peers, not both");
    w->is_run = subcommand == IS_run;
    w->release.folder = operands[0];
    w->command.brief = !w->is_verbose;
    w->command.verb = commands[subcommand];
    w->command.node = w->is_run ? NULL : whole_name(operands[0], w->node);
    w->command.version = operands[1];
    if (subcommand == IS_admit && operands[1]) {
        static char peer[ESI_NODE_TEXT];
        w->admitted = whole_name(operands[1], peer);
    }
    if (w->is_run && !*w->name)
        choose_name(w);
}
