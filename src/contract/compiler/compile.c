/* contract/compiler/compile.c - the driver: reads a file and its imports, and runs each pass. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include "base/text_file.h"
#include "contract/compiler/c_names.h"
#include "contract/compiler/check.h"
#include "contract/compiler/compile.h"
#include "contract/compiler/derived.h"
#include "contract/compiler/hash.h"
#include "contract/compiler/resolve.h"
#include "contract/compiler/parser.h"
#include "contract/compiler/projection.h"
#include "contract/compiler/moved_endpoints.h"

/* Reads a whole file. Returns NULL and the cause if that fails. */
static const char *read_text(struct esi_compiler *compiler, const char *path, size_t *length,
                             const char **cause)
{
    FILE *file = fopen(path, "rb");
    if (!file) {
        *cause = strerror(errno);
        return NULL;
    }
    char *text = esi_arena_alloc(&compiler->arena, ESI_FILE_MAX + 1);
    *length = fread(text, 1, ESI_FILE_MAX + 1, file);
    *cause = ferror(file) ? strerror(errno) : NULL;
    (void)fclose(file); /* it was only read */
    if (!*cause && *length > ESI_FILE_MAX)
        *cause = "it is larger than 1 MB";
    if (*cause)
        return NULL;
    const struct esi_text_file content = esi_text_file_read(text, *length);
    if (content.is_binary) {
        *cause = "it " ESI_TEXT_FILE_IS_BINARY;
        return NULL;
    }
    *length = content.size;
    return content.text;
}

static struct esi_file *find_file(const struct esi_compiler *compiler, const char *path)
{
    for (unsigned i = 0; i < compiler->file_count; i++)
        if (strcmp(compiler->files[i]->source.path, path) == 0)
            return compiler->files[i];
    return NULL;
}

/* The path of an imported file: it is beside the file that imports it. */
static char *path_beside(struct esi_compiler *compiler, const char *path, const char *name)
{
    const char *slash = strrchr(path, '/');
    size_t folder = slash && name[0] != '/' ? (size_t)(slash - path) + 1 : 0;
    char *beside = esi_arena_alloc(&compiler->arena, folder + strlen(name) + 1);
    memcpy(beside, path, folder);
    strcpy(beside + folder, name);
    return beside;
}

static struct esi_file *compile(struct esi_compiler *compiler, const char *path, const char *text,
                                size_t length, int depth);

static void compile_import(struct esi_compiler *compiler, struct esi_file *file, struct esi_import *import,
                           int depth)
{
    const char *path = path_beside(compiler, file->source.path, import->path.text), *cause;
    struct esi_file *known = find_file(compiler, path);
    size_t length;
    if (known && known->is_reading) {
        esi_diagnose(&compiler->report, &import->path,
                     "files import each other in a cycle: put their contracts "
                     "into one file");
        return;
    }
    if (!known && depth == ESI_IMPORT_DEPTH_MAX) {
        esi_diagnose(&compiler->report, &import->path, "%d files import each other: no more are allowed",
                     depth);
        return;
    }
    if (!known) {
        const char *text = NULL;
        cause = "it is not allowed here";
        if (!compiler->refuses_imports)
            text = read_text(compiler, path, &length, &cause);
        if (!text) {
            esi_diagnose(&compiler->report, &import->path, "cannot read '%s': %s", path, cause);
            return;
        }
        known = compile(compiler, path, text, length, depth + 1);
    } else if (known->is_broken)
        esi_diagnose(&compiler->report, &import->path, "'%s' has errors", path);
    import->file = known;
}

static void check(struct esi_compiler *compiler, struct esi_file *file)
{
    struct esi_diagnostics *report = &compiler->report;
    unsigned errors = report->errors;
    esi_resolve_names(file, &compiler->arena, report);
    if (report->errors != errors)
        return;
    for (unsigned i = 0; i < file->contract_count; i++) {
        struct esi_contract *contract = file->contracts[i];
        unsigned before = report->errors;
        if (contract->is_interface)
            continue;
        esi_check_contract(contract, &compiler->arena, report);
        if (report->errors == before)
            esi_make_sides(contract, &compiler->arena, report);
        contract->hash = esi_hash_contract(contract);
    }
    if (report->errors == errors)
        esi_check_moved_endpoints(file, &compiler->arena, report);
    if (report->errors == errors)
        esi_find_derived(file, &compiler->arena);
    if (report->errors == errors)
        esi_check_c_names(file, &compiler->arena, report);
}

/* Returns NULL after an error in the file or in an import. ESI_IMPORT_DEPTH_MAX limits the recursion. */
static struct esi_file *compile(struct esi_compiler *compiler, const char *path, const char *text,
                                size_t length, int depth)
{
    assert(depth <= ESI_IMPORT_DEPTH_MAX);
    struct esi_file *file = esi_arena_alloc(&compiler->arena, sizeof *file);
    unsigned errors = compiler->report.errors;
    file->source = (struct esi_source){.path = path, .text = text, .length = length};
    file->is_reading = true;
    *ESI_ADD(&compiler->arena, compiler->files, compiler->file_count) = file;
    esi_parse_contracts(file, &compiler->arena, &compiler->report);
    for (unsigned i = 0; i < file->import_count && compiler->report.errors <= ESI_ERRORS_MAX; i++)
        compile_import(compiler, file, &file->imports[i], depth);
    if (compiler->report.errors == errors)
        check(compiler, file);
    if (compiler->report.errors == errors && file->contract_count == 0) {
        struct esi_word start = {.text = "", .source = &file->source};
        esi_diagnose(&compiler->report, &start, "the file has no contract");
    }
    file->is_reading = false;
    file->is_broken = compiler->report.errors != errors;
    return file->is_broken ? NULL : file;
}

struct esi_file *esi_compile_text(struct esi_compiler *compiler, const char *path, const char *text,
                                  size_t length)
{
    return compile(compiler, path, text, length, 0);
}

struct esi_file *esi_compile_file(struct esi_compiler *compiler, const char *path)
{
    const char *cause;
    size_t length;
    const char *text = read_text(compiler, path, &length, &cause);
    if (text)
        return compile(compiler, path, text, length, 0);
    esi_diagnostic_line(compiler->report.to, "error: cannot read '%s': %s", path, cause);
    compiler->report.errors++;
    return NULL;
}

void esi_compiler_fini(struct esi_compiler *compiler)
{
    esi_arena_free(&compiler->arena);
    compiler->files = NULL;
    compiler->file_count = 0;
}
