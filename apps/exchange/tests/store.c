/* exchange/tests/store.c - the exchange's file on disk: written by an earlier version, torn by a power
 * failure, or damaged. */
#include <stdlib.h>
#include <string.h>
#include "calls.h"
#include "exchange.h"
#include "migrate.h"
#include "saved.h"
#include "saved_call.h"
#include "store.h"
#include "story.h"

static char **sample_paths; /* by format */

/* Reads a file into a new table exchange_store. */
static enum store_finding found_in(const char *file, size_t length, int64_t *line)
{
    if (es_table_new(&(es_table_options){.name = exchange_store}, NULL) != ES_OK)
        es_table_clear(exchange_store);
    return store_read(es_from_atom(exchange_store), es_bytes(file, length), line);
}

static char *text_of(const char *name)
{
    es_bin text = es_bytes("", 0);
    (void)es_table_lookup(exchange_store, name, &text);
    return memcpy(es_alloc(text.size + 1), text.data, text.size);
}

static char *read_sample(int format, size_t *length)
{
    char *bytes = es_alloc(1 << 16);
    FILE *file = fopen(sample_paths[format], "r");
    EXPECT(file != NULL);
    *length = file ? fread(bytes, 1, (1 << 16) - 1, file) : 0;
    if (file)
        fclose(file);
    return bytes;
}

REAL_STORY(a_file_of_version_1_is_understood, 1, "")
{
    struct registrar_number bob;
    size_t length;
    int64_t line;
    const char *file = read_sample(1, &length);
    EXPECT(found_in(file, length, &line) == STORE_GOOD && line == 0);
    EXPECT(es_table_size(exchange_store) == 4);
    EXPECT(strcmp(text_of("user anna"), "1797642000 10.0.0.7:5060 sip:anna@10.0.0.7") == 0);
    EXPECT(strcmp(text_of("user carl"), "") == 0);

    EXPECT(saved_user_read("bob", 1797638400000, &bob) && bob.count == 2);
    EXPECT(bob.all[0].address.ip == 0x0a000008 && bob.all[0].address.port == 5060 &&
           bob.all[0].until_ms == 1797638460000);
    EXPECT(strcmp(bob.all[1].contact, "sip:bob-0x1f @10.0.0.9:5062") == 0 &&
           bob.all[1].until_ms == 1797638500000);

    migrate_dialogs();
    const struct call *c = calls_load("4711@10.0.0.7");
    if (!EXPECT(es_table_size(exchange_store) == 3 && c->side_count == 2))
        return;
    const struct leg_card *in = &c->sides[c->ends[0]]->leg.card, *out = &c->sides[c->ends[1]]->leg.card;
    EXPECT(strcmp(c->record.who, "anna") == 0 && strcmp(c->record.whom, "bob") == 0);
    EXPECT(in->state == LEG_UP && !in->outgoing && in->cseq > 2 && c->record.answered_ms == 1797634800000);
    EXPECT(strcmp(in->peer, "\"Anna A.\" <sip:anna@10.0.0.1>;tag=a1") == 0 &&
           strcmp(in->local_tag, "x1") == 0);
    EXPECT(out->outgoing && strcmp(out->routes, "Route: <sip:10.0.0.2;lr>\r\n") == 0);
}

/* The sample has a call that rings, and one that is up, whose re-INVITE waits for its answer. */
REAL_STORY(a_file_of_version_2_is_understood_and_written_the_same, 1, "")
{
    size_t length;
    int64_t line;
    const char *file = read_sample(2, &length);
    EXPECT(found_in(file, length, &line) == STORE_GOOD);
    struct call *ringing = calls_load("ringing@x"), *up = calls_load("up@x");
    if (!EXPECT(ringing->side_count == 2 && up->side_count == 2 && up->sides[0]->asked_count == 1))
        return;
    EXPECT(ringing->sides[0]->leg.card.state == LEG_TRYING &&
           ringing->sides[1]->leg.card.state == LEG_PROCEEDING);
    EXPECT(strcmp(sip_body_of(ringing->sides[0]->leg.invite).bytes, "v=0\r\n") == 0 &&
           ringing->hunt.count == 1);
    EXPECT(up->sides[0]->asked[0]->method == SIP_INVITE && up->sides[0]->asked[0]->head.cseq == 2);
    EXPECT(up->sides[1]->leg.card.state == LEG_UP && up->sides[1]->leg.card.cseq == 2 && up->ends[1] == 1);
    EXPECT(strcmp(up->record.who, "anna") == 0 && strcmp(up->sides[1]->leg.card.remote_tag, "b") == 0);
    ringing->has_seen_restart = up->has_seen_restart = false;
    EXPECT(strcmp(strchr(saved_call_write(ringing), ' '), strchr(text_of("call ringing@x"), ' ')) == 0);
    EXPECT(strcmp(strchr(saved_call_write(up), ' '), strchr(text_of("call up@x"), ' ')) == 0);
}

/* A fuzzer with a fixed seed. What is read can be written, and read again. */
REAL_STORY(a_call_with_random_changes_is_read_or_refused, 1, "")
{
    size_t length;
    int64_t line;
    unsigned seed = 1;
    int counts[2] = {0};
    const char *file = read_sample(2, &length);
    found_in(file, length, &line);
    for (int round = 0; round < 5000; round++) {
        char *text = text_of(round % 2 ? "call up@x" : "call ringing@x");
        length = strlen(text);
        for (int changes = 1 + rand_r(&seed) % 4; changes > 0; changes--)
            text[(size_t)rand_r(&seed) % length] = "0123789 %-F"[rand_r(&seed) % 12];
        struct call *c = call_new(0), *again = call_new(0);
        const bool is_read = saved_call_read(c, es_bytes(text, length));
        const char *written = is_read ? saved_call_write(c) : "";
        EXPECT(saved_call_read(again, es_bytes(written, strlen(written))) == is_read);
        counts[is_read]++;
        call_free(c);
        call_free(again);
        es_free(text);
    }
    EXPECT(counts[false] > 0 && counts[true] > 0);
}

/* However much of the last line the file holds, the other lines are read, and the file does not count as
 * damaged. */
REAL_STORY(a_torn_last_line_is_left_out_wherever_it_was_torn, 1, "")
{
    size_t length;
    int64_t line;
    char *file = read_sample(1, &length);
    const size_t last = (size_t)((char *)memrchr(file, '\n', length - 1) + 1 - file);
    for (size_t cut = last + 1; cut < length; cut++) {
        EXPECT(found_in(file, cut, &line) == STORE_TORN && line == 8 && es_table_size(exchange_store) == 4);
    }
    memset(file + last + 20, 0, length - last - 20); /* the disk never wrote this block */
    EXPECT(found_in(file, length, &line) == STORE_TORN && es_table_size(exchange_store) == 4);
}

REAL_STORY(a_damaged_line_is_named_and_the_others_hold, 1, "")
{
    size_t length;
    int64_t line;
    char *file = read_sample(1, &length);
    *strstr(file, "10.0.0.8") = '2';
    EXPECT(found_in(file, length, &line) == STORE_DAMAGED && line == 3);
    EXPECT(es_table_size(exchange_store) == 3 && strcmp(text_of("user bob"), "") == 0);
    EXPECT(found_in("exchange-store 3\n", 17, &line) == STORE_FOREIGN);
    EXPECT(found_in("exchange-store 2\na\nb\n", 21, &line) == STORE_DAMAGED && line == 2);
    EXPECT(found_in("something else", 14, &line) == STORE_FOREIGN);
    EXPECT(found_in("", 0, &line) == STORE_GOOD);
}

SIMULATED_STORY(a_name_may_look_like_the_separator, "")
{
    es_term file = es_none();
    es_bin bytes = {0};
    int64_t line;
    found_in("", 0, &line);
    EXPECT(es_table_insert(exchange_store, "call =", "= text") == ES_OK);
    EXPECT(store_write("store", es_from_atom(exchange_store)));
    EXPECT(es_file_read_all("store", &file) == ES_OK && es_get_bin(file, &bytes));
    EXPECT(found_in((const char *)bytes.data, bytes.size, &line) == STORE_GOOD);
    EXPECT(es_table_lookup(exchange_store, "call =", "= text"));
}

int main(int argc, char **argv)
{
    sample_paths = argv;
    return argc != 3 ? 2 : run_all_tests(NULL, NULL);
}
