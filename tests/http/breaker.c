/* breaker.c - a table of events, and of what a route's circuit breaker decides after them. */
#include "http/breaker.h"

#include <stdlib.h>
#include <string.h>
#include "case.h"

enum { LATE_MAX = 4, LIMIT_MS = 500, START_MS = 10000, NS_PER_MS = 1000000 };

/* A script has these words. Each may have a number, which is 1 by default.
 *
 *   +N   N ms pass
 *   TN   N handlers become late       RN  N late ones return       KN  N late ones are killed
 *   SN   a request succeeds that has taken N ms
 *   aN   N requests of the client a pass, and so for b and c       AN  N requests of a are rejected, and so for B and C
 *   uN   as aN, for another URL; UN likewise                       F   the last request that has passed proves nothing
 *
 * The first handler becomes late at the start. */
static const struct row {
    const char *name, *script;
} rows[] = {
    {"it is closed below the limit", "T3 a5000"},
    {"it opens at the limit, and one probe passes", "T4 a A100"},
    {"a probe passes each second", "T4 a +999 A +1 a A +5000 a A"},
    {"a second probe is for another client", "T4 a A b B C A +999 B +1 a A c C"},
    {"a rare client passes beside a busy one", "T4 a A50 +2000 a A50 b +2000 a A50 b"},
    {"a third probe is for another URL", "T4 a A u U b B +999 U +1 a u U"},
    {"a probe that proves nothing is not used", "T4 a F a F a A"},
    {"nor is any other", "T4 a b F b B A u F u U A B"},
    {"nor is credit, and it earns none", "T5 a R S a20 F a A"},
    {"a refund keeps the bound of the credit", "T4 a S a S F a1000 A"},
    {"a request that has passed freely gives nothing back", "T3 a T F a A"},
    {"it stays open until the last one has exited", "T4 a R2 A K A"},
    {"a success beside handlers that hang earns all the credit", "T4 a S a1000 A"},
    {"the credit has a bound", "T4 a S S S a1000 A"},
    {"a kill does not make a backlog drain", "T5 a K S a1000 A"},
    {"a success beside a backlog that drains earns a little", "T5 a R S a20 A"},
    {"the first return leaves only that little", "T5 a S R a20 A"},
    {"a later return takes nothing", "T6 a R S S R a40 A"},
    {"several add up", "T5 a R S S S a60 A"},
    {"a backlog drains for a second after a return", "T5 R +1000 a S2 a20 A"},
    {"and no longer", "T5 R +1003 a S2 a1000 A"},
    {"what counts is when the request began", "T5 R +1200 a S400 a20 A"},
    {"a success that began with the first late handler earns nothing", "T4 a S251 A"},
    {"one that began half a limit later does", "T4 a S250 a1000 A"},
    {"a slow success counts if it began later", "T4 +499 a S499 a1000 A"},
    {"credit is earned before it opens", "T2 R S T3 a21 A"},
    {"and is spent before it opens", "T2 R S a20 T3 a A"},
    {"a success below the limit closes it", "T4 R S a5000"},
    {"it then opens again at the limit", "T4 R S a20 T a A"},
    {"a success at the limit does not close it", "T5 R S a21 A"},
};

static void event_apply(struct esi_http_breaker *breaker, char event, int64_t now_ns, const struct row *row)
{
    static enum esi_breaker_pass last_pass;
    if (event == 'F') {
        esi_http_breaker_refund(breaker, last_pass);
        return;
    }
    if (event == 'T') {
        esi_http_breaker_on_timeout(breaker);
        return;
    }
    if (event == 'R' || event == 'K') {
        esi_http_breaker_on_exit(breaker, event == 'R', now_ns);
        return;
    }
    const bool must_pass = event >= 'a';
    struct esi_breaker_request request = {.client = (uint64_t)(event | ' ')};
    if (request.client == 'u')
        request = (struct esi_breaker_request){.client = 'a', .url = 1};
    const enum esi_breaker_pass pass = esi_http_breaker_admit(breaker, request, now_ns);
    const bool has_passed = pass != ESI_PASS_REJECTED;
    if (has_passed)
        last_pass = pass;
    if (has_passed != must_pass)
        fail_msg("%s: a request is %s at '%c' in \"%s\"", row->name, must_pass ? "rejected" : "admitted",
                 event, row->script);
}

static void row_play(const struct row *row)
{
    int64_t now_ns = (int64_t)START_MS * NS_PER_MS;
    struct esi_http_breaker breaker = esi_http_breaker_make(LATE_MAX, now_ns);
    for (const char *word = row->script; *word; word += strspn(word, " ")) {
        const char event = word[0];
        const size_t length = strcspn(word, " ");
        const int64_t number = length > 1 ? strtol(word + 1, NULL, 10) : 1;
        word += length;
        if (event == '+') {
            now_ns += number * NS_PER_MS;
        } else if (event == 'S') {
            const int64_t start_ns = now_ns - number * NS_PER_MS;
            esi_http_breaker_on_success(&breaker, start_ns, start_ns + (int64_t)LIMIT_MS * NS_PER_MS);
        } else {
            for (int64_t i = 0; i < number; i++)
                event_apply(&breaker, event, now_ns, row);
        }
    }
}

TEST(each_script_gives_its_decisions)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        row_play(&rows[i]);
}

TEST(a_request_without_a_time_limit_earns_credit)
{
    struct esi_http_breaker breaker = esi_http_breaker_make(1, START_MS);
    esi_http_breaker_on_timeout(&breaker);
    esi_http_breaker_on_success(&breaker, 0, INT64_MAX);
    assert_int_equal(breaker.credit, ESI_BREAKER_CREDIT_MAX);
}
