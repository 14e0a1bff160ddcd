/* tests/backtrace/symbol.c - from an address to the names of function and module, and to file and line. */
#include <dlfcn.h>
#include <errno.h>
#include "as_written.h"
#include "case.h"
#include "tables.h"
#include "backtrace/line.h"
#include "backtrace/module.h"
#include "backtrace/symbol.h"
#include "base/alloc.h"
#include "base/fail.h"

/* Returns the address behind the call. */
static __attribute__((AS_WRITTEN)) uintptr_t call_of_this(void)
{
    return (uintptr_t)__builtin_return_address(0);
}

static void test_an_address_has_a_function_and_a_line(void **state)
{
    (void)state;
    struct esi_symbol symbol;
    uintptr_t here = call_of_this() - 1;
    int line = __LINE__ - 1;
    esi_symbol_find(here, true, &symbol);
    assert_string_equal(symbol.function, __func__);
    assert_string_equal(symbol.module, program_invocation_short_name);
    assert_string_equal(symbol.file, "backtrace/symbol.c");
    assert_int_equal(symbol.line, line);
    assert_false(symbol.is_global);
}

static void test_the_text_of_a_place_says_what_is_known(void **state)
{
    (void)state;
    char bytes[200];
    struct esi_text text;
    struct esi_symbol symbol;
    uintptr_t pc = (uintptr_t)&call_of_this + 2;
    esi_symbol_find(pc, false, &symbol);
    esi_text_init(&text, bytes, sizeof bytes);
    esi_symbol_text(&symbol, pc, &text);
    assert_memory_equal(bytes, "call_of_this+0x2 in ", 20);
    assert_string_equal(bytes + 20, program_invocation_short_name);
    esi_symbol_find(0x10, true, &symbol);
    esi_text_init(&text, bytes, sizeof bytes);
    esi_symbol_text(&symbol, 0x10, &text);
    assert_string_equal(bytes, "0x10");
}

extern void _init(void); /* the C library's: the linker puts it before all others */

static void test_the_first_function_of_a_file_has_a_name_too(void **state)
{
    (void)state;
    struct esi_symbol symbol;
    esi_symbol_find((uintptr_t)&_init, false, &symbol);
    assert_string_equal(symbol.function, "_init");
}

static void test_a_function_of_an_unloaded_module_still_has_its_name(void **state)
{
    (void)state;
    struct esi_symbol symbol;
    /* A library that no other one needs. */
    void *library = dlopen("libBrokenLocale.so.1", RTLD_NOW);
    assert_non_null(library);
    uintptr_t function = (uintptr_t)dlsym(library, "__ctype_get_mb_cur_max");
    assert_true(esi_modules_build(NULL));
    dlclose(library);
    esi_symbol_find(function, true, &symbol);
    assert_string_equal(symbol.module, "libBrokenLocale.so.1");
    assert_string_equal(symbol.function, "__ctype_get_mb_cur_max");
}

/* Another module may get the addresses of one that was unloaded. Here the cached answer is "no line", since
 * there was no memory for the line table. */
static void test_cached_lines_are_forgotten_when_a_module_is_unloaded(void **state)
{
    (void)state;
    struct esi_symbol symbol;
    uintptr_t here = call_of_this() - 1;
    int line = __LINE__ - 1;
    esi_symbols_stop();
    esi_symbol_find(here, false, &symbol);
    esi_fail_after(1);
    esi_symbol_find(here, true, &symbol);
    assert_true(esi_fail_stop());
    assert_int_equal(symbol.line, 0);
    void *library = dlopen("libBrokenLocale.so.1", RTLD_NOW);
    assert_non_null(library);
    dlclose(library);
    assert_true(esi_modules_build(NULL));
    esi_symbol_find(here, true, &symbol);
    assert_int_equal(symbol.line, line);
}

static void test_without_memory_a_place_has_its_module_alone(void **state)
{
    (void)state;
    struct esi_symbol symbol;
    for (uint64_t n = 1;; n++) {
        esi_symbols_stop();
        esi_fail_after(n);
        esi_symbol_find((uintptr_t)&call_of_this, true, &symbol);
        bool has_failed = esi_fail_stop();
        assert_string_equal(symbol.module, program_invocation_short_name);
        assert_true(symbol.function[0] == '\0' || strcmp(symbol.function, "call_of_this") == 0);
        if (!has_failed)
            break;
    }
    assert_string_equal(symbol.function, "call_of_this");
    assert_true(symbol.line > 0);
}

static void test_a_damaged_line_table_is_read_within_its_bytes(void **state)
{
    (void)state;
    uint8_t bytes[512];
    char file[64];
    int line;
    uint64_t random = 88172645463325252u;
    for (int round = 0; round < 20000; round++) {
        for (size_t i = 0; i < sizeof bytes; i++) {
            random ^= random << 13, random ^= random >> 7, random ^= random << 17;
            bytes[i] = (uint8_t)random;
        }
        uint32_t length = (uint32_t)(random % 500);
        memcpy(bytes, &length, 4);
        bytes[4] = (uint8_t)(2 + random % 4), bytes[5] = 0;
        bytes[8] = (uint8_t)(random % 60), bytes[9] = bytes[10] = bytes[11] = 0;
        struct esi_line_tables tables = {
            .lines = {bytes, sizeof bytes}, .line_strings = {bytes, 64}, .strings = {bytes, 64}};
        struct esi_line_index index;
        assert_true(esi_line_index_build(&tables, &index));
        for (size_t i = 0; i < index.count; i++)
            esi_line_find(&tables, &index, index.sequences[i].low, file, sizeof file, &line);
        esi_line_find(&tables, &index, random % 4096, file, sizeof file, &line);
        esi_free(index.sequences);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_address_has_a_function_and_a_line),
        cmocka_unit_test(test_the_text_of_a_place_says_what_is_known),
        cmocka_unit_test(test_the_first_function_of_a_file_has_a_name_too),
        cmocka_unit_test(test_a_function_of_an_unloaded_module_still_has_its_name),
        cmocka_unit_test(test_cached_lines_are_forgotten_when_a_module_is_unloaded),
        cmocka_unit_test(test_without_memory_a_place_has_its_module_alone),
        cmocka_unit_test(test_a_damaged_line_table_is_read_within_its_bytes),
    };
    return cmocka_run_group_tests(tests, make_tables, free_tables);
}
