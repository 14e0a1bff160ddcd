/* cli/node/interrupt.h - lets a command report what continues in the node when the operator interrupts it.
 * Process only. */
#ifndef CLI_NODE_INTERRUPT_H
#define CLI_NODE_INTERRUPT_H

#include <engset/release.h>

/* Runs `work` in a process of its own, and terminates that at SIGINT, SIGTERM or SIGHUP. A second signal ends the
 * program. Returns when the process has exited. ES_ENOMEM, ES_ELIMIT: it cannot start. */
es_err esi_interrupt_run(void (*work)(void));

/* As es_release_do(). After such a signal it returns ES_ECLOSED, and es_last_detail() says what continues, and how to
 * stop it. */
es_err esi_interrupt_release_do(const es_release_command *command);

#endif
