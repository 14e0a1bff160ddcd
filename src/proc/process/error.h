/* proc/process/error.h - the last error of a thread that is no process. That of a process is in its `extra`. */
#ifndef PROC_PROCESS_ERROR_H
#define PROC_PROCESS_ERROR_H

#include "proc/process/process.h"

struct esi_thread_error {
    es_err last_error;
    char detail[ESI_DETAIL_BYTES];
};
extern __thread struct esi_thread_error esi_outside_error
    __attribute__((tls_model("initial-exec"), visibility("hidden")));

#endif
