/* libpq_over_tls.c - callers that wait in libpq take no thread, also over TLS.
 *
 * Packages: engset libpq
 * Needs: PostgreSQL with TLS */
#include <libpq-fe.h>
#include "support/check.h"

enum { CALLERS = 20 };

static PGconn *connect_to_database(void)
{
    PGconn *connection = PQconnectdb(getenv("DATABASE"));
    CHECK(PQstatus(connection) == CONNECTION_OK && PQsslInUse(connection));
    return connection;
}

static void caller(void)
{
    PQexec(connect_to_database(), "SELECT pg_advisory_xact_lock(1)");
}

static int waiting_count(PGconn *connection)
{
    PGresult *result = PQexec(connection, "SELECT 1 FROM pg_locks WHERE NOT granted");
    const int count = PQntuples(result);
    PQclear(result);
    return count;
}

ES_MAIN(args, .schedulers = 2, .stack_size_bytes = 1 << 20)
{
    es_must(es_cooperate("libpq"));
    PGconn *holder = connect_to_database();
    PQclear(PQexec(holder, "SELECT pg_advisory_lock(1)"));
    for (int i = 1; i <= CALLERS; i++) {
        es_spawn(caller);
        AWAIT(waiting_count(holder) == i);
    }
    es_node_info node;
    es_node_info_get(&node);
    CHECK(node.threads < CALLERS);
    CHECK(node.dedicated_threads < CALLERS / 4);
    pass();
}
