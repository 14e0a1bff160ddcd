/* commands.c - the table of a node's commands: the name of each in a request, and its function. */
#include "upgrade/command/commands.h"
#include <string.h>
#include "base/assert.h"

static const struct {
    const char *name;
    es_err (*run)(const struct esi_release_request *request);
} commands[] = {
    [ES_RELEASE_STATUS] = {"status", esi_command_status},
    [ES_RELEASE_LOAD] = {"load", esi_command_load},
    [ES_RELEASE_UPGRADE] = {"upgrade", esi_command_upgrade},
    [ES_RELEASE_PROMOTE] = {"promote", esi_command_promote},
    [ES_RELEASE_ROLLBACK] = {"rollback", esi_command_rollback},
    [ES_RELEASE_PURGE] = {"purge", esi_command_purge},
};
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
