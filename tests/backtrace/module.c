/* tests/backtrace/module.c - the table of modules: whose code an address is in, and what changes when modules
 * are loaded and unloaded. */
#include <dlfcn.h>
#include <errno.h>
#include <malloc.h>
#include "case.h"
#include "backtrace/module.h"
#include "base/fail.h"

static int start(void **state)
{
    (void)state;
    return esi_modules_build(NULL) ? 0 : -1;
}

static int stop(void **state)
{
    (void)state;
    esi_modules_free();
    return 0;
}

/* A library that no other one needs, and a function in it. */
static void *open_library(uintptr_t *function)
{
    void *library = dlopen("libBrokenLocale.so.1", RTLD_NOW);
    assert_non_null(library);
    *function = (uintptr_t)dlsym(library, "__ctype_get_mb_cur_max");
    return library;
}

TEST(test_code_belongs_to_its_module_and_data_to_none)
{
    static int data;
    assert_string_equal(esi_module_of((uintptr_t)&start)->name, program_invocation_short_name);
    assert_string_equal(esi_module_of((uintptr_t)&_cmocka_run_group_tests)->name, "libcmocka.so.0");
    assert_null(esi_module_of((uintptr_t)&data));
    assert_null(esi_module_of(0));
    assert_null(esi_module_of(UINTPTR_MAX));
}

TEST(test_without_a_table_no_address_has_a_module)
{
    stop(state);
    assert_null(esi_module_of((uintptr_t)&start));
    assert_int_equal(start(state), 0);
}

TEST(test_a_module_that_is_loaded_later_is_in_the_next_table)
{
    uintptr_t function;
    void *library = open_library(&function);
    assert_null(esi_module_of(function));
    assert_true(esi_modules_build(NULL));
    assert_true(esi_modules_change());
    assert_string_equal(esi_module_of(function)->name, "libBrokenLocale.so.1");
    dlclose(library);
}

/* Old tables are never freed, so each copy of an entry would stay for good. */
TEST(test_tables_share_the_entry_of_a_module_that_has_not_changed)
{
    stop(state); /* an earlier test has built an equal table */
    assert_int_equal(start(state), 0);
    const struct esi_module *before = esi_module_of((uintptr_t)&start);
    uintptr_t function;
    void *library = open_library(&function);
    assert_true(esi_modules_build(NULL));
    assert_ptr_equal(esi_module_of((uintptr_t)&start), before);
    dlclose(library);
}

TEST(test_the_generation_grows_after_a_module_was_unloaded)
{
    uintptr_t function;
    void *library = open_library(&function);
    assert_true(esi_modules_build(NULL));
    unsigned generation = esi_modules_generation();
    assert_true(esi_modules_build(NULL));
    assert_int_equal(esi_modules_generation(), generation);
    dlclose(library);
    assert_true(esi_modules_build(NULL));
    assert_int_not_equal(esi_modules_generation(), generation);
    assert_null(esi_module_of(function));
}

static void describe(struct esi_module *module)
{
    module->kind = esi_module_holds(module, (uintptr_t)&start) ? 7 : 3;
}

TEST(test_the_caller_gives_each_module_a_kind)
{
    assert_int_equal(esi_module_of((uintptr_t)&start)->kind, 0);
    assert_true(esi_modules_build(describe));
    assert_int_equal(esi_module_of((uintptr_t)&start)->kind, 7);
    assert_int_equal(esi_module_of((uintptr_t)&_cmocka_run_group_tests)->kind, 3);
}

TEST(test_the_loader_has_a_range_of_its_own)
{
    uintptr_t start_address, end;
    if (!esi_modules_loader(&start_address, &end))
        skip_since("there is no dynamic loader");
    assert_true(start_address < end);
    assert_true(esi_module_of(start_address)->is_loader);
    assert_false(esi_module_of((uintptr_t)&start)->is_loader);
}

TEST(test_without_memory_the_earlier_table_stays)
{
    uint64_t n = 1;
    for (;; n++) {
        const struct esi_module *before = esi_module_of((uintptr_t)&start);
        esi_fail_after(n);
        bool is_built = esi_modules_build(NULL);
        if (!esi_fail_stop())
            break;
        assert_false(is_built);
        assert_ptr_equal(esi_module_of((uintptr_t)&start), before);
    }
    assert_true(n > 1);
}

/* Without a table, each entry needs memory too. */
static void build_with_each_failure(void)
{
    for (uint64_t n = 1;; n++) {
        esi_modules_free();
        esi_fail_after(n);
        const bool is_built = esi_modules_build(NULL);
        const bool has_failed = esi_fail_stop();
        assert_int_equal(is_built, !has_failed);
        if (is_built)
            return;
    }
}

TEST(test_neither_a_failed_build_nor_a_freed_table_leaves_memory)
{
    enum { WARM_UP = 10, BUILDS = 100 }; /* glibc's cache of freed blocks counts as used */
    for (int i = 0; i < WARM_UP; i++)
        build_with_each_failure();
    const size_t before = mallinfo2().uordblks;
    for (int i = 0; i < BUILDS; i++)
        build_with_each_failure();
    assert_in_range(mallinfo2().uordblks, 0, before + BUILDS * sizeof(struct esi_module) / 2);
}

int main(void)
{
    return run_all_tests(start, stop);
}
