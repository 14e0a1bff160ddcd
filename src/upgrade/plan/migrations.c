/* migrations.c - compares the migrations of the next version with a database's table of them. */
#include "upgrade/plan/migrations.h"

#include <engset/link.h>
#include <string.h>
#include "base/fnv.h"
#include "upgrade/load/objects.h"
#include "upgrade/release/databases.h"

/* Returns the checksum that docs/web/sql.md describes, for the text that this kind of database runs. */
static int64_t migration_checksum(const es_sql_migration *migration, bool is_postgres)
{
    const char *own = is_postgres ? migration->postgres : migration->sqlite;
    const char *text = own ?: migration->sql ?: "";
    return (int64_t)(esi_fnv(text, strlen(text)) >> 1);
}

/* Takes rows from `*rows` up to that of the migration. False: there is no such row. */
static bool rows_advance_to(es_term *rows, int64_t wanted, es_term *checksum)
{
    int64_t number;
    for (es_term rest; es_match(*rows, ES_CONS(ES_TUPLE(&number, checksum), &rest)); *rows = rest) {
        if (number >= wanted)
            return number == wanted;
    }
    return false;
}

static void migrations_compare_with_table(struct esi_upgrade_plan *plan, const char *name,
                                          const es_sql_spec *spec, struct esi_database_reading reading)
{
    es_term checksum;
    int64_t stored;
    for (int64_t i = 0; i < spec->migration_count; i++) {
        const es_sql_migration *migration = &spec->migrations[i];
        const long long number = migration->number;
        if (!rows_advance_to(&reading.rows, number, &checksum))
            esi_plan_add(plan, ESI_PLAN_UPDATE, name, "migrations", 0,
                         "the database gets migration %lld; a rollback or a rejection does not undo that",
                         number);
        else if (es_get_int64(checksum, &stored) &&
                 stored != migration_checksum(migration, reading.is_postgres))
            esi_plan_add(plan, ESI_PLAN_WARNING, name, "migrations", 0,
                         "migration %lld was edited after it had run, and does not run again: put the change "
                         "into a new one",
                         number);
    }
}

/* Without the table, the migrations that the current version lacks are the best guess. `old` may be NULL. */
static void migrations_compare_with_version(struct esi_upgrade_plan *plan, const char *name,
                                            const es_sql_spec *spec, const es_sql_spec *old)
{
    const int64_t old_count = old && old->migrations ? old->migration_count : 0;
    int64_t index = 0;
    for (int64_t i = 0; i < spec->migration_count; i++) {
        const int64_t number = spec->migrations[i].number;
        while (index < old_count && old->migrations[index].number < number)
            index++;
        if (index == old_count || old->migrations[index].number != number)
            esi_plan_add(plan, ESI_PLAN_UPDATE, name, "migrations", 0,
                         "the database in use gets migration %lld unless it already has it; a rollback or a "
                         "rejection does not undo that",
                         (long long)number);
    }
}

static void database_add_migrations(struct esi_upgrade_plan *plan, const char *name, const es_sql_spec *spec)
{
    const struct esi_database_reading reading = esi_databases_get(name);
    const es_behaviour *before = esi_objects_find(plan->from->objects, name);
    if (reading.is_fresh) {
        migrations_compare_with_table(plan, name, spec, reading);
        return;
    }
    migrations_compare_with_version(plan, name, spec, before ? before->calls : NULL);
    if (before)
        esi_plan_add(
            plan, ESI_PLAN_NOTE, name, "migrations", 0,
            "its table of migrations cannot be read now, so the plan compares only the two versions");
}

void esi_plan_add_migrations(struct esi_upgrade_plan *plan)
{
    for (const struct esi_object *object = plan->to->objects; object; object = object->next) {
        if (object->kind != ESI_OBJECT_DATABASE)
            continue;
        const es_sql_spec *spec = ((const es_behaviour *)object->address)->calls;
        if (spec->migrations)
            database_add_migrations(plan, object->name, spec);
    }
}

void esi_plan_add_databases_ahead(struct esi_upgrade_plan *plan)
{
    char text[ESI_PLAN_DETAIL_BYTES];
    for (const struct esi_object *object = plan->to->objects; object; object = object->next) {
        if (object->kind != ESI_OBJECT_DATABASE)
            continue;
        const es_sql_spec *spec = ((const es_behaviour *)object->address)->calls;
        if (esi_databases_is_ahead(object->name, spec, plan->to, text, sizeof text))
            esi_plan_add(plan, ESI_PLAN_NOTE, object->name, "migrations", 0, "%s", text);
    }
}
