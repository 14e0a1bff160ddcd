/* proc/fault/uncaught.h - a C++ exception that nobody catches ends its process with {nocatch, Type, What}. */
#ifndef PROC_FAULT_UNCAUGHT_H
#define PROC_FAULT_UNCAUGHT_H

#include "proc/fault/cxx_runtime.h"

/* Ends the calling process. Returns if the thread runs no process's code, if the loader waits for that code
 * (loader.h), or if the exception is of another language. */
esi_cxx_terminate_hook esi_uncaught_end;

#endif
