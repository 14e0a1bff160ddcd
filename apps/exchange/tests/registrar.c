/* exchange/tests/registrar.c - which addresses a user has registered, and until when. */
#include "keeper.h"
#include "registrar_server.h"
#include "saved.h"
#include "story.h"

ES_ATOMS(quiet, registrar, telephone, lookup);
ES_ATOM(log_, "log");

/* ---- the decisions ---- */

static struct registrar_number number;

static void write_request(struct sip_message *m, const char *contact, const char *host, uint16_t port,
                          int32_t expires_s)
{
    *m = (struct sip_message){.source = {0x0a0000ff, 4000}, .expires_s = expires_s, .contact_at.port = port};
    snprintf(m->contact, sizeof m->contact, "%s", contact);
    snprintf(m->contact_at.host, sizeof m->contact_at.host, "%s", host);
    m->contact_count = contact[0] && strcmp(contact, "*") != 0;
    if (strncmp(host, "10.", 3) == 0) /* others are behind a NAT */
        sip_ip_parse(host, &m->source.ip);
}

static struct registrar_answer say(const char *contact, const char *host, uint16_t port, int32_t expires_s,
                                   int64_t now_ms)
{
    struct sip_message m;
    write_request(&m, contact, host, port, expires_s);
    return registrar_register(&number, &m, now_ms);
}

static int empty(void **state)
{
    (void)state;
    number.count = 0;
    return 0;
}

FIXTURE(empty, NULL)

TEST(all_telephones_of_a_number_are_found_and_one_that_renews_is_there_once)
{
    say("sip:bob@10.0.0.1", "10.0.0.1", 5070, 60, 0);
    say("sip:bob@10.0.0.2", "10.0.0.2", 0, 90, 0);
    const struct registrar_answer a = say("sip:other-name@10.0.0.1", "10.0.0.1", 5070, 10, 30000);
    assert_true(a.status == 200 && a.expires_s == 10);
    assert_string_equal(a.contact, "sip:other-name@10.0.0.1");
    assert_true(number.count == 2 && number.all[0].until_ms == 40000);
    assert_int_equal(registrar_find(&number, (struct sip_address){0x0a000001, 5070}), 0);
    assert_int_equal(registrar_find(&number, (struct sip_address){0x0a000002, 5060}), 1);
    assert_int_equal(say("", "", 0, -1, 30000).expires_s, 60); /* a query only */
}

TEST(a_telephone_that_leaves_takes_no_other_along_but_a_star_does)
{
    for (uint16_t port = 1; port <= 3; port++)
        say("sip:bob", "10.0.0.1", port, 60, 0);
    assert_int_equal(say("sip:bob", "10.0.0.1", 4, 0, 1).status, 200);
    assert_int_equal(say("sip:bob", "10.0.0.1", 1, 0, 1).expires_s, -1);
    assert_int_equal(say("*", "", 0, 60, 3).status, 400);
    assert_true(number.count == 2 && number.all[0].address.port == 2 && number.all[1].address.port == 3);
    assert_int_equal(say("*", "", 0, 0, 3).status, 200);
    assert_int_equal(number.count, 0);
}

TEST(of_a_thousand_addresses_those_stay_that_end_last)
{
    say("sip:bob", "10.0.0.2", 5060, 3600, 0);
    for (uint16_t port = 1; port <= 1000; port++)
        assert_int_equal(say("sip:bob", "10.0.0.2", port, port, 0).status, 200);
    assert_true(number.count == REGISTRAR_BINDINGS_A_USER && number.all[0].address.port == 5060);
    for (size_t i = 1; i < number.count; i++)
        assert_in_range(number.all[i].address.port, 994, 1000);
}

TEST(one_behind_a_nat_or_with_a_name_is_reached_where_it_sends_from)
{
    assert_int_equal(say("sip:bob@desk.office", "desk.office", 5070, 60, 0).expires_s, 60);
    assert_int_equal(say("sip:bob@192.168.1.2", "192.168.1.2", 5070, 60, 0).expires_s, 60);
    assert_true(number.count == 1 && number.all[0].address.ip == 0x0a0000ff &&
                number.all[0].address.port == 4000);
}

TEST(what_is_asked_for_is_bounded)
{
    assert_int_equal(say("sip:a", "10.0.0.1", 0, -1, 1).expires_s, REGISTRAR_EXPIRES_DEFAULT_S);
    assert_int_equal(say("sip:a", "10.0.0.1", 0, INT32_MAX, 1).expires_s, REGISTRAR_EXPIRES_MAX_S);
}

TEST(of_two_bindings_of_a_telephone_the_later_stays_unless_one_is_over)
{
    registrar_restore(&number, &(struct registrar_binding){60000, {1, 5060}, "sip:a"}, 0);
    registrar_restore(&number, &(struct registrar_binding){90000, {1, 5060}, "sip:b"}, 0);
    registrar_restore(&number, &(struct registrar_binding){70000, {1, 5060}, "sip:c"}, 0);
    registrar_restore(&number, &(struct registrar_binding){0, {1, 5061}, "sip:d"}, 0);
    assert_int_equal(number.count, 1);
    assert_string_equal(number.all[0].contact, "sip:b");
    registrar_restore(&number, &(struct registrar_binding){0, {1, 5060}, "sip:b"}, 0);
    assert_int_equal(number.count, 0);
}

/* ---- the registrar of an exchange ---- */

static void open_exchange(void)
{
    EXPECT(es_application_set_env("exchange", quiet, true) == ES_OK);
    EXPECT(es_application_set_env("exchange", log_, "/dev/null") == ES_OK);
    EXPECT(es_application_start("exchange", ES_START_TEMPORARY, ES_INFINITY, NULL) == ES_OK);
}

static void await_registrar(void)
{
    es_drop(exchange_ask(registrar, ES_TUPLE(lookup, "")));
}

static void register_at(const char *user, const char *contact, uint16_t port, int32_t expires_s)
{
    parcel *p = parcel_new(sizeof(struct sip_message));
    write_request(parcel_message(p), contact, "10.0.0.9", port, expires_s);
    snprintf(parcel_message(p)->to.user, SIP_USER_MAX, "%s", user);
    exchange_give(registrar, p);
    await_registrar();
}

static uint32_t count_of(const char *user)
{
    struct bindings found;
    exchange_lookup(user, &found);
    return found.count;
}

static void kill_front(void)
{
    es_info info;
    const es_pid pid = es_whereis(registrar);
    EXPECT(es_process_info(pid, &info) && es_send_exit(info.parent, es_am_kill) == ES_OK);
    wait_for_end(pid);
}

FIXTURE(NULL, NULL)

SIMULATED_STORY(a_user_is_found_until_the_binding_expires, "")
{
    open_exchange();
    es_sleep(700);
    register_at("bob", "sip:bob", 5060, 60);
    es_sleep(59900);
    EXPECT(count_of("bob") == 1 && count_of("bo") == 0);
    es_sleep(1100);
    EXPECT(count_of("bob") == 0);
}

SIMULATED_STORY(the_longest_names_and_contacts_fit_into_the_store, "")
{
    char user[SIP_USER_MAX] = "", contact[SIP_URI_MAX] = "";
    struct bindings found;
    memset(user, ' ', sizeof user - 1);
    memset(contact, '%', sizeof contact - 1);
    open_exchange();
    for (uint16_t i = 0; i < BINDINGS_MAX; i++)
        register_at(user, contact, (uint16_t)(65000 + i), 60);
    exchange_lookup(user, &found);
    EXPECT(found.count == BINDINGS_MAX && found.all[0].address.port == 65007 &&
           strcmp(found.all[0].uri, contact) == 0);
}

SIMULATED_STORY(local_and_remote_telephones_are_found_while_there_is_no_registrar, "")
{
    open_exchange();
    register_at("bob", "sip:bob", 5060, 60);
    es_send(registrar, ES_TUPLE(telephone, "bob", 0x0a000008, 5060, "sip:remote", 60000));
    await_registrar();
    kill_front();
    EXPECT(count_of("bob") == 2 && es_pid_is_none(es_whereis(registrar)));
}

SIMULATED_STORY(expired_and_malformed_entries_are_removed_although_the_registrar_is_restarted, "")
{
    open_exchange();
    register_at("a b", "sip:a", 5060, 60);
    register_at("bob", "sip:bob", 5060, 7200);
    keeper_keep("user carl", "soon");
    keeper_keep("user dora", "9223372036854775807 10.0.0.9:5060 sip:dora"); /* the clock was set back */
    EXPECT(es_table_lookup(exchange_store, "user a%20b", ES_ANY));
    for (int i = 0; i < 3; i++) {
        kill_front();
        es_sleep(REGISTRAR_SWEEP_MS * 2 / 5);
    }
    EXPECT(!es_table_lookup(exchange_store, "user a%20b", ES_ANY));
    EXPECT(!es_table_lookup(exchange_store, "user carl", ES_ANY) && count_of("bob") == 1);
    EXPECT(
        saved_user_read("dora", exchange_now_ms() + REGISTRAR_EXPIRES_MAX_S * INT64_C(1000) + 1000, &number));
    EXPECT(number.count == 0 && count_of("dora") == 1);
}
