/* commands.c - finds a node's command by its name, and runs it. */
#include "upgrade/command/commands.h"
#include <string.h>
#include "base/assert.h"

#define ROW(verb, name) [verb] = {#name, esi_command_##name},
static const struct {
    const char *name;
    es_err (*run)(const struct esi_release_request *request);
} commands[] = {ESI_COMMANDS(ROW)};
enum { COMMAND_COUNT = sizeof commands / sizeof *commands };

const char *esi_command_name(es_release_verb verb)
{
    return (unsigned)verb < COMMAND_COUNT ? commands[verb].name : NULL;
}

bool esi_command_find(const char *name, es_release_verb *out)
{
    for (int i = 0; i < COMMAND_COUNT; i++)
        if (strcmp(name, commands[i].name) == 0) {
            *out = (es_release_verb)i;
            return true;
        }
    return false;
}

es_err esi_command_run(const struct esi_release_request *request)
{
    esi_assert((unsigned)request->command.verb < COMMAND_COUNT);
    return commands[request->command.verb].run(request);
}
