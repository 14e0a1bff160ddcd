/* releases.c - proves that a new release of a contract talks to an old one, and handles what that one does
 * not know. */
#include "../pairs.h"
#include "shop.h"
#include "typed.h"

ES_ATOMS(complaint);

/* ------------------------ the servers */

static void sell(shop_server_Open *s)
{
    shop_server_Open_RECV(s, m)
        ES_ON(Order, next) {
            WANT(strcmp(m.Order.what, "bread") == 0);
            shop_server_Paid_close(shop_server_Asked_send_Sold(next, 300));
        }
        ES_ON(PEER_GONE)
            return;
    ES_ON_END
}

static void old_server(es_pid peer)
{
    (void)peer;
    sell(ACCEPT(shop));
}

static void sell_much(large_shop_server_Open *s)
{
    large_shop_server_Open_RECV(s, m)
        ES_ON(Order, next)
            large_shop_server_Asked_close(next);
        ES_ON(OrderMany, next) {
            WANT(strcmp(m.OrderMany.what, "bread") == 0);
            large_shop_server_Paid_close(large_shop_server_Asked_send_Sold(next, 300 * m.OrderMany.count));
        }
        ES_ON(OrderForm, next) {
            uint32_t cents = (uint32_t)m.OrderForm.filled->number;
            es_free(m.OrderForm.filled);
            large_shop_server_Paid_close(large_shop_server_Asked_send_Sold(next, cents));
        }
        ES_ON(Complain)
            es_exit(complaint);
        ES_ON(PEER_GONE)
            return;
    ES_ON_END
}

static void new_server(es_pid peer)
{
    (void)peer;
    sell_much(ACCEPT(large_shop));
}

/* ------------------------ the client, of the new release */

static uint32_t pay(large_shop_client_Asked *s)
{
    uint32_t cents = 0;
    large_shop_client_Asked_RECV(s, m)
        ES_ON(Sold, next) {
            cents = m.Sold.cents;
            large_shop_client_Paid_close(next);
        }
        ES_ON(PEER_GONE)
            WANT(false);
    ES_ON_END
    return cents;
}

static uint32_t order(large_shop_client_Open *s)
{
    large_shop_client_Open_SEND_OrderMany(s, "bread", 2) ES_ON(SENT, asked) return pay(asked);
    ES_ON(NOT_SUPPORTED, same)
        return pay(large_shop_client_Open_send_Order(same, "bread"));
ES_ON_END
}

static void buys_two(es_pid peer)
{
    WANT(order(CONNECT(large_shop, peer)) == 600);
}

PAIR(a_new_message_goes_to_a_new_server, buys_two, new_server);

static void buys_one(es_pid peer)
{
    WANT(order(CONNECT(large_shop, peer)) == 300);
}

PAIR(the_sender_handles_that_an_old_server_does_not_know_a_message, buys_one, old_server);

/* Returns 0 if the form comes back. */
static uint32_t order_form(large_shop_client_Open *s)
{
    form *filled = es_new(form);
    filled->number = 7;
    large_shop_client_Open_SEND_OrderForm(s, filled) ES_ON(SENT, asked) return pay(asked);
    ES_ON(NOT_SUPPORTED, same) {
        large_shop_client_Open_close(same);
        es_free(filled);
    }
ES_ON_END
return 0;
}

static void gives_a_form(es_pid peer)
{
    WANT(order_form(CONNECT(large_shop, peer)) == 7);
}

PAIR(a_new_message_moves_an_object, gives_a_form, new_server);

static void keeps_a_form(es_pid peer)
{
    WANT(order_form(CONNECT(large_shop, peer)) == 0);
}

PAIR(what_a_message_moves_stays_with_the_sender_of_an_unknown_one, keeps_a_form, old_server);

static bool complain(large_shop_client_Open *s)
{
    large_shop_client_Open_SEND_Complain(s) ES_ON(SENT) return true;
    ES_ON(NOT_SUPPORTED, same)
        large_shop_client_Open_close(same);
ES_ON_END
return false;
}

static void complains(es_pid peer)
{
    WANT(complain(CONNECT(large_shop, peer)));
}

PAIR_ENDING(a_new_message_can_end_the_conversation, complains, new_server, "normal", "complaint");

static void cannot_complain(es_pid peer)
{
    WANT(!complain(CONNECT(large_shop, peer)));
}

PAIR(an_unknown_message_does_not_end_the_conversation, cannot_complain, old_server);

/* ------------------------ optional messages */

static void hints(es_pid peer)
{
    long_note_client_Saving_close(
        long_note_client_Hinted_send_Write(long_note_client_Open_send_Hint(CONNECT(long_note, peer))));
}

static void knows_no_hint(es_pid peer)
{
    note_to_server m;
    note_server_Saving_close(NEXT(note, ESI_SERVER, Open, ACCEPT(note), m, Write));
    (void)peer;
}

PAIR(an_optional_message_that_the_peer_does_not_know_is_dropped, hints, knows_no_hint);

/* ------------------------ levels */

enum { RELEASES = 6 };

static void connects_as_each_release(es_pid peer)
{
    static const int common[RELEASES] = {2, 1, 1, 1, 1, 0};
    static struct es_contract releases[RELEASES]; /* a conversation may outlive this process */
    static struct es_contract_level levels[RELEASES][2];
    for (int i = 0; i < RELEASES; i++)
        memcpy(levels[i], large_shop_contract_.levels, sizeof levels[i]);
    levels[1][1].name = "large_ship";
    levels[2][1].name = "large_sho";
    levels[3][1].version++;
    levels[4][1].hash++;
    levels[5][0].hash++;
    for (int i = 0; i < RELEASES; i++) {
        releases[i] = large_shop_contract_;
        releases[i].levels = levels[i];
        void *s = esi_talk_connect(&releases[i], es_lend(ES_T(peer)), PAIR_PATIENCE_MS);
        const struct es_contract_place open = {&releases[i], ESI_CLIENT, 0};
        WANT((s ? 1 + esi_talk_knows(s, &open, 1) : 0) == common[i]);
        WANT(s || (es_last_error() == ES_EPROTO && strstr(es_last_detail(), "no_common_version")));
        esi_talk_close(s);
    }
}

static void accepts_each_release(es_pid peer)
{
    (void)peer;
    for (int i = 0; i < RELEASES; i++) {
        void *s = ACCEPT(large_shop);
        WANT((s == NULL) == (i == RELEASES - 1));
        esi_talk_close(s);
    }
}

PAIR(a_level_is_common_if_its_name_version_and_hash_and_all_before_it_are_the_same, connects_as_each_release,
     accepts_each_release);

/* ------------------------ a derived endpoint */

static service_server_Start *bound_by_a_message(files_server_Start *who)
{
    binder_client_Start *c;
    binder_server_Start *s;
    binder_to_server m;
    binder_new(&c, &s);
    binder_client_Start_send_Bind(c, who);
    NEXT(binder, ESI_SERVER, Start, s, m, Bind);
    return m.Bind.who;
}

static void says_bye(es_pid peer)
{
    files_to_client m;
    files_client_Start_Hello_send_Bye(NEXT(files, ESI_CLIENT, Start, CONNECT(files, peer), m, Hello), 6);
    WANT(m.Hello.number == 5);
}

static void serves_as_the_base(es_pid peer)
{
    (void)peer;
    struct {
        service_to_server m;
        uint64_t behind;
    } bye = {.behind = 42};
    void *base = service_server_Start_send_Hello(bound_by_a_message(ACCEPT(files)), 5);
    NEXT(service, ESI_SERVER, Start_Hello, base, bye.m, Bye);
    WANT(bye.m.Bye.number == 6 && bye.behind == 42);
}

PAIR(code_for_the_base_uses_a_derived_endpoint_with_its_smaller_messages, says_bye, serves_as_the_base);
