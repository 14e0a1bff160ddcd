/* proc/fault/library_frame.c - names an address in a library, also in one that the table of modules lacks. */
#include "proc/fault/library_frame.h"

#include <dlfcn.h>
#include <link.h>
#include <string.h>
#include "backtrace/module.h"
#include "backtrace/symbol.h"

#ifdef DLFO_STRUCT_HAS_EH_DBASE
#pragma weak _dl_find_object /* the program may run with an older libc */
#endif

void esi_library_frame_text(uintptr_t pc, struct esi_text *text)
{
#ifdef DLFO_STRUCT_HAS_EH_DBASE
    /* Not dladdr(): it waits for the loader's lock. */
    struct dl_find_object found;
    if (!esi_module_of(pc) && _dl_find_object && _dl_find_object((void *)pc, &found) == 0) {
        const char *path = found.dlfo_link_map->l_name, *slash = strrchr(path, '/');
        const char *name = slash ? slash + 1 : path;
        esi_text_printable(text, name, strlen(name));
        esi_text_str(text, "+0x");
        esi_text_hex(text, pc - found.dlfo_link_map->l_addr);
        return;
    }
#endif
    struct esi_symbol symbol;
    esi_symbol_find(pc, false, &symbol);
    esi_symbol_text(&symbol, pc, text);
}
