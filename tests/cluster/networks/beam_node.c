/* beam_node.c - the program that beam_child_test.erl and beam_load.erl run below a supervisor.
 *
 *     beam_node OWNER [hidden] [messages_only] [cleartext] [ticktime]
 *
 * The server `boss` answers the call `owner` with OWNER. The other words are options of es_node_join(). */
#include <engset.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

ES_ATOMS(owner, os_pid, print, log_, crash, hide, leave, send_, whereis, helper, ok);

static const char *owner_name;
static es_join_options options;

typedef struct {
    int unused;
} boss;

static void boss_hide(es_term unused)
{
    (void)unused;
    options.hidden = true;
    if (es_node_join("alone@127.0.0.1", &options) != ES_OK)
        es_halt(1);
}

/* Returns the pid of a program that this one does not end. */
static int start_helper(void)
{
    pid_t pid = -1;
    char name[] = "sleep", time[] = "600";
    return posix_spawnp(&pid, name, NULL, NULL, (char *[]){name, time, NULL}, environ) == 0 ? pid : -1;
}

static es_answer boss_call(boss *self, es_term request, es_from from)
{
    es_term name;
    es_name to = {.name = owner};
    int level;
    (void)self, (void)from;
    if (es_is(request, owner))
        return es_reply(owner_name);
    if (es_is(request, os_pid))
        return es_reply((int)getpid());
    if (es_match(request, ES_TUPLE(whereis, &name)))
        return es_reply((bool)!es_pid_is_none(es_global_whereis(name)));
    if (es_is(request, print))
        printf("a line of printf\n"
               "a record\036For people\n");
    else if (es_is(request, helper))
        return es_reply(start_helper());
    else if (es_match(request, ES_TUPLE(log_, &level)))
        es_log((es_log_level)level, "an event of level %d", level);
    else if (es_match(request, ES_TUPLE(send_, &to.node)))
        es_send(to, ok);
    else if (es_is(request, hide))
        es_spawn(boss_hide, ok);
    else if (es_is(request, leave))
        (void)!es_node_leave(0);
    else if (es_is(request, crash))
        es_exit(crash);
    return es_reply(ok);
}
ES_SERVER(boss_server, boss, .call = boss_call);

ES_SUPERVISOR(root, ES_CHILDREN({.id = "boss", ES_START(boss_server, .name = "boss")}));

ES_MAIN(args)
{
    owner_name = args.count > 1 ? args.values[1] : "";
    for (int i = 2; i < args.count; i++) {
        options.hidden |= strcmp(args.values[i], "hidden") == 0;
        options.messages_only |= strcmp(args.values[i], "messages_only") == 0;
        options.insecure_cleartext |= strcmp(args.values[i], "cleartext") == 0;
        options.ticktime_ms += strcmp(args.values[i], "ticktime") == 0 ? 50000 : 0;
    }
    es_start_opt(ES_WITH(.name = "root", .link = true), &root, 0);
    if (es_node_join("alone@127.0.0.1", &options) == ES_OK) /* as in the how-to, a failure does not end it */
        printf("ready\n");
    es_sleep(ES_INFINITY);
}
