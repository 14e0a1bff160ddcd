/* trace/side_stack.h - runs the work of a tap so that the traced process does not notice it. */
#ifndef TRACE_SIDE_STACK_H
#define TRACE_SIDE_STACK_H

/* Calls `function` on another stack, since the caller's may be nearly full. errno stays as it is, and a
 * simulated world does not count the allocations. A lock lets one function run at a time; the caller may hold
 * that of a timer wheel. `function` must not wait or pass a probe. Any thread that no kill can interrupt. */
void esi_side_stack_run(void (*function)(void *), void *argument);

#endif
