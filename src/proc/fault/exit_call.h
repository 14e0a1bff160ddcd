/* proc/fault/exit_call.h - reports which process has ended the program by exit() with a failure. */
#ifndef PROC_FAULT_EXIT_CALL_H
#define PROC_FAULT_EXIT_CALL_H

/* Registers the exit handler, once in an OS process. Call it when a node starts. */
void esi_exit_call_start(void);

#endif
