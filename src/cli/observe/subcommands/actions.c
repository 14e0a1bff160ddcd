/* actions.c - `engset call`, `send`, `kill` and `stop`: the subcommands that change a node. */
#include "cli/observe/run.h"

/* Only a call has a result. The others are silent, as kill(1) is. */
static void action_print(FILE *out, const json_t *reply)
{
    const char *result = esi_field_text(reply, "reply", NULL);
    if (!result)
        return;
    esi_print_text(out, result, ESI_ANY_WIDTH);
    fputc('\n', out);
}

int esi_run_call(const struct esi_observe_options *options, struct esi_target *target)
{
    json_t *arguments = json_pack("{s:s,s:s,s:I}", "process", options->operands[0], "term",
                                  options->operands[1], "timeout_ms", (json_int_t)options->target.timeout_ms);
    return esi_show_query(options, target, "call", arguments, action_print);
}

int esi_run_send(const struct esi_observe_options *options, struct esi_target *target)
{
    json_t *arguments = json_pack("{s:s,s:s}", "process", options->operands[0], "term", options->operands[1]);
    return esi_show_query(options, target, "send", arguments, action_print);
}

int esi_run_kill(const struct esi_observe_options *options, struct esi_target *target)
{
    json_t *arguments =
        json_pack("{s:s,s:s*}", "process", options->operands[0], "reason", options->operands[1]);
    return esi_show_query(options, target, "kill", arguments, action_print);
}

int esi_run_stop(const struct esi_observe_options *options, struct esi_target *target)
{
    struct esi_target_error error;
    json_t *reply = esi_target_stop(target, &error);
    if (!reply)
        return esi_show_error(options, &error);
    if (options->is_json)
        esi_show_json(reply);
    json_decref(reply);
    return ESI_DONE;
}
