/* observe/query/thread_cause.h - describes why a process keeps its thread, and how to avoid that. */
#ifndef OBSERVE_QUERY_THREAD_CAUSE_H
#define OBSERVE_QUERY_THREAD_CAUSE_H

struct esi_thread_cause {
    unsigned reason;
    const char *text; /* continues "the process is" */
    const char *advice;
};

/* Returns the main one of `reasons`, a set of enum esi_affinity. 0 stands for a wait in libc. */
const struct esi_thread_cause *esi_thread_cause_of(unsigned reasons);

#endif
