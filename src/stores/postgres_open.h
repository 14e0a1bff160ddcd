/* stores/postgres_open.h - a connection of libengset-postgres, and its set-up. Errors have a detail. Process only. */
#ifndef STORES_POSTGRES_OPEN_H
#define STORES_POSTGRES_OPEN_H

#include "stores/postgres_session.h"

/* The statements that a direct session prepares, for format 1 and 2. */
enum esi_pq_statement { ESI_PQ_WRITE_1, ESI_PQ_WRITE_2, ESI_PQ_LOAD_1, ESI_PQ_LOAD_2, ESI_PQ_STATEMENTS };

struct esi_pq_connection {
    struct esi_pq_session session;
    bool is_english;     /* the server's messages are */
    bool is_migrated;    /* the service was, at the open or the last load */
    const char *address; /* only for es_store_check_id() */
    int64_t id, timeline;
    bool has_checked_procedure, may_omit_states; /* sql_allow_omitted_states has run; its result */
    char server[128];                            /* SQL_SERVER at the open */
    char location[160];
    bool is_prepared[ESI_PQ_STATEMENTS];
    char *service_hex; /* it follows `service` */
    char service[];
};

/* `open` and `close` of es_store. The open may take the time to `deadline_ns` for each address of each
 * host. */
es_err esi_pq_connection_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                              void **connection);
void esi_pq_connection_close(void *connection);

/* `migrate` of es_store. */
es_err esi_pq_connection_migrate(void *connection, int64_t deadline_ns);

/* Runs a statement of SQL_CALL(). It sets the first two of `parameters`. Errors as esi_pq_run(). */
ES_CHECKED es_err esi_pq_call(struct esi_pq_connection *c, const char *sql, es_bin *parameters, int count,
                              int64_t deadline_ns);

/* As esi_pq_call(), on a direct session. It prepares `sql` at the first use of `statement`. */
ES_CHECKED es_err esi_pq_call_prepared(struct esi_pq_connection *c, enum esi_pq_statement statement,
                                       const char *sql, es_bin *parameters, int count, int64_t deadline_ns);

/* Runs a text that is formatted as by printf(3). Errors as esi_pq_run(). */
ES_CHECKED __attribute__((format(printf, 3, 4))) es_err
esi_pq_run_formatted(struct esi_pq_connection *c, int64_t deadline_ns, const char *format, ...);

/* Returns a field of the last result. Its data is NULL for NULL, and outside the result. A NUL follows it. */
es_bin esi_pq_field(const struct esi_pq_connection *c, size_t row, int column);

/* Returns the binary int8 at `index` of a field; 0: there is none. */
int64_t esi_pq_number(es_bin field, size_t index);

/* ES_EPROTO unless an answer has the size that is expected. */
ES_CHECKED es_err esi_pq_check_size(size_t size, size_t expected);

/* Writes two hex digits for each byte, and returns their end. */
char *esi_pq_put_hex(char *out, es_bin bytes);

#endif
