/* contract/compiler/compile.h - the driver: reads a file and its imports, and runs each pass. */
#ifndef CONTRACT_COMPILER_COMPILE_H
#define CONTRACT_COMPILER_COMPILE_H

#include "contract/compiler/model.h"

enum { ESI_FILE_MAX = 1 << 20, ESI_IMPORT_DEPTH_MAX = 16 };

struct esi_compiler {
    struct esi_arena arena;
    struct esi_diagnostics report;
    struct esi_file **files; /* each file once, by its path */
    unsigned file_count;
    bool refuses_imports; /* each import is an error, so no file is read */
};

/* Reads and checks a file and what it imports. Returns NULL after an error, which is reported. */
struct esi_file *esi_compile_file(struct esi_compiler *compiler, const char *path);

/* The same for a text. Its imports are beside `path`. The text must live as long as the result. */
struct esi_file *esi_compile_text(struct esi_compiler *compiler, const char *path, const char *text,
                                  size_t length);

/* Frees all files and their models. */
void esi_compiler_fini(struct esi_compiler *compiler);

#endif
