/* stores/postgres_read.h - `load`, `list` and `list_due` of libengset-postgres, as es_store describes them. */
#ifndef STORES_POSTGRES_READ_H
#define STORES_POSTGRES_READ_H

#include "cluster/store/extension.h"

es_err esi_pq_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns);
es_err esi_pq_load_versions(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns);
es_err esi_pq_list(void *connection, es_bin after, es_store_row *rows, size_t *count, int64_t deadline_ns);
es_err esi_pq_list_due(void *connection, int32_t shard, const es_store_due *after, es_store_due *due,
                       size_t *count, int64_t deadline_ns);
es_err esi_pq_swap_mark(void *connection, struct esi_store_mark *mark, int64_t deadline_ns);
es_err esi_pq_next_busy_service(void *connection, char *name, size_t size, int64_t deadline_ns);
es_err esi_pq_read_fences(void *connection, size_t count, int64_t deadline_ns, int64_t *fences);

#endif
