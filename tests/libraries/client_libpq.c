/* client_libpq.c - the client that calls PQconnectdb() and PQexec(). */
#include <libpq-fe.h>
#include <stdio.h>
#include <string.h>
#include "client.h"

static void *libpq_open(const struct client_options *options)
{
    const bool uses_tls = options->mode == MOCK_TLS || options->mode == MOCK_NO_HANDSHAKE;
    char settings[256];
    /* The files in the user's home have no effect. */
    snprintf(
        settings, sizeof settings,
        "host=127.0.0.1 hostaddr=127.0.0.1 port=%d user=mock password=mock gssencmode=disable sslmode=%s "
        "sslrootcert=/nonexistent sslcert=/nonexistent connect_timeout=%d",
        mock_port(PROTOCOL_POSTGRES, options->mode), uses_tls ? "require" : "disable",
        options->timeout_ms > 0 ? 2 : 0);
    return PQconnectdb(settings);
}

static bool libpq_echo(void *connection, const char *text)
{
    if (PQstatus(connection) != CONNECTION_OK)
        return false;
    PGresult *result = PQexec(connection, text);
    const bool is_same = PQntuples(result) == 1 && strcmp(PQgetvalue(result, 0, 0), text) == 0;
    PQclear(result);
    return is_same;
}

static const char *libpq_error(void *connection)
{
    return PQerrorMessage(connection);
}

static void libpq_close(void *connection)
{
    PQfinish(connection);
}

const struct client client_libpq = {.library = "libpq",
                                    .has_tls = true,
                                    .open = libpq_open,
                                    .echo = libpq_echo,
                                    .error = libpq_error,
                                    .close = libpq_close};
