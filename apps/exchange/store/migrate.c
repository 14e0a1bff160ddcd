/* migrate.c - turns the dialogs of the store's format 1 into calls. */
#include "migrate.h"
#include <engset/release.h>
#include "calls.h"
#include "exchange.h"
#include "keeper.h"
#include "word.h"

bool migrate_is_needed_for(const char *name)
{
    return strncmp(name, "dialog ", strlen("dialog ")) == 0 && !es_release_predecessor().w;
}

/* A party's own tag is its last one: another may stand in its URI. */
static void party_copy_tag(const char *party, char *out, size_t capacity)
{
    const char *tag = "";
    for (const char *at = party; (at = strstr(at, ";tag=")); at++)
        tag = at + strlen(";tag=");
    snprintf(out, capacity, "%.*s", (int)strcspn(tag, ";"), tag);
}

static void party_copy_user(const char *party, char out[static SIP_USER_MAX])
{
    const char *at = strstr(party, "sip:");
    snprintf(out, SIP_USER_MAX, "%.*s", at ? (int)strcspn(at + 4, "@;>") : 0, at ? at + 4 : "");
}

/* `text` begins behind the number of the call. */
static bool dialog_read(const char *name, const char *text, struct leg_card *card, long long *since_s)
{
    char direction[4];
    long long cseq;
    if (!word_read_name(name, "dialog", card->call_id, sizeof card->call_id) ||
        !word_read(&text, direction, sizeof direction) || !word_read_number(&text, since_s) ||
        !word_read_address(&text, &card->remote) || !word_read_number(&text, &cseq) ||
        !word_read(&text, card->target, sizeof card->target) ||
        !word_read(&text, card->self, sizeof card->self) ||
        !word_read(&text, card->peer, sizeof card->peer) ||
        !word_read(&text, card->routes, sizeof card->routes))
        return false;
    party_copy_tag(card->self, card->local_tag, sizeof card->local_tag);
    party_copy_tag(card->peer, card->remote_tag, sizeof card->remote_tag);
    card->outgoing = strcmp(direction, "out") == 0;
    card->cseq = (uint32_t)cseq;
    return *since_s <= UINT32_MAX;
}

static void migrate_dialog(struct call *c, const char *name, const char *text)
{
    const struct leg_setup setup = {
        .times = exchange->times, .local = exchange->address, .seed = es_random()};
    struct leg_card card = {0};
    long long since_s;
    if (c->side_count == CALL_SIDES_MAX || !dialog_read(name, text + strcspn(text, " "), &card, &since_s)) {
        es_log(ES_LOG_ERROR, "the store's entry '%s' is malformed: its telephone must hang up", name);
        return;
    }
    if (since_s * 1000 + setup.times.call_max_ms <= c->now_ms)
        return;
    struct leg *leg = &call_add_side(c)->leg;
    leg_open_established(leg, &setup, &card, since_s * 1000);
    leg_skip_numbers(leg);
    if (card.outgoing && c->side_count > 1)
        return;
    c->ends[0] = c->side_count - 1;
    c->record = (struct record){.begun_ms = since_s * 1000, .answered_ms = since_s * 1000};
    party_copy_user(card.outgoing ? card.self : card.peer, c->record.who);
    party_copy_user(card.outgoing ? card.peer : card.self, c->record.whom);
    memcpy(c->record.call_id, card.call_id, sizeof card.call_id);
}

static const char *text_of(struct call *c, es_bin bytes)
{
    return memcpy(call_alloc(c, bytes.size + 1), bytes.data, bytes.size);
}

/* A call without exactly two dialogs was beginning, ending or being transferred. Its timers send the BYEs. */
static void migrate_call(es_table dialogs, es_term number)
{
    struct call *c = call_new(calls_now_ms());
    es_bin name, text;
    es_table_values(dialogs, number, ES_TUPLE(&name, &text))
        migrate_dialog(c, text_of(c, name), text_of(c, text));
    if (c->side_count == 2)
        c->ends[1] = 1 - c->ends[0];
    else
        call_end(c, "closed", 480);
    calls_save(c->record.call_id, c);
    while (es_table_take(dialogs, number, ES_TUPLE(&name, ES_ANY)))
        keeper_keep(text_of(c, name), "");
    call_free(c);
}

void migrate_dialogs(void)
{
    char kind[16];
    es_table dialogs; /* Number -> {Name, Text} */
    es_bin name, text;
    es_term number;
    if (es_table_new(&(es_table_options){.kind = ES_TABLE_BAG}, &dialogs) != ES_OK)
        es_exit(es_am_system_limit);
    es_table_each(exchange_store, &name, &text) {
        const char *begin = (const char *)text.data, *blank = memchr(begin, ' ', text.size);
        snprintf(kind, sizeof kind, "%.*s", (int)name.size, (const char *)name.data);
        if (migrate_is_needed_for(kind) &&
            es_table_insert(dialogs, es_bytes(begin, blank ? (size_t)(blank - begin) : 0),
                            ES_TUPLE(name, text)) != ES_OK)
            es_exit(es_am_system_limit);
    }
    es_table_each(dialogs, &number, ES_ANY)
        migrate_call(dialogs, number);
    es_table_free(dialogs);
}
