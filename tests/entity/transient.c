/* transient.c - fields with ES_TRANSIENT() in rows, in snapshots and in messages. */
#include <engset.h>
#include "entity/row.h"
#include "entity/server/snapshot.h"
#include "entity/transient.h"
#include "expect.h"
#include "ending.h"
#include "term/struct.h"

ES_ATOMS(hits, guest);

typedef struct {
    int16_t seat;
    es_pid pid;
} member;
ES_STRUCT(member, seat, ES_TRANSIENT(pid));

typedef struct {
    es_term topic;
    int64_t hits;
    es_term cache;
    es_atom tags[2];
    es_ref timer;
    char text[2];
    member members[2], guest;
} room;
ES_STRUCT(room, topic, ES_TRANSIENT(hits), ES_TRANSIENT(cache), ES_TRANSIENT(tags), ES_TRANSIENT(timer),
          ES_TRANSIENT(text), ES_NESTED(member, members), ES_TRANSIENT(ES_NESTED(member, guest)));

/* Another version, which stores two of those. */
typedef struct {
    double hits;
    es_atom tags[3];
} older;
ES_STRUCT(older, hits, tags);

typedef struct {
    es_ref timer;
} timed;
ES_STRUCT(timed, timer);

static const es_bin no_row;

static es_bin encode(const struct es_struct_descriptor *type, const void *state, es_bin previous)
{
    es_term row;
    es_bin bytes = {0};
    es_must(esi_row_encode(type, state, 1, previous, &row));
    EXPECT(es_get_bin(row, &bytes));
    return bytes;
}

/* Returns the map of the row's fields. */
static es_term decode(const struct es_struct_descriptor *type, es_bin row, void *state)
{
    int32_t version;
    es_term fields = es_none();
    es_must(esi_row_decode(type, row, state, &version, &fields));
    return fields;
}

static void room_fill_transient(room *r)
{
    r->hits++;
    r->cache = es_keep(ES_LIST(1, 2, r->hits));
    r->tags[1] = guest;
    r->timer = es_make_ref();
    memset(r->text, 'x', sizeof r->text);
    r->members[1].pid = es_self();
    r->guest = (member){7, es_self()};
}

STORY(a_row_has_no_transient_field, "")
{
    room state = {.topic = es_keep(ES_LIST(1)), .members[1].seat = 5}, loaded = {0};
    EXPECT_INT(esi_row_check_type(ES_STATE(room)), ES_OK);
    const es_bin bare = encode(ES_STATE(room), &state, no_row);
    room_fill_transient(&state);
    state.cache = es_lend(ES_LIST(1, 2)); /* a stored term must be owned */
    const es_bin row = encode(ES_STATE(room), &state, no_row);
    EXPECT_EQUAL(es_lend(row), bare);
    EXPECT_INT(es_map_size(decode(ES_STATE(room), row, &loaded)), 2);
    EXPECT_INT(loaded.members[1].seat, 5);
    EXPECT(es_pid_is_none(loaded.members[1].pid));
    EXPECT_INT(loaded.guest.seat, 0);
}

STORY(the_refusal_of_a_reference_names_the_remedy, "")
{
    EXPECT_INT(esi_row_check_type(ES_STATE(timed)), ES_EINVAL);
    EXPECT_IN(es_last_detail(), "ES_TRANSIENT(timer)");
}

STORY(the_old_value_of_a_field_that_has_become_transient_stays_in_the_row, "")
{
    older back = {0};
    room state = {0};
    EXPECT_INT(esi_row_check_change(ES_STATE(older), ES_STATE(room)), ES_OK);
    EXPECT_INT(esi_row_check_change(ES_STATE(room), ES_STATE(older)), ES_OK);
    const es_bin row = encode(ES_STATE(older), &(older){2.5, {hits}}, no_row);
    EXPECT_EQUAL(es_map_get(decode(ES_STATE(room), row, &state), es_lend(hits)), 2.5);
    EXPECT_INT(state.hits, 0);
    EXPECT_INT((int64_t)state.tags[0].w, 0);
    room_fill_transient(&state);
    decode(ES_STATE(older), encode(ES_STATE(room), &state, row), &back);
    EXPECT_EQUAL(es_lend(ES_T(back.hits)), 2.5);
    EXPECT_EQUAL(es_lend(back.tags[0]), hits);
    EXPECT_INT((int64_t)back.tags[1].w, 0);
}

STORY(a_change_of_a_transient_field_needs_no_encoding, "")
{
    room state = {.topic = es_keep(ES_LIST(1))}, copy;
    struct esi_snapshot snapshot = {.bytes = &copy};
    room_fill_transient(&state);
    esi_snapshot_take(&snapshot, ES_STATE(room), &state);
    es_drop(state.cache);
    room_fill_transient(&state);
    EXPECT(esi_snapshot_is_current(&snapshot, ES_STATE(room), &state));
    es_send(es_self(), ES_LIST(3));
    es_receive
        es_case(&state.cache)
            state.cache = es_keep(state.cache);
    EXPECT(esi_snapshot_is_current(&snapshot, ES_STATE(room), &state));

    state.members[1].seat++;
    EXPECT(!esi_snapshot_is_current(&snapshot, ES_STATE(room), &state));
    state.members[1].seat--;
    es_drop(state.topic);
    state.topic = es_keep(ES_LIST(2)); /* it may have the same address */
    EXPECT(!esi_snapshot_is_current(&snapshot, ES_STATE(room), &state));
}

STORY(a_message_has_its_transient_fields, "")
{
    member *message = es_new(member);
    *message = (member){7, es_self()};
    es_give(es_self(), message);
    EXPECT(got(ES_TUPLE(ES_ANY, 7, es_self())));
}

STORY(only_an_entity_tells_types_apart_by_their_transient_fields, "")
{
    const struct es_struct_descriptor *type = ES_STATE(member);
    struct es_struct_field fields[] = {type->fields[0], type->fields[1]};
    es_atom word = {0};
    const struct es_struct_descriptor other = {type->name, type->size, 2, fields, &word};
    EXPECT(esi_transient_is_same_type(type, &other));
    fields[0].is_transient = true;
    EXPECT(!esi_transient_is_same_type(type, &other));
    EXPECT(esi_struct_is_same(type, &other));
    EXPECT(!esi_struct_kept(type)->fields[1].is_transient);
}
