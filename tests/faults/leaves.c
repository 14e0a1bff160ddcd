/* leaves.c - shows test_leaves.py how the runtime reads libc. Addresses are hexadecimal offsets in libc.
 *
 *     leaves names          the path of libc, then the names that leaf.c looks up
 *     leaves decode         "ADDRESS FLOW TARGET" for each instruction
 *     leaves admit          "START END" for each leaf function on this processor
 *     leaves admit NAME AT  the same if libc had only NAME, with the variant at AT, which is not run */
#include <dlfcn.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "proc/fault/instruction.h"
#include "proc/fault/leaf.h"
#include "proc/fault/module_kind.h"

static uintptr_t base, variant;
static const char *only_name;
static bool prints_names;

void *__real_dlsym(void *handle, const char *name);
void *__wrap_dlsym(void *handle, const char *name);
void *__wrap_dlsym(void *handle, const char *name)
{
    if (prints_names)
        puts(name);
    if (!only_name)
        return __real_dlsym(handle, name);
    return strcmp(name, only_name) == 0 ? (void *)variant : NULL;
}

static void function_print_instructions(uintptr_t at, uintptr_t end)
{
    static const char *const flows[] = {"next", "padding", "branch", "jump", "call", "return", "trap"};
    while (at < end) {
        const struct esi_instruction instruction = esi_instruction_decode(at, end);
        const uintptr_t target = instruction.target ? instruction.target - base : 0;
        printf("%" PRIxPTR " %s %" PRIxPTR "\n", at - base, flows[instruction.flow], target);
        at = instruction.next;
    }
}

/* As after a call through a pointer, where only the frames decide. */
static void function_print_if_leaf(uintptr_t start, uintptr_t end)
{
    if (esi_leaf_is(&(struct esi_libc_call){.count = 1, .places = {start}}))
        printf("%" PRIxPTR " %" PRIxPTR "\n", start - base, end - base);
}

static void functions_visit(void (*visit)(uintptr_t start, uintptr_t end))
{
    enum { PAGE_BYTES = 4096 };
    uintptr_t at = base;
    while (esi_module_kind_of(at) != ESI_MODULE_LIBC)
        at += PAGE_BYTES;
    for (uintptr_t start, end; esi_module_kind_of(at) == ESI_MODULE_LIBC; at = end) {
        if (esi_function_bounds(at, &start, &end))
            visit(start, end);
        else
            end = at + 1;
    }
}

int main(int argc, char **argv)
{
    Dl_info libc;
    if (argc < 2 || esi_module_kinds_start() != ES_OK ||
        !dladdr(dlsym(RTLD_NEXT, "gnu_get_libc_version"), &libc))
        return 1;
    base = (uintptr_t)libc.dli_fbase;
    prints_names = strcmp(argv[1], "names") == 0;
    if (prints_names)
        puts(libc.dli_fname);
    if (argc == 4) {
        only_name = argv[2];
        variant = base + strtoul(argv[3], NULL, 16);
    }
    esi_leaves_start();
    if (strcmp(argv[1], "decode") == 0)
        functions_visit(function_print_instructions);
    if (strcmp(argv[1], "admit") == 0)
        functions_visit(function_print_if_leaf);
    return 0;
}
