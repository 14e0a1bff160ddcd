/* behaviour/isolated.h - what the modules below isolate know of isolated children (es_child_spec.isolated). The
 * module isolate starts and runs them. */
#ifndef BEHAVIOUR_ISOLATED_H
#define BEHAVIOUR_ISOLATED_H

#include <engset/behaviour.h>

/* This variable is in the environment of an isolated child until it begins. Its value is "confined" or
 * "open". */
#define ESI_ISOLATED "ENGSET_ISOLATED"

/* The exit status of a child that cannot start, or has lost its node. */
enum { ESI_ISOLATED_STATUS = 71 };

struct esi_isolated_hooks {
    /* In the OS process of an isolated child: runs the child and ends the OS process, also after a failure.
     * Before main(). */
    void (*run)(void);
    /* The process that stands for an isolated child in the node. Its argument is {Behaviour, Name,
     * MemoryBytes, CpuS, IsConfined, Supervisor, Args}. */
    const es_behaviour *outside;
};
extern struct esi_isolated_hooks esi_isolated_hooks;

/* Can this program be started again as an isolated child? NULL, or why not. */
const char *esi_isolated_why_not(void);

#endif
