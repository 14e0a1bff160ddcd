/* saved_call.c - the fields of a saved call. One function for each struct both writes and reads it.
 *
 * The order of the fields, and the numbers of the enums among them, are part of the store's format. */
#include "saved_call.h"
#include "exchange.h"
#include "word.h"

_Static_assert(LEG_STATES == 12 && LEG_TIMERS == 5 && SIP_METHODS == 12 && CALL_NOBODY == 20,
               "a change needs a new format of the store");

enum { FIRST_CAPACITY = 4000, DIGITS_MAX = 20 };

struct codec {
    struct call *call;
    const char *at; /* the rest of the text that is read; NULL: `out` is written */
    struct line out;
    bool is_malformed;
};

/* ---- words ---- */

/* Writes and returns `value`, or returns the number that is read. */
static uint64_t codec_number(struct codec *k, uint64_t value, uint64_t max)
{
    char digits[DIGITS_MAX + 1], *at = digits + DIGITS_MAX;
    if (!k->at) {
        *at = '\0';
        for (uint64_t rest = value; rest > 0 || !*at; rest /= 10)
            *--at = (char)('0' + rest % 10);
        line_add_word(&k->out, at);
        return value;
    }
    if (word_read(&k->at, digits, sizeof digits) && (value = strtoull(digits, &at, 10)) <= max && !*at)
        return value;
    k->is_malformed = true;
    return 0;
}

static void codec_text(struct codec *k, char *text, size_t capacity)
{
    if (!k->at)
        line_add_word(&k->out, text);
    else if (!word_read(&k->at, text, capacity))
        k->is_malformed = true;
}

static void codec_bytes(struct codec *k, es_bin *bytes)
{
    if (!k->at) {
        line_add_bytes(&k->out, (const char *)bytes->data, bytes->size);
        return;
    }
    const size_t capacity = *k->at ? strcspn(k->at + 1, " ") + 1 : 1;
    char *data = call_alloc(k->call, capacity);
    size_t length = 0;
    k->is_malformed |= !word_read_bytes(&k->at, data, capacity, &length);
    *bytes = es_bytes(data, length);
}

#define NUMBER(field, max) ((field) = (__typeof__(field))codec_number(k, (uint64_t)(field), (max)))
#define TIME(field)        NUMBER(field, INT64_MAX / 2)
#define FLAG(field)        ((field) = codec_number(k, (field), 1) != 0)
#define TEXT(field)        codec_text(k, (field), sizeof(field))

/* ---- structs ---- */

static void codec_address(struct codec *k, struct sip_address *address)
{
    NUMBER(address->ip, UINT32_MAX);
    NUMBER(address->port, UINT16_MAX);
}

/* The texts of a request that its answer needs, and then those that an INVITE passes on. */
static const enum sip_part parts[] = {SIP_VIAS,      SIP_RECORD_ROUTES, SIP_FROM,         SIP_TO,
                                      SIP_CALL_ID,   SIP_METHOD,        SIP_FROM_TAG,     SIP_TO_TAG,
                                      SIP_FROM_NAME, SIP_OTHERS,        SIP_CONTENT_TYPE, SIP_CONTENT};
enum { PARTS_TO_ANSWER = 8, PARTS_TO_PASS_ON = sizeof parts / sizeof *parts };

static const struct sip_message *request_of(struct call *c, const struct sip_message *head,
                                            const es_bin *texts)
{
    size_t size = sizeof *head;
    for (int i = 0; i < PARTS_TO_PASS_ON; i++)
        size += texts[i].size + 1;
    struct sip_message *m = call_alloc(c, size);
    *m = *head;
    m->size = sizeof *m;
    m->body_length = (uint16_t)texts[PARTS_TO_PASS_ON - 1].size;
    for (int i = 0; i < PARTS_TO_PASS_ON; i++)
        if (texts[i].size > 0) {
            m->at[parts[i]] = m->size;
            memcpy((char *)m + m->size, texts[i].data, texts[i].size);
            m->size += (uint32_t)texts[i].size + 1;
        }
    return m;
}

static void codec_request(struct codec *k, const struct sip_message **request, int part_count)
{
    struct sip_message head = k->at ? (struct sip_message){0} : **request;
    es_bin texts[PARTS_TO_PASS_ON] = {0};
    NUMBER(head.method, SIP_METHODS - 1);
    NUMBER(head.head.cseq, UINT32_MAX);
    codec_address(k, &head.head.reply_to);
    if (part_count == PARTS_TO_PASS_ON) {
        NUMBER(head.hops_left, UINT8_MAX);
        TEXT(head.from.user);
        TEXT(head.from.host);
        TEXT(head.account);
        TEXT(head.contact);
    }
    for (int i = 0; i < part_count; i++) {
        const char *text = k->at ? "" : sip_text(*request, parts[i]);
        texts[i] = es_bytes(text, parts[i] == SIP_CONTENT ? head.body_length : strlen(text));
        codec_bytes(k, &texts[i]);
    }
    if (k->at)
        *request = request_of(k->call, &head, texts);
}

static void codec_card(struct codec *k, struct leg_card *card)
{
    TEXT(card->call_id);
    FLAG(card->outgoing);
    codec_address(k, &card->remote);
    NUMBER(card->cseq, UINT32_MAX);
    NUMBER(card->invite_cseq, UINT32_MAX);
    TEXT(card->local_tag);
    TEXT(card->remote_tag);
    TEXT(card->branch);
    TEXT(card->self);
    TEXT(card->peer);
    TEXT(card->target);
    TEXT(card->routes);
    card->local = exchange->address;
}

static void codec_side(struct codec *k, struct call_side *side)
{
    struct leg *leg = &side->leg;
    NUMBER(leg->card.state, LEG_STATES - 1);
    FLAG(leg->is_told);
    for (int timer = 0; timer < LEG_TIMERS; timer++) {
        int64_t at_ms = leg->alarm_ms[timer] == INT64_MAX ? 0 : leg->alarm_ms[timer];
        leg->alarm_ms[timer] = TIME(at_ms) ? at_ms : INT64_MAX;
    }
    if (leg_is_over(leg))
        return;
    codec_card(k, &leg->card);
    leg->times = exchange->times;
    NUMBER(leg->seed, UINT64_MAX);
    NUMBER(leg->branch_count, UINT32_MAX);
    FLAG(leg->has_offer);
    FLAG(leg->leaving);
    FLAG(leg->kept_is_ack);
    leg->asked = (int64_t)codec_number(k, (uint64_t)(leg->asked + 1), UINT32_MAX) - 1;
    NUMBER(leg->ahead, UINT32_MAX);
    NUMBER(leg->rejected, UINT32_MAX);
    NUMBER(leg->meeting, UINT32_MAX);
    NUMBER(leg->repeat_ms, INT32_MAX);
    if (FLAG(leg->has_kept))
        codec_bytes(k, &side->kept);
    if (leg_needs_invite(leg))
        codec_request(k, &leg->invite, leg->card.state == LEG_TRYING ? PARTS_TO_PASS_ON : PARTS_TO_ANSWER);
    NUMBER(side->asked_count, CALL_ASKED_MAX);
    for (int i = 0; i < side->asked_count; i++)
        codec_request(k, &side->asked[i], PARTS_TO_ANSWER);
}

static void codec_side_index(struct codec *k, int *side)
{
    NUMBER(*side, CALL_NOBODY);
    k->is_malformed |= *side >= k->call->side_count && *side != CALL_NOBODY;
}

static void codec_call(struct codec *k, struct call *c)
{
    int side_count = c->side_count;
    const uint64_t run = codec_number(k, (uint64_t)exchange->started_ns, UINT64_MAX);
    FLAG(c->has_seen_restart);
    c->has_seen_restart |= run != (uint64_t)exchange->started_ns;
    TEXT(c->record.who);
    TEXT(c->record.whom);
    TEXT(c->record.call_id);
    TIME(c->record.begun_ms);
    TIME(c->record.answered_ms);
    FLAG(c->has_ended);
    NUMBER(side_count, CALL_SIDES_MAX);
    for (int side = 0; side < side_count; side++)
        codec_side(k, k->at ? call_add_side(c) : c->sides[side]);
    codec_side_index(k, &c->ends[0]);
    codec_side_index(k, &c->ends[1]);
    codec_side_index(k, &c->joining);
    codec_side_index(k, &c->leaving);
    if (NUMBER(c->hunt.count, HUNT_MAX) == 0)
        return;
    for (int i = 0; i < c->hunt.count; i++)
        NUMBER(c->hunt.tried[i], UINT64_MAX);
    NUMBER(c->hunt.failed, HUNT_MAX);
    NUMBER(c->hunt.best, 699);
    TIME(c->silence_ends_ms);
}

const char *saved_call_write(struct call *c)
{
    for (size_t capacity = FIRST_CAPACITY;; capacity *= 4) {
        struct codec k = {.call = c, .out = {.bytes = call_alloc(c, capacity), .room = capacity}};
        codec_call(&k, c);
        if (!k.out.is_full)
            return k.out.bytes;
    }
}

bool saved_call_read(struct call *c, es_bin text)
{
    struct codec k = {.call = c, .at = memcpy(call_alloc(c, text.size + 1), text.data, text.size)};
    codec_call(&k, c);
    return !k.is_malformed && !*k.at;
}

bool saved_call_is_of_this_run(es_bin text)
{
    char word[DIGITS_MAX + 2];
    const size_t length = (size_t)snprintf(word, sizeof word, "%lld ", (long long)exchange->started_ns);
    return text.size >= length && memcmp(text.data, word, length) == 0;
}
