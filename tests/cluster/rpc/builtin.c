/* builtin.c - proves what the functions of Erlang's own modules return that other nodes call: those of the
 * shell and of the tools that show a node's processes. */
#include <engset.h>
#include <engset/cluster.h>
#include <sys/mman.h>
#include "cluster/rpc/export.h"
#include "cluster/static_link.h"
#include "quiet.h"
#include "story.h"

ES_ATOMS(erlang, processes, process_info, current_function, registered_name, named, desc, asc, infinity,
         message_queue_len, status, hello, memory, total, appmon_info, start_link2, app_ctrl, app, delivery,
         system_limits);
ES_ATOM(dashboard, "Elixir.Phoenix.LiveDashboard.SystemInfo");
ES_ATOM(info, "info_callback");
ES_ATOM(listed, "processes_callback");
ES_ATOM(details, "process_info_callback");

static es_term result_of(es_atom module, es_atom function, es_literal arguments)
{
    es_term result = es_none();
    EXPECT(esi_export_run(module, function, es_lend(arguments), &result));
    return result;
}

/* ---- the module erlang ---- */

STORY(all_processes_are_listed, "")
{
    for (int i = 0; i < 20; i++)
        es_spawn(waits);
    int64_t count = es_processes(NULL, 0);
    es_term all = result_of(erlang, processes, ES_T(es_nil()));
    EXPECT(count > 20 && es_list_length(all) == count);
    es_drop(all);
}

STORY(a_name_is_told_of_a_process_that_has_one, "DST-30")
{
    es_pid with = es_spawn_opt(ES_WITH(.name = "named"), waits), without = es_spawn(waits);
    es_term info = result_of(erlang, process_info, ES_LIST(with));
    EXPECT(es_match(info, ES_CONS(ES_TUPLE(registered_name, named), ES_ANY)));
    es_drop(info);
    info = result_of(erlang, process_info, ES_LIST(without));
    EXPECT(es_match(info, ES_CONS(ES_TUPLE(current_function, ES_ANY), ES_ANY)));
    es_drop(info);
}

STORY(a_function_has_the_arity_with_which_it_is_exported, "")
{
    es_term result;
    be_quiet();
    EXPECT(!esi_export_run(erlang, processes, es_lend(ES_LIST(1)), &result));
    EXPECT(!esi_export_run(dashboard, processes, es_nil(), &result));
}

/* Unused address space does not count as memory. */
REAL_STORY(the_memory_of_the_node_is_what_it_uses, 1, "")
{
    const size_t size = (size_t)1 << 40;
    int64_t used = 0;
    void *unused = mmap(NULL, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    es_term bytes = result_of(erlang, memory, ES_LIST(total));
    EXPECT(unused != MAP_FAILED && es_get_int64(bytes, &used) && used > 0 && used < (int64_t)size);
    munmap(unused, size);
    es_drop(bytes);
}

/* ---- appmon ---- */

STORY(appmon_is_told_what_it_has_not_switched_off, "")
{
    es_pid monitor;
    es_term started = result_of(appmon_info, start_link2, ES_LIST(es_self(), es_self(), es_nil()));
    EXPECT(es_match(started, ES_TUPLE(es_am_ok, &monitor)));
    es_send(monitor, ES_TUPLE(es_am_gen_cast, ES_TUPLE(es_self(), app_ctrl, erlang, true, es_nil())));
    EXPECT(got(ES_TUPLE(delivery, monitor, app_ctrl, erlang, ES_ANY)));
    es_send(monitor, ES_TUPLE(es_am_gen_cast, ES_TUPLE(es_self(), app_ctrl, erlang, false, es_nil())));
    es_send(monitor, ES_TUPLE(es_am_gen_cast, ES_TUPLE(es_self(), app, named, true, es_nil())));
    es_receive
        es_case(ES_TUPLE(delivery, monitor, &started, ES_ANY, ES_ANY))
            EXPECT(es_is(started, app));
}

/* ---- LiveDashboard ---- */

STORY(the_dashboard_gets_the_limits_of_the_node, "")
{
    es_node_info node;
    es_node_info_get(&node);
    es_term found = result_of(dashboard, info, ES_LIST(es_nil())),
            limits = es_map_get(found, es_from_atom(system_limits));
    EXPECT(es_match(es_map_get(limits, es_from_atom(processes)), node.process_limit));
    es_drop(found);
}

/* The lengths of the mailboxes in a list of processes, as the digits of a number. */
static int64_t lengths_in(es_term list)
{
    int64_t digits = 0;
    for (es_term process, item; es_get_cons(list, &process, &list);)
        while (es_get_cons(process, &item, &process)) {
            int64_t length;
            if (es_match(item, ES_TUPLE(message_queue_len, &length)))
                digits = 10 * digits + length;
        }
    return digits;
}

STORY(the_dashboard_gets_processes_in_the_order_that_it_wants, "")
{
    static const int lengths[] = {2, 3, 1};
    es_term all, some;
    for (int i = 0; i < 3; i++) {
        es_pid pid = es_spawn_opt(ES_WITH(.name = i ? NULL : "named"), waits);
        es_info info = {0};
        for (int j = 0; j < lengths[i]; j++)
            es_send(pid, hello);
        while (es_process_info(pid, &info) && info.messages < lengths[i]) /* it has not run yet */
            es_sleep(1);
    }
    /* All of them, and then one. */
    es_term found = result_of(dashboard, listed, ES_LIST("waits", message_queue_len, asc, infinity));
    EXPECT(es_match(found, ES_TUPLE(&all, 2)) && lengths_in(all) == 13);
    es_drop(found);
    found = result_of(dashboard, listed, ES_LIST("", message_queue_len, desc, 2));
    EXPECT(es_match(found, ES_TUPLE(&some, es_processes(NULL, 0))) && lengths_in(some) == 32);
    es_drop(found);
}

static void asks_for(es_term key)
{
    result_of(dashboard, details, ES_LIST(es_self(), ES_LIST(status, key)));
}

STORY(the_dashboard_asks_for_what_does_not_exist, "")
{
    es_ref ref;
    be_quiet();
    es_spawn_monitor(&ref, asks_for, ES_T("text"));
    EXPECT(got_down(ref, ES_ANY, es_am_badarg));
    es_spawn_monitor(&ref, asks_for, named);
    EXPECT(got_down(ref, ES_ANY, es_am_normal));
}

int main(void)
{
    esi_builtin_is_wanted();
    esi_dashboard_is_wanted();
    esi_appmon_is_wanted();
    return run_all_tests(NULL, NULL);
}
