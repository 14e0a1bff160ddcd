/* struct_fields.c - proves what becomes of terms, references and nested structs in a struct of ES_STRUCT().
 * Each term has a shared binary, whose count shows whether a copy of the term is alive. */
#include "story.h"
#include <engset.h>
#include "contract/runtime/wire.h"
#include "upgrade/convert/struct_message.h"
#include "../simulate/joined.h"
#include "term/struct.h"

ES_ATOMS(item_, basket_, not_owned, give);

typedef struct {
    int16_t count;
    es_term label;
} item;
ES_STRUCT(item, count, label);

typedef struct {
    es_ref ref;
    item first, more[2];
    es_term notes[1];
} basket;
ES_STRUCT(basket, ref, ES_NESTED(item, first), ES_NESTED(item, more), notes);

static const uint8_t bytes[300] = {1, 2, 3};
static es_pid parent;
static es_ref ticket;

#define LABEL ES_TUPLE(es_am_ok, es_bytes(bytes, sizeof bytes))
#define BASKET                                           \
    ES_TUPLE(basket_, ticket, ES_TUPLE(item_, 1, LABEL), \
             ES_LIST(ES_TUPLE(item_, 0, es_am_undefined), ES_TUPLE(item_, 2, LABEL)), ES_LIST(LABEL))

static int64_t live_at_start;

static void begin(void)
{
    parent = es_self();
    ticket = es_make_ref();
    live_at_start = esi_shared_live();
}

static int64_t binaries(void)
{
    return esi_shared_live() - live_at_start;
}

static basket basket_of(es_term label)
{
    return (basket){ticket, {1, label}, {[1] = {2, label}}, {label}};
}

static bool is_whole(const basket *b)
{
    return binaries() > 0 && es_ref_equal(b->ref, ticket) && b->more[1].count == 2 &&
           es_match(b->first.label, LABEL) && es_match(b->more[1].label, LABEL) &&
           es_match(b->notes[0], LABEL);
}

static void gives_a_basket(void)
{
    es_term label = es_keep(LABEL);
    basket *b = es_new(basket);
    *b = basket_of(label);
    es_give(parent, b);
    es_drop(label);
}

static basket *receive_basket(void)
{
    basket *received = NULL;
    es_receive {
        es_case_struct(basket, b)
            received = b;
        es_after(0) {
        }
    }
    return received;
}

/* ---- messages ---- */

static void exchanges_a_basket(void *has_failed)
{
    join();
    if (es_simulated_machine() == 1 && es_register(basket_, es_self()) == ES_OK)
        for (;;)
            es_receive {
                es_case(ES_TUPLE(&parent, &ticket))
                    gives_a_basket();
            }
    es_sleep(1000); /* simulated */
    begin();
    es_send(ES_AT(basket_, node_of(1)), ES_TUPLE(parent, ticket));
    es_sleep(1000);
    basket *b = receive_basket();
    *(bool *)has_failed = !b || !is_whole(b);
}

static bool has_not_failed(void *shared)
{
    return !*(bool *)shared;
}

TEST(test_a_struct_with_terms_is_given_to_another_node)
{
    assert_int_equal(es_simulate_cluster(2, exchanges_a_basket, sizeof(bool),
                                         &(es_simulation){.seed = 1, .holds = has_not_failed}),
                     0);
}

STORY(the_terms_of_a_given_struct_live_as_long_as_the_struct, "")
{
    es_ref end;
    begin();
    es_spawn_monitor(&end, gives_a_basket);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, end, ES_ANY, ES_ANY, es_am_normal)) {
        }
    }
    es_give(es_self(), receive_basket());
    basket *b = receive_basket();
    EXPECT(b && is_whole(b));
    es_free(b);
    EXPECT(binaries() == 0);
}

STORY(a_struct_and_its_tuple_are_the_same_message, "")
{
    begin();
    gives_a_basket();
    EXPECT(got(BASKET));
    es_send(es_self(), BASKET);
    basket *b = receive_basket();
    es_give(es_self(), es_new(basket));
    EXPECT(got(ES_TUPLE(basket_, es_am_undefined, ES_ANY, ES_ANY, ES_LIST(es_am_undefined))));
    EXPECT(b && is_whole(b));
    es_free(b);
    EXPECT(binaries() == 0);
}

STORY(an_object_from_the_wire_outlives_its_tuple, "")
{
    const struct es_contract_field field = {"b", 0, sizeof(void *), ESI_FIELD_OBJECT, ES_STATE(basket)};
    basket *b = NULL;
    begin();
    es_term tuple = es_keep(BASKET);
    EXPECT(esi_wire_read_field(&field, tuple, &b, true) == ES_OK);
    es_drop(tuple);
    EXPECT(b && is_whole(b));
}

static void gives_a_pattern(void)
{
    es_term hole = es_none();
    item *it = es_new(item);
    it->label = es_lend(ES_TUPLE(1, hole));
    es_give(parent, it);
}

STORY(a_term_that_cannot_be_sent_ends_the_sender, "")
{
    es_ref end;
    begin();
    es_spawn_monitor(&end, gives_a_pattern);
    EXPECT(got(ES_TUPLE(es_am_DOWN, end, ES_ANY, ES_ANY, ES_TUPLE(es_am_badarg, give))));
}

/* ---- channels ---- */

STORY(the_receiver_of_a_value_owns_its_terms, "")
{
    es_chan(item) c = es_chan_new(item, 2);
    begin();
    item sent = {1, es_keep(LABEL)}, received = {0};
    EXPECT(es_chan_send(c, sent) == ES_OK && es_chan_send(c, sent) == ES_OK);
    EXPECT(es_chan_send_wait(c, sent, 1) == ES_ETIMEOUT);
    es_drop(sent.label);
    EXPECT(es_chan_recv(c, &received) == ES_OK && es_chan_close(c) == ES_OK);
    EXPECT(binaries() == 1 && es_match(received.label, LABEL));
    EXPECT(es_chan_send(c, received) == ES_ECLOSED);
    es_drop(received.label);
    EXPECT(binaries() == 0);
}

static void offers_twice(es_chan_out(item) out)
{
    es_chan(item) unread = es_chan_new(item, 0);
    item sent = {1, es_lend(LABEL)};
    for (;;)
        es_alt {
            es_alt_send(unread, &sent)
            {
            }
            es_alt_send(out, &sent)
            {
            }
        }
}

/* In simulated time a sleep ends when all other processes wait. */
static void offers_are_freed(void)
{
    for (int ending = 0; ending < 3; ending++) {
        es_chan(item) c = es_chan_new(item, 0);
        item received = {0};
        begin();
        es_pid sender = es_spawn(offers_twice, es_out(c));
        for (int i = 0; i < 2; i++) {
            es_alt {
                es_alt_recv(c, &received) EXPECT(es_match(received.label, LABEL));
            }
            es_drop(received.label);
            es_sleep(1);
        }
        if (ending == 1 && EXPECT(es_chan_recv(c, &received) == ES_OK))
            es_drop(received.label);
        if (ending == 2)
            es_chan_close(c);
        es_send_exit(sender, es_am_kill);
        es_sleep(1);
        EXPECT(binaries() == 0);
    }
}

TEST(test_what_an_alt_does_not_send_is_freed_also_by_a_kill)
{
    play_in_ten_worlds(offers_are_freed);
}

/* ---- states ---- */

static es_answer drops_a_label(basket *self, es_term message)
{
    (void)message;
    es_drop(self->first.label);
    return es_noreply();
}
ES_SERVER(shop, basket, .cast = drops_a_label, .state = ES_STATE(basket));

STORY(a_state_can_be_shown_and_replaced, "")
{
    es_term shown = es_none();
    begin();
    es_pid server = es_start(&shop, 0);
    EXPECT(es_sys_replace_state(server, BASKET) == ES_OK && es_sys_replace_state(server, BASKET) == ES_OK);
    EXPECT(es_sys_replace_state(server, ES_TUPLE(basket_, 1, 2, 3, 4)) != ES_OK);
    EXPECT(es_sys_get_state(server, &shown) == ES_OK && es_match(shown, BASKET) && binaries() == 3);
    es_cast(server, 0);
    EXPECT(es_sys_get_state(server, &shown) == ES_OK);
    EXPECT(es_match(es_tuple_get(shown, 2), ES_TUPLE(item_, 1, not_owned)));
}

/* ---- versions ---- */

typedef struct {
    es_term label;
    int8_t count, added;
} new_item;
ES_STRUCT(new_item, label, count, added);

typedef struct {
    new_item more[1], first;
    es_ref ref;
} new_basket;
ES_STRUCT(new_basket, ES_NESTED(new_item, more), ES_NESTED(new_item, first), ref);

static bool converts(new_basket *to, basket from)
{
    return esi_struct_message_convert(ES_STATE(new_basket), to, ES_STATE(basket), &from);
}

STORY(nested_structs_are_converted_by_the_names_of_their_fields, "")
{
    new_basket to = {0};
    begin();
    EXPECT(converts(&to, (basket){.ref = ticket, .first = {5, es_nil()}, .more = {{.count = 6}}}));
    EXPECT(es_ref_equal(to.ref, ticket) && to.first.count == 5 && es_is_nil(to.first.label) &&
           to.more[0].count == 6);
    EXPECT(!converts(&to, (basket){.first.count = 300}));
    EXPECT(!converts(&to, (basket){.more[1].count = 1}));
}

TEST(test_structs_that_differ_only_in_a_nested_one_are_not_the_same)
{
    const struct es_struct_field a = {"x", 0, 16, ESI_FIELD_NESTED, ES_STATE(item), false, false, NULL, {0}},
                                 b = {"x",   0,    16, ESI_FIELD_NESTED, ES_STATE(new_item), false,
                                      false, NULL, {0}};
    es_atom words[2] = {{0}};
    const struct es_struct_descriptor one = {"t", 16, 1, &a, &words[0]}, other = {"t", 16, 1, &b, &words[1]};
    assert_false(esi_struct_is_same(&one, &other));
}
