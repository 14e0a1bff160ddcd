/* observe/etf.h - writes and reads the bytes of requests and replies. The command compiles this file, too.
 *
 * They are the part of Erlang's external term format that JSON can express: maps with binaries as keys,
 * lists, binaries, integers of 64 bits, and the atoms true, false and null. term/ is not used, since it makes
 * atoms and takes the node's memory.
 *
 * A request is a flat map, in which the key `query` has the query's name. A reply is a map, or a binary with
 * the text of an error. */
#ifndef OBSERVE_ETF_H
#define OBSERVE_ETF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { ESI_REQUEST_BYTES_MAX = 1 << 20, ESI_REPLY_BYTES_MAX = 32 << 20, ESI_ETF_DEPTH_MAX = 64 };

enum esi_etf_kind { ESI_ETF_NULL, ESI_ETF_BOOL, ESI_ETF_INT, ESI_ETF_TEXT, ESI_ETF_LIST, ESI_ETF_MAP };

/* A value, or the start of a list or a map. */
struct esi_etf_item {
    enum esi_etf_kind kind;
    int64_t number; /* the value; the bytes of a text; the elements or pairs, which a writer counts itself */
    const char *text; /* not terminated */
};

/* Memory of malloc(). */
struct esi_etf_packet {
    uint8_t *bytes;
    size_t size;
};

/* Starts as all zero. After a failure it writes nothing more. The caller frees `packet`. */
struct esi_etf_writer {
    struct esi_etf_packet packet;
    size_t capacity;
    const char *failure;
    int depth;
    struct {
        size_t offset;
        uint32_t count;
    } open[ESI_ETF_DEPTH_MAX];
};

/* `key` is NULL outside a map. A list or a map stays open until esi_etf_write_end(). */
void esi_etf_write(struct esi_etf_writer *writer, const char *key, struct esi_etf_item item);
void esi_etf_write_end(struct esi_etf_writer *writer);

/* Returns the reply for an error. Without memory it has no bytes. */
struct esi_etf_packet esi_etf_error(const char *text);

struct esi_etf_reader {
    const uint8_t *at;
    size_t left;
};

/* These return false for malformed bytes. The end of a list is read only if the list has elements. */
bool esi_etf_read_first(struct esi_etf_reader *reader, struct esi_etf_item *out);
bool esi_etf_read(struct esi_etf_reader *reader, struct esi_etf_item *out);
bool esi_etf_read_list_end(struct esi_etf_reader *reader);

#endif
