/* appmon.c - what the applications tab of Erlang's observer asks of a node: the module appmon_info.
 *
 * It shows each application as a tree of processes (tree.h). Source:
 * lib/runtime_tools/src/appmon_info.erl. */
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <engset/spawn.h>
#include <stdio.h>
#include "cluster/observer/process_info.h"
#include "cluster/observer/tree.h"
#include "cluster/static_link.h"

ES_ATOMS(app_ctrl, app, delivery);

enum { INTERVAL_MS = 2000 };

void esi_appmon_is_wanted(void)
{
}

/* What a client has asked for: `what` is app_ctrl or app, `subject` a node or an application. */
struct task {
    struct task *next;
    es_pid client;
    es_atom what, subject;
    es_term delivered; /* the last result; es_none() before the first */
};

/* ---- the answers ---- */

static void build_name(es_builder *b, const struct esi_tree_node *node)
{
    char text[96] = "";
    if (node && !node->info->name.w)
        es_print(text, sizeof text, es_lend(node->info->pid));
    esi_build_string(b, node && node->info->name.w ? es_atom_text(node->info->name) : text);
}

/* {Root, [{Pid, Name}], [{Parent, Child}], []} */
static void build_tree(es_builder *b, es_atom application)
{
    struct esi_tree tree;
    esi_tree_init(&tree, application);
    es_build_tuple(b);
    build_name(b, tree.root);
    es_build_list(b);
    for (size_t i = 0; i < tree.count; i++) {
        es_build_tuple(b);
        es_build(b, tree.nodes[i].info->pid);
        build_name(b, &tree.nodes[i]);
        es_build_end(b);
    }
    es_build_end(b);
    es_build_list(b);
    for (size_t i = 0; i < tree.count; i++) {
        if (!tree.nodes[i].parent)
            continue;
        es_build_tuple(b);
        build_name(b, tree.nodes[i].parent);
        build_name(b, &tree.nodes[i]);
        es_build_end(b);
    }
    es_build_end(b);
    es_build(b, ES_NIL);
    es_build_end(b);
    esi_tree_fini(&tree);
}

static void build_application(es_builder *b, es_pid master, es_atom name)
{
    es_build_tuple(b);
    es_build(b, master);
    es_build(b, name);
    es_build_tuple(b);
    es_build(b, name);
    esi_build_string(b, es_atom_text(name));
    esi_build_string(b, "1");
    es_build_end(b);
    es_build_end(b);
}

/* [{Master, Name, {Name, Description, Version}}] */
static void build_applications(es_builder *b)
{
    struct esi_running_application all[ESI_APPLICATIONS_MAX];
    const size_t count = esi_running_applications(all);
    es_build_list(b);
    for (size_t i = 0; i < count; i++)
        build_application(b, all[i].master, all[i].name);
    es_build_end(b);
}

/* Each delivery makes observer forget the process that the user has selected, so only a change is sent. */
static void deliver_if_changed(struct task *task)
{
    es_builder *b = es_builder_new();
    if (es_atom_equal(task->what, app))
        build_tree(b, task->subject);
    else
        build_applications(b);
    es_term result = es_builder_finish(b);
    if (es_is_none(task->delivered) || !es_equal(result, task->delivered))
        es_send(task->client, ES_TUPLE(delivery, es_self(), task->what, task->subject, result));
    es_drop(task->delivered);
    task->delivered = result;
}

/* ---- the process that answers ---- */

static void set_task(struct task **tasks, struct task wanted, bool is_on)
{
    while (*tasks &&
           !(es_pid_equal((*tasks)->client, wanted.client) && es_atom_equal((*tasks)->what, wanted.what) &&
             es_atom_equal((*tasks)->subject, wanted.subject)))
        tasks = &(*tasks)->next;
    struct task *task = *tasks;
    if (task) {
        es_drop(task->delivered);
        task->delivered = es_none();
    }
    if (task && !is_on) {
        *tasks = task->next;
        es_free(task);
    } else if (!task && is_on) {
        task = es_alloc(sizeof *task);
        *task = wanted;
        *tasks = task;
    }
    if (is_on)
        deliver_if_changed(task);
}

/* Ends with the client that has started it, or at an exit signal: observer sends one with the reason
 * normal. */
static void monitor_main(es_term starter)
{
    struct task *tasks = NULL, wanted = {0};
    es_pid pid;
    bool is_on;
    if (!es_get_pid(starter, &pid))
        return;
    es_ref ref = es_monitor(pid);
    es_trap_exit(true);
    for (;;)
        es_receive {
            es_case(ES_TUPLE(es_am_gen_cast,
                             ES_TUPLE(&wanted.client, &wanted.what, &wanted.subject, &is_on, ES_ANY)))
                set_task(&tasks, wanted, is_on);
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY))
                return;
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY))
                return;
            es_case(ES_ANY) {
            }
            es_after(tasks ? INTERVAL_MS : ES_INFINITY)
                for (struct task *task = tasks; task; task = task->next)
                    deliver_if_changed(task);
        }
}

/* [Starter, Client, Options] */
static es_term start(es_term arguments)
{
    es_pid starter;
    if (!es_match(arguments, ES_LIST(&starter, ES_ANY, ES_ANY)))
        es_exit(es_am_badarg);
    es_pid pid = es_spawn(monitor_main, starter);
    if (es_pid_is_none(pid))
        es_exit(es_am_system_limit);
    return es_keep(ES_TUPLE(es_am_ok, pid));
}
ES_EXPORT(appmon_info, start_link2, 3, start);
