/* tap.c - wraps libpq's calls of recv() and SSL_read().
 *
 * libpq reveals nothing about a result before it has all of it. Its single-row mode costs three allocations
 * for each row, and still reads a row of any size. The socket's counters include notices and TLS, and cannot
 * stop a PQconsumeInput(), which reads a long row for as long as the server keeps up.
 *
 * The wrappers also get the calls for the program's own connections, on any thread. They only pass those
 * on. */
#include "sql/postgres/tap.h"

#include <engset.h>

typedef ssize_t recv_function(int fd, void *buffer, size_t size, int flags);
typedef int ssl_read_function(void *ssl, void *buffer, int size);

static const char selected_key;

/* They are set once, before a wrapper runs. So their loads are relaxed. */
static void (*original_recv)(void), (*original_ssl_read)(void);

/* libpq also supplies OpenSSL through recv(). At the limit it finds the end of the stream. */
static ssize_t tap_recv(int fd, void *buffer, size_t size, int flags)
{
    recv_function *original = (recv_function *)__atomic_load_n(&original_recv, __ATOMIC_RELAXED);
    struct esi_pq_tap *tap = es_get_specific(&selected_key);
    if (!tap || !tap->is_attached || tap->fd != fd)
        return original(fd, buffer, size, flags);
    if (esi_pq_tap_is_over_limit(tap))
        return 0;
    const ssize_t count = original(fd, buffer, size, flags);
    if (count > 0 && !tap->ssl)
        esi_pq_meter_add(&tap->meter, buffer, (size_t)count);
    return count;
}

static int tap_ssl_read(void *ssl, void *buffer, int size)
{
    ssl_read_function *original = (ssl_read_function *)__atomic_load_n(&original_ssl_read, __ATOMIC_RELAXED);
    struct esi_pq_tap *tap = es_get_specific(&selected_key);
    const int count = original(ssl, buffer, size);
    if (count > 0 && tap && tap->is_attached && tap->ssl == ssl)
        esi_pq_meter_add(&tap->meter, buffer, (size_t)count);
    return count;
}

void esi_pq_tap_select(struct esi_pq_tap *tap)
{
    if (es_set_specific(&selected_key, tap) != ES_OK)
        es_exit(es_am_system_limit);
}

void esi_pq_tap_attach(struct esi_pq_tap *tap, PGconn *connection)
{
    const void *in_libpq = PQresStatus(PGRES_COMMAND_OK); /* a function's address may be that of a stub */
    tap->fd = PQsocket(connection);
    tap->ssl = PQsslStruct(connection, "OpenSSL");
    if (PQgssEncInUse(connection) || (PQsslInUse(connection) && !tap->ssl))
        return;
    if (tap->ssl && !esi_wrap_import(in_libpq, "SSL_read", (void (*)(void))tap_ssl_read, &original_ssl_read))
        return;
    tap->is_attached = esi_wrap_import(in_libpq, "recv", (void (*)(void))tap_recv, &original_recv);
}

void esi_pq_tap_fini(struct esi_pq_tap *tap)
{
    if (es_get_specific(&selected_key) == tap)
        esi_pq_tap_select(NULL);
}
