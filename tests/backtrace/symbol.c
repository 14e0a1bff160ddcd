/* tests/backtrace/symbol.c - from an address to the names of function and module, and to file and line. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include "as_written.h"
#include "case.h"
#include "tables.h"
#include "backtrace/elf.h"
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

TEST(test_an_address_has_a_function_and_a_line)
{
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

TEST(test_the_text_of_a_place_says_what_is_known)
{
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

TEST(test_the_first_function_of_a_file_has_a_name_too)
{
    struct esi_symbol symbol;
    esi_symbol_find((uintptr_t)&_init, false, &symbol);
    assert_string_equal(symbol.function, "_init");
}

static void overload(void) __asm__("_ZL11esi_as_termP8esi_celli");
static void overload(void)
{
    __asm__ volatile("nop");
}

TEST(test_an_overload_of_the_headers_has_its_plain_name)
{
    struct esi_symbol symbol;
    esi_symbol_find((uintptr_t)&overload, false, &symbol);
    assert_string_equal(symbol.function, "esi_as_term");
}

TEST(test_a_function_of_an_unloaded_module_still_has_its_name)
{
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
TEST(test_cached_lines_are_forgotten_when_a_module_is_unloaded)
{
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

/* Returns the line of `pc`, while no file can be opened. */
static int line_without_descriptors(uintptr_t pc)
{
    struct esi_symbol symbol;
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, before.rlim_max}), 0);
    esi_symbol_find(pc, true, &symbol);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    return symbol.line;
}

TEST(test_complete_tables_of_the_program_are_read_once)
{
    struct esi_symbol symbol;
    uintptr_t here = call_of_this() - 1;
    int line = __LINE__ - 1;
    esi_symbols_stop();
    assert_int_equal(line_without_descriptors(here), 0);
    esi_symbols_trim();
    esi_symbol_find(here, true, &symbol);
    assert_int_equal(symbol.line, line);
    esi_symbols_trim();
    assert_int_equal(line_without_descriptors(here), line);
    dlclose(dlopen("libBrokenLocale.so.1", RTLD_NOW));
    assert_true(esi_modules_build(NULL));
    assert_int_equal(line_without_descriptors(here), line);
}

TEST(test_an_earlier_node_does_not_change_which_allocation_fails)
{
    struct esi_symbol symbol;
    esi_symbol_find((uintptr_t)&call_of_this, true, &symbol);
    esi_symbols_trim();
    esi_fail_after(1);
    esi_symbol_find((uintptr_t)&call_of_this, true, &symbol);
    assert_true(esi_fail_stop());
    esi_symbols_stop();
}

TEST(test_without_memory_a_place_has_its_module_alone)
{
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

TEST(test_a_place_has_its_function_again_after_a_lack_of_memory)
{
    struct esi_symbol symbol;
    bool has_failed = true;
    for (uint64_t n = 1; has_failed; n++) {
        esi_symbols_stop();
        esi_fail_after(n);
        esi_symbol_find((uintptr_t)&call_of_this, false, &symbol);
        has_failed = esi_fail_stop();
        esi_symbol_find((uintptr_t)&call_of_this, false, &symbol);
        assert_string_equal(symbol.function, "call_of_this");
    }
}

TEST(test_a_module_has_a_function_only_by_its_whole_name)
{
    assert_true(esi_symbol_exists((uintptr_t)&call_of_this, "call_of_this"));
    assert_false(esi_symbol_exists((uintptr_t)&call_of_this, "call_of_th"));
    assert_false(esi_symbol_exists(0, "call_of_this"));
    assert_true(esi_symbol_exists((uintptr_t)&overload, "esi_as_term")); /* its name is mangled */
}

TEST(test_a_damaged_line_table_is_read_within_its_bytes)
{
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

TEST(test_each_part_of_a_place_is_shown_if_it_is_known)
{
    static const struct {
        struct esi_symbol symbol;
        const char *text;
    } rows[] = {
        {{"f", 0x1c, false, false, "m", "a/b.c", 41}, "f+0x1c in m (a/b.c:41)"},
        {{"f\n", 0, false, false, "m\n", "b\n", 1}, "f\\n+0x0 in m\\n (b\\n:1)"},
        {{"", 0x1234, false, false, "m", "", 0}, "m+0x1234"},
        {{"", 0x1234, false, false, "", "", 0}, "0xabc"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char bytes[64];
        struct esi_text text;
        esi_text_init(&text, bytes, sizeof bytes);
        esi_symbol_text_and_line(&rows[i].symbol, 0xabc, &text);
        assert_string_equal(bytes, rows[i].text);
    }
}

TEST(test_an_exported_function_is_global_and_a_line_is_found_only_on_request)
{
    struct esi_symbol symbol;
    esi_symbol_find((uintptr_t)dlsym(RTLD_DEFAULT, "_cmocka_run_group_tests"), false, &symbol);
    assert_string_equal(symbol.function, "_cmocka_run_group_tests");
    assert_true(symbol.is_global && symbol.offset == 0);
    esi_symbol_find((uintptr_t)&call_of_this, false, &symbol);
    assert_true(symbol.line == 0 && symbol.file[0] == '\0');
}

/* Four bytes that are a function, and four that belong to none. */
extern const char four_bytes[] __attribute__((visibility("hidden")));
__asm__(".pushsection .text\n.globl four_bytes\n.hidden four_bytes\n.type four_bytes, %function\n"
        "four_bytes:\n.skip 8\n.size four_bytes, 4\n.popsection");

TEST(test_a_function_ends_with_its_size)
{
    struct esi_symbol symbol;
    uintptr_t pc = (uintptr_t)four_bytes + 4;
    esi_symbol_find(pc - 1, false, &symbol);
    assert_string_equal(symbol.function, "four_bytes");
    assert_true(symbol.offset == 3 && !symbol.is_global);
    esi_symbol_find(pc, false, &symbol);
    assert_string_equal(symbol.function, "");
    assert_int_equal(symbol.offset, pc - esi_module_of(pc)->base);
}

TEST(test_the_cache_gives_each_address_its_own_line)
{
    enum { COUNT = 600 }; /* more than the cache holds */
    static int lines[COUNT];
    struct esi_symbol symbol;
    uintptr_t first = (uintptr_t)&test_a_damaged_line_table_is_read_within_its_bytes;
    for (uintptr_t i = 0; i < COUNT; i++) {
        esi_symbol_find(first + i, true, &symbol);
        lines[i] = symbol.line;
    }
    esi_symbols_stop();
    for (uintptr_t i = COUNT; i-- > 0;) {
        esi_symbol_find(first + i, true, &symbol);
        assert_int_equal(symbol.line, lines[i]);
    }
}

TEST(test_a_file_that_is_not_the_loaded_one_is_refused_and_closed)
{
    struct esi_module module = *esi_module_of((uintptr_t)&call_of_this);
    struct esi_elf elf;
    assert_true(esi_elf_open(&module, &elf));
    int fd = elf.fd;
    assert_null(esi_elf_section(&elf, ".tex"));
    assert_null(esi_elf_read(&elf, esi_elf_section(&elf, ".bss")));
    ElfW(Shdr) section = *esi_elf_section(&elf, ".shstrtab");
    section.sh_flags |= SHF_COMPRESSED;
    assert_null(esi_elf_read(&elf, &section));
    esi_elf_close(&elf);
    module.phdrs_hash++;
    assert_false(esi_elf_open(&module, &elf));
    assert_int_equal(fcntl(fd, F_GETFD), -1);
}

int main(void)
{
    return run_all_tests(make_tables, free_tables);
}
