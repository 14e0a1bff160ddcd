/* contract/compiler/emit/c_types.c - writes the enums, structs and bounded arrays of a file into its header.
 *
 * Their tables stand in the header, too: a contract of another file needs them if it extends one of this
 * file. */
#include "contract/compiler/emit/c_text.h"
#include "contract/compiler/emit/emit.h"

void esi_emit_field_type(FILE *to, const char *name, const struct esi_type *type)
{
    const struct esi_c_name c = esi_c_type(type);
    const char *kind = type->enumeration ? "ENUM"
                       : type->element   ? "BOUNDED"
                       : type->record    ? "RECORD"
                                         : NULL;
    if (!kind) {
        esi_c_put_kind(to, type);
        fputs(", NULL", to);
    } else if (type->count) {
        fprintf(to,
                "ESI_FIELD_FIXED, &(const struct es_contract_type){.count = %u,\n"
                "        .fields = &(const struct es_contract_field){\"%s\", 0, sizeof(%s), ESI_FIELD_%s, "
                "&%s_type_}}",
                (unsigned)type->count, name, c.text, kind, c.text);
    } else {
        fprintf(to, "ESI_FIELD_%s, &%s_type_", kind, c.text);
    }
}

/* Ends the array NAME_parts_, and prints the type whose field `member` points to it. */
static void put_type_table(FILE *to, const char *c_name, const char *name, unsigned count, const char *member)
{
    fprintf(to,
            "};\nstatic const struct es_contract_type %s_type_ __attribute__((unused)) = {\n"
            "    .name = \"%s\", .count = %u, .%s = %s_parts_};\n\n",
            c_name, name, count, member, c_name);
}

static void put_enum(FILE *to, struct esi_enum *e)
{
    const struct esi_c_name c =
        esi_c_type(&(struct esi_type){.kind = ESI_TYPE_ENUM, .name = e->name, .enumeration = e});
    fputs("typedef enum {\n", to);
    for (unsigned i = 0; i < e->value_count; i++)
        fprintf(to, "    %s_%s,\n", c.text, e->values[i].text);
    fprintf(to,
            "} %s;\n_Static_assert(sizeof(%s) == 4, \"compile without -fshort-enums\");\n"
            "static const char *const %s_parts_[] = {\n",
            c.text, c.text, c.text);
    for (unsigned i = 0; i < e->value_count; i++)
        fprintf(to, "    \"%s\",\n", esi_term_name(e->values[i].text).text);
    put_type_table(to, c.text, e->name.text, e->value_count, "values");
}

static void put_record(FILE *to, struct esi_record *record)
{
    const struct esi_c_name c = esi_c_type(&(struct esi_type){.kind = ESI_TYPE_RECORD, .record = record});
    fputs("typedef struct {\n", to);
    for (unsigned i = 0; i < record->field_count; i++)
        esi_c_put_field(to, "    ", &record->fields[i]);
    fprintf(to, "} %s;\n\n", c.text);
    if (!record->has_range && !record->is_element)
        return;
    fprintf(to, "static const struct es_contract_field %s_parts_[] = {\n", c.text);
    for (unsigned i = 0; i < record->field_count; i++) {
        fprintf(to, "    {ESI_PLACE(%s, %s), ", c.text, record->fields[i].name.text);
        esi_emit_field_type(to, record->fields[i].name.text, &record->fields[i].type);
        fputs("},\n", to);
    }
    put_type_table(to, c.text, record->name.text, record->field_count, "fields");
}

static void put_bounded(FILE *to, const struct esi_type *type)
{
    const char *name = type->c_name;
    char items[32];
    snprintf(items, sizeof items, "items[%u]", (unsigned)type->bound);
    fputs("typedef struct {\n    uint32_t count;\n", to);
    esi_c_put_field(to, "    ", &(struct esi_field){.name = {.text = items}, .type = *type->element});
    fprintf(to,
            "} %s;\nstatic const struct es_contract_field %s_parts_[] = {\n"
            "    {\"items\", offsetof(%s, items), sizeof(((%s *)0)->items[0]), ",
            name, name, name, name);
    esi_emit_field_type(to, "items", type->element);
    fputs("},\n", to);
    put_type_table(to, name, type->name.text, type->bound, "fields");
}

void esi_emit_types(FILE *to, const struct esi_file *file)
{
    for (unsigned i = 0; i < file->enum_count; i++)
        put_enum(to, file->enums[i]);
    for (unsigned i = 0; i < file->bounded_count; i++)
        if (!file->bounded[i]->element->record)
            put_bounded(to, file->bounded[i]);
    for (unsigned i = 0; i < file->record_count; i++)
        put_record(to, file->records[i]);
    for (unsigned i = 0; i < file->bounded_count; i++)
        if (file->bounded[i]->element->record)
            put_bounded(to, file->bounded[i]);
}
