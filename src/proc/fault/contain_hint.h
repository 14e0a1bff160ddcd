/* proc/fault/contain_hint.h - names es_contain() in the node's last message, if it would have kept the node alive. */
#ifndef PROC_FAULT_CONTAIN_HINT_H
#define PROC_FAULT_CONTAIN_HINT_H

#include "base/text.h"
#include "proc/fault/libc_code.h"

/* Call it after esi_module_kinds_start(), while no process runs. */
void esi_contain_hint_start(void);

/* Is it a call of abort(), or a failed assert()? Async-signal-safe, as the next. */
bool esi_contain_hint_is_abort(const struct esi_libc_call *call);

/* Appends "; hint: ..." if `pc` is in a library that a program may name to es_contain(). */
void esi_contain_hint_append(struct esi_text *text, uintptr_t pc);

#endif
