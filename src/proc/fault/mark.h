/* proc/fault/mark.h - what mark.c has besides the functions of engset/mark.h. */
#ifndef PROC_FAULT_MARK_H
#define PROC_FAULT_MARK_H

/* As esi_libc_redirect(), for the module that holds `address`. Logs a refusal. */
void esi_mark_redirect(const void *address, unsigned scopes);

#endif
