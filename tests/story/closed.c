/* closed.c - a program loads a module, uses it and closes it with dlclose(). Afterwards the library
 * follows no pointer into the module. This program is built as a user's would be, with libengset.so and
 * the module beside it. */
#include <engset.h>
#include <dlfcn.h>
#include <fcntl.h>
#include "story.h"

ES_ATOMS(none, size, plugin_handler, module_closed, gen_event_EXIT, server, tick, plugged, boom);

static const char *path; /* of the module */
static void *module;

/* The module's symbol of that name. */
static void *symbol(const char *name)
{
    void *found = dlsym(module, name);
    EXPECT(found != NULL);
    return found;
}
#define BEHAVIOUR(name) ((const es_behaviour *)symbol(name))
#define CALL(name)      (((void (*)(void))(uintptr_t)symbol(name)))

static void load(void)
{
    module = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!EXPECT(module != NULL))
        print_message("%s\n", dlerror());
}

static void unload(void)
{
    EXPECT(dlclose(module) == 0);
    EXPECT(dlopen(path, RTLD_NOW | RTLD_NOLOAD) == NULL);
}

/* ------------------------------------------------------------ event handlers */

typedef struct {
    int64_t count;
} ears;

static es_answer ears_event(ears *self, es_term event)
{
    self->count += es_is(event, tick);
    return es_ok();
}

static es_answer ears_call(ears *self, es_term request, es_from from)
{
    (void)request, (void)from;
    return es_reply(self->count);
}
ES_EVENT_HANDLER(ears_handler, ears, .event = ears_event, .call = ears_call);

static es_event_which its_handler(void)
{
    return (es_event_which){.handler = symbol("plugin_handler")};
}

static int64_t heard_by(es_pid manager, es_event_which which)
{
    es_term answer = es_none();
    int64_t count = -1;
    EXPECT(es_event_call(manager, which, none, 5000, &answer) == ES_OK && es_match(answer, &count));
    es_drop(answer);
    return count;
}

STORY(handlers_can_be_added_after_a_module_with_one_was_closed, "")
{
    es_pid manager = es_event_start(NULL);
    for (int i = 0; i < 3; i++) {
        load();
        EXPECT(es_event_add(manager, its_handler(), none, NULL) == ES_OK);
        EXPECT(es_event_sync_notify(manager, tick) == ES_OK && heard_by(manager, its_handler()) == 1);
        EXPECT(es_event_delete(manager, its_handler(), none, NULL) == ES_OK);
        unload();
        EXPECT(es_event_add(manager, ES_HANDLER(ears_handler), none, NULL) == ES_OK);
        EXPECT(es_event_sync_notify(manager, tick) == ES_OK);
        EXPECT(heard_by(manager, ES_HANDLER(ears_handler)) == 1);
        EXPECT(es_event_delete(manager, ES_HANDLER(ears_handler), none, NULL) == ES_OK);
    }
}

/* Another module, or the same one again, may be loaded at the same address. */
STORY(a_manager_removes_a_handler_whose_module_was_closed, "")
{
    es_term list = es_none();
    es_pid manager = es_event_start(NULL);
    EXPECT(es_event_add(manager, ES_HANDLER(ears_handler), none, NULL) == ES_OK);
    load();
    EXPECT(es_event_add_supervised(manager, its_handler(), none, NULL) == ES_OK);
    unload();
    load();
    EXPECT(es_event_sync_notify(manager, tick) == ES_OK);
    EXPECT(there_is(ES_TUPLE(gen_event_EXIT, plugin_handler, module_closed)));
    EXPECT(es_event_handlers(manager, &list) == ES_OK && es_list_length(list) == 1);
    es_drop(list);
    EXPECT(heard_by(manager, ES_HANDLER(ears_handler)) == 1);
    unload();
}

/* ------------------------------------------------------------ applications */

ES_SUPERVISOR(top_sup, .strategy = ES_ONE_FOR_ONE);
ES_APPLICATION(resident, .supervisor = &top_sup);

STORY(applications_start_after_a_module_with_one_was_closed, "")
{
    es_term value = es_none();
    for (int i = 0; i < 3; i++) {
        load();
        EXPECT(es_application_start("plugin", ES_START_TEMPORARY, 5000, NULL) == ES_OK);
        EXPECT(es_application_env("plugin", size, &value) == ES_OK && es_match(value, 7));
        es_drop(value);
        EXPECT(es_application_set_env("plugin", size, 8) == ES_OK);
        EXPECT(es_application_stop("plugin", 5000) == ES_OK);
        unload();
        EXPECT(es_application_start("resident", ES_START_TEMPORARY, 5000, NULL) == ES_OK);
        EXPECT(es_application_stop("resident", 5000) == ES_OK);
        EXPECT(es_application_start("plugin", ES_START_TEMPORARY, 5000, NULL) == ES_ENOTFOUND);
    }
}

/* ------------------------------------------------------------ behaviours */

static int64_t counted_by(es_pid pid)
{
    int64_t count = -1;
    es_term answer = es_none();
    EXPECT(es_try_call(pid, plugged, 5000, &answer) == ES_OK && es_match(answer, &count));
    es_drop(answer);
    return count;
}

STORY(processes_of_a_module_leave_nothing_behind_when_it_is_closed, "")
{
    static const char *const all[] = {"plugin_server", "plugin_machine", "plugin_sup", "plugin_pool"};
    es_term answer = es_none();
    for (int i = 0; i < 8; i++) {
        load();
        es_pid pid = es_start(BEHAVIOUR(all[i % 4]), none);
        EXPECT(!es_pid_is_none(pid));
        if (i % 4 < 2)
            EXPECT(counted_by(pid) == 1);
        if (i % 4 == 3)
            EXPECT(es_pool_call(pid, plugged, 5000, &answer) == ES_OK && es_match(answer, 1));
        EXPECT(es_stop_process(pid, es_am_normal, 5000) == ES_OK);
        while (es_processes(NULL, 0) > 1)
            es_sleep(1);
        unload();
    }
}

STORY(a_child_whose_module_was_closed_is_listed_and_is_not_started, "")
{
    es_term list = es_none(), why = es_none();
    es_pid sup = es_start(&top_sup, none), pid = ES_NO_PID;
    load();
    const es_child_spec spec = {.id = "server", .behaviour = BEHAVIOUR("plugin_server")};
    EXPECT(es_add_child(sup, &spec, &pid, NULL) == ES_OK && counted_by(pid) == 1);
    EXPECT(es_terminate_child(sup, server) == ES_OK);
    unload();
    load(); /* it has the address of the other module, and may hold other code */
    EXPECT(es_which_children(sup, &list) == ES_OK);
    EXPECT(
        es_match(list, ES_LIST(ES_TUPLE(server, es_am_undefined, es_am_worker, ES_LIST(es_am_undefined)))));
    es_drop(list);
    EXPECT(es_restart_child(sup, server) == ES_ECLOSED && strstr(es_last_detail(), "module_closed"));
    EXPECT(es_delete_child(sup, server) == ES_OK);
    EXPECT(es_add_child(sup, &spec, &pid, &why) == ES_OK && counted_by(pid) == 1);
    EXPECT(es_stop_process(sup, es_am_normal, 5000) == ES_OK);
    unload();
}

/* ------------------------------------------------------------ struct messages */

/* The module's own declaration of the type. */
typedef struct {
    int64_t count;
} part;
ES_STRUCT(part, count);

static void give_one(void)
{
    load();
    ((void (*)(es_pid))(uintptr_t)symbol("plugin_gives"))(es_self());
    unload();
}

STORY(a_message_whose_type_was_a_closed_modules_is_received, "")
{
    int64_t count = 0;
    es_atom name;
    give_one();
    es_receive {
        es_case(ES_TUPLE(&name, &count))
            EXPECT(strcmp(es_atom_text(name), "part") == 0 && count == 7);
    }
    give_one();
    es_receive {
        es_case_struct(part, in)
            EXPECT(in->count == 7);
    }
    give_one(); /* the message is still in the mailbox when the node ends */
}

/* ------------------------------------------------------------ atoms, labels, marks */

STORY(the_texts_of_a_closed_module_are_known_still, "")
{
    es_info info;
    load();
    es_atom atom = ((es_atom(*)(void))(uintptr_t)symbol("plugin_atom"))();
    CALL("plugin_label")();
    unload();
    EXPECT(es_atom_equal(atom, plugged) && strcmp(es_atom_text(atom), "plugged") == 0);
    EXPECT(es_process_info(es_self(), &info) && strcmp(info.label, "a text of the plugin's") == 0);
}

enum { MORE_THAN_MARKS = 300 };

/* A crash is contained only in code with a mark, and the library has room for some hundred marks. */
STORY_WITH(a_module_that_was_closed_gives_its_mark_back, 1, "", play_real)
{
    es_ref ref;
    es_term reason;
    for (int i = 0; i < MORE_THAN_MARKS; i++) {
        load();
        unload();
    }
    load();
    es_spawn_monitor(&ref, CALL("plugin_crashes"));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason))
            EXPECT(es_match(reason, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)));
    unload();
}

/* ------------------------------------------------------------ modules that are closed too early */

/* The lines that the library logs. */
static char said[4096];

static void closes_too_early(void)
{
    es_ref ref;
    es_info info;
    es_pid sup = es_start(&top_sup, none), child = ES_NO_PID;
    load();
    const es_child_spec spec = {.id = "server", .behaviour = BEHAVIOUR("plugin_server")};
    EXPECT(es_add_child(sup, &spec, &child, NULL) == ES_OK);
    es_pid pid = es_spawn_monitor(&ref, CALL("plugin_waits"));
    while (es_process_info(pid, &info) && info.state != ES_STATE_WAITING)
        es_sleep(1);
    EXPECT(dlclose(module) == 0);
    EXPECT(got_down(ref, pid, es_am_killed));
    wait_for_end(child);
    es_child_counts n;
    do
        EXPECT(es_count_children(sup, &n) == ES_OK && n.specs == 1);
    while (n.active > 0);
}

CASE(closing_a_module_whose_code_is_run_logs_a_warning, 1, "")
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(es_log_add_descriptor("pipe", ES_LOG_ERROR, ES_LOG_TEXT, ends[1]), ES_OK);
    play_real(closes_too_early);
    assert_int_equal(es_log_flush(5000), ES_OK);
    ssize_t length = read(ends[0], said, sizeof said - 1);
    assert_true(length > 0);
    assert_int_equal(es_log_remove_handler("pipe"), ES_OK);
    close(ends[0]);
    close(ends[1]);
    if (!strstr(said, "is closed while processes run its code (2, <0."))
        fail_msg("said: %s", said);
}

/* ------------------------------------------------------------ exit() */

static void calls_exit(void)
{
    exit(0);
}

static void waits_for_exit(void *unused)
{
    (void)unused;
    es_spawn(calls_exit);
    es_sleep(ES_INFINITY);
}

CASE(the_end_of_the_program_closes_no_module, 1, "")
{
    char command[100], text[200] = "";
    (void)snprintf(command, sizeof command, "/proc/%d/exe 2>&1", (int)getpid());
    FILE *output = popen(command, "r"); /* NOLINT(cert-env33-c): the command is this program */
    assert_non_null(output);
    (void)!fread(text, 1, sizeof text - 1, output);
    assert_int_equal(pclose(output), 0);
    assert_string_equal(text, "");
}

static es_answer unused_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    return es_unknown(request);
}
ES_SERVER(part_of_the_program, int, .call = unused_call);

int main(int argc, char **argv)
{
    if (argc == 1)
        return es_run(waits_for_exit, NULL, NULL);
    assert_true(argc == 2);
    path = argv[1];
    return run_all_tests(NULL, NULL);
}
