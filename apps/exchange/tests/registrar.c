/* exchange/tests/registrar.c - which addresses a user has registered, and until when. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "registrar.h"

static struct registrar_binding bindings[32];
static struct registrar r;

static struct registrar_answer say_at(const char *user, const char *contact, const char *host, uint16_t port,
                                      int32_t expires_s, int64_t now_ms)
{
    static struct sip_message m;
    memset(&m, 0, sizeof m);
    snprintf(m.to.user, sizeof m.to.user, "%s", user);
    snprintf(m.contact, sizeof m.contact, "%s", contact);
    snprintf(m.contact_at.host, sizeof m.contact_at.host, "%s", host);
    m.contact_at.port = port;
    m.contact_count = contact[0] && strcmp(contact, "*") != 0;
    m.expires_s = expires_s;
    if (!sip_ip_parse(host, &m.source.ip))
        m.source.ip = 0x0a0000ff;
    m.source.port = 4000;
    return registrar_register(&r, &m, now_ms);
}

static struct registrar_answer say(const char *user, const char *contact, const char *host, int32_t expires_s,
                                   int64_t now_ms)
{
    return say_at(user, contact, host, 5070, expires_s, now_ms);
}

static size_t count_of(const char *user, int64_t now_ms)
{
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    return registrar_find_all(&r, user, now_ms, all);
}

static int empty(void **state)
{
    (void)state;
    registrar_init(&r, bindings, 32);
    return 0;
}

static void a_user_is_found_until_the_binding_expires(void **state)
{
    (void)state;
    struct registrar_answer a = say("bob", "sip:bob@10.0.0.1:5070", "10.0.0.1", 60, 1000);
    assert_int_equal(a.status, 200);
    assert_int_equal(a.expires_s, 60);
    assert_string_equal(a.contact, "sip:bob@10.0.0.1:5070");
    assert_int_equal(registrar_find(&r, "bob", 60999)->address.ip, 0x0a000001);
    assert_int_equal(registrar_find(&r, "bob", 60999)->address.port, 5070);
    assert_null(registrar_find(&r, "bob", 61000));
    assert_null(registrar_find(&r, "al", 1000));
}

static void all_telephones_of_a_number_are_found_and_one_that_renews_is_there_once(void **state)
{
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    (void)state;
    say("bob", "sip:bob@10.0.0.1", "10.0.0.1", 60, 0);
    say("bob", "sip:bob@10.0.0.2", "10.0.0.2", 90, 0);
    say("al", "sip:al@10.0.0.2", "10.0.0.2", 90, 0);
    say("bob", "sip:other-name@10.0.0.1", "10.0.0.1", 60, 30000);
    assert_int_equal(registrar_find_all(&r, "bob", 30000, all), 2);
    assert_int_equal(all[0]->address.ip, 0x0a000002);
    assert_string_equal(all[1]->contact, "sip:other-name@10.0.0.1");
    assert_int_equal(count_of("bob", 89999), 2);
    assert_int_equal(count_of("bob", 90000), 0);
    assert_int_equal(say("bob", "", "", -1, 30000).expires_s, 60); /* a query only */
}

static void a_telephone_that_leaves_takes_no_other_along(void **state)
{
    (void)state;
    say_at("bob", "sip:bob@10.0.0.1:5070", "10.0.0.1", 5070, 60, 0);
    say_at("bob", "sip:bob@10.0.0.1:5080", "10.0.0.1", 5080, 60, 0);
    assert_int_equal(say_at("bob", "sip:bob@10.0.0.1:5090", "10.0.0.1", 5090, 0, 1).status, 200);
    assert_int_equal(count_of("bob", 1), 2);
    assert_int_equal(say_at("bob", "sip:bob@10.0.0.1:5080", "10.0.0.1", 5080, 0, 1).expires_s, -1);
    assert_int_equal(count_of("bob", 1), 1);
    assert_int_equal(registrar_find(&r, "bob", 1)->address.port, 5070);
}

static void one_that_registers_a_thousand_addresses_crowds_out_only_its_own(void **state)
{
    (void)state;
    say("al", "sip:al@10.0.0.1", "10.0.0.1", 60, 0);
    for (int i = 0; i < 1000; i++)
        assert_int_equal(say_at("bob", "sip:bob@10.0.0.2", "10.0.0.2", (uint16_t)(5000 + i), 60, i).status,
                         200);
    assert_int_equal(count_of("bob", 1000), REGISTRAR_BINDINGS_A_USER);
    assert_int_equal(registrar_find(&r, "bob", 1000)->until_ms, 60999);
    assert_int_equal(count_of("al", 1000), 1);
}

static void one_behind_a_nat_or_with_a_name_is_reached_where_it_sends_from(void **state)
{
    static struct sip_message m;
    (void)state;
    assert_int_equal(say("bob", "sip:bob@desk.office", "desk.office", 60, 0).status, 200);
    assert_int_equal(registrar_find(&r, "bob", 0)->address.ip, 0x0a0000ff);
    assert_int_equal(registrar_find(&r, "bob", 0)->address.port, 4000);
    m = (struct sip_message){
        .source = {0xc0000201, 1234}, .expires_s = 60, .contact_count = 1, .to.user = "al"};
    strcpy(m.contact, "sip:al@192.168.1.2");
    strcpy(m.contact_at.host, "192.168.1.2");
    assert_int_equal(registrar_register(&r, &m, 0).status, 200);
    assert_int_equal(registrar_find(&r, "al", 0)->address.ip, 0xc0000201);
}

static void zero_or_a_star_removes(void **state)
{
    (void)state;
    say("bob", "sip:bob@10.0.0.1", "10.0.0.1", 60, 0);
    assert_int_equal(say("bob", "sip:bob@10.0.0.1", "10.0.0.1", 0, 1).expires_s, -1);
    assert_null(registrar_find(&r, "bob", 1));
    say("bob", "sip:bob@10.0.0.1", "10.0.0.1", 60, 2);
    say("bob", "sip:bob@10.0.0.2", "10.0.0.2", 60, 2);
    assert_int_equal(say("bob", "*", "", 60, 3).status, 400);
    assert_int_equal(say("bob", "*", "", 0, 3).status, 200);
    assert_null(registrar_find(&r, "bob", 3));
}

static void what_is_asked_for_is_bounded(void **state)
{
    (void)state;
    assert_int_equal(say("a", "sip:a@10.0.0.1", "10.0.0.1", -1, 0).expires_s, REGISTRAR_EXPIRES_DEFAULT_S);
    assert_int_equal(say("a", "sip:a@10.0.0.1", "10.0.0.1", INT32_MAX, 0).expires_s, REGISTRAR_EXPIRES_MAX_S);
}

static void a_full_table_turns_away_and_has_room_again_when_bindings_expire(void **state)
{
    (void)state;
    char user[16];
    int turned_away = 0;
    for (int i = 0; i < 40; i++) {
        snprintf(user, sizeof user, "u%d", i);
        turned_away += say(user, "sip:u@10.0.0.1", "10.0.0.1", 60, 0).status == 503;
    }
    assert_int_equal(turned_away, 8);
    for (int i = 0; i < 10; i++) {
        snprintf(user, sizeof user, "v%d", i);
        assert_int_equal(say(user, "sip:u@10.0.0.1", "10.0.0.1", 60, 60000).status, 200);
        assert_non_null(registrar_find(&r, user, 60000));
    }
    registrar_init(&r, bindings, 0);
    assert_int_equal(say("a", "sip:a@10.0.0.1", "10.0.0.1", 60, 0).status, 503);
}

static void a_table_that_is_moved_has_room_and_all_its_bindings(void **state)
{
    static struct registrar_binding more[64];
    (void)state;
    char user[16];
    for (int i = 0; i < 30; i++) {
        assert_int_equal(registrar_has_room(&r, 0), i <= 32 - REGISTRAR_BINDINGS_A_USER);
        snprintf(user, sizeof user, "u%d", i);
        assert_int_equal(say(user, "sip:u@10.0.0.1", "10.0.0.1", 60, 0).status, 200);
    }
    assert_ptr_equal(registrar_move(&r, more, 64), bindings);
    assert_true(registrar_has_room(&r, 0));
    for (int i = 0; i < 30; i++) {
        snprintf(user, sizeof user, "u%d", i);
        assert_non_null(registrar_find(&r, user, 0));
    }
}

static void what_was_known_before_is_taken_over(void **state)
{
    struct registrar_binding b = {
        .until_ms = 60000, .address = {0x0a000001, 5060}, .user = "a", .contact = "sip:a"};
    (void)state;
    assert_true(registrar_restore(&r, &b, 0));
    assert_true(registrar_restore(&r, &b, 0));
    assert_int_equal(count_of("a", 0), 1);
    assert_string_equal(registrar_find(&r, "a", 0)->contact, "sip:a");
    b.until_ms = 0;
    b.address.port = 5061;
    assert_false(registrar_restore(&r, &b, 0)); /* the registration has expired */
    assert_int_equal(count_of("a", 0), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_user_is_found_until_the_binding_expires, empty),
        cmocka_unit_test_setup(all_telephones_of_a_number_are_found_and_one_that_renews_is_there_once, empty),
        cmocka_unit_test_setup(a_telephone_that_leaves_takes_no_other_along, empty),
        cmocka_unit_test_setup(one_that_registers_a_thousand_addresses_crowds_out_only_its_own, empty),
        cmocka_unit_test_setup(one_behind_a_nat_or_with_a_name_is_reached_where_it_sends_from, empty),
        cmocka_unit_test_setup(zero_or_a_star_removes, empty),
        cmocka_unit_test_setup(what_is_asked_for_is_bounded, empty),
        cmocka_unit_test_setup(a_table_that_is_moved_has_room_and_all_its_bindings, empty),
        cmocka_unit_test_setup(a_full_table_turns_away_and_has_room_again_when_bindings_expire, empty),
        cmocka_unit_test_setup(what_was_known_before_is_taken_over, empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
