/* proc/call/timeout_excuse.h - names the callers whose timeouts count against no version. In timeout.c. */
#ifndef PROC_CALL_TIMEOUT_EXCUSE_H
#define PROC_CALL_TIMEOUT_EXCUSE_H

/* Excuses each process that runs `function`. Call it before main(). */
void esi_timeout_excuse_callers(void (*function)(void));

#endif
