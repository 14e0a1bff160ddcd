/* exchange/tests/routes.c - the directory's table, from a Call-ID to its process. */
#include <stdio.h>
#include <string.h>
#include "routes.h"
#include "story.h"

static es_pid pid(uint64_t id)
{
    return (es_pid){.id = id};
}

static bool add(struct routes *r, const char *call_id, uint64_t id)
{
    return routes_add(r, es_bytes(call_id, strlen(call_id)), pid(id), false);
}

static uint64_t found(const struct routes *r, const char *call_id)
{
    const struct route *route = routes_find(r, call_id);
    return route ? route->pid : 0;
}

REAL_STORY(the_process_that_came_last_under_a_call_id_is_found, 1, "")
{
    struct routes *r = es_alloc(sizeof *r);
    EXPECT(found(r, "a") == 0);
    EXPECT(add(r, "a", 1));
    EXPECT(add(r, "b", 2));
    EXPECT(found(r, "a") == 1);
    EXPECT(add(r, "a", 3));
    EXPECT(found(r, "a") == 3);
    EXPECT(found(r, "b") == 2);
}

REAL_STORY(when_one_goes_the_other_of_its_call_id_is_found_again, 1, "")
{
    struct routes *r = es_alloc(sizeof *r);
    EXPECT(add(r, "a", 1) && add(r, "a", 2) && add(r, "a", 3));
    routes_remove(r, pid(2));
    EXPECT(found(r, "a") == 3);
    routes_remove(r, pid(3));
    EXPECT(found(r, "a") == 1);
    routes_remove(r, pid(1));
    routes_remove(r, pid(1));
    EXPECT(found(r, "a") == 0);
    EXPECT(r->count == 0);
}

REAL_STORY(a_leg_is_found_before_its_call, 1, "")
{
    struct routes *r = es_alloc(sizeof *r);
    EXPECT(add(r, "a", 1));
    EXPECT(routes_add(r, es_bytes("a", 1), pid(2), true));
    EXPECT(found(r, "a") == 1);
    routes_remove(r, pid(1));
    EXPECT(found(r, "a") == 2);
}

REAL_STORY(a_table_grows_and_finds_all, 1, "")
{
    enum { MANY = 100000 };
    struct routes *r = es_alloc(sizeof *r);
    char call_id[20];
    for (uint64_t i = 1; i <= MANY; i++) {
        snprintf(call_id, sizeof call_id, "%u", (unsigned)i / 2);
        EXPECT(add(r, call_id, i));
    }
    for (uint64_t i = 1; i < MANY; i += 2) {
        snprintf(call_id, sizeof call_id, "%u", (unsigned)i / 2);
        EXPECT(found(r, call_id) == (i == 1 ? 1 : i));
        routes_remove(r, pid(i));
        EXPECT(found(r, call_id) == (i == 1 ? 0 : i - 1));
    }
    for (uint64_t i = 2; i <= MANY; i += 2)
        EXPECT(routes_of(r, pid(i))->pid == i);
    EXPECT(r->count == MANY / 2);
    es_info before, after;
    EXPECT(es_process_info(es_self(), &before));
    for (uint64_t i = 2; i <= MANY; i += 2)
        routes_remove(r, pid(i));
    EXPECT(es_process_info(es_self(), &after) && after.memory_bytes < before.memory_bytes / 3);
}

REAL_STORY(a_card_is_kept_with_its_route, 1, "")
{
    struct routes *r = es_alloc(sizeof *r);
    struct leg_card card = {.state = LEG_TRYING, .cseq = 7, .call_id = "a"}, read;
    EXPECT(add(r, "a", 1) && add(r, "a", 2) && add(r, "a", 3));
    EXPECT(!route_card(routes_of(r, pid(2)), &read));
    routes_keep_card(r, routes_of(r, pid(2)), &card);
    card.state = LEG_UP;
    snprintf(card.target, sizeof card.target, "sip:a-longer-text@127.0.0.1");
    EXPECT(routes_keep_card(r, routes_of(r, pid(2)), &card) == routes_of(r, pid(2)));
    EXPECT(route_card(routes_of(r, pid(2)), &read) && read.state == LEG_UP && read.cseq == 7);
    EXPECT(strcmp(read.target, card.target) == 0 && routes_of(r, pid(2))->state == LEG_UP);
    EXPECT(found(r, "a") == 3);
    routes_remove(r, pid(3));
    EXPECT(found(r, "a") == 2);
}

REAL_STORY(a_call_id_that_is_too_long_is_refused, 1, "")
{
    struct routes *r = es_alloc(sizeof *r);
    char call_id[SIP_CALL_ID_MAX + 1];
    memset(call_id, 'x', sizeof call_id);
    call_id[SIP_CALL_ID_MAX] = '\0';
    EXPECT(!add(r, call_id, 1));
    call_id[SIP_CALL_ID_MAX - 1] = '\0';
    EXPECT(add(r, call_id, 1));
    EXPECT(found(r, call_id) == 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_process_that_came_last_under_a_call_id_is_found),
        cmocka_unit_test(when_one_goes_the_other_of_its_call_id_is_found_again),
        cmocka_unit_test(a_leg_is_found_before_its_call),
        cmocka_unit_test(a_table_grows_and_finds_all),
        cmocka_unit_test(a_card_is_kept_with_its_route),
        cmocka_unit_test(a_call_id_that_is_too_long_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
