/* row_costs.c - states with many terms, and states far beyond the limit of a row. */
#include <engset.h>
#include "behaviour/owned_terms.h"
#include "entity/row.h"
#include "entity/server/snapshot.h"
#include "expect.h"
#include "proc/schedule/schedule.h"

enum { MIB = 1 << 20, SLOTS = 200000 };

typedef struct {
    es_term items[SLOTS];
} cart;
ES_STRUCT(cart, items);

static const es_bin no_row;

/* A walk for each term has 6e10 steps, which no time limit of a test allows. */
REAL_STORY(a_write_does_not_walk_all_blocks_for_each_term, 1, "")
{
    es_term row;
    cart *state = es_alloc(sizeof *state);
    struct esi_snapshot snapshot = {.bytes = es_alloc(sizeof *state)};
    for (int i = 0; i < SLOTS; i++)
        state->items[i] = es_keep(ES_TUPLE(i));
    EXPECT_INT(esi_row_encode(ES_STATE(cart), state, 1, no_row, &row), ES_OK);
    esi_snapshot_take(&snapshot, ES_STATE(cart), state);
    EXPECT(esi_snapshot_is_current(&snapshot, ES_STATE(cart), state));
    es_drop(state->items[SLOTS / 2]);
    EXPECT(!esi_snapshot_is_current(&snapshot, ES_STATE(cart), state));
    EXPECT_INT(esi_row_encode(ES_STATE(cart), state, 1, no_row, &row), ES_EINVAL);
}

static bool is_owned(struct esi_owned_terms *owned, es_term term)
{
    owned->self = esi_enter();
    const bool is_found = esi_owned_terms_find(owned, term) != NULL;
    esi_leave();
    return is_found;
}

STORY(the_index_and_the_walk_find_the_same_terms, "")
{
    struct esi_owned_terms owned = {0};
    const es_term kept = es_keep(ES_TUPLE(1, ES_LIST(2))), dropped = es_keep(ES_TUPLE(3));
    es_term lent;
    es_send(es_self(), ES_TUPLE(4, ES_LIST(5)));
    es_receive {
        es_case(ES_TUPLE(4, &lent)) {
            es_drop(dropped);
            while (owned.search_count < 40) {
                EXPECT(is_owned(&owned, kept));
                EXPECT(is_owned(&owned, es_tuple_get(kept, 1)));
                EXPECT(!is_owned(&owned, dropped));
                EXPECT(!is_owned(&owned, lent));
                EXPECT(!is_owned(&owned, es_lend(ES_TUPLE(6))));
            }
        }
    }
    EXPECT(owned.entries != NULL);
    esi_enter();
    esi_owned_terms_close(&owned);
    esi_leave();
}

typedef struct {
    es_term text;
} note;
ES_STRUCT(note, text);

STORY(a_message_in_hand_does_not_make_a_snapshot_stale, "")
{
    note state = {es_keep(ES_TUPLE(1))}, copy;
    struct esi_snapshot snapshot = {.bytes = &copy};
    esi_snapshot_take(&snapshot, ES_STATE(note), &state);
    es_send(es_self(), ES_TUPLE(2));
    es_receive {
        es_case(ES_TUPLE(2)) {
            EXPECT(esi_snapshot_is_current(&snapshot, ES_STATE(note), &state));
        }
    }
}

/* Each of these rows would have more than 100 GiB. */
static void expect_refusal(const cart *state)
{
    es_term row;
    EXPECT_INT(esi_row_encode(ES_STATE(cart), state, 1, no_row, &row), ES_ELIMIT);
    EXPECT(strstr(es_last_detail(), "a row at most") != NULL);
}

REAL_STORY(a_state_that_shares_a_binary_is_refused_before_it_is_encoded, 1, "")
{
    cart *state = es_alloc(sizeof *state);
    es_shared_bin binary;
    es_must(es_shared_bin_make(es_alloc(MIB), MIB, &binary));
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (int i = 0; i < SLOTS; i++)
        es_build(builder, binary);
    es_build_end(builder);
    state->items[0] = es_builder_finish(builder);
    es_shared_bin_release(binary);
    expect_refusal(state);
}

REAL_STORY(a_state_whose_fields_share_a_term_is_refused_before_it_is_copied, 1, "")
{
    cart *state = es_alloc(sizeof *state);
    es_builder *builder = es_builder_new();
    es_build_tuple(builder);
    es_build_list(builder);
    for (int i = 0; i < SLOTS; i++)
        es_build(builder, i);
    es_build_end(builder);
    es_build_end(builder);
    const es_term whole = es_builder_finish(builder);
    for (int i = 0; i < SLOTS; i++)
        state->items[i] = es_tuple_get(whole, 0);
    expect_refusal(state);
}
