/* dialog_fold.c - a leg, and its card, without what is unused in them: a tenth of their size.
 *
 * A card's texts stand one behind the other, each with its closing zero, the Call-ID first. A tag that its
 * party ends with is left out, and so is the branch while the leg is up: the leg knows how it was made. Of the
 * rest of a leg most words are 0, or an alarm that is not set. */
#include "dialog_parts.h"

#include <stdio.h>
#include <string.h>

/* A tag that is the end of its party is this text. No tag has such a character (RFC 3261, 25.1). */
static const char as_in_party[] = "=";

enum { TEXTS = 8, CALL_ID = 0, FROM_TAG = 2, TO_TAG = 4, BRANCH = 5 };

/* What a card has beside its texts. */
struct head {
    uint32_t local_ip, remote_ip, cseq, invite_cseq;
    uint16_t local_port, remote_port;
    uint8_t state, outgoing;
};
enum { HEAD = offsetof(struct head, outgoing) + 1 };

static struct head head_of(const struct leg_card *card)
{
    return (struct head){card->local.ip,   card->remote.ip,   card->cseq,           card->invite_cseq,
                         card->local.port, card->remote.port, (uint8_t)card->state, card->outgoing};
}

static void take_head(struct leg_card *card, const struct head *head)
{
    card->local = (struct sip_address){head->local_ip, head->local_port};
    card->remote = (struct sip_address){head->remote_ip, head->remote_port};
    card->cseq = head->cseq;
    card->invite_cseq = head->invite_cseq;
    card->state = head->state;
    card->outgoing = head->outgoing;
}

enum { WORDS = (sizeof(struct leg) - offsetof(struct leg, seed)) / sizeof(int64_t) };
_Static_assert(offsetof(struct leg, seed) + WORDS * sizeof(int64_t) == sizeof(struct leg), "whole words");
_Static_assert(WORDS <= 32, "their kinds have a number of 64 bits");

/* The texts of a card, and the bytes that each may have. A tag stands behind its party. */
static void list_texts(struct leg_card *card, char *texts[static TEXTS], size_t rooms[static TEXTS])
{
    char *const all[TEXTS] = {card->call_id,    card->self,   card->local_tag, card->peer,
                              card->remote_tag, card->branch, card->target,    card->routes};
    const size_t sizes[TEXTS] = {sizeof card->call_id, sizeof card->self,       sizeof card->local_tag,
                                 sizeof card->peer,    sizeof card->remote_tag, sizeof card->branch,
                                 sizeof card->target,  sizeof card->routes};
    memcpy(texts, all, sizeof all);
    memcpy(rooms, sizes, sizeof sizes);
}

/* The tag at the end of a party, or NULL. */
static const char *last_tag(const char *party)
{
    const char *tag = NULL;
    for (const char *at = party; (at = strstr(at, ";tag=")); at++)
        tag = at + strlen(";tag=");
    return tag;
}

/* What stands in place of that text. */
static const char *shortened(const struct leg_card *card, int which, const char *text, const char *before)
{
    const char *tag = which == FROM_TAG || which == TO_TAG ? last_tag(before) : NULL;
    if (which == BRANCH && card->state == LEG_UP)
        return "";
    return tag && strcmp(tag, text) == 0 ? as_in_party : text;
}

size_t leg_card_fold(const struct leg_card *card, void *out)
{
    char *texts[TEXTS], *to = out;
    size_t rooms[TEXTS], size = 0;
    list_texts((struct leg_card *)(uintptr_t)card, texts, rooms);
    for (int i = 0; i < TEXTS; i++) {
        const char *text = shortened(card, i, texts[i], i > 0 ? texts[i - 1] : "");
        const size_t length = strlen(text) + 1;
        if (to)
            memcpy(to + size, text, length);
        size += length;
    }
    const struct head head = head_of(card);
    if (to)
        memcpy(to + size, &head, HEAD);
    return size + HEAD;
}

bool leg_card_unfold(struct leg_card *card, const void *folded, size_t size)
{
    char *texts[TEXTS];
    size_t rooms[TEXTS], at = 0;
    list_texts(card, texts, rooms);
    for (int i = 0; i < TEXTS; i++) {
        const char *text = (const char *)folded + at;
        const size_t length = strnlen(text, size - at) + 1;
        if (length > size - at || length > rooms[i])
            return false;
        const bool is_left_out = (i == FROM_TAG || i == TO_TAG) && strcmp(text, as_in_party) == 0;
        const char *tag = is_left_out ? last_tag(texts[i - 1]) : NULL;
        if (tag && strlen(tag) >= rooms[i])
            return false;
        strcpy(texts[i], tag ? tag : text);
        at += length;
    }
    struct head head;
    if (size - at != HEAD)
        return false;
    memcpy(&head, (const char *)folded + at, HEAD);
    take_head(card, &head);
    return card->state < LEG_STATES;
}

/* ---- the rest of a leg: the kinds of its words, two bits each, and the words of the last kind ---- */

enum { IS_ZERO, IS_NEVER, IS_MINUS_ONE, IS_OTHER };

static size_t word_offset(int i)
{
    return offsetof(struct leg, seed) + (size_t)i * sizeof(int64_t);
}

static int64_t word_of(const struct leg *leg, int i)
{
    int64_t word;
    memcpy(&word, (const char *)leg + word_offset(i), sizeof word);
    return word;
}

size_t leg_fold(const struct leg *leg, void *out)
{
    char *to = out;
    uint64_t kinds = 0;
    size_t size = sizeof kinds;
    for (int i = 0; i < WORDS; i++) {
        const int64_t word = word_of(leg, i);
        const uint64_t kind = word == 0           ? IS_ZERO
                              : word == INT64_MAX ? IS_NEVER
                              : word == -1        ? IS_MINUS_ONE
                                                  : IS_OTHER;
        kinds |= kind << 2 * i;
        if (kind != IS_OTHER)
            continue;
        if (to)
            memcpy(to + size, &word, sizeof word);
        size += sizeof word;
    }
    if (to)
        memcpy(to, &kinds, sizeof kinds);
    return size + leg_card_fold(&leg->card, to ? to + size : NULL);
}

bool leg_unfold(struct leg *leg, const struct leg_times *times, const void *folded, size_t size)
{
    const char *from = folded;
    uint64_t kinds;
    size_t at = sizeof kinds;
    if (size < at)
        return false;
    memcpy(&kinds, from, sizeof kinds);
    for (int i = 0; i < WORDS; i++) {
        const uint64_t kind = kinds >> 2 * i & 3;
        int64_t word = kind == IS_NEVER ? INT64_MAX : kind == IS_MINUS_ONE ? -1 : 0;
        if (kind == IS_OTHER && size - at < sizeof word)
            return false;
        if (kind == IS_OTHER) {
            memcpy(&word, from + at, sizeof word);
            at += sizeof word;
        }
        memcpy((char *)leg + word_offset(i), &word, sizeof word);
    }
    leg->times = *times;
    if (!leg_card_unfold(&leg->card, from + at, size - at))
        return false;
    if (leg_is_in(leg, LEG_UP))
        leg_write_branch(leg);
    return true;
}
