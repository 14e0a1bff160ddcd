/* store.c - a chained hash table, and its changes as lines. */
#include "store.h"

#include <stdio.h>
#include <string.h>

static const char title[] = "exchange-store ";

enum { YIELD_AFTER = 1000 }; /* entries */

static uint32_t hash_of(const void *bytes, size_t length)
{
    uint32_t hash = 0x811c9dc5u; /* FNV-1a */
    for (size_t i = 0; i < length; i++)
        hash = (hash ^ ((const unsigned char *)bytes)[i]) * 0x01000193u;
    return hash;
}

/* ---- the table ---- */

/* The link that leads to the entry, or to the chain's end. */
static struct store_entry **seek(struct store *store, es_bin name)
{
    struct store_entry **link = &store->buckets[hash_of(name.data, name.size) % STORE_BUCKETS];
    while (*link && ((*link)->name_length != name.size || memcmp((*link)->line, name.data, name.size) != 0))
        link = &(*link)->next;
    return link;
}

static struct store_entry *new_entry(struct store *store, es_bin name, es_bin text)
{
    struct store_entry *entry =
        slab_new(&store->slab, offsetof(struct store_entry, line) + name.size + 3 + text.size + 1);
    entry->name_length = (uint32_t)name.size;
    memcpy(entry->line, name.data, name.size);
    memcpy(entry->line + name.size, " = ", 3);
    memcpy(entry->line + name.size + 3, text.data, text.size);
    return entry;
}

bool store_change(struct store *store, es_bin name, es_bin text)
{
    struct store_entry **link = seek(store, name), *old = *link;
    if (name.size + text.size > STORE_LINE_MAX - 32 || (!old && text.size == 0))
        return false;
    if (old) {
        *link = old->next;
        slab_free(&store->slab, old);
        store->count--;
    }
    if (text.size > 0) {
        struct store_entry *entry = new_entry(store, name, text);
        entry->next = *link;
        *link = entry;
        store->count++;
    }
    return true;
}

const struct store_entry *store_find(struct store *store, es_bin name)
{
    return *seek(store, name);
}

const struct store_entry *
store_search(const struct store *store,
             bool (*is_wanted)(const struct store_entry *entry, const void *context), const void *context)
{
    for (size_t i = 0; i < STORE_BUCKETS; i++)
        for (const struct store_entry *entry = store->buckets[i]; entry; entry = entry->next)
            if (is_wanted(entry, context))
                return entry;
    return NULL;
}

void store_sweep(struct store *store, bool (*is_stale)(const struct store_entry *entry, const void *context),
                 const void *context)
{
    for (size_t i = 0; i < STORE_BUCKETS; i++)
        for (struct store_entry **link = &store->buckets[i], *entry; (entry = *link);) {
            if (is_stale(entry, context)) {
                *link = entry->next;
                slab_free(&store->slab, entry);
                store->count--;
            } else {
                link = &entry->next;
            }
        }
}

/* ---- writing ---- */

static size_t write_line(char *out, char what, const char *line, size_t length)
{
    char sum[9];
    const size_t all = (size_t)sprintf(out, "%08x %c %.*s\n", 0u, what, (int)length, line);
    snprintf(sum, sizeof sum, "%08x", hash_of(out + 9, all - 10));
    memcpy(out, sum, 8);
    return all;
}

size_t store_write_change(struct store *store, es_bin name, char out[static STORE_LINE_MAX])
{
    const struct store_entry *entry = *seek(store, name);
    store->changes++;
    return entry ? write_line(out, '+', entry->line, strlen(entry->line))
                 : write_line(out, '-', (const char *)name.data, name.size);
}

bool store_is_long(const struct store *store)
{
    return store->changes > 2 * store->count + STORE_SLACK;
}

/* Gives what `write` makes of all entries whose name begins so, behind `head`. */
static char *write_each(const struct store *store, const char *beginning, const char *head, size_t *length,
                        size_t (*write)(char *out, const char *line))
{
    const size_t begun = strlen(beginning);
    size_t room = strlen(head) + 1;
    for (size_t i = 0; i < STORE_BUCKETS; i++)
        for (const struct store_entry *entry = store->buckets[i]; entry; entry = entry->next)
            room += strlen(entry->line) + 16;
    char *bytes = es_alloc(room);
    *length = (size_t)snprintf(bytes, room, "%s", head);
    size_t seen = 0;
    for (size_t i = 0; i < STORE_BUCKETS; i++)
        for (const struct store_entry *entry = store->buckets[i]; entry; entry = entry->next) {
            if (++seen % YIELD_AFTER == 0) /* all this takes a second with 100,000 entries */
                es_yield();
            if (entry->name_length >= begun && memcmp(entry->line, beginning, begun) == 0)
                *length += write(bytes + *length, entry->line);
        }
    return bytes;
}

static size_t as_change(char *out, const char *line)
{
    return write_line(out, '+', line, strlen(line));
}

static size_t as_it_is(char *out, const char *line)
{
    return (size_t)sprintf(out, "%s\n", line);
}

char *store_write_all(struct store *store, size_t *length)
{
    char head[32];
    snprintf(head, sizeof head, "%s%d\n", title, STORE_VERSION);
    store->changes = store->count;
    return write_each(store, "", head, length, as_change);
}

char *store_list(const struct store *store, const char *beginning, size_t *length)
{
    return write_each(store, beginning, "", length, as_it_is);
}

/* ---- reading ---- */

bool store_read_change(const char *line, size_t length, es_bin *name, es_bin *text)
{
    char sum[9];
    if (length < 12 || length >= STORE_LINE_MAX || line[8] != ' ' || line[10] != ' ')
        return false;
    snprintf(sum, sizeof sum, "%08x", hash_of(line + 9, length - 9));
    if (memcmp(sum, line, 8) != 0)
        return false;
    const char *begin = line + 11, *end = line + length;
    const char *is = line[9] == '+' ? memmem(begin, (size_t)(end - begin), " = ", 3) : end;
    if (!is)
        return false;
    *name = es_bytes(begin, (size_t)(is - begin));
    *text = is < end ? es_bytes(is + 3, (size_t)(end - is - 3)) : es_bytes("", 0);
    return true;
}

/* Does what the line says. False: it is not as it was written. */
static bool apply(struct store *store, const char *line, size_t length)
{
    es_bin name, text;
    if (!store_read_change(line, length, &name, &text))
        return false;
    store_change(store, name, text);
    return true;
}

/* Is it a file of ours, or the beginning of one? Its first line's length with the line's end goes to
 * `*length`. */
static bool has_title(es_bin file, size_t *length)
{
    char expected[32];
    *length = (size_t)snprintf(expected, sizeof expected, "%s%d\n", title, STORE_VERSION);
    return file.size >= *length && memcmp(file.data, expected, *length) == 0;
}

enum store_finding store_read(struct store *store, es_bin file, int64_t *line)
{
    size_t at;
    int64_t number = 1;
    bool is_good_after = false;
    *line = 0;
    if (file.size == 0)
        return STORE_GOOD;
    if (!has_title(file, &at))
        return STORE_FOREIGN;
    while (at < file.size) {
        const char *begin = (const char *)file.data + at;
        const char *end = memchr(begin, '\n', file.size - at);
        const size_t length = end ? (size_t)(end - begin) : file.size - at;
        number++;
        store->changes++;
        if (end && apply(store, begin, length))
            is_good_after = *line != 0;
        else if (*line == 0)
            *line = number;
        at += length + 1;
    }
    return *line == 0 ? STORE_GOOD : is_good_after ? STORE_DAMAGED : STORE_TORN;
}
