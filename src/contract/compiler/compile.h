/* contract/compiler/compile.h - from a file's name to checked contracts. */
#ifndef CONTRACT_COMPILER_COMPILE_H
#define CONTRACT_COMPILER_COMPILE_H

#include "contract/compiler/model.h"

enum { ESI_FILE_MOST = 1 << 20, ESI_IMPORTS_DEEP = 16 };

struct esi_compiler {
    struct esi_memory memory;
    struct esi_report report;
    struct esi_file **files; /* each file once, by its path */
    unsigned file_count;
    bool is_alone; /* it reads no imports, each of which is an error */
};

/* Reads and checks a file and what it imports. Returns NULL after an error, which is reported. */
struct esi_file *esi_compile_file(struct esi_compiler *compiler, const char *path);

/* The same for a text. Its imports are beside `path`. The text must live as long as the result. */
struct esi_file *esi_compile_text(struct esi_compiler *compiler, const char *path, const char *text,
                                  size_t length);

/* Frees all files and what they say. */
void esi_compiler_fini(struct esi_compiler *compiler);

#endif
