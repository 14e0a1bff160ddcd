/* module_kind.c - whose code an address is in, and which functions of libc are leaf functions. */
#include <dlfcn.h>
#include "as_written.h"
#include "case.h"
#include <engset/mark.h>
#include "base/log.h"
#include "proc/fault/leaf.h"
#include "proc/fault/module_kind.h"

static int start(void **state)
{
    (void)state;
    es_err err = esi_module_kinds_start();
    esi_leaves_start();
    return err;
}

static int stop(void **state)
{
    (void)state;
    esi_module_kinds_stop();
    return 0;
}

static uintptr_t libc_function(const char *name)
{
    void *libc = dlopen("libc.so.6", RTLD_LAZY | RTLD_NOLOAD);
    uintptr_t address = (uintptr_t)dlsym(libc, name);
    dlclose(libc);
    return address;
}

TEST(test_code_that_includes_engset_is_marked_and_other_code_is_not)
{
    static int data;
    assert_int_equal(esi_module_kind_of((uintptr_t)&start), ESI_MODULE_MARKED);
    assert_int_equal(esi_module_kind_of(libc_function("printf")), ESI_MODULE_LIBC);
    assert_int_equal(esi_module_kind_of((uintptr_t)&_cmocka_run_group_tests), ESI_MODULE_FOREIGN);
    assert_int_equal(esi_module_kind_of((uintptr_t)&data), ESI_MODULE_NONE);
    assert_int_equal(esi_module_kind_of(0), ESI_MODULE_NONE);
    assert_int_equal(esi_module_kind_of(UINTPTR_MAX), ESI_MODULE_NONE);
}

TEST(test_without_a_table_nobody_has_code)
{
    stop(state);
    assert_int_equal(esi_module_kind_of((uintptr_t)&start), ESI_MODULE_NONE);
    assert_int_equal(start(state), ES_OK);
}

TEST(test_a_mark_that_goes_takes_the_trust_with_it)
{
    esi_module_unmark((void *)(uintptr_t)&start);
    assert_int_equal(esi_module_kind_of((uintptr_t)&start), ESI_MODULE_RUNTIME); /* it is linked in here */
    esi_module_mark((void *)(uintptr_t)&start, ESI_MARK_FLAGS);
    assert_int_equal(esi_module_kind_of((uintptr_t)&start), ESI_MODULE_MARKED);
}

static int warning_count;

static void count_warnings(int level, const char *line, size_t length)
{
    if (level == ESI_LOG_WARNING && memmem(line, length, "engset.pc", strlen("engset.pc")))
        warning_count++;
}

TEST(test_a_module_without_the_flags_that_comes_after_the_start_gets_one_warning)
{
    esi_log_set_sink(count_warnings);
    esi_module_mark((void *)(uintptr_t)&start, 0);
    esi_module_mark((void *)(uintptr_t)&start, 0);
    esi_module_unmark((void *)(uintptr_t)&start);
    esi_module_mark((void *)(uintptr_t)&start, ESI_MARK_FLAGS);
    esi_log_set_sink(NULL);
    assert_int_equal(warning_count, 1);
}

TEST(test_a_module_without_the_flags_fails_the_start)
{
    stop(state);
    esi_module_mark((void *)(uintptr_t)&start, 0);
    assert_true(esi_module_kinds_have_flagless());
    assert_int_equal(esi_module_kinds_start(), ES_EINVAL);
    esi_module_kinds_stop();
    esi_module_unmark((void *)(uintptr_t)&start);
    esi_module_mark((void *)(uintptr_t)&start, ESI_MARK_FLAGS);
    assert_false(esi_module_kinds_have_flagless());
    assert_int_equal(esi_module_kinds_start(), ES_OK);
    esi_leaves_start();
}

TEST(test_a_promise_is_kept_for_a_library_that_is_there)
{
    assert_int_equal(es_contain("libnobody.so.7"), ES_ENOTFOUND);
    assert_int_equal(es_contain(NULL), ES_EINVAL);
    assert_int_equal(es_contain("libcmocka.so.0"), ES_OK);
    assert_int_equal(es_contain("libcmocka.so.0"), ES_OK);
    assert_int_equal(esi_module_kind_of((uintptr_t)&_cmocka_run_group_tests), ESI_MODULE_CONTAINED);
}

TEST(test_leaf_functions_are_those_the_loader_chose)
{
    static const char *const names[] = {"strlen", "memcpy", "memset", "strcmp", "memchr", "strncat"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_true(esi_leaf_holds(libc_function(names[i])));
    assert_false(esi_leaf_holds(libc_function("malloc")));
    assert_false(esi_leaf_holds(libc_function("strdup")));
    assert_false(esi_leaf_holds(libc_function("fputs")));
    assert_false(esi_leaf_holds((uintptr_t)&start));
}

static __attribute__((unused)) __attribute__((AS_WRITTEN)) int caller_of_strlen(int x)
{
    return x + 1;
}

TEST(test_a_leaf_functions_caller_is_found_from_its_first_instruction)
{
#if defined(__x86_64__)
    uintptr_t stack[4] = {0, (uintptr_t)&caller_of_strlen + 1, 0, 0};
    struct esi_stack_span span = {(uintptr_t)stack, (uintptr_t)(stack + 4)};
    struct esi_frame at = {.pc = libc_function("strlen"), .sp = (uintptr_t)&stack[1]};
    struct esi_libc_call call;
    assert_true(esi_libc_call_find(at, span, &call));
    assert_true(esi_leaf_is(&call));
    assert_int_equal(call.caller.pc, (uintptr_t)&caller_of_strlen + 1);
    at.sp = (uintptr_t)(stack + 4); /* beyond the stack */
    assert_false(esi_libc_call_find(at, span, &call));
#endif
}

int main(void)
{
    return run_all_tests(start, stop);
}
