/* store.c - changes as lines. */
#include "store.h"

#include <stdio.h>
#include <string.h>

static const char title[] = "exchange-store 2\n", title_1[] = "exchange-store 1\n";

enum { TITLE_BYTES = sizeof title - 1, WRITE_BYTES = 1 << 16, LINE_EXTRA_BYTES = sizeof "00000000 +  = \n" };

static void checksum_write(char out[static 9], const char *bytes, size_t length)
{
    uint32_t sum = 0x811c9dc5u; /* FNV-1a */
    for (size_t i = 0; i < length; i++)
        sum = (sum ^ (unsigned char)bytes[i]) * 0x01000193u;
    snprintf(out, 9, "%08x", sum);
}

void store_change(es_table table, es_bin name, es_bin text)
{
    if (text.size == 0)
        es_table_delete(table, name);
    else if (es_table_insert(table, name, text) != ES_OK)
        es_exit(es_am_system_limit);
}

/* ---- writing ---- */

static size_t change_write(char *out, size_t capacity, es_bin name, es_bin text)
{
    const size_t length = (size_t)snprintf(out + 9, capacity - 9, "%c %.*s%s%.*s\n", text.size ? '+' : '-',
                                           (int)name.size, (const char *)name.data, text.size ? " = " : "",
                                           (int)text.size, (const char *)text.data);
    checksum_write(out, out + 9, length - 1);
    out[8] = ' ';
    return 9 + length;
}

int64_t store_append(int fd, es_table table, es_table names)
{
    char *bytes = NULL;
    size_t length = 0, capacity = 0;
    int64_t total = 0, result = 0;
    es_bin name, text;
    es_table_each(names, &name, ES_ANY) {
        if (!es_table_lookup(table, name, &text))
            text = es_bytes("", 0);
        const size_t needed = length + name.size + text.size + LINE_EXTRA_BYTES;
        if (needed > capacity)
            bytes = es_realloc(bytes, capacity += needed);
        length += change_write(bytes + length, capacity - length, name, text);
        if (length < WRITE_BYTES)
            continue;
        result = es_file_write(fd, bytes, length);
        total += result;
        length = 0;
        if (result < 0)
            break;
    }
    if (length > 0)
        total += result = es_file_write(fd, bytes, length);
    es_free(bytes);
    return result < 0 ? result : total;
}

/* The file may hold the keys of a call's sound. A writer that was killed may still write to the former file. */
bool store_write(const char *path, es_table table)
{
    es_file_remove(path);
    const int fd = es_file_open(path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (fd < 0)
        return false;
    const bool is_written = es_file_write(fd, title, TITLE_BYTES) >= 0 &&
                            store_append(fd, table, table) >= 0 && es_file_sync(fd) == ES_OK;
    es_close(fd);
    return is_written;
}

/* ---- reading ---- */

/* Does what the line says. False: it is not as it was written. */
static bool change_apply(es_table table, const char *line, size_t length)
{
    char sum[9];
    if (length < 12 || line[8] != ' ' || line[10] != ' ')
        return false;
    checksum_write(sum, line + 9, length - 9);
    const char *begin = line + 11, *end = line + length, *blank = memchr(begin, ' ', length - 11);
    if (memcmp(sum, line, 8) != 0 || !blank)
        return false;
    const char *is = line[9] == '+' ? memmem(blank + 1, (size_t)(end - blank - 1), " = ", 3) : end;
    if (!is || is - begin >= STORE_NAME_MAX || memchr(line, '\0', length))
        return false;
    store_change(table, es_bytes(begin, (size_t)(is - begin)),
                 is < end ? es_bytes(is + 3, (size_t)(end - is - 3)) : es_bytes("", 0));
    return true;
}

enum store_finding store_read(es_table table, es_bin file, int64_t *line)
{
    int64_t number = 1;
    *line = 0;
    if (file.size == 0)
        return STORE_GOOD;
    if (file.size < TITLE_BYTES ||
        (memcmp(file.data, title, TITLE_BYTES) != 0 && memcmp(file.data, title_1, TITLE_BYTES) != 0))
        return STORE_FOREIGN;
    for (size_t at = TITLE_BYTES; at < file.size;) {
        const char *begin = (const char *)file.data + at;
        const char *end = memchr(begin, '\n', file.size - at);
        const size_t length = end ? (size_t)(end - begin) : file.size - at;
        number++;
        if (!(end && change_apply(table, begin, length)) && *line == 0)
            *line = number;
        at += length + 1;
    }
    return *line == 0 ? STORE_GOOD : *line < number ? STORE_DAMAGED : STORE_TORN;
}
