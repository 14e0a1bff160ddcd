/* exchange/tests/call.c - calls whose requests fail or cross. The clock is simulated. */
#include "phone.h"

SIMULATED_STORY(a_call_that_one_telephone_has_forgotten_ends_for_the_other, "")
{
    char to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone();
    connects(&a, &b, to);
    says_in_call(&a, "INVITE", 2, to);
    EXPECT(hears(&b, "INVITE "));
    answers(&b, "481 Call Does Not Exist");
    EXPECT(hears(&a, "SIP/2.0 481 ") && hears(&a, "BYE "));
    close_exchange();
}

/* `carl` wants the place of anna, and bob gets his offer. */
static void asks_to_replace(struct phone *carl, const struct phone *a, struct phone *b, const char *to)
{
    char replaces[200];
    snprintf(replaces, sizeof replaces, "Replaces: c%u@x;from-tag=1;to-%s", a->address.port,
             strstr(to, "tag="));
    carl->has_offer = true;
    calls(carl, "carl", 5000, replaces);
    EXPECT(hears(carl, "SIP/2.0 100 ") && hears(b, "INVITE "));
}

SIMULATED_STORY(a_request_waits_during_a_transfer_and_the_call_goes_on_if_that_is_refused, "")
{
    char to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone(), carl = new_phone();
    connects(&a, &b, to);
    asks_to_replace(&carl, &a, &b, to);
    says_in_call(&a, "INFO", 2, to);
    es_sleep(100);
    answers(&b, "488 Not Acceptable Here");
    EXPECT(hears(&b, "ACK ") && hears(&carl, "SIP/2.0 488 "));
    holds(&a, &b, 3, to);
    close_exchange();
}

SIMULATED_STORY(a_call_ends_if_the_offer_of_a_cancelled_transfer_is_accepted, "")
{
    char to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone(), carl = new_phone();
    connects(&a, &b, to);
    asks_to_replace(&carl, &a, &b, to);
    says_in_call(&carl, "CANCEL", 5000, "To: <sip:bob@x>\r\n");
    EXPECT(hears(&carl, "SIP/2.0 200 ") && hears(&carl, "SIP/2.0 487 "));
    answers(&b, "200 OK");
    EXPECT(hears(&b, "ACK ") && hears(&b, "BYE ") && hears(&a, "BYE "));
    close_exchange();
}

SIMULATED_STORY(an_invite_that_waits_at_the_end_of_its_call_gets_its_answer, "")
{
    char to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone();
    connects(&a, &b, to);
    says_in_call(&a, "INVITE", 2, to);
    EXPECT(hears(&b, "INVITE "));
    const struct phone invited = b;
    hangs_up(&a, &b, 3, to);
    answers(&invited, "487 Request Terminated");
    EXPECT(hears(&b, "ACK ") && hears(&a, "SIP/2.0 487 "));
    close_exchange();
}

SIMULATED_STORY(a_caller_may_try_again_with_its_call_id_while_a_telephone_is_silent, "")
{
    char to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone(), silent = new_phone();
    registers(&silent, "bob", 3600, "");
    EXPECT(hears(&silent, "SIP/2.0 200 "));
    rings(&a, &b);
    answers(&b, "488 Not Acceptable Here");
    EXPECT(hears(&b, "ACK ") && hears(&a, "SIP/2.0 488 "));
    says_in_call(&a, "ACK", 1, heard(&a, "To:", to));
    calls(&a, "anna", 2, "");
    EXPECT(hears(&b, "INVITE ") && exchange_calls_count() == 1);
    close_exchange();
}
