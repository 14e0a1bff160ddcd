/* exchange/store.h - the file that holds a table of names and texts, as a list of changes.
 *
 *     exchange-store 2
 *     6d1c88b2 + user anna = 1797638400 10.0.0.7:5060 sip:anna@10.0.0.7
 *     0e0297aa - user anna
 *
 * The first line has the format's version. Each other line is a change: a checksum of the rest, what to do,
 * the name, and the text. A change that was being written when the power failed is a torn last line: it is
 * left out, since nobody was told that it is kept. A line that does not fit its checksum and has others
 * behind it was damaged later.
 *
 * A name is two words (word.h), and a text is one or more. The entries are users (saved.h) and calls (calls.h).
 * Format 1 has dialogs (migrate.h) in place of calls.
 *
 * All functions: process only. Without memory the caller ends. */
#ifndef EXCHANGE_STORE_H
#define EXCHANGE_STORE_H

#include <engset.h>

enum { STORE_NAME_MAX = 1024 }; /* with a closing zero */

/* What was found in a file. */
enum store_finding {
    STORE_GOOD,
    STORE_TORN,    /* the last change was not written to its end, and is left out */
    STORE_DAMAGED, /* some lines are damaged, and left out */
    STORE_FOREIGN, /* no such file, or of a later version: nothing was read */
};

/* Reads a file into `table`. `*line`: the first line that is left out. An empty file is good. */
enum store_finding store_read(es_table table, es_bin file, int64_t *line);

/* `name` has `text` from now on. An empty text deletes the entry. */
void store_change(es_table table, es_bin name, es_bin text);

/* Appends a line to the file `fd` for each key of `names`, with the text that it has in `table` now. Returns the
 * number of bytes, or an error of es_file_write(). */
int64_t store_append(int fd, es_table table, es_table names);

/* Writes all of `table` to a new file, and syncs it. Other processes may change the table meanwhile. False:
 * es_last_detail() has the cause. */
bool store_write(const char *path, es_table table);

#endif
