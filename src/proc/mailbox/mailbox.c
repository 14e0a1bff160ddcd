/* mailbox.c - a list of messages and, for long searches, an index: an array of tags beside the list.
 *
 * The index has one slot for each message, in order. A message that is taken out leaves a slot with tag 0.
 * Slots are renumbered only in remove(). The receive that took the message no longer needs its cursor. If
 * that receive ran in the guard of another one, the outer receive starts again.
 *
 * Messages are added only at the end. So if a search finds no message with a tag, the next search for this
 * tag begins behind the part already searched. A message is read once for each tag, not once in each receive.
 * The index remembers this for a few tags.
 *
 * The message of a monitor, {_, Ref, _, _, _}, and a reply, {Ref, _} or {[_|Ref], _}, are found by their
 * reference alone. The first such search gives the index a table from references to slots. An entry may refer
 * to a message that was taken out; the slot shows this. */
#include "proc/mailbox/mailbox.h"

#include <string.h>
#include "base/aged.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "proc/mailbox/references.h"
#include "proc/mailbox/skip.h"

enum { INDEX_UNTIL = 32, KNOWN_TAGS = 16, SEARCHED_ONE_BY_ONE = 64 };

/* In the table of references, in place of a slot: several messages have that key. */
#define SEVERAL_SLOTS UINT64_MAX

/* No slot below `until` that holds a message has `tag`. */
struct absence {
    uint64_t until;
    uint32_t tag; /* 0: no tag */
};

struct esi_mailbox_index {
    uint32_t *tags;
    struct esi_message **messages;
    uint64_t used, room, dead;
    uint64_t first;                   /* no slot below it holds a message */
    uint64_t marker_slot;             /* messages in slots below it are older than the marked reference */
    struct absence known[KNOWN_TAGS]; /* a tag has one place here, see absence_of() */
    struct esi_references references;
    bool has_references; /* the table has the references of all messages */
    struct {
        uint64_t slot, reply, monitor;
        uint32_t receive; /* its number */
    } skip;               /* esi_mailbox_skip_prepare(); slot 0: none */
};

void esi_mailbox_init(struct esi_mailbox *mailbox)
{
    *mailbox = (struct esi_mailbox){.epoch = ESI_AGED_START(UINT32_MAX - 1),
                                    .receives = ESI_AGED_START(UINT32_MAX - 2)};
    esi_list_init(&mailbox->messages);
}

void esi_mailbox_fini(struct esi_mailbox *mailbox)
{
    struct esi_mailbox_index *index = mailbox->index;
    if (!index)
        return;
    esi_references_fini(&index->references);
    esi_free(index->tags);
    esi_free(index->messages);
    esi_free(index);
    mailbox->index = NULL;
}

static struct esi_message *message_at(struct esi_list *node)
{
    return ESI_CONTAINER_OF(node, struct esi_message, in_list);
}

/* Makes room for one more slot. */
static bool index_reserve(struct esi_mailbox_index *index)
{
    if (index->used < index->room)
        return true;
    uint64_t room = index->room ? index->room * 2 : 256;
    uint32_t *tags = esi_realloc(index->tags, room * sizeof *tags);
    if (!tags)
        return false;
    index->tags = tags;
    struct esi_message **messages = esi_realloc(index->messages, room * sizeof *messages);
    if (!messages)
        return false;
    index->messages = messages;
    index->room = room;
    return true;
}

/* ---- replies, and the messages of monitors ---- */

/* The reference in {_, Ref, _, _, _}; id 0: the message has another form. */
static es_ref reference_in(const struct esi_message *message)
{
    es_ref ref;
    if (es_tuple_size(message->term) == 5 && es_get_ref(es_tuple_get(message->term, 1), &ref))
        return ref;
    return (es_ref){0};
}

/* The keys of the table. A request has one reference for its reply and its monitor. */
static uint64_t monitor_key(uint64_t id)
{
    return 2 * id;
}

static uint64_t reply_key(uint64_t id)
{
    return 2 * id + 1;
}

/* 0: the message is neither a reply nor that of a monitor. */
static uint64_t key_of(const struct esi_message *message)
{
    if (es_tuple_size(message->term) != 2)
        return monitor_key(reference_in(message).id);
    es_term head, first = es_tuple_get(message->term, 0);
    es_ref ref;
    es_get_cons(first, &head, &first);
    return es_get_ref(first, &ref) ? reply_key(ref.id) : 0;
}

/* The slot of the message with `key`; SEVERAL_SLOTS; `used`: there is none. The index has its table. */
static uint64_t slot_of_key(const struct esi_mailbox_index *index, uint64_t key)
{
    const uint64_t *slot = key ? esi_references_find(&index->references, key) : NULL;
    if (!slot)
        return index->used;
    if (*slot == SEVERAL_SLOTS)
        return SEVERAL_SLOTS;
    return index->tags[*slot] && key_of(index->messages[*slot]) == key ? *slot : index->used;
}

static void forget_references(struct esi_mailbox_index *index)
{
    esi_references_fini(&index->references);
    index->has_references = false;
    index->skip.slot = 0;
}

/* Enters the reference of a slot's new message into the table. If there is no memory, the table is freed. */
static void note_reference(struct esi_mailbox_index *index, uint64_t slot)
{
    const uint64_t key = key_of(index->messages[slot]);
    if (!key)
        return;
    const bool is_first = slot_of_key(index, key) == index->used;
    if (!esi_references_put(&index->references, key, is_first ? slot : SEVERAL_SLOTS))
        forget_references(index);
}

/* Builds the table of references if there is none. Returns how many slots it read. */
static int64_t note_references(struct esi_mailbox_index *index)
{
    if (index->has_references)
        return 0;
    index->has_references = true;
    for (uint64_t slot = index->first; slot < index->used && index->has_references; slot++)
        if (index->tags[slot])
            note_reference(index, slot);
    return (int64_t)(index->used - index->first);
}

/* ---- its slots ---- */

static void index_put(struct esi_mailbox_index *index, struct esi_message *message)
{
    index->tags[index->used] = message->tag;
    index->messages[index->used++] = message;
    if (index->has_references)
        note_reference(index, index->used - 1);
}

void esi_mailbox_build_index(struct esi_mailbox *mailbox)
{
    if (mailbox->index)
        return;
    struct esi_mailbox_index *index = esi_alloc_zeroed(1, sizeof *index);
    if (!index)
        return;
    mailbox->index = index;
    ESI_LIST_EACH(it, &mailbox->messages)
    {
        if (!index_reserve(index)) {
            esi_mailbox_fini(mailbox);
            return;
        }
        index_put(index, message_at(it));
        if (message_at(it) == mailbox->marker_message)
            index->marker_slot = index->used;
    }
    esi_assert(!mailbox->marker_message || index->marker_slot); /* the marked message is in the mailbox */
    mailbox->epoch++;
}

void esi_mailbox_index_newest(struct esi_mailbox *mailbox, struct esi_message *message)
{
    if (index_reserve(mailbox->index)) {
        index_put(mailbox->index, message);
    } else {
        esi_mailbox_fini(mailbox);
        mailbox->epoch++; /* cursors hold slots of the freed index */
    }
}

/* ---- priority ---- */

/* The value of `marker_reference` if `marker_message` is the last message with priority. The next reference
 * takes the marker back. No reference has this number. */
#define PRIORITY_MARK UINT64_MAX

/* Messages with priority are the first of the mailbox. Returns the last of them, or NULL. */
static struct esi_message *last_with_priority(const struct esi_mailbox *mailbox)
{
    struct esi_message *last = NULL;
    if (mailbox->marker_reference == PRIORITY_MARK)
        return mailbox->marker_message;
    ESI_LIST_EACH(it, &mailbox->messages)
    {
        if (!message_at(it)->has_priority)
            break;
        last = message_at(it);
    }
    return last;
}

static void insert_behind(struct esi_mailbox *mailbox, struct esi_message *before,
                          struct esi_message *message)
{
    esi_list_push_front(before ? &before->in_list : &mailbox->messages, &message->in_list);
    mailbox->count++;
    if (mailbox->index) /* it has no slot there */
        esi_mailbox_fini(mailbox);
    mailbox->epoch++;
}

void esi_mailbox_add_priority(struct esi_mailbox *mailbox, struct esi_message *message)
{
    insert_behind(mailbox, last_with_priority(mailbox), message);
    message->has_priority = 1;
    mailbox->marker_reference = PRIORITY_MARK;
    mailbox->marker_message = message;
}

bool esi_mailbox_put_back(struct esi_mailbox *mailbox, struct esi_message *message)
{
    struct esi_message *before = message->has_priority ? NULL : last_with_priority(mailbox);
    if (before || mailbox->index) {
        insert_behind(mailbox, before, message);
    } else {
        esi_list_push_front(&mailbox->messages, &message->in_list);
        mailbox->count++;
    }
    if (message->has_priority && mailbox->marker_reference == PRIORITY_MARK && !mailbox->marker_message)
        mailbox->marker_message = message;
    return !before;
}

/* ---- what is known to be absent ---- */

static struct absence *absence_of(struct esi_mailbox_index *index, uint32_t tag)
{
    return &index->known[(tag >> 8) % KNOWN_TAGS]; /* the lowest bits differ little between tags */
}

/* The first slot that may have `tag`. */
static uint64_t absent_until(struct esi_mailbox_index *index, uint32_t tag)
{
    const struct absence *known = absence_of(index, tag);
    return known->tag == tag && known->until > index->first ? known->until : index->first;
}

static uint64_t all_absent_until(struct esi_mailbox_index *index, const uint32_t *tags, int tag_count)
{
    uint64_t least = index->used;
    for (int t = 0; t < tag_count; t++) {
        uint64_t until = absent_until(index, tags[t]);
        least = until < least ? until : least;
    }
    return least;
}

/* A search found none of `tags` in the slots from `from` up to `to`. */
static void learn_absence(struct esi_mailbox_index *index, const uint32_t *tags, int tag_count, uint64_t from,
                          uint64_t to)
{
    for (int t = 0; t < tag_count; t++) {
        uint64_t until = absent_until(index, tags[t]);
        if (from <= until && until < to)
            *absence_of(index, tags[t]) = (struct absence){to, tags[t]};
    }
}

/* A message with `tag` was put into `slot`, which is not at the end. */
static void unlearn_absence(struct esi_mailbox_index *index, uint32_t tag, uint64_t slot)
{
    struct absence *known = absence_of(index, tag);
    if (known->tag == tag && known->until > slot)
        known->until = slot;
}

/* ---- removing and replacing ---- */

/* Removes the empty slots. The marker stays between the same two messages. */
static void index_compact(struct esi_mailbox *mailbox)
{
    struct esi_mailbox_index *index = mailbox->index;
    uint64_t to = 0, marker = 0;
    for (uint64_t from = 0; from < index->used; from++) {
        if (from == index->marker_slot)
            marker = to;
        if (!index->tags[from])
            continue;
        index->tags[to] = index->tags[from];
        index->messages[to++] = index->messages[from];
    }
    index->marker_slot = index->marker_slot >= index->used ? to : marker;
    index->used = to;
    index->dead = index->first = 0;
    memset(index->known, 0, sizeof index->known);
    forget_references(index);
    mailbox->epoch++;
}

/* The slot of `message`. `hint` is tried first. */
static uint64_t index_find(const struct esi_mailbox_index *index, const struct esi_message *message,
                           uint64_t hint)
{
    if (hint < index->used && index->messages[hint] == message && index->tags[hint])
        return hint;
    uint64_t slot = index->first;
    while (index->messages[slot] != message || !index->tags[slot])
        slot++;
    return slot;
}

static void index_forget(struct esi_mailbox *mailbox, struct esi_message *message, uint64_t hint)
{
    struct esi_mailbox_index *index = mailbox->index;
    uint64_t slot = index_find(index, message, hint);
    index->tags[slot] = 0;
    index->dead++;
    esi_check(index->used - index->dead == (uint64_t)mailbox->count);
    while (index->first < index->used && !index->tags[index->first])
        index->first++;
    if (mailbox->count < INDEX_UNTIL)
        esi_mailbox_fini(mailbox);
    else if (index->dead > 256 && index->dead > index->used / 2)
        index_compact(mailbox);
}

/* The message before `message`; NULL: it is the first. */
static struct esi_message *before_of(struct esi_mailbox *mailbox, struct esi_message *message)
{
    struct esi_list *before = message->in_list.prev;
    return before == &mailbox->messages ? NULL : message_at(before);
}

void esi_mailbox_remove(struct esi_mailbox *mailbox, struct esi_message *message, uint64_t slot)
{
    if (message == mailbox->marker_message)
        mailbox->marker_message = before_of(mailbox, message);
    esi_list_remove(&message->in_list);
    mailbox->count--;
    esi_check((mailbox->count == 0) == esi_list_is_empty(&mailbox->messages));
    if (mailbox->index)
        index_forget(mailbox, message, slot);
}

void esi_mailbox_replace(struct esi_mailbox *mailbox, struct esi_message *message, struct esi_message *by,
                         uint64_t slot)
{
    struct esi_list *before = message->in_list.prev;
    if (message == mailbox->marker_message)
        mailbox->marker_message = by;
    by->has_priority = message->has_priority;
    esi_list_remove(&message->in_list);
    esi_list_push_front(before, &by->in_list);
    if (!mailbox->index)
        return;
    slot = index_find(mailbox->index, message, slot);
    mailbox->index->messages[slot] = by;
    mailbox->index->tags[slot] = by->tag;
    unlearn_absence(mailbox->index, by->tag, slot);
    if (mailbox->index->has_references)
        note_reference(mailbox->index, slot);
}

void esi_mailbox_mark(struct esi_mailbox *mailbox, uint64_t reference)
{
    mailbox->marker_reference = reference;
    mailbox->marker_message = mailbox->count ? message_at(mailbox->messages.prev) : NULL;
    if (mailbox->index)
        mailbox->index->marker_slot = mailbox->index->used;
}

void esi_mailbox_start(struct esi_mailbox *mailbox, struct esi_mailbox_cursor *cursor, uint64_t reference)
{
    cursor->at = &mailbox->messages;
    cursor->epoch = mailbox->epoch;
    cursor->slot = 0;
    if (mailbox->index)
        cursor->slot = reference && reference == mailbox->marker_reference ? mailbox->index->marker_slot
                                                                           : mailbox->index->first;
}

/* Compares sixteen tags at a time, as four vectors: GCC and Clang compile each comparison of four tags to one
 * instruction. */
typedef uint32_t four_tags __attribute__((vector_size(16), aligned(4), may_alias));
enum { BLOCK = 16 };

/* By address: gcc 14 for aarch64 fails at an argument of this type. */
static inline bool has_any(const four_tags *hits)
{
    uint64_t halves[2];
    memcpy(halves, hits, sizeof halves);
    return halves[0] | halves[1];
}

/* Returns the first slot, from `slot` on, whose block of sixteen may have `tag`. */
static uint64_t skip_blocks_1(const struct esi_mailbox_index *index, uint64_t slot, uint32_t tag)
{
    const four_tags wanted = {tag, tag, tag, tag};
    for (; slot + BLOCK <= index->used; slot += BLOCK) {
        const four_tags *at = (const four_tags *)(index->tags + slot);
        four_tags hits = (four_tags)(at[0] == wanted) | (four_tags)(at[1] == wanted) |
                         (four_tags)(at[2] == wanted) | (four_tags)(at[3] == wanted);
        if (has_any(&hits))
            break;
    }
    return slot;
}

static uint64_t skip_blocks(const struct esi_mailbox_index *index, uint64_t slot, const uint32_t *tags,
                            int tag_count)
{
    for (; slot + BLOCK <= index->used; slot += BLOCK) {
        const four_tags *at = (const four_tags *)(index->tags + slot);
        four_tags hits = {0};
        for (int t = 0; t < tag_count; t++)
            for (int i = 0; i < BLOCK / 4; i++)
                hits |= (four_tags)(at[i] == (four_tags){tags[t], tags[t], tags[t], tags[t]});
        if (has_any(&hits))
            break;
    }
    return slot;
}

static bool tag_is_among(uint32_t tag, const uint32_t *tags, int tag_count)
{
    for (int t = 0; t < tag_count; t++)
        if (tags[t] == tag)
            return true;
    return false;
}

/* Returns the first slot, from `slot` on, that has one of `tags`; `used`: there is none. */
static uint64_t search(const struct esi_mailbox_index *index, uint64_t slot, const uint32_t *tags,
                       int tag_count)
{
    while (slot < index->used) {
        slot =
            tag_count == 1 ? skip_blocks_1(index, slot, tags[0]) : skip_blocks(index, slot, tags, tag_count);
        uint64_t end = slot + BLOCK < index->used ? slot + BLOCK : index->used;
        for (; slot < end; slot++)
            if (tag_is_among(index->tags[slot], tags, tag_count))
                return slot;
    }
    return slot;
}

/* Returns the first slot, from `slot` on, that holds a message. */
static uint64_t next_living(const struct esi_mailbox_index *index, uint64_t slot)
{
    while (slot < index->used && !index->tags[slot])
        slot++;
    return slot;
}

static struct esi_message *index_next(struct esi_mailbox_index *index, struct esi_mailbox_cursor *cursor,
                                      const uint32_t *tags, int tag_count)
{
    uint64_t slot;
    if (tag_count < 0) {
        slot = next_living(index, cursor->slot);
    } else {
        uint64_t from = all_absent_until(index, tags, tag_count);
        from = from > cursor->slot ? from : cursor->slot;
        slot = search(index, from, tags, tag_count);
        learn_absence(index, tags, tag_count, from, slot);
    }
    if (slot >= index->used) {
        cursor->slot = index->used;
        return NULL;
    }
    cursor->slot = slot + 1;
    return index->messages[slot];
}

struct esi_message *esi_mailbox_next(struct esi_mailbox *mailbox, struct esi_mailbox_cursor *cursor,
                                     const uint32_t *tags, int tag_count)
{
    if (cursor->epoch != mailbox->epoch)
        esi_mailbox_start(mailbox, cursor, 0);
    if (mailbox->index)
        return index_next(mailbox->index, cursor, tags, tag_count);
    if (cursor->at->next == &mailbox->messages)
        return NULL;
    cursor->at = cursor->at->next;
    return message_at(cursor->at);
}

/* ---- the search by reference ---- */

static bool is_of_monitor(const struct esi_message *message, es_ref monitor)
{
    return message->state != ESI_BLOCK_SHOWN && es_ref_equal(reference_in(message), monitor);
}

static struct esi_message *find_one_by_one(struct esi_mailbox *mailbox, es_ref monitor, int64_t *looked_at)
{
    ESI_LIST_EACH(it, &mailbox->messages)
    {
        ++*looked_at;
        if (is_of_monitor(message_at(it), monitor))
            return message_at(it);
    }
    return NULL;
}

/* Returns the index with its table of references; NULL: the mailbox is short, or there is no memory. */
static struct esi_mailbox_index *index_with_references(struct esi_mailbox *mailbox, int64_t *looked_at)
{
    if (mailbox->count > SEARCHED_ONE_BY_ONE)
        esi_mailbox_build_index(mailbox);
    struct esi_mailbox_index *index = mailbox->index;
    *looked_at = index ? note_references(index) : 0;
    return index && index->has_references ? index : NULL;
}

struct esi_message *esi_mailbox_find_down(struct esi_mailbox *mailbox, es_ref monitor, uint64_t *slot,
                                          int64_t *looked_at)
{
    *slot = 0;
    const struct esi_mailbox_index *index = index_with_references(mailbox, looked_at);
    const uint64_t noted = index ? slot_of_key(index, monitor_key(monitor.id)) : SEVERAL_SLOTS;
    if (noted == SEVERAL_SLOTS)
        return find_one_by_one(mailbox, monitor, looked_at);
    if (noted == index->used || !is_of_monitor(index->messages[noted], monitor))
        return NULL;
    *slot = noted;
    return index->messages[noted];
}

int64_t esi_mailbox_skip_prepare(struct esi_mailbox *mailbox, uint64_t reply, uint64_t monitor)
{
    int64_t looked_at = 0;
    struct esi_mailbox_index *index = index_with_references(mailbox, &looked_at);
    if (!index)
        return looked_at;
    const uint64_t reply_slot = slot_of_key(index, reply_key(reply));
    const uint64_t monitor_slot = slot_of_key(index, monitor_key(monitor));
    if (reply_slot == SEVERAL_SLOTS || monitor_slot == SEVERAL_SLOTS)
        return looked_at;
    index->skip.slot = reply_slot < monitor_slot ? reply_slot : monitor_slot;
    index->skip.reply = reply;
    index->skip.monitor = monitor;
    index->skip.receive = mailbox->receives + 1;
    return looked_at;
}

void esi_mailbox_skip(struct esi_mailbox *mailbox, struct esi_mailbox_cursor *cursor, uint64_t reference)
{
    struct esi_mailbox_index *index = mailbox->index;
    const uint64_t slot = index->skip.slot;
    index->skip.slot = 0;
    /* The process may have been ended before that receive. This one is then a destructor's. */
    const bool is_meant = reference == index->skip.reply || reference == index->skip.monitor;
    if (is_meant && index->skip.receive == mailbox->receives && slot > cursor->slot)
        cursor->slot = slot;
}
