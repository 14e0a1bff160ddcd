/* base/fail_exempt.h - hides allocations from the plan of esi_fail_by().
 *
 * A seed decides which allocation of a simulated world fails. Code that only watches the world must not change
 * their count. */
#ifndef BASE_FAIL_EXEMPT_H
#define BASE_FAIL_EXEMPT_H

/* Between these calls the calling thread does not ask the plan. They nest. A process must not wait between
 * them. */
void esi_fail_exempt_begin(void);
void esi_fail_exempt_end(void);

#endif
