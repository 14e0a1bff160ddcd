/* releases.c - proves that a new release of a contract talks to an old one, and handles what that one does
 * not know. */
#include "story.h"
#include "shop.h"

ES_ATOMS(go);

static es_pid boss;

/* ------------------------ the servers */

static void sell(shop_server_Open *s)
{
    shop_server_Open_RECV(s, m)
        ES_ON(Order, next) {
            EXPECT(strcmp(m.Order.what, "bread") == 0);
            shop_server_Paid_close(shop_server_Asked_send_Sold(next, 300));
        }
        ES_ON(PEER_GONE)
            return;
    ES_ON_END
}

static void old_server(void)
{
    es_term from, request;
    es_send(boss, go);
    es_receive
        es_case_call(from, &request)
            sell(shop_accept(from, request));
}

static void sell_much(large_shop_server_Open *s)
{
    large_shop_server_Open_RECV(s, m)
        ES_ON(Order, next)
            large_shop_server_Asked_close(next);
        ES_ON(OrderMany, next) {
            EXPECT(strcmp(m.OrderMany.what, "bread") == 0);
            large_shop_server_Paid_close(large_shop_server_Asked_send_Sold(next, 300 * m.OrderMany.count));
        }
        ES_ON(OrderForm, next) {
            uint32_t cents = (uint32_t)m.OrderForm.filled->number;
            es_free(m.OrderForm.filled);
            large_shop_server_Paid_close(large_shop_server_Asked_send_Sold(next, cents));
        }
        ES_ON(Complain)
            es_send(boss, go);
        ES_ON(PEER_GONE)
            return;
    ES_ON_END
}

static void new_server(void)
{
    es_term from, request;
    es_send(boss, go);
    es_receive
        es_case_call(from, &request)
            sell_much(large_shop_accept(from, request));
}

static large_shop_client_Open *go_to(void (*server)(void))
{
    boss = es_self();
    es_pid pid = es_spawn_link(server);
    EXPECT(got(go));
    large_shop_client_Open *s = large_shop_connect(es_lend(ES_T(pid)), STORY_PATIENCE_MS);
    EXPECT(s != NULL);
    return s;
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
            EXPECT(false);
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

STORY(a_new_message_goes_to_a_new_server, "")
{
    EXPECT(order(go_to(new_server)) == 600);
}

STORY(the_sender_handles_that_an_old_server_does_not_know_a_message, "")
{
    EXPECT(order(go_to(old_server)) == 300);
}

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

STORY(what_a_message_moves_stays_with_the_sender_of_an_unknown_one, "")
{
    EXPECT(order_form(go_to(new_server)) == 7);
    EXPECT(order_form(go_to(old_server)) == 0);
}

static bool complain(large_shop_client_Open *s)
{
    large_shop_client_Open_SEND_Complain(s) ES_ON(SENT) return true;
    ES_ON(NOT_SUPPORTED, same)
        large_shop_client_Open_close(same);
ES_ON_END
return false;
}

STORY(a_new_message_can_end_the_conversation, "")
{
    EXPECT(complain(go_to(new_server)) && got(go));
    EXPECT(!complain(go_to(old_server)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_message_goes_to_a_new_server),
        cmocka_unit_test(the_sender_handles_that_an_old_server_does_not_know_a_message),
        cmocka_unit_test(what_a_message_moves_stays_with_the_sender_of_an_unknown_one),
        cmocka_unit_test(a_new_message_can_end_the_conversation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
