/* cli/observe/subcommands/processes.h - prints processes, for `ps`, `inspect` and `top`. */
#ifndef CLI_OBSERVE_SUBCOMMANDS_PROCESSES_H
#define CLI_OBSERVE_SUBCOMMANDS_PROCESSES_H

#include <jansson.h>

/* Prints the reply to `processes`: a line of titles, and a line for each process. */
void esi_show_processes(FILE *out, const json_t *reply);

/* Prints the reply to `process`. */
void esi_show_process(FILE *out, const json_t *process);

#endif
