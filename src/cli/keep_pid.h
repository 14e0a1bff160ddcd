/* cli/keep_pid.h - `engset run --keep-pid`. */
#ifndef CLI_KEEP_PID_H
#define CLI_KEEP_PID_H

/* Forks, and returns in the child, which is to become the node. The parent exits as the last node does. A
 * successor has that parent already, and only returns. After an error it prints the cause, and exits. */
void esi_keep_pid(void);

#endif
