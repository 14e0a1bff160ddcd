/* entity/server/listing.h - reads the rows of a service in pages, without their entities.
 *
 * A page is a list of {Key, Row}. Key is encoded. Row is a binary, `damaged`, or from another node `private`.
 * A node without a store calls the host of a listed one:
 *   {list, After, Count, Ms}   {ok, Page} | {not_done, Text} | moved
 *
 * Errors have a detail, and are those of es_listing. Process only. */
#ifndef ENTITY_SERVER_LISTING_H
#define ENTITY_SERVER_LISTING_H

#include "entity/shard/record.h"

enum { ESI_LISTING_ROWS_MAX = 256 };

struct esi_listing {
    struct esi_entities *service;
    const es_behaviour *server;
    const struct es_struct_descriptor *type; /* of its state */
};

/* Finds a service that runs on this node and can be listed. */
ES_CHECKED es_err esi_listing_find(const char *name, struct esi_listing *out);

/* Writes a page of at most `count` rows whose keys follow `after`; [] only at the end. The caller owns it
 * until es_drop(). */
ES_CHECKED es_err esi_listing_fetch(struct esi_entities *service, es_bin after, int count, int64_t timeout_ms,
                                    es_term *out);

/* Fills the zeroed `state` from a Row of a page. Errors leave it zeroed. */
ES_CHECKED es_err esi_listing_decode(const struct es_struct_descriptor *type, es_term row, void *state,
                                     int32_t *stored_version);

/* Drops the terms of such a state, and zeroes it. */
void esi_listing_clear(const struct es_struct_descriptor *type, void *state);

bool esi_listing_is_call(es_term call);

/* Carries out the call of another node, and answers `from`. */
void esi_listing_relay(struct esi_entities *service, es_term from, es_term call);

#endif
