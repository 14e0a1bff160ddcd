/* exchange/add_user.h - the command that gives a user a password. */
#ifndef EXCHANGE_ADD_USER_H
#define EXCHANGE_ADD_USER_H

/* Asks for a password, on the terminal without showing it, else takes the first line of standard input, and
 * writes it to `folder`. Gives the status for exit(3). Call it where no node runs. */
int add_user(const char *folder, const char *name);

#endif
