/* identifier.c - chooses the name under which the journal and syslog show the program.
 *
 * `engset run` executes engset-node or engset-node-guarded, whose names say nothing about the service. Any
 * other program keeps its own name, by which its operators select its events. */
#include "log/identifier.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

static char application[64];
static _Atomic(bool)
    has_application; /* seq_cst: it publishes `application`, which is constant from then on */

const char *esi_log_identifier(void)
{
    return has_application ? application : program_invocation_short_name;
}

void esi_log_note_application(const char *name)
{
    const char *program = program_invocation_short_name;
    const bool is_runner = strcmp(program, "engset-node") == 0 || strcmp(program, "engset-node-guarded") == 0;
    if (!is_runner || !name || has_application)
        return;
    snprintf(application, sizeof application, "%s", name);
    has_application = true;
}
