/* exchange/tests/store.c - the exchange's file on disk: written by an earlier version, torn by a power
 * failure, or damaged. */
#include <stdlib.h>
#include <string.h>
#include "saved.h"
#include "store.h"
#include "story.h"

static const char *sample_path;

static es_bin text(const char *bytes)
{
    return es_bytes(bytes, strlen(bytes));
}

/* The names with their texts, one a line. The caller frees the result with es_free(). */
static char *listed(const struct store *store, const char *beginning)
{
    size_t length;
    return store_list(store, beginning, &length);
}

static enum store_finding found_in(const char *file, size_t length, struct store **out, int64_t *line)
{
    *out = es_alloc(sizeof **out);
    return store_read(*out, es_bytes(file, length), line);
}

static char *read_sample(size_t *length)
{
    char *bytes = es_alloc(1 << 16);
    FILE *file = fopen(sample_path, "r");
    EXPECT(file != NULL);
    *length = file ? fread(bytes, 1, (1 << 16) - 1, file) : 0;
    if (file)
        fclose(file);
    return bytes;
}

REAL_STORY(a_file_of_version_1_is_understood, 1, "")
{
    struct store *store;
    static struct registrar_binding places[8];
    static struct registrar r;
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    struct saved_dialog d;
    size_t length;
    int64_t line;
    const char *file = read_sample(&length);
    EXPECT(found_in(file, length, &store, &line) == STORE_GOOD && line == 0);
    EXPECT(store->count == 4 && store->changes == 7);
    EXPECT(strcmp(listed(store, "user anna"), "user anna = 1797642000 10.0.0.7:5060 sip:anna@10.0.0.7\n") ==
           0);
    EXPECT(strcmp(listed(store, "user carl"), "") == 0);

    registrar_init(&r, places, 8);
    char *bob = listed(store, "user bob"), *at = strstr(bob, " = ");
    *at = *strchr(at + 1, '\n') = '\0';
    EXPECT(saved_user_restore(&r, bob, at + 3, 5000, 1797638400000));
    EXPECT(registrar_find_all(&r, "bob", 5000, all) == 2);
    EXPECT(strcmp(all[0]->contact, "sip:bob-0x1f @10.0.0.9:5062") == 0 && all[0]->until_ms == 105000);
    EXPECT(all[1]->address.ip == 0x0a000008 && all[1]->address.port == 5060 && all[1]->until_ms == 65000);

    char *dialog = listed(store, "dialog 4711@10.0.0.7");
    at = strstr(dialog, " = ");
    *at = *strchr(at + 1, '\n') = '\0';
    EXPECT(saved_dialog_read(dialog, at + 3, &d));
    EXPECT(strcmp(d.card.call_id, "4711@10.0.0.7") == 0 && strcmp(d.call, "9f3c2a-1f") == 0);
    EXPECT(d.card.state == LEG_UP && !d.card.outgoing && d.card.cseq > 2 && d.since_s == 1797634800);
    EXPECT(strcmp(d.card.peer, "\"Anna A.\" <sip:anna@10.0.0.1>;tag=a1") == 0);
}

/* However much of the last line the file holds, the other lines are read, and the file does not count as
 * damaged. */
REAL_STORY(a_torn_last_line_is_left_out_wherever_it_was_torn, 1, "")
{
    struct store *store;
    size_t length;
    int64_t line;
    char *file = read_sample(&length);
    const size_t last = (size_t)((char *)memrchr(file, '\n', length - 1) + 1 - file);
    for (size_t cut = last + 1; cut < length; cut++) {
        EXPECT(found_in(file, cut, &store, &line) == STORE_TORN && line == 8 && store->count == 4);
        es_free(listed(store, ""));
    }
    memset(file + last + 20, 0, length - last - 20); /* the disk never wrote this block */
    EXPECT(found_in(file, length, &store, &line) == STORE_TORN && store->count == 4);
}

REAL_STORY(a_damaged_line_is_named_and_the_others_hold, 1, "")
{
    struct store *store;
    size_t length;
    int64_t line;
    char *file = read_sample(&length);
    *strstr(file, "10.0.0.8") = '2';
    EXPECT(found_in(file, length, &store, &line) == STORE_DAMAGED && line == 3);
    EXPECT(store->count == 3 && strcmp(listed(store, "user bob"), "") == 0);
    EXPECT(found_in("exchange-store 2\n", 17, &store, &line) == STORE_FOREIGN);
    EXPECT(found_in("something else", 14, &store, &line) == STORE_FOREIGN);
    EXPECT(found_in("", 0, &store, &line) == STORE_GOOD);
}

/* A file that was written change by change reads as one that was written at once, and its size has a
 * limit. */
REAL_STORY(a_file_of_changes_says_what_the_table_says, 1, "")
{
    struct store *store = es_alloc(sizeof *store), *again;
    char *changes = es_alloc(1 << 20), name[32], value[32];
    size_t length = (size_t)sprintf(changes, "exchange-store 1\n"), whole_length;
    int64_t line;
    for (int i = 0; i < 3000; i++) {
        snprintf(name, sizeof name, "user %d", i % 7);
        snprintf(value, sizeof value, "%d", i);
        if (store_change(store, text(name), text(i % 3 ? value : "")))
            length += store_write_change(store, text(name), changes + length);
    }
    EXPECT(store->count > 0 && store_is_long(store));
    EXPECT(found_in(changes, length, &again, &line) == STORE_GOOD && again->count == store->count);
    EXPECT(strcmp(listed(again, ""), listed(store, "")) == 0);
    const char *whole = store_write_all(store, &whole_length);
    EXPECT(!store_is_long(store) && whole_length < 1000);
    EXPECT(found_in(whole, whole_length, &again, &line) == STORE_GOOD && again->count == store->count);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_of_version_1_is_understood),
        cmocka_unit_test(a_torn_last_line_is_left_out_wherever_it_was_torn),
        cmocka_unit_test(a_damaged_line_is_named_and_the_others_hold),
        cmocka_unit_test(a_file_of_changes_says_what_the_table_says),
    };
    sample_path = argc > 1 ? argv[1] : "store-1";
    return cmocka_run_group_tests(tests, NULL, NULL);
}
