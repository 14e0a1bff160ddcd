/* exchange/tests/dialog.c - what a call leg does, in tables.
 *
 * Each line of a table is an event at a time, and what the leg then does, compared as text. "> 180 INVITE"
 * is a response that the leg sends, "> BYE 2" a request with its CSeq, "! ringing 180" an event for the
 * call, "! asked INFO 4" a request for the other telephone, "! replied 200 to 4" that telephone's answer,
 * "." nothing. At a line "until", the time advances to that line's time alarm by alarm, and the text holds
 * all that the leg does meanwhile, each with its time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "case.h"

#include "dialog.h"

static const struct sip_address telephone = {0x7f000001, 5070};
static const struct leg_setup setup = {
    .times = {.t1_ms = 500, .t2_ms = 4000, .t4_ms = 5000, .ring_max_ms = 60000, .call_max_ms = 100000},
    .local = {0x7f000001, 5060},
    .seed = 42,
};
/* Room for a message with its texts. */
union page {
    struct sip_message m;
    char room[2 * SIP_DATAGRAM_MAX];
};

static struct leg leg;
static const struct leg other_leg;
static char room[4 * SIP_DATAGRAM_MAX], kept[SIP_DATAGRAM_MAX];
static struct leg_plan plan = {.room = room, .size = sizeof room};
static size_t kept_length;
static union page heard, sent, opened, asked; /* asked: by the telephone, not yet answered */
static int64_t now;

/* ---- the leg's actions as text ---------------------------------------------------------------- */

static void tell_body(const struct sip_message *m, char *out, size_t size)
{
    size_t used = strlen(out);
    if (m->body_length)
        snprintf(out + used, size - used, "with %.*s ", m->body_length - 2, sip_text(m, SIP_CONTENT));
}

static void tell_sent(const struct leg_send *send, char *out, size_t size)
{
    size_t used = strlen(out);
    const char *bytes = send->bytes ? send->bytes : kept;
    assert_int_equal(
        sip_parse(bytes, send->bytes ? send->length : kept_length, setup.local, &sent.m, sizeof sent),
        SIP_GOOD);
    assert_int_equal(sent.m.fault, 0);
    assert_int_equal(send->to.port, telephone.port);
    if (sent.m.status)
        snprintf(out + used, size - used, "> %u %s ", sent.m.status, sip_text(&sent.m, SIP_METHOD));
    else
        snprintf(out + used, size - used, "> %s %u ", sip_text(&sent.m, SIP_METHOD), sent.m.head.cseq);
    tell_body(&sent.m, out, size);
}

static void tell_event(char *out, size_t size)
{
    size_t used = strlen(out);
    static const char *const names[] = {"",         "ringing", "accepted", "confirmed",
                                        "released", "asked",   "replied",  "another"};
    if (plan.event == LEG_NOTHING)
        return;
    used += (size_t)snprintf(out + used, size - used, "! %s ", names[plan.event]);
    if (plan.event == LEG_RELEASED)
        used += (size_t)snprintf(out + used, size - used, "%s ", leg_reason_text(plan.reason));
    if (plan.status)
        used += (size_t)snprintf(out + used, size - used, "%u ", plan.status);
    if (plan.event == LEG_ASKED)
        snprintf(out + used, size - used, "%s %u ", sip_text(&heard.m, SIP_METHOD), heard.m.head.cseq);
    if (plan.event == LEG_REPLIED)
        snprintf(out + used, size - used, "to %u ", plan.number);
    if (plan.event != LEG_RELEASED)
        tell_body(&heard.m, out, size);
}

static void tell_plan(char *out, size_t size)
{
    if (plan.keep >= 0) {
        const struct leg_send *send = &plan.send[plan.keep];
        assert_true(send->length <= sizeof kept);
        memcpy(kept, send->bytes, send->length);
        kept_length = send->length;
    }
    for (int i = 0; i < plan.send_count; i++)
        tell_sent(&plan.send[i], out, size);
    tell_event(out, size);
}

/* ---- the telephone's messages ----------------------------------------------------------------- */

static struct sip_message *say(const char *text)
{
    assert_int_equal(sip_parse(text, strlen(text), telephone, &heard.m, sizeof heard), SIP_GOOD);
    return &heard.m;
}

static const char *length_and_body(const char *body, char out[static 100])
{
    snprintf(out, 100, "%sContent-Length: %zu\r\n\r\n%s%s", body ? "Content-Type: application/sdp\r\n" : "",
             body ? strlen(body) + 2 : 0, body ? body : "", body ? "\r\n" : "");
    return out;
}

/* A request of the telephone: as the caller for an incoming leg, as the callee for an outgoing one. */
static struct sip_message *request(const char *method, unsigned cseq, const char *to_tag, const char *body)
{
    char text[1200], end[100];
    snprintf(
        text, sizeof text,
        "%s sip:x@127.0.0.1:5060 SIP/2.0\r\nVia: SIP/2.0/UDP 127.0.0.1:5070;branch=z9hG4bK%u\r\n"
        "From: <sip:al@127.0.0.1>;tag=tel\r\nTo: <sip:bob@127.0.0.1>%s%s\r\nCall-ID: c1\r\nCSeq: %u %s\r\n"
        "Contact: <sip:al@127.0.0.1:5070>\r\n%s",
        method, cseq, *to_tag ? ";tag=" : "", to_tag, cseq, method, length_and_body(body, end));
    return say(text);
}

static struct sip_message *response(unsigned status, const char *method, unsigned cseq, const char *body)
{
    char text[1200], end[100];
    snprintf(text, sizeof text,
             "SIP/2.0 %u x\r\nVia: SIP/2.0/UDP 127.0.0.1:5060;branch=%s\r\nFrom: %s\r\n"
             "To: <sip:bob@127.0.0.1>;tag=tel\r\nCall-ID: %s\r\nCSeq: %u %s\r\nContact: "
             "<sip:bob@127.0.0.1:5070>\r\n%s",
             status, leg.card.branch, leg.card.self, leg.card.call_id, cseq, method,
             length_and_body(body, end));
    return say(text);
}

static void open_incoming(void)
{
    request("INVITE", 1, "", "v=offer");
    opened = heard;
    leg_open_incoming(&leg, &setup, &opened.m, now, &plan);
}

static void open_outgoing(const char *offer)
{
    struct leg_callee callee = {"b.c1", "sip:bob@127.0.0.1:5070", telephone, request("INVITE", 1, "", offer),
                                "bob"};
    leg_open_outgoing(&leg, &setup, &callee, now, &plan);
}

/* ---- tables ----------------------------------------------------------------------------------- */

/* `what` is one of: in, out, out bare (without a body); METHOD CSEQ (of the telephone, in the dialog),
 * METHOD CSEQ outside; STATUS METHOD CSEQ; ring, answer, refuse STATUS, confirm, hangup; ask METHOD CSEQ,
 * a request of the other telephone; meet CSEQ, the leg that replaces this one; reply STATUS, the other
 * telephone's answer; until. A body stands behind
 * "with". */
struct line {
    int64_t at_ms;
    const char *what;
    const char *expected;
};

static void run_until(int64_t at_ms, char *did, size_t room)
{
    while (leg_deadline_ms(&leg) <= at_ms) {
        now = leg_deadline_ms(&leg);
        size_t used = strlen(did);
        snprintf(did + used, room - used, "%lld: ", (long long)now);
        heard.m.body_length = 0;
        leg_tick(&leg, now, &plan);
        tell_plan(did, room);
        if (leg_is_over(&leg))
            strncat(did, "over ", room - strlen(did) - 1);
    }
}

static void hear(const char *what, const char *body)
{
    char word[16], method[16], outside[16] = "";
    unsigned number = 0, cseq = 0;
    if (sscanf(what, "%u %15s %u", &number, method, &cseq) == 3) {
        leg_message(&leg, response(number, method, cseq, body), now, &plan);
        return;
    }
    if (sscanf(what, "ask %15s %u", method, &cseq) == 2) {
        leg_ask(&leg, &other_leg, request(method, cseq, "", body), &plan);
        return;
    }
    if (sscanf(what, "meet %u", &cseq) == 1) {
        leg_meet(&leg, request("INVITE", cseq, "", body), now, &plan);
        return;
    }
    assert_true(sscanf(what, "%15s %u %15s", word, &cseq, outside) >= 2);
    bool is_outside = strcmp(outside, "outside") == 0;
    leg_message(&leg, request(word, cseq, is_outside ? "" : leg.card.local_tag, body), now, &plan);
    if (plan.event == LEG_ASKED)
        asked = heard;
}

static void happen(const char *what)
{
    static const struct sip_body accepted = {"application/sdp", "v=answer\r\n", 10};
    char first[64];
    const char *with = strstr(what, "with ");
    const char *body = with ? with + 5 : NULL;
    unsigned status = 0;
    snprintf(first, sizeof first, "%.*s", (int)(with ? with - what : (long)strlen(what)), what);
    if (strcmp(what, "in") == 0)
        open_incoming();
    else if (strcmp(what, "out") == 0)
        open_outgoing("v=offer");
    else if (strcmp(what, "out bare") == 0)
        open_outgoing(NULL);
    else if (strcmp(what, "ring") == 0)
        leg_ring(&leg, 180, (struct sip_body){0}, &plan);
    else if (strcmp(what, "answer") == 0)
        leg_answer(&leg, accepted, now, &plan);
    else if (sscanf(what, "refuse %u", &status) == 1)
        leg_refuse(&leg, (uint16_t)status, now, &plan);
    else if (sscanf(what, "reply %u", &status) == 1)
        leg_reply(&leg, &asked.m, (uint16_t)status, body ? response(status, "INVITE", 1, body) : NULL, &plan);
    else if (strcmp(what, "confirm") == 0)
        leg_confirm(&leg, accepted, now, &plan);
    else if (strcmp(what, "hangup") == 0)
        leg_hangup(&leg, now, &plan);
    else
        hear(first, body);
}

static void play(const struct line *lines)
{
    now = 0;
    memset(&leg, 0xa5, sizeof leg);
    for (const struct line *l = lines; l->what; l++) {
        char did[2000] = "";
        if (strcmp(l->what, "until") == 0) {
            run_until(l->at_ms, did, sizeof did);
            now = l->at_ms;
        } else {
            assert_true(l->at_ms >= now);
            now = l->at_ms;
            happen(l->what);
            tell_plan(did, sizeof did);
        }
        if (did[0] == '\0')
            strcpy(did, ".");
        else
            did[strlen(did) - 1] = '\0';
        if (strcmp(did, l->expected) != 0)
            fail_msg("at %lld, %s:\n  expected %s\n  but did  %s", (long long)l->at_ms, l->what, l->expected,
                     did);
    }
}

#define STORY(name, ...)                                                   \
    static void name(void **state)                                         \
    {                                                                      \
        static const struct line lines[] = {__VA_ARGS__, {0, NULL, NULL}}; \
        (void)state;                                                       \
        play(lines);                                                       \
    }

/* ---- incoming --------------------------------------------------------------------------------- */

STORY(an_incoming_call_rings_is_answered_and_ends_with_the_callers_bye, {0, "in", "> 100 INVITE"},
      {10, "ring", "> 180 INVITE"}, {20, "answer", "> 200 INVITE with v=answer"},
      {30, "ACK 1", "! confirmed"}, {5000, "BYE 2", "> 200 BYE ! released hung up"},
      {5500, "BYE 2", "> 200 BYE"}, /* our 200 was lost; timer J */
      {37000, "until", "37000: over"})

STORY(an_incoming_call_that_we_end_repeats_its_bye_until_it_is_answered, {0, "in", "> 100 INVITE"},
      {20, "answer", "> 200 INVITE with v=answer"}, {30, "ACK 1", "! confirmed"}, {1000, "hangup", "> BYE 1"},
      {2600, "until", "1500: > BYE 1 2500: > BYE 1"},                                    /* timer E */
      {2700, "200 BYE 1", "."}, {2800, "200 BYE 1", "."}, {7700, "until", "7700: over"}) /* timer K */

STORY(a_bye_without_an_answer_is_given_up, {0, "in", "> 100 INVITE"},
      {0, "answer", "> 200 INVITE with v=answer"}, {0, "ACK 1", "! confirmed"}, {0, "hangup", "> BYE 1"},
      {40000, "until",
       "500: > BYE 1 1500: > BYE 1 3500: > BYE 1 7500: > BYE 1 11500: > BYE 1 15500: > BYE 1 "
       "19500: > BYE 1 23500: > BYE 1 27500: > BYE 1 31500: > BYE 1 32000: over"}) /* timer F */

STORY(an_invite_that_is_repeated_gets_the_last_response_again, {0, "in", "> 100 INVITE"},
      {1, "INVITE 1 outside", "> 100 INVITE"}, {10, "ring", "> 180 INVITE"},
      {11, "INVITE 1 outside", "> 180 INVITE"}, {20, "answer", "> 200 INVITE with v=answer"},
      {21, "INVITE 1 outside", "> 200 INVITE with v=answer"}, {30, "ACK 1", "! confirmed"},
      {31, "INVITE 1 outside", "."}, {32, "ACK 1", "."})

STORY(an_answer_is_repeated_until_acknowledged, {0, "in", "> 100 INVITE"},
      {0, "answer", "> 200 INVITE with v=answer"},
      {1600, "until", "500: > 200 INVITE with v=answer 1500: > 200 INVITE with v=answer"},
      {1700, "ACK 1 with v=late", "! confirmed with v=late"}, {9000, "until", "."})

STORY(
    an_answer_that_is_never_acknowledged_ends_with_bye, {0, "in", "> 100 INVITE"},
    {0, "answer", "> 200 INVITE with v=answer"},
    {31999, "until",
     "500: > 200 INVITE with v=answer 1500: > 200 INVITE with v=answer 3500: > 200 INVITE with v=answer "
     "7500: > 200 INVITE with v=answer 11500: > 200 INVITE with v=answer 15500: > 200 INVITE with v=answer "
     "19500: > 200 INVITE with v=answer 23500: > 200 INVITE with v=answer 27500: > 200 INVITE with v=answer "
     "31500: > 200 INVITE with v=answer"},
    {32000, "until", "32000: > BYE 1 ! released no ACK"}, {32010, "200 BYE 1", "."},
    {37010, "until", "37010: over"})

STORY(a_bye_of_ours_waits_for_the_ack, {0, "in", "> 100 INVITE"},
      {10, "answer", "> 200 INVITE with v=answer"}, {20, "hangup", "."}, {30, "ACK 1", "> BYE 1"},
      {40, "200 BYE 1", "."}, {5040, "until", "5040: over"})

STORY(a_bye_that_overtakes_the_ack_ends_the_call, {0, "in", "> 100 INVITE"},
      {10, "answer", "> 200 INVITE with v=answer"}, {20, "BYE 2", "> 200 BYE ! released hung up"},
      {30, "ACK 1", "."}, {32020, "until", "32020: over"})

STORY(a_refusal_is_repeated_until_acknowledged, {0, "in", "> 100 INVITE"}, {0, "refuse 486", "> 486 INVITE"},
      {600, "until", "500: > 486 INVITE"}, /* timer G */
      {700, "INVITE 1 outside", "> 486 INVITE"}, {800, "ACK 1", "."},
      {5800, "until", "5800: over"}) /* timer I */

STORY(a_refusal_that_is_never_acknowledged_is_given_up, {0, "in", "> 100 INVITE"},
      {0, "refuse 404", "> 404 INVITE"},
      {31999, "until",
       "500: > 404 INVITE 1500: > 404 INVITE 3500: > 404 INVITE 7500: > 404 INVITE "
       "11500: > 404 INVITE 15500: > 404 INVITE 19500: > 404 INVITE 23500: > 404 INVITE "
       "27500: > 404 INVITE 31500: > 404 INVITE"},
      {32000, "until", "32000: over"}) /* timer H */

STORY(a_cancel_before_the_answer_ends_the_call_with_487, {0, "in", "> 100 INVITE"},
      {10, "ring", "> 180 INVITE"},
      {20, "CANCEL 1 outside", "> 200 CANCEL > 487 INVITE ! released cancelled"},
      {21, "CANCEL 1 outside", "> 200 CANCEL"}, {22, "answer", "."}, {30, "ACK 1", "."},
      {5030, "until", "5030: over"})

STORY(a_cancel_after_the_answer_changes_nothing, {0, "in", "> 100 INVITE"},
      {10, "answer", "> 200 INVITE with v=answer"}, {20, "CANCEL 1 outside", "> 200 CANCEL"},
      {30, "ACK 1", "! confirmed"})

STORY(a_call_that_lasts_too_long_is_ended, {0, "in", "> 100 INVITE"},
      {0, "answer", "> 200 INVITE with v=answer"}, {100, "ACK 1", "! confirmed"},
      {100100, "until", "100100: > BYE 1 ! released too long"})

STORY(a_hangup_before_the_answer_refuses, {0, "in", "> 100 INVITE"}, {10, "hangup", "> 480 INVITE"},
      {20, "ACK 1", "."})

STORY(requests_of_another_dialog_or_unknown_ones_do_not_disturb, {0, "in", "> 100 INVITE"},
      {10, "answer", "> 200 INVITE with v=answer"}, {20, "ACK 1 outside", "."}, {30, "ACK 1", "! confirmed"},
      {40, "BYE 2 outside", "> 481 BYE"}, {50, "INFO 2 outside", "> 481 INFO"},
      {60, "OPTIONS 3", "> 200 OPTIONS"}, {70, "PUBLISH 4", "> 405 PUBLISH"},
      {80, "BYE 5", "> 200 BYE ! released hung up"}, {90, "INFO 6", "> 481 INFO"})

STORY(another_invite_with_the_call_id_is_told_apart, {0, "in", "> 100 INVITE"},
      {10, "INVITE 2 outside", "> 482 INVITE"}, {20, "refuse 486", "> 486 INVITE"},
      {30, "INVITE 2 outside", "."}, {40, "ACK 1", "."}, {50, "INVITE 1 outside", "."},
      {60, "INVITE 2 outside", "! another"})

/* ---- requests between the two telephones ----------------------------------------------------------- */

STORY(hold_goes_to_the_other_telephone_and_its_answer_comes_back, {0, "in", "> 100 INVITE"},
      {10, "answer", "> 200 INVITE with v=answer"}, {20, "INVITE 3 with v=hold", "."},
      {25, "ask INFO 2", "."}, {30, "ACK 1", "! confirmed"},
      {40, "INVITE 3 with v=hold", "! asked INVITE 3 with v=hold"},
      {50, "reply 200 with v=held", "> 200 INVITE with v=held"}, {60, "ACK 3", "! asked ACK 3"},
      {70, "INFO 4 with digit", "! asked INFO 4 with digit"}, {80, "reply 200", "> 200 INFO"})

STORY(what_the_other_telephone_asks_is_the_same_each_time_it_comes, {0, "out", "> INVITE 1 with v=offer"},
      {10, "ask INFO 2", "! replied 491 to 2"},
      {20, "200 INVITE 1 with v=answer", "> ACK 1 ! accepted 200 with v=answer"},
      {30, "ask INVITE 2 with v=hold", "> INVITE 2 with v=hold"},
      {530, "ask INVITE 2 with v=hold", "> INVITE 2 with v=hold"},
      {540, "100 INVITE 2", "! replied 100 to 2"},
      {550, "200 INVITE 2 with v=held", "! replied 200 to 2 with v=held"}, {560, "ask ACK 2", "> ACK 2"},
      {570, "ask INFO 7 with digit", "> INFO 7 with digit"}, {580, "200 INFO 7", "! replied 200 to 7"},
      {590, "hangup", "> BYE 8"}, {600, "ask INFO 9", "! replied 491 to 9"})

STORY(requests_to_the_caller_are_numbered_as_they_came, {0, "in", "> 100 INVITE"},
      {10, "answer", "> 200 INVITE with v=answer"}, {20, "ACK 1", "! confirmed"},
      {30, "ask NOTIFY 100", "> NOTIFY 100"}, {40, "200 NOTIFY 100", "! replied 200 to 100"},
      {50, "hangup", "> BYE 101"})

STORY(another_telephone_takes_the_place_of_one, {0, "out", "> INVITE 1 with v=offer"},
      {10, "200 INVITE 1 with v=answer", "> ACK 1 ! accepted 200 with v=answer"},
      {20, "ask INFO 50", "> INFO 50"}, {30, "meet 3 with v=third", "> INVITE 51 with v=third"},
      {600, "until", "530: > INVITE 51 with v=third"}, {610, "100 INVITE 51", "! replied 100 to 3"},
      {5000, "until", "."}, {5010, "200 INVITE 51 with v=yes", "> ACK 51 ! replied 200 to 3 with v=yes"},
      {5510, "200 INVITE 51 with v=yes", "> ACK 51 ! replied 200 to 3 with v=yes"},
      {5520, "ask INFO 4", "> INFO 52"}, {5530, "200 INFO 52", "! replied 200 to 4"})

STORY(a_telephone_that_does_not_answer_a_third_one_keeps_its_call, {0, "out", "> INVITE 1 with v=offer"},
      {0, "200 INVITE 1 with v=answer", "> ACK 1 ! accepted 200 with v=answer"},
      {0, "meet 3 with v=third", "> INVITE 3 with v=third"}, {1000, "until", "500: > INVITE 3 with v=third"},
      {32000, "until",
       "1500: > INVITE 3 with v=third 3500: > INVITE 3 with v=third 7500: > INVITE 3 with v=third "
       "11500: > INVITE 3 with v=third 15500: > INVITE 3 with v=third 19500: > INVITE 3 with v=third "
       "23500: > INVITE 3 with v=third 27500: > INVITE 3 with v=third 31500: > INVITE 3 with v=third "
       "32000: ! replied 408 to 0"},
      {32010, "hangup", "> BYE 4"})

/* ---- outgoing --------------------------------------------------------------------------------- */

STORY(an_outgoing_call_rings_is_accepted_and_ends_with_our_bye, {0, "out", "> INVITE 1 with v=offer"},
      {5, "100 INVITE 1", "."}, {10, "180 INVITE 1", "! ringing 180"},
      {15, "183 INVITE 1 with v=early", "! ringing 183 with v=early"},
      {20, "200 INVITE 1 with v=answer", "> ACK 1 ! accepted 200 with v=answer"}, {30, "confirm", "."},
      {9000, "hangup", "> BYE 2"}, {9010, "200 BYE 2", "."}, {14010, "until", "14010: over"})

STORY(an_invite_is_repeated_ever_slower_and_given_up, {0, "out", "> INVITE 1 with v=offer"},
      {31999, "until",
       "500: > INVITE 1 with v=offer 1500: > INVITE 1 with v=offer 3500: > INVITE 1 with v=offer "
       "7500: > INVITE 1 with v=offer 15500: > INVITE 1 with v=offer "
       "31500: > INVITE 1 with v=offer"},                     /* timer A */
      {32000, "until", "32000: ! released unreachable over"}) /* timer B */

STORY(a_sign_of_life_ends_the_repeating, {0, "out", "> INVITE 1 with v=offer"},
      {600, "until", "500: > INVITE 1 with v=offer"}, {700, "100 INVITE 1", "."}, {50000, "until", "."})

STORY(an_answer_that_comes_again_is_acknowledged_again, {0, "out", "> INVITE 1 with v=offer"},
      {10, "200 INVITE 1 with v=answer", "> ACK 1 ! accepted 200 with v=answer"},
      {510, "200 INVITE 1 with v=answer", "> ACK 1"}, {600, "hangup", "> BYE 2"},
      {700, "200 INVITE 1 with v=answer", "> ACK 1"}, {1200, "until", "1100: > BYE 2"},
      {1300, "200 BYE 2", "."})

STORY(without_an_offer_the_ack_waits_for_the_callers, {0, "out bare", "> INVITE 1"},
      {10, "200 INVITE 1 with v=offer2", "! accepted 200 with v=offer2"},
      {20, "200 INVITE 1 with v=offer2", "."}, {30, "confirm", "> ACK 1 with v=answer"},
      {40, "200 INVITE 1 with v=offer2", "> ACK 1 with v=answer"}, {50, "hangup", "> BYE 2"})

STORY(a_caller_that_never_confirms_ends_the_outgoing_leg, {0, "out bare", "> INVITE 1"},
      {0, "200 INVITE 1 with v=offer2", "! accepted 200 with v=offer2"},
      {32000, "until", "32000: > ACK 1 > BYE 2 ! released no ACK"})

STORY(a_rejection_is_acknowledged_each_time, {0, "out", "> INVITE 1 with v=offer"},
      {10, "486 INVITE 1", "> ACK 1 ! released rejected 486"}, {510, "486 INVITE 1", "> ACK 1"},
      {32010, "until", "32010: over"}) /* timer D */

STORY(a_hangup_while_it_rings_cancels, {0, "out", "> INVITE 1 with v=offer"},
      {10, "180 INVITE 1", "! ringing 180"}, {20, "hangup", "> CANCEL 1"}, {600, "until", "520: > CANCEL 1"},
      {610, "200 CANCEL 1", "."}, {620, "487 INVITE 1", "> ACK 1"}, {630, "487 INVITE 1", "> ACK 1"},
      {32620, "until", "32620: over"})

STORY(a_cancel_waits_for_the_first_sign_of_life, {0, "out", "> INVITE 1 with v=offer"}, {10, "hangup", "."},
      {600, "until", "500: > INVITE 1 with v=offer"}, {610, "180 INVITE 1", "> CANCEL 1"})

STORY(an_answer_that_crosses_the_cancel_is_acknowledged_and_ended, {0, "out", "> INVITE 1 with v=offer"},
      {10, "180 INVITE 1", "! ringing 180"}, {20, "hangup", "> CANCEL 1"},
      {30, "200 INVITE 1 with v=answer", "> ACK 1 > BYE 2"}, {40, "200 CANCEL 1", "."},
      {50, "200 BYE 2", "."}, {5050, "until", "5050: over"})

STORY(a_cancelled_invite_that_never_ends_is_given_up, {0, "out", "> INVITE 1 with v=offer"},
      {0, "180 INVITE 1", "! ringing 180"}, {0, "hangup", "> CANCEL 1"}, {10, "200 CANCEL 1", "."},
      {32000, "until", "32000: over"})

STORY(what_rings_too_long_is_cancelled, {0, "out", "> INVITE 1 with v=offer"},
      {10, "180 INVITE 1", "! ringing 180"}, {60000, "until", "60000: > CANCEL 1 ! released no answer"},
      {60010, "487 INVITE 1", "> ACK 1"})

STORY(the_callee_may_hang_up_too, {0, "out", "> INVITE 1 with v=offer"},
      {10, "200 INVITE 1 with v=answer", "> ACK 1 ! accepted 200 with v=answer"},
      {20, "BYE 1", "> 200 BYE ! released hung up"}, {30, "hangup", "."}, {32020, "until", "32020: over"})

STORY(byes_that_cross_are_both_answered, {0, "out", "> INVITE 1 with v=offer"},
      {10, "200 INVITE 1 with v=answer", "> ACK 1 ! accepted 200 with v=answer"}, {20, "hangup", "> BYE 2"},
      {30, "BYE 1", "> 200 BYE"}, {40, "200 BYE 2", "."}, {32030, "until", "32030: over"})

/* ---- cases that a table cannot express ---------------------------------------------------------- */

/* The branch of the last message that the leg sent. */
static const char *branch_sent(void)
{
    char ignored[4000] = "";
    tell_plan(ignored, sizeof ignored);
    return sip_text(&sent.m, SIP_BRANCH);
}

static void cancel_and_ack_of_a_rejection_carry_the_branch_of_the_invite(void **state)
{
    char invite_branch[100];
    (void)state;
    now = 0;
    open_outgoing("v=offer");
    strcpy(invite_branch, branch_sent());
    leg_message(&leg, response(180, "INVITE", 1, NULL), now, &plan);
    leg_hangup(&leg, now, &plan);
    assert_string_equal(branch_sent(), invite_branch);
    assert_string_equal(sip_text(&sent.m, SIP_TO_TAG), "");
    leg_message(&leg, response(487, "INVITE", 1, NULL), now, &plan);
    assert_string_equal(branch_sent(), invite_branch);
    assert_string_equal(sip_text(&sent.m, SIP_TO_TAG), "tel");
}

static void an_ack_of_a_2xx_and_a_bye_have_branches_of_their_own(void **state)
{
    char invite_branch[100], ack_branch[100];
    (void)state;
    now = 0;
    open_outgoing("v=offer");
    strcpy(invite_branch, branch_sent());
    leg_message(&leg, response(200, "INVITE", 1, "v=answer"), now, &plan);
    strcpy(ack_branch, branch_sent());
    assert_string_not_equal(ack_branch, invite_branch);
    assert_string_equal(sip_text(&sent.m, SIP_TO_TAG), "tel");
    leg_hangup(&leg, now, &plan);
    assert_string_not_equal(branch_sent(), ack_branch);
    assert_string_not_equal(branch_sent(), invite_branch);
}

/* The ACK of a rejected hold belongs to its transaction, the ACK of an accepted one does not. */
static void the_ack_of_a_hold_has_the_branch_that_its_answer_asks_for(void **state)
{
    char hold[100];
    (void)state;
    now = 0;
    open_outgoing("v=offer");
    leg_message(&leg, response(200, "INVITE", 1, "v=answer"), now, &plan);
    leg_ask(&leg, &other_leg, request("INVITE", 2, "", "v=hold"), &plan);
    strcpy(hold, branch_sent());
    leg_message(&leg, response(488, "INVITE", 2, NULL), now, &plan);
    leg_ask(&leg, &other_leg, request("ACK", 2, "", NULL), &plan);
    assert_string_equal(branch_sent(), hold);
    leg_ask(&leg, &other_leg, request("INVITE", 3, "", "v=hold"), &plan);
    strcpy(hold, branch_sent());
    leg_message(&leg, response(200, "INVITE", 3, "v=held"), now, &plan);
    leg_ask(&leg, &other_leg, request("ACK", 3, "", NULL), &plan);
    assert_string_not_equal(branch_sent(), hold);
}

static void an_answer_to_a_request_of_another_leg_is_no_answer(void **state)
{
    char text[600];
    (void)state;
    now = 0;
    open_outgoing("v=offer");
    snprintf(text, sizeof text,
             "SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP 127.0.0.1:5060;branch=z9hG4bKother\r\nFrom: %s\r\nTo: "
             "<sip:bob@h>;tag=t\r\n"
             "Call-ID: %s\r\nCSeq: 1 INVITE\r\n\r\n",
             leg.card.self, leg.card.call_id);
    leg_message(&leg, say(text), now, &plan);
    assert_int_equal(leg.card.state, LEG_CALLING);
}

static void an_invite_without_contact_is_refused(void **state)
{
    char did[200] = "";
    (void)state;
    request("INVITE", 1, "", NULL);
    memset(heard.m.contact, 0, sizeof heard.m.contact);
    memset(&heard.m.contact_at, 0, sizeof heard.m.contact_at);
    leg_open_incoming(&leg, &setup, &heard.m, 0, &plan);
    tell_plan(did, sizeof did);
    assert_string_equal(did, "> 400 INVITE ! released rejected 400 ");
}

#define PROXIES "Record-Route: <sip:127.0.0.1:5070;lr>\r\nRecord-Route: <sip:far.example;lr>\r\n"

/* Two proxies record their route in the INVITE: all later requests of its dialog go through them. */
static void requests_of_a_dialog_go_the_way_that_its_invite_came(void **state)
{
    size_t length;
    (void)state;
    say("INVITE sip:x@127.0.0.1:5060 SIP/2.0\r\nVia: SIP/2.0/UDP 127.0.0.1:5070;branch=z9hG4bK1\r\n" PROXIES
        "From: <sip:al@h>;tag=tel\r\nTo: <sip:bob@h>\r\nCall-ID: c1\r\nCSeq: 1 INVITE\r\n"
        "Contact: <sip:al@127.0.0.9:7>\r\n\r\n");
    opened = heard;
    leg_open_incoming(&leg, &setup, &heard.m, 0, &plan);
    leg.invite = &opened.m;
    leg_answer(&leg, (struct sip_body){0}, 0, &plan);
    leg_message(&leg, request("ACK", 1, leg.card.local_tag, NULL), 0, &plan);
    leg_hangup(&leg, 0, &plan);
    branch_sent(); /* the request went to 127.0.0.1:5070 */
    assert_string_equal(sip_header(&sent.m, "Route", 0, &length),
                        "<sip:127.0.0.1:5070;lr>\r\nRoute: <sip:far.example;lr>\r\n");
    assert_string_equal(sent.m.target.host, "127.0.0.9");
}

static void the_callee_sees_the_callers_name(void **state)
{
    (void)state;
    now = 0;
    say("INVITE sip:x@127.0.0.1:5060 SIP/2.0\r\nVia: SIP/2.0/UDP 127.0.0.1:5070;branch=z9hG4bK1\r\n"
        "From: \"J\303\266rg \\\"Jo\\\" <x>\" <sip:al@h>;tag=tel\r\nTo: <sip:bob@h>\r\nCall-ID: c1\r\nCSeq: "
        "1 INVITE\r\n"
        "Contact: <sip:al@127.0.0.1:5070>\r\nMax-Forwards: 5\r\n\r\n");
    struct leg_callee callee = {"b.c1", "sip:bob@127.0.0.1:5070", telephone, &heard.m, "bob"};
    leg_open_outgoing(&leg, &setup, &callee, now, &plan);
    branch_sent();
    assert_string_equal(sip_text(&sent.m, SIP_FROM_NAME), "\"J\303\266rg \\\"Jo\\\" <x>\"");
    assert_string_equal(sent.m.from.user, "al");
    assert_int_equal(sent.m.hops_left, 4);
}

static void to_has_the_called_number_or_else_the_target(void **state)
{
    static const struct {
        const char *user, *to;
    } cases[] = {{"bob", "<sip:bob@127.0.0.1:5060>"},
                 {"b>b", "<sip:b%3Eb@127.0.0.1:5060>"},
                 {"", "<sip:line-1@127.0.0.1:5070>"},
                 {NULL, "<sip:line-1@127.0.0.1:5070>"}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct leg_callee callee = {"b.c1", "sip:line-1@127.0.0.1:5070", telephone,
                                    request("INVITE", 1, "", NULL), cases[i].user};
        leg_open_outgoing(&leg, &setup, &callee, 0, &plan);
        branch_sent();
        assert_string_equal(sip_text(&sent.m, SIP_TO), cases[i].to);
        assert_string_equal(sent.m.target.user, "line-1");
    }
}

static void what_does_not_fit_in_a_datagram_ends_the_leg(void **state)
{
    static char body[SIP_DATAGRAM_MAX];
    char did[200] = "";
    (void)state;
    now = 0;
    open_incoming();
    memset(body, 'x', sizeof body);
    leg_answer(&leg, (struct sip_body){"application/sdp", body, sizeof body - 100}, 0, &plan);
    tell_plan(did, sizeof did);
    assert_string_equal(did, "> 513 INVITE ! released too large ");
}

static void a_call_id_is_made_from_the_callers_for_each_telephone(void **state)
{
    char out[SIP_CALL_ID_MAX], longest[SIP_CALL_ID_MAX];
    (void)state;
    assert_true(leg_call_id("c1@h", 0, out));
    assert_string_equal(out, "b.c1@h");
    assert_true(leg_call_id("c1@h", LEG_CALL_IDS - 1, out));
    assert_string_equal(out, "z.c1@h");
    assert_false(leg_call_id("c1@h", LEG_CALL_IDS, out));
    memset(longest, 'x', sizeof longest);
    longest[SIP_CALL_ID_MAX - 3] = '\0';
    assert_true(leg_call_id(longest, 0, out));
    longest[SIP_CALL_ID_MAX - 3] = 'x';
    longest[SIP_CALL_ID_MAX - 2] = '\0';
    assert_false(leg_call_id(longest, 0, out));
}

static void a_leg_that_is_replaced_must_be_named_exactly(void **state)
{
    char text[600];
    (void)state;
    now = 0;
    open_incoming();
    const char *const format =
        "INVITE sip:x@h SIP/2.0\r\nVia: SIP/2.0/UDP h;branch=z9hG4bK1\r\nFrom: <sip:al@h>;tag=n\r\nTo: "
        "<sip:bob@h>\r\n"
        "Call-ID: c2\r\nCSeq: 1 INVITE\r\nReplaces: %s;from-tag=%s;to-tag=%s;early-only\r\n\r\n";
    snprintf(text, sizeof text, format, "c1", "tel", leg.card.local_tag);
    assert_true(leg_is_replaced_by(&leg.card, say(text)));
    snprintf(text, sizeof text, format, "c1", "other", leg.card.local_tag);
    assert_false(leg_is_replaced_by(&leg.card, say(text)));
    snprintf(text, sizeof text, format, "c1", "tel", "guessed");
    assert_false(leg_is_replaced_by(&leg.card, say(text)));
    assert_false(leg_is_replaced_by(&leg.card, request("INVITE", 1, "", NULL)));
    snprintf(text, sizeof text,
             "INVITE sip:x@h?Replaces=c1%%3Bto-tag%%3D%s%%3Bfrom-tag%%3Dtel SIP/2.0\r\nVia: SIP/2.0/UDP "
             "h;branch=z9hG4bK1\r\n"
             "From: <sip:al@h>;tag=n\r\nTo: <sip:bob@h>\r\nCall-ID: c2\r\nCSeq: 1 INVITE\r\n\r\n",
             leg.card.local_tag);
    assert_true(leg_is_replaced_by(&leg.card, say(text)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_incoming_call_rings_is_answered_and_ends_with_the_callers_bye),
        cmocka_unit_test(an_incoming_call_that_we_end_repeats_its_bye_until_it_is_answered),
        cmocka_unit_test(a_bye_without_an_answer_is_given_up),
        cmocka_unit_test(an_invite_that_is_repeated_gets_the_last_response_again),
        cmocka_unit_test(an_answer_is_repeated_until_acknowledged),
        cmocka_unit_test(an_answer_that_is_never_acknowledged_ends_with_bye),
        cmocka_unit_test(a_bye_of_ours_waits_for_the_ack),
        cmocka_unit_test(a_bye_that_overtakes_the_ack_ends_the_call),
        cmocka_unit_test(a_refusal_is_repeated_until_acknowledged),
        cmocka_unit_test(a_refusal_that_is_never_acknowledged_is_given_up),
        cmocka_unit_test(a_cancel_before_the_answer_ends_the_call_with_487),
        cmocka_unit_test(a_cancel_after_the_answer_changes_nothing),
        cmocka_unit_test(a_call_that_lasts_too_long_is_ended),
        cmocka_unit_test(a_hangup_before_the_answer_refuses),
        cmocka_unit_test(requests_of_another_dialog_or_unknown_ones_do_not_disturb),
        cmocka_unit_test(another_invite_with_the_call_id_is_told_apart),
        cmocka_unit_test(hold_goes_to_the_other_telephone_and_its_answer_comes_back),
        cmocka_unit_test(what_the_other_telephone_asks_is_the_same_each_time_it_comes),
        cmocka_unit_test(requests_to_the_caller_are_numbered_as_they_came),
        cmocka_unit_test(another_telephone_takes_the_place_of_one),
        cmocka_unit_test(a_telephone_that_does_not_answer_a_third_one_keeps_its_call),
        cmocka_unit_test(an_outgoing_call_rings_is_accepted_and_ends_with_our_bye),
        cmocka_unit_test(an_invite_is_repeated_ever_slower_and_given_up),
        cmocka_unit_test(a_sign_of_life_ends_the_repeating),
        cmocka_unit_test(an_answer_that_comes_again_is_acknowledged_again),
        cmocka_unit_test(without_an_offer_the_ack_waits_for_the_callers),
        cmocka_unit_test(a_caller_that_never_confirms_ends_the_outgoing_leg),
        cmocka_unit_test(a_rejection_is_acknowledged_each_time),
        cmocka_unit_test(a_hangup_while_it_rings_cancels),
        cmocka_unit_test(a_cancel_waits_for_the_first_sign_of_life),
        cmocka_unit_test(an_answer_that_crosses_the_cancel_is_acknowledged_and_ended),
        cmocka_unit_test(a_cancelled_invite_that_never_ends_is_given_up),
        cmocka_unit_test(what_rings_too_long_is_cancelled),
        cmocka_unit_test(the_callee_may_hang_up_too),
        cmocka_unit_test(byes_that_cross_are_both_answered),
        cmocka_unit_test(cancel_and_ack_of_a_rejection_carry_the_branch_of_the_invite),
        cmocka_unit_test(an_ack_of_a_2xx_and_a_bye_have_branches_of_their_own),
        cmocka_unit_test(an_answer_to_a_request_of_another_leg_is_no_answer),
        cmocka_unit_test(an_invite_without_contact_is_refused),
        cmocka_unit_test(what_does_not_fit_in_a_datagram_ends_the_leg),
        cmocka_unit_test(a_call_id_is_made_from_the_callers_for_each_telephone),
        cmocka_unit_test(the_ack_of_a_hold_has_the_branch_that_its_answer_asks_for),
        cmocka_unit_test(requests_of_a_dialog_go_the_way_that_its_invite_came),
        cmocka_unit_test(the_callee_sees_the_callers_name),
        cmocka_unit_test(to_has_the_called_number_or_else_the_target),
        cmocka_unit_test(a_leg_that_is_replaced_must_be_named_exactly),
    };
    if (sip_prepare() != SIP_GOOD)
        return 2;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
