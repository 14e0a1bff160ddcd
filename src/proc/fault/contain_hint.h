/* proc/fault/contain_hint.h - says in the node's last message how a fault in a library could be contained.
 *
 * It names es_contain() only for a library that shows no sign of state. A contained library's memory also
 * belongs to the calling process, so that call breaks a library with global tables even if nothing
 * crashes. */
#ifndef PROC_FAULT_CONTAIN_HINT_H
#define PROC_FAULT_CONTAIN_HINT_H

#include "base/text.h"
#include "platform/dso.h"
#include "proc/fault/libc_code.h"

/* Call it after esi_module_kinds_start(), while no process runs. */
void esi_contain_hint_start(void);

/* Is it a call of abort(), or a failed assert()? Async-signal-safe, as the next two. */
bool esi_contain_hint_is_abort(const struct esi_libc_call *call);

/* Returns the first import that suggests a lock or state which outlasts a call, or NULL. */
const char *esi_library_find_shared_state(const struct esi_dso *dso);

/* Appends "; hint: ..." if `pc` is in a library other than the loader and the C++ runtime. */
void esi_contain_hint_append(struct esi_text *text, uintptr_t pc);

#endif
