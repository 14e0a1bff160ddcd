/* error.c - maps result codes and messages. SQLite does not translate its messages. */
#include "sql/sqlite/error.h"

/* The first row that matches the extended or the primary code, and has a part of the message, applies. */
static const struct mapping {
    int code;
    es_err error;
    const char *sqlstate, *words;
} mappings[] = {
    {SQLITE_CONSTRAINT_NOTNULL, ES_EEXIST, "23502", ""},
    {SQLITE_CONSTRAINT, ES_EEXIST, "23503", "FOREIGN KEY constraint failed"},
    {SQLITE_CONSTRAINT_TRIGGER, ES_EEXIST, "P0001", ""},
    {SQLITE_CONSTRAINT_CHECK, ES_EEXIST, "23514", ""},
    {SQLITE_CONSTRAINT, ES_EEXIST, "23505", "UNIQUE constraint failed"},
    {SQLITE_CONSTRAINT, ES_EEXIST, "23000", ""},
    {SQLITE_MISMATCH, ES_ERANGE, "22P02", ""},
    {SQLITE_TOOBIG, ES_ERANGE, "54000", ""},
    {SQLITE_BUSY, ES_EBUSY, "40001", ""},
    {SQLITE_READONLY, ES_EBUSY, "25006", ""},
    {SQLITE_CANTOPEN, ES_EBUSY, "58P01", ""},
    {SQLITE_FULL, ES_EBUSY, "53100", ""},
    {SQLITE_IOERR, ES_ECLOSED, "58030", ""},
    {SQLITE_CORRUPT, ES_ECLOSED, "XX001", ""},
    {SQLITE_NOMEM, ES_ENOMEM, "53200", ""},
    {SQLITE_ERROR, ES_EINVAL, "42601", "syntax error"},
    {SQLITE_ERROR, ES_EINVAL, "42601", "incomplete input"},
    {SQLITE_ERROR, ES_EINVAL, "42601", "unrecognized token"},
    {SQLITE_ERROR, ES_EINVAL, "42P01", "no such table"},
    {SQLITE_ERROR, ES_EINVAL, "42703", "no such column"},
    {SQLITE_ERROR, ES_EINVAL, "42703", "has no column named"},
    {SQLITE_ERROR, ES_EINVAL, "42702", "ambiguous column name"},
    {SQLITE_ERROR, ES_EINVAL, "42883", "no such function"},
    {SQLITE_ERROR, ES_EINVAL, "42P07", "already exists"},
};

static void name_copy(char out[ESI_SQL_NAME_BYTES], const char *text, const char *ends)
{
    snprintf(out, ESI_SQL_NAME_BYTES, "%.*s", (int)strcspn(text, ends), text);
}

/* After its colon the message has the name of a check, `index 'NAME'`, or `TABLE.COLUMN, ...`. */
static void status_read_constraint(es_sql_status *status, int extended, const char *message)
{
    static const char failed[] = "constraint failed: ", index[] = "index '";
    const char *subject = strstr(message, failed);
    if (!subject || extended == SQLITE_CONSTRAINT_TRIGGER)
        return;
    subject += strlen(failed);
    if (extended == SQLITE_CONSTRAINT_CHECK) {
        name_copy(status->constraint, subject, "");
    } else if (strncmp(subject, index, strlen(index)) == 0) {
        name_copy(status->constraint, subject + strlen(index), "'");
    } else if (strchr(subject, '.')) {
        name_copy(status->table, subject, ".");
        name_copy(status->column, strchr(subject, '.') + 1, ",");
    }
}

es_err esi_sqlite_fail(struct esi_sql_connection *connection, sqlite3 *database, int code)
{
    const bool has_message = database && sqlite3_errcode(database) == code;
    const char *message = has_message ? sqlite3_errmsg(database) : sqlite3_errstr(code);
    const int extended = has_message ? sqlite3_extended_errcode(database) : code;
    if (code == SQLITE_CONSTRAINT)
        status_read_constraint(&connection->status, extended, message);
    for (const struct mapping *m = mappings; m < mappings + sizeof mappings / sizeof *mappings; m++) {
        if ((m->code == extended || m->code == code) && strstr(message, m->words))
            return esi_sql_fail(connection, m->error, m->sqlstate, message);
    }
    return esi_sql_fail(connection, ES_EINVAL, "", message);
}
