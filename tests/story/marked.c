/* marked.c - proves that an isolated child reaches each process of the program, and no process that the
 * library has started for its own work. */
#include <engset.h>
#include <engset/cluster.h>
#include <engset/global.h>
#include <engset/release.h>
#include "isolate/isolate.h"
#include "mapper_port.h"
#include "quiet.h"
#include "story.h"
#include "remove_all.h"

ES_ATOMS(hello, group, shop, till, greet);

enum { PROCESSES_MAX = 256 };

static bool is_reached(es_pid pid)
{
    es_pid receiver;
    return esi_isolated_may_send(es_self(), es_lend(pid), es_lend(hello), &receiver) &&
           es_pid_equal(receiver, pid);
}

/* Each callback of the program asks for its own process. */
static _Atomic(int) callbacks_reached;

static void count_if_reached(void)
{
    callbacks_reached += is_reached(es_self());
}

static es_err phase_run(void)
{
    count_if_reached();
    return ES_OK;
}

static es_term work(es_term args)
{
    (void)args;
    count_if_reached();
    return es_from_atom(es_am_ok);
}
ES_EXPORT(shop, greet, 0, work);

ES_SERVER(till_server, int);
ES_SUPERVISOR(top, ES_CHILDREN({.id = "till", ES_START(till_server, .name = "till")}));
static const es_phase phases[] = {{"open", phase_run}};
ES_APPLICATION(shop, .version = "1", .supervisor = &top, .phases = phases, .phase_count = 1,
               .prep_stop = count_if_reached);
ES_APPLICATION(plain, .version = "1", .supervisor = &top);

REAL_STORY(an_isolated_child_reaches_the_processes_that_run_the_code_of_the_program, 1, "")
{
    es_term result = es_none();
    be_quiet();
    EXPECT(es_node_join("marked@127.0.0.1", &(es_join_options){.cookie = "marked"}) == ES_OK);
    EXPECT(es_application_start("shop", ES_START_TEMPORARY, STORY_PATIENCE_MS, NULL) == ES_OK);
    EXPECT(is_reached(es_self()) && is_reached(es_whereis(till)));
    EXPECT(is_reached(es_start(&till_server, es_nil())));
    es_drop(es_task_await(es_task_async(work, es_nil()), STORY_PATIENCE_MS));
    es_pid pid = ES_NO_PID;
    es_trap_exit(true);
    EXPECT(es_spawn_link_at(es_node_name(), shop, greet, es_nil(), &pid) == ES_OK);
    es_receive
        es_case(ES_TUPLE(es_am_EXIT, pid, ES_ANY)) {
        }
    EXPECT(es_rpc(es_node_name(), shop, greet, es_nil(), STORY_PATIENCE_MS, &result) == ES_OK);
    EXPECT(es_application_stop("shop", STORY_PATIENCE_MS) == ES_OK);
    EXPECT(callbacks_reached == 5);
}

static es_err ignore_event(const es_log_event *event, void *unused)
{
    (void)event, (void)unused;
    return ES_OK;
}

/* The release handler writes to it as long as the node runs. */
static char folder[] = "/tmp/engset-marked-XXXXXX";

/* Among them are those that remove a global name and roll a release back. */
REAL_STORY(an_isolated_child_reaches_no_process_of_the_library, 1, "")
{
    static const char *const nobody[] = {"absent@127.0.0.1", NULL};
    es_pid pids[PROCESSES_MAX];
    be_quiet();
    EXPECT(es_release_open(&(es_release_options){.folder = folder,
                                                 .builtin = &plain_application,
                                                 .node = "marked@127.0.0.1",
                                                 .join = &(es_join_options){.cookie = "marked"}}) == ES_OK);
    EXPECT(es_application_start("plain", ES_START_TEMPORARY, STORY_PATIENCE_MS, NULL) == ES_OK);
    EXPECT(es_discover(&(es_discovery){.nodes = nobody}) == ES_OK);
    EXPECT(es_pg_join(es_am_pg, group, es_self()) == ES_OK);
    EXPECT(es_global_register(shop, es_self(), NULL) == ES_OK);
    EXPECT(es_log_add_handler("ignoring", ES_LOG_ERROR, ignore_event, NULL) == ES_OK);
    const int64_t count = es_processes(pids, PROCESSES_MAX);
    EXPECT(count > 12 && count <= PROCESSES_MAX);
    for (int64_t i = 0; i < count && i < PROCESSES_MAX; i++) {
        es_info info = {0};
        const bool is_of_program =
            es_pid_equal(pids[i], es_self()) || es_pid_equal(pids[i], es_whereis(till));
        if (!EXPECT(is_reached(pids[i]) == is_of_program) && es_process_info(pids[i], &info))
            print_message("%s %s\n", info.name.w ? es_atom_text(info.name) : "no name", info.label);
    }
}

int main(void)
{
    choose_mapper_port();
    if (!mkdtemp(folder))
        return 1;
    const int failed = run_all_tests(NULL, NULL);
    return remove_all(folder) != 0 || failed;
}
