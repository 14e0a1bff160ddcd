/* upgrade/load/unique.h - gives each version its own static variables of C++ inline functions and templates.
 *
 * g++ makes such a variable a unique symbol, which the loader binds to the first definition in the OS process, even
 * with -Bsymbolic. A new version would use the old one's singleton, with the old values and the old layout.
 *
 * So the node rewrites these symbols in its copy of a file. But all code that shares a variable in an ordinary
 * program must still share it:
 *
 *   who else defines the symbol                         it becomes
 *   the program, or a library outside the version       unchanged
 *   a library of the version that this file needs       a reference to that definition
 *   a file of the version, and neither needs the other  unchanged: nothing else would bind the two
 *   only files that need this one, or none              weak */
#ifndef UPGRADE_LOAD_UNIQUE_H
#define UPGRADE_LOAD_UNIQUE_H

#include "backtrace/origin.h"
#include "upgrade/load/folder.h"

/* Keeps the libraries that a file needs loaded, until the file itself does. All zero: nothing. */
struct esi_preload {
    void *handle;
    struct esi_origin *origin;
};

/* Replaces the descriptor of file number `index` by a rewritten copy called `name`, if it has unique symbols.
 * The files before it are loaded. To see what its other libraries define, it loads those too. The caller closes `*out` after it has loaded
 * the file, also after an error. ES_ENOMEM, ES_EOS. One thread at a time. */
ES_CHECKED es_err esi_unique_rewrite(struct esi_files *files, int index, const char *name,
                                     struct esi_preload *out);

void esi_preload_close(struct esi_preload *preload);

#endif
