/* main.c - engset-node: the verbs of the `engset` command that are a node. */
#include <engset.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "cli/node/join.h"
#include "cli/node/options.h"
#include "cli/node/rollout.h"
#include "cli/verb.h"

ES_ATOMS(engset, admit_node, not_refused);

enum { LEAVE_MS = 1000, ADMIT_MS = 20000 };

static struct esi_command_line given;
static int status = ESI_FAILED;

/* A node that drains has another name, and the same certificate. */
static es_err node_join(const char *name, const es_join_options *options)
{
    return esi_command_join(name, options, given.certs, given.certified);
}

/* The text comes from another node: no character of it may steer the terminal. */
static void print_line(FILE *to, const char *start, const char *text)
{
    char line[1024];
    snprintf(line, sizeof line, "%s%s", start, text);
    for (char *c = line; *c; c++)
        if ((unsigned char)*c < ' ' || *c == 0x7f)
            *c = '?';
    fprintf(to, "%s\n", line);
    (void)fflush(to); /* main() looks at the errors */
}

/* Scripts read "runs version 2 since 5 s" in the status, so only a terminal gets correct English. */
static void say(const char *line, void *node)
{
    char start[3 * ESI_NODE_TEXT] = "";
    char application[128], version[128];
    int length = 0;
    const int used = node ? snprintf(start, sizeof start, "%.255s: ", (const char *)node) : 0;
    if (isatty(STDOUT_FILENO) &&
        sscanf(line, "%127s runs version %127s since%n", application, version, &length) == 2 && length > 0)
        snprintf(start + used, sizeof start - (size_t)used, "%s has been running version %s for", application,
                 version);
    print_line(stdout, start, line + length);
}

static es_err admit(void)
{
    es_atom node;
    es_term answer = es_none();
    char text[200] = "no answer";
    es_err error = es_atom_make(given.node, strlen(given.node), &node);
    if (error != ES_OK)
        return error;
    error = es_rpc(node, engset, admit_node, ES_LIST(given.admitted), ADMIT_MS, &answer);
    if (error == ES_OK && es_is(answer, es_am_ok)) {
        print_line(stdout, given.admitted, " is admitted again");
        return ES_OK;
    }
    if (es_match(answer, ES_TUPLE(es_am_error, not_refused)))
        return es_fail(ES_EINVAL, "%s does not refuse %s", given.node, given.admitted);
    if (es_match(answer, ES_TUPLE(es_am_error, es_am_connected)))
        return es_fail(ES_EBUSY, "%s is still connected to %s", given.admitted, given.node);
    if (!es_is_none(answer))
        es_print(text, sizeof text, answer);
    return es_fail(ES_ECLOSED, "%s has not admitted %s: %s", given.node, given.admitted, text);
}

static es_err command_run(void)
{
    if (given.admitted)
        return admit();
    return given.is_for_all ? esi_rollout_run(&given.command) : es_release_do(&given.command);
}

static void give_command(void *unused)
{
    (void)unused;
    given.join.hidden = true;
    /* After --restart the node calls this command, and another host may have no port mapper to find it by. */
    given.join.never_mapper =
        !given.command.restart || strcmp(strchr(given.name, '@'), strchr(given.node, '@')) == 0;
    given.command.say = say;
    if (node_join(given.name, &given.join) == ES_OK && command_run() == ES_OK)
        status = ESI_DONE;
    else
        print_line(stderr, "error: ", es_last_detail());
    es_node_leave(LEAVE_MS);
}

int main(int argc, char **argv)
{
    esi_command_line_read(argc, argv, &given);
    if (!given.is_run) {
        (void)unsetenv("ENGSET_NODE"); /* that name belongs to the node that gets the command */
        return es_run(give_command, NULL, &(es_options){.schedulers = 1}) == 0 && !ferror(stdout)
                   ? status
                   : ESI_FAILED;
    }
    given.release.node = given.name;
    given.release.join = &given.join;
    given.release.join_by = node_join;
    return es_release_run(&given.release, given.settings, &given.node_options);
}
