/* proc/libc/mask_users.h - the functions of libc that use the kernel's signal mask on the caller's behalf. */
#ifndef PROC_LIBC_MASK_USERS_H
#define PROC_LIBC_MASK_USERS_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_mask_user_layer;

#endif
