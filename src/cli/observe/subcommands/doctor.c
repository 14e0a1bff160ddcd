/* doctor.c - `engset doctor`: prints what the node finds wrong, and the command to try next. */
#include <string.h>
#include "cli/observe/run.h"

enum { TEXT_COLUMN = 12 };

static const char NEXT[] = " Next: ", NODE[] = "NODE";

/* The node does not know by which name or pid it was reached. */
static void finding_name_node(json_t *finding, const char *node)
{
    const char *hint = esi_field_text(finding, "hint", ""), *at = strstr(hint, NODE);
    if (at)
        json_object_set_new(finding, "hint",
                            json_sprintf("%.*s%s%s", (int)(at - hint), hint, node, at + strlen(NODE)));
}

static void paragraph_print(int column, const char *text)
{
    printf("%*s", TEXT_COLUMN - column, "");
    esi_print_wrapped(stdout, TEXT_COLUMN, TEXT_COLUMN, text);
}

/* The command has a line of its own, so that it can be copied. */
static void finding_print(const json_t *finding)
{
    const char *hint = esi_field_text(finding, "hint", ""), *next = strstr(hint, NEXT);
    esi_print_style(stdout, ESI_RED);
    const int column = esi_print_text(stdout, esi_field_text(finding, "kind", ""), TEXT_COLUMN - 1);
    esi_print_style(stdout, ESI_PLAIN);
    paragraph_print(column, esi_field_text(finding, "text", ""));
    paragraph_print(0, next ? esi_format("%.*s", (int)(next - hint), hint).text : hint);
    if (next)
        paragraph_print(0, next + 1);
    putchar('\n');
}

static void summary_print(const json_t *reply, long long shown)
{
    const long long omitted = esi_field_int(reply, "omitted");
    printf("%s among %s, watched for %s.",
           shown ? esi_format_noun(shown + omitted, "finding").text : "Nothing is wrong",
           esi_format_noun(esi_field_int(reply, "processes"), "process").text,
           esi_format_duration(esi_field_int(reply, "duration_ms")).text);
    if (omitted)
        printf(" Not shown: %lld of the kinds above.", omitted);
    putchar('\n');
}

int esi_run_doctor(const struct esi_observe_options *options, struct esi_target *target)
{
    struct esi_target_error error;
    json_t *reply = esi_target_ask(
        target, "doctor", json_pack("{s:I}", "duration_ms", (json_int_t)options->duration_ms), &error);
    if (!reply)
        return esi_show_error(options, &error);
    const json_t *findings = json_object_get(reply, "findings");
    const size_t count = json_array_size(findings);
    for (size_t i = 0; i < count; i++) {
        finding_name_node(json_array_get(findings, i), options->target.node);
        if (!options->is_json)
            finding_print(json_array_get(findings, i));
    }
    if (options->is_json)
        esi_show_json(reply);
    else
        summary_print(reply, (long long)count);
    json_decref(reply);
    return count ? ESI_FAILED : ESI_DONE;
}
