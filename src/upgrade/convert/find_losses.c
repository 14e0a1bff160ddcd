/* find_losses.c - reads the losses of a change of version from the report of the layout check. */
#include "upgrade/convert/find_losses.h"

#include <engset/struct.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "proc/node/status.h"
#include "upgrade/convert/layout_check.h"
#include "upgrade/release/client_output.h"

enum { LINES_MAX = 20 };

bool esi_losses_assume_comparable;

/* Keeps the first cause. A simulated world reads no debug information, and must still be able to upgrade. */
static void losses_set_unchecked(struct esi_losses *losses, const char *report, const char *subject,
                                 const char *name)
{
    char cause[ESI_LAYOUT_TEXT_BYTES] = "compile both versions with -g, and do not strip them";
    if (*losses->unchecked || esi_node_is_simulated() || esi_losses_assume_comparable)
        return;
    (void)esi_layout_find(report, "both", "absent", cause);
    snprintf(losses->unchecked, sizeof losses->unchecked, "the %s %.48s cannot be compared: %.60s", subject,
             name, cause);
}

/* ---- fields ---- */

static const struct es_struct_field *type_find_field(const struct es_struct_descriptor *type,
                                                     const char *name)
{
    for (const struct es_struct_field *field = type->fields; field < type->fields + type->field_count;
         field++) {
        if (strcmp(field->name, name) == 0)
            return field;
    }
    return NULL;
}

/* For versions without debug information, which have .state. */
static void fields_find_by_descriptors(struct esi_losses *losses, const char *name, const char *prefix,
                                       const struct es_struct_descriptor *from,
                                       const struct es_struct_descriptor *to)
{
    for (const struct es_struct_field *field = from->fields; field < from->fields + from->field_count;
         field++) {
        char path[ESI_LAYOUT_TEXT_BYTES];
        const struct es_struct_field *same = type_find_field(to, field->name);
        snprintf(path, sizeof path, "%s%s%s", prefix, *prefix ? "." : "", field->name);
        if (!same)
            esi_losses_add(losses, ESI_LOSS_FIELD, name, path);
        else if (field->type && same->type)
            fields_find_by_descriptors(losses, name, path, field->type, same->type);
    }
}

static void fields_find_by_report(struct esi_losses *losses, const char *name, const char *report,
                                  const struct esi_part *conversion)
{
    char text[ESI_LAYOUT_TEXT_BYTES];
    const bool is_back = conversion->kind == ESI_PART_BACK;
    while (esi_layout_next(&report, conversion->state_name, is_back ? "added" : "warning", text)) {
        if (!is_back && !strstr(text, " is dropped,"))
            continue;
        text[strcspn(text, " ")] = '\0';
        esi_losses_add(losses, ESI_LOSS_FIELD, name, text);
    }
}

void esi_losses_find_fields(struct esi_losses *losses, const struct esi_part *part,
                            const struct esi_chain_link *link)
{
    const struct es_struct_descriptor *older = *esi_version_part(link->older, part->kind, part->name)->layout;
    const struct es_struct_descriptor *newer = *esi_version_part(link->newer, part->kind, part->name)->layout;
    const struct esi_part *conversion = link->conversion;
    char state[ESI_LAYOUT_TEXT_BYTES];
    const char *report;
    if (conversion && conversion->convert) /* the function decides what becomes of each field */
        return;
    (void)esi_layout_report(link->older, link->newer, &report);
    snprintf(state, sizeof state, "state_%s", part->name);
    const bool is_compared = esi_layout_has_verdict(report, conversion ? conversion->state_name : state);
    const bool is_back = conversion && conversion->kind == ESI_PART_BACK;
    if (is_compared && conversion)
        fields_find_by_report(losses, part->name, report, conversion);
    else if (!is_compared && older && newer)
        fields_find_by_descriptors(losses, part->name, "", is_back ? newer : older, is_back ? older : newer);
    else if (!is_compared)
        losses_set_unchecked(losses, report, "state of", part->name);
}

/* ---- static variables ---- */

struct extent {
    uintptr_t offset;
    size_t size;
    const char *name, *file;
};

/* The lines of the report on the variables of one version. */
struct variables {
    const struct esi_version *version, *other;
    const char *report, *rest;
    const char *key, *other_key;
    char text[ESI_LAYOUT_TEXT_BYTES];
    const char *file, *name; /* of the last variable, in `text` */
};

static struct variables variables_of(const struct esi_version *version, const struct esi_version *other,
                                     bool is_older)
{
    struct variables v = {.version = version,
                          .other = other,
                          .key = is_older ? "older" : "newer",
                          .other_key = is_older ? "newer" : "older"};
    (void)esi_layout_report(is_older ? version : other, is_older ? other : version, &v.report);
    v.rest = v.report;
    return v;
}

/* Splits the text of a line `static` into its parts. */
static struct extent extent_parse(char *text)
{
    struct extent extent;
    extent.offset = strtoull(text, &text, 16);
    extent.size = strtoull(text, &text, 16);
    text += strspn(text, " ");
    extent.name = strsep(&text, " ");
    extent.file = text ?: "";
    return extent;
}

/* The executable of a builtin version also has variables that stay, such as those of main(). One belongs to the
 * application if the other version has a variable with its name, or in its file. */
static bool variable_is_of_application(const struct variables *v)
{
    char text[ESI_LAYOUT_TEXT_BYTES];
    if (!v->version->is_builtin)
        return true;
    for (const char *rest = v->report; esi_layout_next(&rest, v->other_key, "static", text);) {
        const struct extent other = extent_parse(text);
        if (strcmp(other.name, v->name) == 0 || strcmp(other.file, v->file) == 0)
            return true;
    }
    return false;
}

static bool variable_is_disposable(const struct variables *v, const struct esi_version *version)
{
    for (const es_application *application = NULL;
         (application = esi_version_next_application(version, application));) {
        if (esi_losses_list_has(application->disposable_statics, ESI_LOSS_STATIC, v->file, v->name))
            return true;
    }
    return false;
}

/* Finds the next variable that has changed and matters. One with several extents may be found several times. */
static bool variables_next_changed(struct variables *v)
{
    while (esi_layout_next(&v->rest, v->key, "static", v->text)) {
        const struct extent extent = extent_parse(v->text);
        v->name = extent.name;
        v->file = extent.file;
        if (variable_is_disposable(v, v->version) || variable_is_disposable(v, v->other))
            continue;
        if (esi_statics_have_changed(&v->version->statics, extent.offset, extent.size) &&
            variable_is_of_application(v))
            return true;
    }
    return false;
}

void esi_losses_find_statics(struct esi_losses *losses, const struct esi_version *from,
                             const struct esi_version *to, bool is_down)
{
    struct variables v = variables_of(from, to, !is_down);
    const char *application = from->application->name;
    int count = 0;
    if (!esi_layout_find(v.report, v.key, "described", v.text))
        losses_set_unchecked(losses, v.report, "static variables of version", from->name);
    while (variables_next_changed(&v)) {
        if (!esi_losses_add(losses, ESI_LOSS_STATIC, v.file, v.name))
            continue;
        count++;
        if (count <= LINES_MAX)
            esi_release_warn(application, "static",
                             "begins anew: the static variable %s:%s has changed outside .setup", v.file,
                             v.name);
    }
    if (count > LINES_MAX)
        esi_release_warn(application, "static", "begins anew: %d more static variables", count - LINES_MAX);
}

void esi_losses_warn_of_stale_statics(const struct esi_version *from, const struct esi_version *to,
                                      bool is_down)
{
    char names[ESI_LOSS_NAMES_BYTES];
    struct esi_losses stale;
    if (!to->has_run)
        return;
    esi_losses_init(&stale, (es_bin){0});
    for (struct variables v = variables_of(to, from, is_down); variables_next_changed(&v);)
        esi_losses_add(&stale, ESI_LOSS_STATIC, v.file, v.name);
    if (esi_losses_print_all(&stale, ESI_LOSS_STATIC, names).count > 0)
        esi_release_warn(to->application->name, "static",
                         "resumes: the static variables of version %s have the values that it left: %s",
                         to->name, names);
    esi_losses_fini(&stale);
}
