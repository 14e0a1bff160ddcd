/* proc/fault/library_frame.h - names the function of a library that affinity/callers.h has found. */
#ifndef PROC_FAULT_LIBRARY_FRAME_H
#define PROC_FAULT_LIBRARY_FRAME_H

#include "base/text.h"

/* Appends "sqlite3_exec+0x1c in libsqlite3.so.0" for such a place. Reads files. */
void esi_library_frame_text(uintptr_t pc, struct esi_text *text);

#endif
