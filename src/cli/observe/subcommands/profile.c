/* profile.c - `engset profile`: sampled stacks in the folded format, "process;outer;inner COUNT". */
#include "cli/observe/run.h"

/* `#` would begin a comment, and a number after a space could be read as the count. */
static void frame_print(FILE *out, const char *name)
{
    esi_print_field(out, name && *name ? name : "??", "; #", "");
}

static void profile_print(FILE *out, const json_t *reply)
{
    const json_t *stack, *frame;
    size_t i, j;
    json_array_foreach(json_object_get(reply, "stacks"), i, stack) {
        frame_print(out, esi_field_text(stack, "process", NULL));
        json_array_foreach(json_object_get(stack, "frames"), j, frame) {
            fputc(';', out);
            frame_print(out, json_string_value(frame));
        }
        fprintf(out, " %lld\n", esi_field_int(stack, "count"));
    }
    if (esi_field_int(reply, "dropped") > 0)
        esi_print_note("%s dropped.", esi_format_noun(esi_field_int(reply, "dropped"), "sample").text);
    else if (i == 0)
        esi_print_note("No samples: only a process that uses the processor is sampled.");
}

int esi_run_profile(const struct esi_observe_options *options, struct esi_target *target)
{
    json_t *arguments = json_pack("{s:I,s:i,s:s*}", "duration_ms", (json_int_t)options->duration_ms, "hz",
                                  options->hz, "process", options->operands[0]);
    return esi_show_query(options, target, "profile", arguments, profile_print);
}
