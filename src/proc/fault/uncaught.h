/* proc/fault/uncaught.h - a C++ exception that nobody catches runs the destructors, and ends its process with
 * {nocatch, Type, What}.
 *
 *   1  The unwinder's search reaches a frame of platform/personality.h. The stack is still intact, so the throwing
 *      line and the libraries among the callers are noted now. From here on the process counts as failed.
 *   2  The destructors run as code of the process, and may wait. If one exits, a report still describes the
 *      exception.
 *   3  std::terminate() is called, so that a handler of the program's own runs. Engset's handler ends the process.
 *
 * An exception that leaves a noexcept function comes directly to step 3.
 *
 * None of this applies if the thread runs no process's code, if the loader waits for that code (loader.h), or if the
 * exception is of another language. */
#ifndef PROC_FAULT_UNCAUGHT_H
#define PROC_FAULT_UNCAUGHT_H

/* Sets the hooks. Any thread. */
void esi_uncaught_start(void);

#endif
