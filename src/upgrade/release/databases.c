/* databases.c - keeps the last reading of each database's migrations, and the notes that one is ahead of the code. */
#include "upgrade/release/databases.h"

#include <engset/link.h>
#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include "proc/schedule/schedule.h"
#include "upgrade/load/objects.h"
#include "upgrade/release/notes.h"

ES_ATOMS(read_migrations, migrations);

struct database {
    es_atom name;
    int64_t asked, answered; /* serial numbers of requests */
    struct esi_database_reading reading;
};

static struct {
    int count;
    struct database all[ESI_NOTED_DATABASES_MAX]; /* the index of each is that of its note */
    int64_t last_request;
} databases;

void esi_databases_reset(void)
{
    for (int i = 0; i < databases.count; i++)
        esi_release_note_clear(ESI_NOTE_DATABASE_AHEAD + i);
    databases.count = 0;
}

static struct database *database_find(const char *name)
{
    for (int i = 0; i < databases.count; i++) {
        if (strcmp(es_atom_text(databases.all[i].name), name) == 0)
            return &databases.all[i];
    }
    return NULL;
}

struct esi_database_reading esi_databases_get(const char *name)
{
    const struct database *database = database_find(name);
    return database ? database->reading : (struct esi_database_reading){.rows = es_none()};
}

/* ---- a database that is ahead ---- */

/* Both lists are in ascending order. A specification that is not fails its migration. */
bool esi_databases_is_ahead(const char *name, const es_sql_spec *spec, const struct esi_version *version,
                            char *out, size_t size)
{
    const int64_t known_count = spec->migrations ? spec->migration_count : 0;
    int64_t number, first = 0, count = 0, index = 0;
    for (es_term rest = esi_databases_get(name).rows;
         !es_is_none(rest) && es_match(rest, ES_CONS(ES_TUPLE(&number, ES_ANY), &rest));) {
        while (index < known_count && spec->migrations[index].number < number)
            index++;
        if (index < known_count && spec->migrations[index].number == number)
            continue;
        if (count == 0)
            first = number;
        count++;
    }
    char more[40] = "";
    if (count > 1)
        snprintf(more, sizeof more, " and %lld more", (long long)count - 1);
    snprintf(out, size,
             "the database is ahead of the code: it has migration %lld%s, which version %s lacks. No "
             "rollback undoes a migration, so check that the queries still work",
             (long long)first, more, version->name);
    return count > 0;
}

static void database_update_note(const struct database *database)
{
    const struct esi_version *version = esi_version_current;
    const enum esi_release_note note = ESI_NOTE_DATABASE_AHEAD + (int)(database - databases.all);
    const char *name = es_atom_text(database->name);
    const es_behaviour *behaviour = esi_objects_find(version->objects, name);
    char text[ESI_NOTE_BYTES];
    if (behaviour && esi_databases_is_ahead(name, behaviour->calls, version, text, sizeof text))
        esi_release_note_set(note, "%s: %s", name, text);
    else
        esi_release_note_clear(note);
}

/* ---- requests and replies ---- */

/* Replies come from several processes, so they may overtake each other. A reading may follow the pool's error. */
void esi_databases_take(es_term message)
{
    es_atom name;
    int64_t request;
    es_term result, rows;
    bool is_postgres;
    if (!es_match(message, ES_TUPLE(migrations, &name, &request, &result)))
        return;
    struct database *database = database_find(es_atom_text(name));
    if (!database || request < database->answered)
        return;
    database->answered = request;
    if (!es_match(result, ES_TUPLE(&is_postgres, &rows)))
        return;
    const es_term before = database->reading.rows;
    database->reading = (struct esi_database_reading){
        .rows = es_keep(rows), .is_postgres = is_postgres, .is_fresh = request == database->asked};
    es_drop(before);
    database_update_note(database);
}

/* Returns the process with the name of esi_sql_pool_name(); ES_NO_PID: the database does not run. */
static es_pid database_find_pool(const char *name)
{
    char text[256];
    es_atom atom;
    snprintf(text, sizeof text, "%.250s/pool", name);
    return es_atom_find(text, strlen(text), &atom) == ES_OK ? es_whereis(atom) : ES_NO_PID;
}

/* Asks through the pool, since the database's own process may be waiting for the server. One beyond the limit is not
 * read. */
static void database_ask(const char *name)
{
    es_atom atom;
    const es_pid pool = database_find_pool(name);
    if (es_pid_is_none(pool) || es_atom_find(name, strlen(name), &atom) != ES_OK)
        return;
    struct database *database = database_find(name);
    if (!database && databases.count == ESI_NOTED_DATABASES_MAX)
        return;
    if (!database) {
        database = &databases.all[databases.count++];
        *database = (struct database){.name = atom, .reading.rows = es_none()};
    }
    if (es_send(pool, ES_TUPLE(read_migrations, es_self(), ++databases.last_request)) == ES_OK)
        database->asked = databases.last_request;
}

static bool databases_are_awaited(int64_t first_request)
{
    for (int i = 0; i < databases.count; i++) {
        if (databases.all[i].asked >= first_request && databases.all[i].answered < databases.all[i].asked)
            return true;
    }
    return false;
}

void esi_databases_read(const struct esi_version *version, int64_t wait_ms)
{
    const uint64_t deadline_ns = esi_deadline_in_ms(wait_ms);
    const int64_t first_request = databases.last_request + 1;
    for (int i = 0; i < databases.count; i++) {
        databases.all[i].reading.is_fresh = false;
        database_update_note(&databases.all[i]); /* the current version may have changed */
    }
    for (const struct esi_object *object = version->objects; object; object = object->next) {
        /* Any process may have the name of a database that only another version has. */
        const bool is_current = esi_objects_find(esi_version_current->objects, object->name) != NULL;
        if (object->kind == ESI_OBJECT_DATABASE && is_current)
            database_ask(object->name);
    }
    es_term name, request, result;
    while (wait_ms > 0 && databases_are_awaited(first_request))
        es_receive {
            es_case(ES_TUPLE(migrations, &name, &request, &result))
                esi_databases_take(es_lend(ES_TUPLE(migrations, name, request, result)));
            es_after(esi_ms_until(deadline_ns))
                return;
        }
}
