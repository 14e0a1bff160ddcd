/* ask.c - a watcher for tests of cli/observe/target.h. Its argument is the options as JSON. For each line
 * [QUERY, ARGUMENTS] it prints the reply, or [TEXT, IS_LOST] for an error. */
#include <stdio.h>
#include <stdlib.h>
#include "cli/observe/target.h"

static void result_print(json_t *reply, const struct esi_target_error *error)
{
    json_t *result = reply ? reply : json_pack("[sb]", error->text, error->is_lost);
    if (json_dumpf(result, stdout, 0) != 0 || puts("") < 0 || fflush(stdout) != 0)
        abort();
    json_decref(result);
}

int main(int argc, char **argv)
{
    struct esi_target_options o = {0};
    struct esi_target_error error = {0};
    json_t *options = json_loads(argv[argc - 1], 0, NULL);
    int timeout_ms = 0;
    if (json_unpack(options, "{ss si s?s s?s s?s s?i !}", "node", &o.node, "timeout_ms", &timeout_ms, "name",
                    &o.name, "cookie_file", &o.cookie_file, "certs", &o.certs, "port", &o.port) != 0)
        abort();
    o.timeout_ms = timeout_ms;
    struct esi_target *target = esi_target_open(&o, &error);
    result_print(target ? json_object() : NULL, &error);
    for (json_t *line; target && (line = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL));
         json_decref(line)) {
        const char *query = json_string_value(json_array_get(line, 0));
        result_print(esi_target_ask(target, query, json_incref(json_array_get(line, 1)), &error), &error);
    }
    esi_target_close(target);
    json_decref(options);
    return 0;
}
