/* libpq.c - the audit of libpq.so.5. Threads share a result. No server runs, so each connection has
 * failed. */
#include <libpq-fe.h>
#include "audit.h"

#define NO_SERVER "host=/dev/null user=audit password=audit"

static PGresult *shared;

void audit_start(void)
{
    shared = PQmakeEmptyPGresult(NULL, PGRES_TUPLES_OK);
    PQsetResultAttrs(shared, 1, &(PGresAttDesc){.name = "name"});
    PQsetvalue(shared, 0, 0, "value", 5);
}

const char *audit_check(void)
{
    char out[32];
    CHECK(PQescapeString(out, "it's", 4) == 5 && strcmp(out, "it''s") == 0);
    CHECK(strcmp(PQgetvalue(shared, 0, PQfnumber(shared, "name")), "value") == 0);
    char *hash = PQencryptPassword("a", "bc");
    CHECK(hash && strcmp(hash, "md5900150983cd24fb0d6963f7d28e17f72") == 0);
    PQfreemem(hash);
    PGconn *connection = PQconnectdb(NO_SERVER);
    CHECK(PQstatus(connection) == CONNECTION_BAD && strcmp(PQuser(connection), "audit") == 0);
    PQfinish(connection);
    return NULL;
}

void audit_call(struct bad_call *call)
{
    char out[128];
    size_t size;
    BAD(PQconnectdb(NIL));
    BAD(PQconnectdbParams(NIL, NIL, 0));
    BAD(PQconnectdbParams((const char *[]){"host", NULL}, (const char *[]){FIELD}, 0));
    BAD(PQconninfoParse(NIL, NULL));
    BAD(PQstatus(FIELD));
    BAD(PQexec(FIELD, "SELECT 1"));
    BAD(PQexecParams(FIELD, "SELECT 1", 0, NULL, NULL, NULL, NULL, 0));
    BAD(PQescapeLiteral(PQconnectdb(NO_SERVER), NIL, 9));
    BAD(PQescapeIdentifier(PQconnectdb(NO_SERVER), NIL, 9));
    BAD(PQescapeString(out, NIL, 9));
    BAD(PQescapeString(NIL, "text", 4));
    BAD(PQescapeBytea(NIL, 9, &size));
    BAD(PQunescapeBytea((const unsigned char *)"text", NIL));
    BAD(PQencryptPassword(NIL, "user"));
    BAD(PQgetvalue(FIELD, 0, 0));
    BAD(PQfnumber(shared, FIELD));
    BAD(PQsetvalue(PQcopyResult(shared, PG_COPYRES_ATTRS), 0, 0, FIELD, 9));
    BAD(PQclear(FIELD));
}
