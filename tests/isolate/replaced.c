/* replaced.c - proves which behaviour an isolated child runs if that is in a shared library. The arguments
 * are the three releases of replaced_library.c. */
#include <engset.h>
#include <dlfcn.h>
#include "story.h"

ES_ATOMS(child);

/* The node and its children load the library by this path, a link. */
#define LIBRARY "REPLACED_LIBRARY"

static char **releases;
static char path[64];
static const es_behaviour *worker;

/* As the loader does for a library that the program is linked with. */
__attribute__((constructor)) static void library_load(void)
{
    const char *file = getenv(LIBRARY);
    void *library = file ? dlopen(file, RTLD_NOW) : NULL;
    worker = library ? dlsym(library, "worker") : NULL;
}

static bool library_install(int release)
{
    char *file = realpath(releases[release], NULL);
    (void)unlink(path);
    const bool is_done = file && symlink(file, path) == 0;
    free(file);
    return is_done;
}

ES_SUPERVISOR(root, .intensity = 1);

/* Starts an isolated child, and ends it again. Returns its answer, or 0 and the reason. */
static int64_t answer_of(const es_behaviour *behaviour, char reason[512])
{
    const es_child_spec spec = {.id = "child", .behaviour = behaviour, .name = "child", .isolated = true};
    const es_pid top = es_start(&root, es_nil());
    es_term error = es_none();
    es_pid pid;
    int64_t answer = 0;
    if (es_add_child(top, &spec, &pid, &error) != ES_OK)
        es_print(reason, 512, error);
    else if (behaviour == worker)
        es_ask(child, es_am_ok, STORY_PATIENCE_MS, &answer);
    else
        answer = 1;
    es_drop(error);
    EXPECT(es_stop_process(top, es_am_normal, STORY_PATIENCE_MS) == ES_OK);
    return answer;
}

REAL_STORY(after_its_library_is_replaced_a_child_runs_the_same_server_or_is_refused, 1, "")
{
    char reason[512] = "";
    EXPECT(answer_of(worker, reason) == 1);
    EXPECT(library_install(2) && answer_of(worker, reason) == 2);
    EXPECT(library_install(3) && answer_of(worker, reason) == 0);
    EXPECT(strstr(reason, "libworker.so has no behaviour worker") && strstr(reason, "restart the node"));
}

REAL_STORY(a_behaviour_of_a_library_that_only_the_node_has_loaded_is_refused, 1, "")
{
    char reason[512] = "";
    unsetenv(LIBRARY);
    EXPECT(library_install(1) && answer_of(worker, reason) == 0 &&
           strstr(reason, "link the program with it"));
}

REAL_STORY(an_event_manager_can_be_isolated, 1, "")
{
    char reason[512] = "";
    EXPECT(answer_of(dlsym(RTLD_DEFAULT, "es_event_manager"), reason) == 1);
}

int main(int count, char **arguments)
{
    char folder[] = "/tmp/engset-replaced-XXXXXX";
    releases = arguments;
    if (count != 4 || !mkdtemp(folder))
        return 2;
    snprintf(path, sizeof path, "%s/libworker.so", folder);
    if (!library_install(1) || setenv(LIBRARY, path, 1) != 0)
        return 2;
    library_load();
    const int failures = run_all_tests(NULL, NULL);
    return unlink(path) == 0 && rmdir(folder) == 0 ? failures : 1;
}
