/* simulate/trace.h - prints the events of a simulated world on stderr, one a line, for `engset test
 * --replay`. */
#ifndef SIMULATE_TRACE_H
#define SIMULATE_TRACE_H

#include <stdint.h>
#include "proc/process/process.h"

/* Starts and stops printing each turn, message, start and end of a process. No other code may use the probes
 * in the meantime. Without `with_turns` nothing is printed. `fd`, unless -1, gets the events for a chart. */
void esi_trace_start(bool with_turns, int fd);
void esi_trace_stop(void);

/* Prints a line on stderr: the time, as in "  12.000500 ms  ", and then the formatted text. */
void esi_trace_tell(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Returns the process's place in the table and the name of its function: "3 (pay_in)". The text is static and
 * valid until the next call. */
const char *esi_trace_name(const struct esi_process *p);

#endif
