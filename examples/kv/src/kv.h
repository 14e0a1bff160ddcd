/* kv.h - what the files of kv share. */
#pragma once
#include <engset.h>

ES_ATOMS(keys); /* the table: Key => {Value, Deadline}, in ms of store_now_ms(); 0: no deadline */
/* Lists have a table of their own: {Key, Position} => Value, where the head has the highest position; Key => Length. */
ES_ATOMS(lists);
ES_ATOMS(pushed); /* the message to a waiter: its list may have an item */
extern const es_behaviour store_server, kv_listener;

int64_t store_now_ms(void);
/* Finds a key that has not expired. `*value` is valid until the caller's next lookup. */
bool store_get(es_bin key, es_bin *value, int64_t *deadline);
/* Returns whether the keys are below kv.store_bytes, so that the caller may add `size_bytes`. It checks only
 * when the caller has used up `*credit_bytes`, which begins as 0. */
bool store_admits(int64_t *credit_bytes, size_t size_bytes);
es_err store_increment(es_bin key, int64_t amount, int64_t *out); /* ES_ERANGE: no integer, or an overflow */
es_err store_expire(es_bin key, int64_t deadline);                /* ES_ENOTFOUND */

void lists_create(void);
int64_t list_push(es_bin key, es_bin value); /* returns the new length */
/* Takes the head, which is valid until the caller's next lookup. False: the caller gets `pushed` when it should try
 * again. In both cases it must call list_stop_waiting() in the end. */
bool list_pop_or_wait(es_bin key, es_bin *value);
void list_stop_waiting(es_bin key);
