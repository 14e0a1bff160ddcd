/* cooperate_modules.c - proves what holds for modules that are loaded after es_cooperate(). The arguments are the
 * marked build of loaded_module.c, and outer_module.c, which brings the cooperating one. */
#include <dlfcn.h>
#include "asker.h"

static const char *marked_path, *cooperating_path;
static int (*relay_under_lock)(int (*ask)(int fd), int fd);

static void *function_of(const char *path, const char *name)
{
    void *module = dlopen(path, RTLD_NOW);
    void *function = module ? dlsym(module, name) : NULL;
    if (!function) {
        fprintf(stderr, "%s\n", dlerror());
        exit(1);
    }
    return function;
}

static int asks_under_the_lock_of_the_module(int fd)
{
    return relay_under_lock(LIB.ask, fd);
}

static int answers_at_once(int fd)
{
    (void)fd;
    return 0;
}

static int asks_after_the_lock_of_the_module(int fd)
{
    relay_under_lock(answers_at_once, fd);
    return LIB.ask(fd);
}

LIBRARY_STORY(the_locks_of_a_module_that_is_loaded_later_are_counted)
{
    relay_under_lock = function_of(marked_path, "module_relay_under_lock");
    expect_it_blocks(asks_under_the_lock_of_the_module);
    expect_it_waits(asks_after_the_lock_of_the_module);
}

static int asks_in_the_program(int fd)
{
    char byte;
    return read(fd, &byte, 1) == 1 ? 0 : errno;
}

LIBRARY_STORY(a_module_cooperates_for_itself_alone)
{
    expect_it_waits(function_of(cooperating_path, "module_ask"));
    expect_it_blocks(function_of(marked_path, "module_ask"));
    expect_it_blocks(asks_in_the_program);
    expect_it_blocks(library_unnamed()->ask);
}

TEST(test_the_constructors_of_modules_keep_their_order)
{
    int (*is_in_order)(void) = function_of(cooperating_path, "outer_is_in_order");
    assert_true(is_in_order());
}

int main(int argc, char **argv)
{
    if (argc != 3)
        return 2;
    marked_path = argv[1];
    cooperating_path = argv[2];
    return run_all_tests(name_libraries, NULL);
}
