/* proc/libc/signalfd.h - replaces signalfd(), to warn a process whose descriptor will not get its signals. */
#ifndef PROC_LIBC_SIGNALFD_H
#define PROC_LIBC_SIGNALFD_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_signalfd_layer;

#endif
