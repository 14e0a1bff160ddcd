/* exchange/store.h - texts with names that survive a power cut: a table in memory, and a file with all its
 * changes.
 *
 *     exchange-store 1
 *     6d1c88b2 + user anna = 1797638400 10.0.0.7:5060 sip:anna@10.0.0.7
 *     0e0297aa - user anna
 *
 * The first line has the format's version. Each other line is a change: a checksum of the rest, what to do,
 * the name, and the text. A change that was being written when the power failed is a torn last line: it is
 * left out, since nobody was told that it is kept. A line that does not fit its checksum and has good ones
 * behind it was damaged later.
 *
 * Names and texts are words (word.h) with a blank between them, so neither holds a line's end. This file
 * knows no files and no clock: keeper.c writes what store_write_change() and store_write_all() give. The
 * table takes memory of the calling process. */
#ifndef EXCHANGE_STORE_H
#define EXCHANGE_STORE_H

#include <engset.h>
#include "slab.h"

enum {
    STORE_VERSION = 1,
    STORE_LINE_MAX = 1 << 14, /* a change, with its line's end */
    STORE_BUCKETS = 1 << 14,
    STORE_SLACK = 1000, /* changes that the file may have beyond twice what is in the table */
};

struct store_entry {
    struct store_entry *next;
    uint32_t name_length;
    char line[]; /* "NAME = TEXT" */
};

static inline const char *store_entry_text(const struct store_entry *entry)
{
    return entry->line + entry->name_length + sizeof " = " - 1;
}

struct store {
    struct store_entry *buckets[STORE_BUCKETS];
    size_t count;
    size_t changes;   /* lines in the file, its first one left out */
    struct slab slab; /* of the entries */
};

/* What was found in a file. */
enum store_finding {
    STORE_GOOD,
    STORE_TORN,    /* the last change was not written to its end, and is left out */
    STORE_DAMAGED, /* some lines are damaged, and left out */
    STORE_FOREIGN, /* no such file, or of another version: nothing was read */
};

/* Reads a file into the empty `store`. `*line`: the first line that is left out. An empty file is good. */
enum store_finding store_read(struct store *store, es_bin file, int64_t *line);

/* `name` has `text` from now on; an empty one: it is forgotten. False: nothing has changed, or the line would
 * be too long. */
bool store_change(struct store *store, es_bin name, es_bin text);

/* The entry of `name`, or NULL. Lent until the next change. */
const struct store_entry *store_find(struct store *store, es_bin name);

/* The first entry for which `is_wanted` says so, or NULL. Lent until the next change. It visits all. */
const struct store_entry *
store_search(const struct store *store,
             bool (*is_wanted)(const struct store_entry *entry, const void *context), const void *context);

/* Forgets the entries for which `is_stale` says so. The file must be written anew afterwards. */
void store_sweep(struct store *store, bool (*is_stale)(const struct store_entry *entry, const void *context),
                 const void *context);

/* Writes the change that made `name` what it is now into `out`, and counts it. Gives its length. */
size_t store_write_change(struct store *store, es_bin name, char out[static STORE_LINE_MAX]);

/* Reads a change, without its line's end. `*name` and `*text` point into `line`. False: it is damaged. */
bool store_read_change(const char *line, size_t length, es_bin *name, es_bin *text);

/* Is the file much longer than it must be? */
bool store_is_long(const struct store *store);

/* A whole file for what is in the table, in memory of the caller's (es_free()); its length goes to
 * `*length`. */
char *store_write_all(struct store *store, size_t *length);

/* All that have a name beginning with `beginning`: "NAME = TEXT" and a line's end each. As
 * store_write_all(). */
char *store_list(const struct store *store, const char *beginning, size_t *length);

#endif
