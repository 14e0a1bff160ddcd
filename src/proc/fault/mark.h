/* proc/fault/mark.h - what mark.c has besides the functions of engset/mark.h. */
#ifndef PROC_FAULT_MARK_H
#define PROC_FAULT_MARK_H

#include "platform/imports.h"

/* Redirects the calls of the module that holds `address`, by each table up to a NULL. If it does so before
 * the module's mark, these replacements stay. Call from: a constructor of the module. */
void esi_mark_redirect(const void *address, const struct esi_import *const *replacements);

/* If not NULL, a module's constructor calls it when the module has got its mark. es_cooperate() sets it. */
extern void (*_Atomic esi_module_marked_hook)(void);

#endif
