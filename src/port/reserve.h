/* port/reserve.h - a few descriptors with which an operator can still reach a node that has none left, and roll it back.
 *
 * The reserve consists of open descriptors, and one is closed just before it is needed. The program may take that number
 * first, so nothing here is certain to succeed. Any thread. */
#ifndef PORT_RESERVE_H
#define PORT_RESERVE_H

#include <stdbool.h>

/* Opens or closes the reserve. Without it the following functions change nothing. */
void esi_fd_reserve_keep(bool keeps);

/* Replaces what was used, while there are free descriptors. */
void esi_fd_reserve_refill(void);

/* True: the reserve has more than a rollback needs. */
bool esi_fd_reserve_can_admit(void);

/* Frees one descriptor if a connection waits at `listener`. False: none waits, or the rest is for a rollback. */
bool esi_fd_reserve_admit(int listener);

/* While descriptors are short, these free the reserve for the caller, and take it back. */
void esi_fd_reserve_lend(void);
void esi_fd_reserve_recall(void);

/* Listeners accept no connection meanwhile. */
bool esi_fd_reserve_is_lent(void);

/* Are only a few descriptors free? */
bool esi_descriptors_are_short(void);

#endif
