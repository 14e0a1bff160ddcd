/* kv.h - what the files of kv share. */
#pragma once
#include <engset.h>

ES_ATOMS(keys); /* the table: Key => {Value, Deadline}, in ms of store_now_ms(); 0: no deadline */
extern const es_behaviour store_server, kv_listener;

int64_t store_now_ms(void);
/* Finds a key that has not expired. `*value` is valid until the caller's next lookup. */
bool store_get(es_bin key, es_bin *value, int64_t *deadline);
es_err store_increment(es_bin key, int64_t *out);  /* ES_ERANGE: no integer, or the largest */
es_err store_expire(es_bin key, int64_t deadline); /* ES_ENOTFOUND */
