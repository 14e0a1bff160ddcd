/* compare.c - walks two types side by side, up to the first harmful difference. docs/upgrades/upgrade.md
 * has the rules. Each function that returns false has printed the difference. */
#include "cli/types/compare.h"

#include <err.h>
#include <inttypes.h>
#include <search.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cli/types/graph.h"

enum { PATH_BYTES = 72 };

struct walk {
    const struct esi_debug_info *old_info, *new_info;
    enum esi_comparison comparison;
    const char *key;
    void *seen; /* the pairs of structs that were entered, for tsearch() */
};

/* The way from the root to a type, as C writes it. */
struct path {
    char text[PATH_BYTES];
    bool is_behind_pointer;
    bool is_private; /* it leads into a type of libc or of Engset, which needs no notes */
};

static struct path path_append(struct path path, const char *separator, const char *name)
{
    char whole[2 * PATH_BYTES + 2];
    const int length = snprintf(whole, sizeof whole, "%s%s%.*s", path.text, *path.text ? separator : "",
                                PATH_BYTES - 1, name);
    const int cut = length < PATH_BYTES ? 0 : length - PATH_BYTES + 1;
    memcpy(path.text, whole + cut, (size_t)(length - cut) + 1);
    if (cut)
        memset(path.text, '.', 3);
    path.is_behind_pointer = false;
    return path;
}

static struct path path_member(struct path path, const char *name)
{
    return path_append(path, path.is_behind_pointer ? "->" : ".", name);
}

static void __attribute__((format(printf, 4, 5)))
walk_print(const struct walk *w, const char *kind, struct path path, const char *format, ...)
{
    va_list arguments;
    if (path.is_private && strcmp(kind, "differs") != 0)
        return;
    printf("%s %s %s%s ", w->key, kind, path.is_behind_pointer && *path.text ? "*" : "",
           *path.text ? path.text : "it");
    va_start(arguments, format);
    (void)vprintf(format, arguments); /* main() checks the stream */
    va_end(arguments);
    putchar('\n');
}
#define DIFFERS(w, ...) (walk_print(w, "differs", __VA_ARGS__), false)

static int pair_compare(const void *a, const void *b)
{
    return memcmp(a, b, 2 * sizeof(void *));
}

/* False: the walk has been here. */
static bool walk_enter(struct walk *w, Dwarf_Die old, Dwarf_Die new)
{
    const void *pair[] = {old.addr, new.addr};
    if (tfind((const void *)pair, &w->seen, pair_compare))
        return false;
    void *copy = malloc(sizeof pair);
    if (!copy || !tsearch(memcpy(copy, (const void *)pair, sizeof pair), &w->seen, pair_compare))
        errx(1, "there is no memory");
    return true;
}

static const char *type_describe(Dwarf_Die type)
{
    switch (esi_type_tag(type)) {
    case 0:
        return "void";
    case DW_TAG_pointer_type:
        return "a pointer";
    case DW_TAG_array_type:
        return "an array";
    case DW_TAG_subroutine_type:
        return "a function";
    case DW_TAG_enumeration_type:
        return "an enum";
    case DW_TAG_union_type:
        return "a union";
    default:
        return *esi_type_name(type) ? esi_type_name(type) : "a struct";
    }
}

static bool compare_types(struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new);
static bool compare_fields(struct walk *w, struct path path, struct esi_entry old, struct esi_entry new,
                           bool is_state);

static bool report_other_type(const struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    return DIFFERS(w, path, "changes from %s to %s", type_describe(old), type_describe(new));
}

static bool compare_sizes(const struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    return esi_type_bytes(old) == esi_type_bytes(new) ||
           DIFFERS(w, path, "changes from %" PRIu64 " to %" PRIu64 " bytes", esi_type_bytes(old),
                   esi_type_bytes(new));
}

/* The memory behind a pointer stays where it is. An incomplete type has no known alignment. */
static bool compare_alignments(const struct walk *w, struct path path, struct esi_alignment old,
                               struct esi_alignment new)
{
    const uint64_t before = old.declared > old.natural ? old.declared : old.natural;
    return before == 0 || new.declared <= before ||
           DIFFERS(w, path, "changes its alignment from %" PRIu64 " to %" PRIu64 " bytes", before,
                   new.declared);
}

static bool compare_byte_orders(const struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    return esi_type_is_big_endian(old) == esi_type_is_big_endian(new) ||
           DIFFERS(w, path, "changes its byte order");
}

/* ---- members and enumerators ---- */

/* Finds the entry of `list` at `position` whose name `other` does not have. */
static const struct esi_entry *entry_renamed(struct esi_entries list, struct esi_entries other,
                                             uint64_t position)
{
    ESI_ENTRIES_EACH(entry, list)
        if (entry->position == position && !esi_entries_named(other, entry->name).all)
            return entry;
    return NULL;
}

static bool compare_enumerators(const struct walk *w, struct path path, struct esi_entries old,
                                struct esi_entries new)
{
    ESI_ENTRIES_EACH(a, old) {
        const struct esi_entry *b = esi_entries_named(new, a->name).all;
        if (b && a->position != b->position)
            return DIFFERS(w, path, "has %s, which changes from %" PRId64 " to %" PRId64, a->name,
                           (int64_t)a->position, (int64_t)b->position);
        if (b || w->comparison == ESI_COMPARE_DECLARED)
            continue;
        if (!(b = entry_renamed(new, old, a->position)))
            return DIFFERS(w, path, "can be %s, which is removed", a->name);
        walk_print(w, "warning", path, "has %s, which is renamed to %s", a->name, b->name);
    }
    return true;
}

static bool compare_member(struct walk *w, struct path path, const struct esi_entry *old,
                           const struct esi_entry *new)
{
    if (old->bits != new->bits)
        return DIFFERS(w, path, "changes its width");
    if (old->bits && !compare_byte_orders(w, path, old->type, new->type))
        return false;
    const bool are_enums = esi_type_tag(old->type) == DW_TAG_enumeration_type &&
                           esi_type_tag(new->type) == DW_TAG_enumeration_type;
    if (old->bits && are_enums && esi_type_is_signed_enum(old->type) != esi_type_is_signed_enum(new->type))
        return DIFFERS(w, path, "is a bit-field whose enum turns %s",
                       esi_type_is_signed_enum(new->type) ? "signed" : "unsigned");
    return compare_types(w, path, old->type, new->type);
}

/* A new alternative of a union is like a new enumerator. A member in former padding has no defined value. */
static bool compare_new_members(const struct walk *w, struct path path, struct esi_entries old,
                                struct esi_entries new)
{
    ESI_ENTRIES_EACH(b, new)
        if (!esi_entries_named(old, b->name).all && !entry_renamed(old, new, b->position) &&
            (b->union_bits < 0 || !entry_renamed(old, (struct esi_entries){0}, (uint64_t)b->union_bits)))
            return DIFFERS(w, path_member(path, b->name), "is new");
    return true;
}

static bool compare_offsets(const struct walk *w, struct path path, struct esi_entries old,
                            struct esi_entries new)
{
    const struct esi_entry *first = NULL;
    uint64_t position = 0;
    ESI_ENTRIES_EACH(a, old) {
        const struct esi_entry *b = esi_entries_named(new, a->name).all;
        if (b && a->position != b->position && (!first || a->position < first->position))
            first = a, position = b->position;
    }
    if (!first)
        return true;
    const unsigned unit = first->bits ? 1 : 8;
    return DIFFERS(w, path_member(path, first->name), "moves from %s %" PRIu64 " to %" PRIu64,
                   first->bits ? "bit" : "offset", first->position / unit, position / unit);
}

/* Types come before offsets: a member that grows is the cause when others move. */
static bool compare_members(struct walk *w, struct path path, struct esi_entries old, struct esi_entries new)
{
    const bool is_declared = w->comparison == ESI_COMPARE_DECLARED;
    ESI_ENTRIES_EACH(a, old) {
        const struct path here = path_member(path, a->name);
        const struct esi_entry *b = esi_entries_named(new, a->name).all;
        const bool is_renamed = !b && (b = entry_renamed(new, old, a->position));
        if (is_renamed && *a->name != '_' && *b->name != '_') /* _GNU_SOURCE renames members of libc */
            walk_print(w, "warning", here,
                       is_declared ? "is read as %s by the conversion" : "is renamed to %s", b->name);
        if (is_renamed && is_declared && esi_type_tag(a->type) != esi_type_tag(b->type)) /* a filler */
            continue;
        if (!b && !is_declared)
            return DIFFERS(w, here, "is removed");
        if (b && !compare_member(w, here, a, b))
            return false;
    }
    return compare_offsets(w, path, old, new) && (is_declared || compare_new_members(w, path, old, new));
}

/* ---- types ---- */

static bool compare_definitions(struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    if (!walk_enter(w, old, new))
        return true;
    const struct esi_entries a = esi_type_members(old), b = esi_type_members(new);
    path.is_private |= esi_type_is_of_engset(old) || *esi_type_name(old) == '_';
    const bool is_same = esi_type_tag(old) == DW_TAG_enumeration_type ? compare_enumerators(w, path, a, b)
                                                                      : compare_members(w, path, a, b);
    free(a.all);
    free(b.all);
    return is_same && compare_sizes(w, path, old, new);
}

/* Another file of the module may define an incomplete type. Several files may use one tag. */
static struct esi_entries type_definitions(const struct esi_debug_info *info, struct esi_entry *entry)
{
    return dwarf_hasattr(&entry->type, DW_AT_declaration)
               ? esi_entries_named(info->definitions, esi_type_name(entry->type))
               : (struct esi_entries){entry, 1};
}

static bool compare_tagged(struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    struct esi_entry old_entry = {.file = "", .type = old}, new_entry = {.file = "", .type = new};
    const struct esi_entries olds = type_definitions(w->old_info, &old_entry),
                             news = type_definitions(w->new_info, &new_entry);
    const char *old_tag = esi_type_name(old), *new_tag = esi_type_name(new);
    const bool is_renamed = strcmp(old_tag, new_tag) != 0 && w->comparison != ESI_COMPARE_DECLARED;
    const bool is_incomplete = olds.all != &old_entry || news.all != &new_entry;
    size_t compared = 0;
    /* Only its name tells one opaque type from another. */
    if (is_renamed &&
        (olds.count + news.count == 0 || esi_type_is_of_engset(old) || esi_type_is_of_engset(new)))
        return report_other_type(w, path, old, new);
    if (is_renamed && *old_tag && *new_tag)
        walk_print(w, "warning", path, "has the type %s, which is renamed to %s", old_tag, new_tag);
    ESI_ENTRIES_EACH(a, olds)
        ESI_ENTRIES_EACH(b, news) {
            if (olds.count + news.count > 2 && strcmp(a->file, b->file) != 0)
                continue;
            if (!compare_definitions(w, path, a->type, b->type))
                return false;
            if (is_incomplete &&
                !compare_alignments(w, path, esi_type_alignment(a->type), esi_type_alignment(b->type)))
                return false;
            compared++;
        }
    if (olds.count + news.count == 0 && strncmp(old_tag, "es_", 3) != 0 && strncmp(old_tag, "esi_", 4) != 0)
        walk_print(w, "unchecked", path, "has the incomplete type %s", old_tag);
    else if (compared < olds.count || (compared == 0 && news.count > 0))
        walk_print(w, "warning", path, "has the type %s, which is incomplete in one version", old_tag);
    return true;
}

/* Appends the lengths of all dimensions, and returns the type of the elements. */
static Dwarf_Die array_describe(Dwarf_Die type, struct path *lengths)
{
    for (; esi_type_tag(type) == DW_TAG_array_type; type = esi_type_of(type)) {
        const struct esi_entries dimensions = esi_type_operands(type);
        ESI_ENTRIES_EACH(dimension, dimensions) {
            char text[24];
            snprintf(text, sizeof text, "[%" PRIu64 "]", dimension->position);
            *lengths = path_append(*lengths, "", text);
        }
        free(dimensions.all);
    }
    return type;
}

static bool compare_arrays(struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    struct path a = {.text = ""}, b = a;
    old = array_describe(old, &a);
    new = array_describe(new, &b);
    if (strcmp(a.text, b.text) != 0)
        return DIFFERS(w, path, "changes from %s to %s", a.text, b.text);
    return compare_types(w, path_append(path, "", "[]"), old, new);
}

/* es_chan(T) points to a function that takes a struct esi_chan_… and returns T. The channel itself converts a
 * struct of ES_STRUCT() by the names of its fields. */
static bool compare_channels(struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    const char *a = esi_type_message_name(w->old_info, old), *b = esi_type_message_name(w->new_info, new);
    path = path_append(path, "", "[]");
    if (!a || !b || strcmp(a, b) != 0)
        return compare_types(w, path, esi_type_of(old), esi_type_of(new));
    return compare_fields(w, path, (struct esi_entry){.type = esi_type_of(old)},
                          (struct esi_entry){.type = esi_type_of(new)}, false);
}

static bool compare_functions(struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    const struct esi_entries a = esi_type_operands(old), b = esi_type_operands(new);
    const bool is_channel = a.count == 1 && esi_type_tag(a.all->type) == DW_TAG_pointer_type &&
                            strncmp(esi_type_name(esi_type_of(a.all->type)), "esi_chan_", 9) == 0;
    const struct path call = path_append(path, "", "()");
    path.is_behind_pointer = false;
    if (!is_channel && !strchr(path.text, '('))
        walk_print(w, "old", path, "is a function pointer: it still calls the code that has set it");
    bool is_same = a.count == b.count || DIFFERS(w, path, "changes the number of its parameters");
    for (size_t i = 0; is_same && !is_channel && i < a.count; i++)
        is_same = compare_types(w, call, a.all[i].type, b.all[i].type);
    free(a.all);
    free(b.all);
    return is_same && (is_channel ? compare_channels(w, path, old, new)
                                  : compare_types(w, call, esi_type_of(old), esi_type_of(new)));
}

static bool compare_pointers(struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    if (!esi_type_tag(esi_type_of(old)) || !esi_type_tag(esi_type_of(new))) {
        if (!strchr(path.text, '('))
            walk_print(w, "unchecked", path, "is a void *");
        return true;
    }
    path.is_behind_pointer = true;
    return compare_types(w, path, esi_type_of(old), esi_type_of(new)) &&
           compare_alignments(w, path, esi_type_target_alignment(old), esi_type_target_alignment(new));
}

static bool compare_types(struct walk *w, struct path path, Dwarf_Die old, Dwarf_Die new)
{
    const int tag = esi_type_tag(old);
    if (tag != esi_type_tag(new)) /* a conversion may read an enum as an int, or a struct as bytes */
        return w->comparison == ESI_COMPARE_DECLARED
                   ? path.is_behind_pointer || compare_sizes(w, path, old, new)
                   : report_other_type(w, path, old, new);
    if (esi_type_bytes(old) > 1 && !compare_byte_orders(w, path, old, new))
        return false;
    switch (tag) {
    case DW_TAG_pointer_type:
        return compare_pointers(w, path, old, new);
    case DW_TAG_array_type:
        return compare_arrays(w, path, old, new);
    case DW_TAG_subroutine_type:
        return compare_functions(w, path, old, new);
    case DW_TAG_structure_type:
    case DW_TAG_union_type:
    case DW_TAG_enumeration_type:
        return compare_tagged(w, path, old, new);
    default:
        /* The sign of a plain char depends on flags. */
        return !tag || (strcmp(esi_type_name(old), "char") == 0 && strcmp(esi_type_name(new), "char") == 0) ||
               (esi_type_bytes(old) == esi_type_bytes(new) &&
                esi_type_is_other_float(old) == esi_type_is_other_float(new) &&
                esi_die_number(old, DW_AT_encoding) == esi_die_number(new, DW_AT_encoding)) ||
               report_other_type(w, path, old, new);
    }
}

/* ---- copying by names ---- */

static bool type_is_programs_struct(Dwarf_Die type)
{
    return esi_type_tag(type) == DW_TAG_structure_type && !esi_type_is_of_engset(type);
}

/* Returns DW_ATE_signed or DW_ATE_unsigned. 0: it is no integer. */
static unsigned type_sign(Dwarf_Die type)
{
    const uint64_t encoding =
        esi_type_tag(type) == DW_TAG_base_type && strcmp(esi_type_name(type), "char") != 0
            ? esi_die_number(type, DW_AT_encoding)
            : 0;
    if (encoding == DW_ATE_signed || encoding == DW_ATE_signed_char)
        return DW_ATE_signed;
    return encoding == DW_ATE_unsigned || encoding == DW_ATE_unsigned_char ? DW_ATE_unsigned : 0;
}

static bool type_is_widened(Dwarf_Die old, Dwarf_Die new)
{
    return type_sign(old) && (type_sign(new) == DW_ATE_signed || type_sign(new) == type_sign(old)) &&
           esi_type_bytes(old) < esi_type_bytes(new) && !esi_type_is_big_endian(old) &&
           !esi_type_is_big_endian(new);
}

/* An array that has changed. In the value of a channel it may also grow. */
static bool compare_elements(struct walk *w, struct path path, struct esi_entry old, struct esi_entry new,
                             bool is_state)
{
    struct path a = {.text = ""}, b = a;
    const uint64_t old_bits = 8 * esi_type_bytes(old.type), new_bits = 8 * esi_type_bytes(new.type);
    old.type = array_describe(old.type, &a);
    new.type = array_describe(new.type, &b);
    const uint64_t old_step = 8 * esi_type_bytes(old.type), new_step = 8 * esi_type_bytes(new.type);
    if (is_state ? strcmp(a.text, b.text) != 0 : old_bits * new_step > new_bits * old_step)
        return DIFFERS(w, path, "changes from %s to %s", a.text, b.text);
    path = path_append(path, "", "[]");
    bool is_same = type_is_programs_struct(old.type) || compare_types(w, path, old.type, new.type);
    for (uint64_t done = 0; is_same && done < old_bits; done += old_step) {
        is_same = compare_fields(w, path, old, new, is_state);
        old.position += old_step;
        new.position += new_step;
        path.is_private = true; /* the notes come once */
        if (!is_state || w->comparison != ESI_COMPARE_FIELDS)
            break;
    }
    return is_same;
}

static void fields_print_added(const struct walk *w, struct path path, struct esi_entries olds,
                               struct esi_entries news)
{
    ESI_ENTRIES_EACH(member, news)
        if (!esi_entries_named(olds, member->name).all)
            walk_print(w, "added", path_member(path, member->name), "is new");
}

/* For a state it prints the copies, and the positions count from the state's start. Otherwise it is the value
 * of a channel, whose integers may also grow. */
static bool compare_fields(struct walk *w, struct path path, struct esi_entry old, struct esi_entry new,
                           bool is_state)
{
    bool is_same = true;
    if (esi_type_tag(old.type) == DW_TAG_array_type && esi_type_tag(new.type) == DW_TAG_array_type &&
        esi_type_hash(old.type) != esi_type_hash(new.type))
        return compare_elements(w, path, old, new, is_state);
    if (!type_is_programs_struct(old.type) || !type_is_programs_struct(new.type)) {
        if (is_state && w->comparison == ESI_COMPARE_FIELDS)
            printf("%s copy %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", w->key, old.position, new.position,
                   old.bits ? old.bits : 8 * esi_type_bytes(old.type));
        return (!is_state && type_is_widened(old.type, new.type)) || compare_member(w, path, &old, &new);
    }
    const struct esi_entries olds = esi_type_members(old.type), news = esi_type_members(new.type);
    for (size_t i = 0; is_same && i < olds.count; i++) {
        struct esi_entry *a = &olds.all[i], *b = esi_entries_named(news, a->name).all;
        const struct path here = path_member(path, a->name);
        if (!b) {
            walk_print(w, "warning", here,
                       "is dropped, and is 0 after a rollback: the newer version has no such member");
        } else if ((a->union_bits < 0) != (b->union_bits < 0)) {
            is_same = DIFFERS(w, here, "moves into or out of a union");
        } else if (a->union_bits >= 0 &&
                   a->position - (uint64_t)a->union_bits != b->position - (uint64_t)b->union_bits) {
            is_same = DIFFERS(w, here, "moves within a union");
        } else {
            a->position += old.position;
            b->position += new.position;
            /* The alternatives of a union overlap, so none of them can be rearranged. */
            is_same = (a->union_bits < 0 || compare_member(w, here, a, b)) &&
                      compare_fields(w, here, *a, *b, is_state);
        }
    }
    if (is_state && w->comparison == ESI_COMPARE_FIELDS)
        fields_print_added(w, path, olds, news);
    free(olds.all);
    free(news.all);
    return is_same;
}

void esi_compare(const struct esi_debug_info *old_info, const struct esi_debug_info *new_info,
                 enum esi_comparison comparison, const char *key, Dwarf_Die old, Dwarf_Die new)
{
    struct walk w = {old_info, new_info, comparison, key, NULL};
    const struct path root = {.text = ""};
    const char *link = comparison >= ESI_COMPARE_FIELDS ? esi_type_back_link(old) : NULL;
    if (link)
        walk_print(&w, "differs", path_member(root, link), "may point into the state, which would move");
    else if (comparison >= ESI_COMPARE_FIELDS ? compare_fields(&w, root, (struct esi_entry){.type = old},
                                                               (struct esi_entry){.type = new}, true)
                                              : compare_types(&w, root, old, new))
        printf("%s same \n", key);
    tdestroy(w.seen, free);
}
