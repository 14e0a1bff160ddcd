/* exchange/tests/sip.c - reading and writing SIP messages. */
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include "case.h"

#include "sip.h"

#define VIA     "Via: SIP/2.0/UDP 10.0.0.1:5070;branch=z9hG4bKa\r\n"
#define PARTIES "From: Al <sip:al@10.0.0.1>;tag=f1\r\nTo: <sip:bob@10.0.0.2>\r\nCall-ID: c1@10.0.0.1\r\n"
#define INVITE  "INVITE sip:bob@10.0.0.2:5080 SIP/2.0\r\n"
#define SDP     "Content-Type: application/sdp\r\nContent-Length: 5\r\n\r\nv=0\r\n"

static const struct sip_address caller = {0x0a000001, 5070};

/* The last message that was parsed, with its texts. */
static union {
    struct sip_message m;
    char room[2 * SIP_DATAGRAM_MAX];
} page;
#define m page.m

static enum sip_err parse_bytes(const char *text, size_t length)
{
    return sip_parse(text, length, caller, &m, sizeof page);
}

static enum sip_err parse(const char *text)
{
    return parse_bytes(text, strlen(text));
}

static const char *part(enum sip_part part)
{
    return sip_text(&m, part);
}

TEST(a_request_is_taken_apart)
{
    assert_int_equal(parse("INVITE sip:b%20b@10.0.0.2:5080 SIP/2.0\r\n" VIA PARTIES
                           "CSeq: 7 INVITE\r\nContact: <sip:al@10.0.0.1:5071>\r\n" SDP),
                     SIP_GOOD);
    assert_int_equal(m.method, SIP_INVITE);
    assert_int_equal(m.status, 0);
    assert_string_equal(m.target.user, "b b");
    assert_string_equal(m.target.host, "10.0.0.2");
    assert_int_equal(m.target.port, 5080);
    assert_string_equal(part(SIP_FROM_TAG), "f1");
    assert_string_equal(part(SIP_TO_TAG), "");
    assert_string_equal(m.to.user, "bob");
    assert_string_equal(part(SIP_BRANCH), "z9hG4bKa");
    assert_string_equal(part(SIP_CALL_ID), "c1@10.0.0.1");
    assert_int_equal(m.head.cseq, 7);
    assert_string_equal(m.contact, "sip:al@10.0.0.1:5071");
    assert_int_equal(m.contact_at.port, 5071);
    assert_int_equal(m.expires_s, -1);
    assert_string_equal(part(SIP_CONTENT_TYPE), "application/sdp");
    assert_int_equal(m.body_length, 5);
    assert_memory_equal(part(SIP_CONTENT), "v=0\r\n", 5);
}

TEST(a_response_is_taken_apart)
{
    assert_int_equal(parse("SIP/2.0 487 Gone\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"), SIP_GOOD);
    assert_int_equal(m.status, 487);
    assert_int_equal(m.method, SIP_INVITE);
    assert_int_equal(m.body_length, 0);
}

TEST(short_names_and_folded_lines_are_read)
{
    assert_int_equal(
        parse("BYE sip:bob@10.0.0.2 SIP/2.0\r\nv: SIP/2.0/UDP 10.0.0.1;branch=b\r\nf: <sip:a@h>;tag=1\r\n"
              "t: <sip:b@h>\r\n ;tag=2\r\ni: x\r\nCSeq: 1 BYE\r\nc: text/\r\n plain\r\nl:\r\n 2\r\n\r\nhi"),
        SIP_GOOD);
    assert_string_equal(part(SIP_TO_TAG), "2");
    assert_int_equal(m.body_length, 2);
}

TEST(what_is_no_message_is_refused)
{
    static const char *const texts[] = {
        "",
        "\r\n\r\n",
        "hello\r\n\r\n",
        INVITE VIA PARTIES "CSeq: 7 INVITE\r\n", /* cut off */
        "INVITE sip:b@h SIP/2.0\rSubject: x\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n",
        INVITE VIA PARTIES "\r\n",               /* no CSeq */
        INVITE PARTIES "CSeq: 7 INVITE\r\n\r\n", /* no Via */
        INVITE VIA "CSeq: 7 INVITE\r\n\r\n",     /* no From and no To */
        "SIP/2.0 99 Low\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n",
        "SIP/2.0 700 High\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n",
        "SIP/2.0 200 OK\r\n" VIA PARTIES "CSeq: 7 INVITE\r\nContent-Length: 9\r\n\r\nshort",
        INVITE "Via: SIP/2.0/UDP h:0\r\n" PARTIES "CSeq: 7 INVITE\r\n\r\n",
        INVITE "Via: SIP/2.0/UDP h;branch=\1\r\n" PARTIES "CSeq: 7 INVITE\r\n\r\n",
        INVITE VIA "From: <sip:a@h>;tag=1\r\nTo: <sip:b@h>\r\nCall-ID: a\33[2Jb\r\nCSeq: 7 INVITE\r\n\r\n",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (parse(texts[i]) != SIP_EGARBAGE)
            fail_msg("text %zu was not refused", i);
    assert_int_equal(parse_bytes(INVITE VIA "\0\r\n\r\n", sizeof INVITE VIA "\0\r\n\r\n"), SIP_EGARBAGE);
}

TEST(a_request_that_is_wrong_can_still_be_answered)
{
    static const struct {
        uint16_t fault;
        const char *text;
    } table[] = {
        {400, INVITE VIA PARTIES "CSeq: 7 INVITE\r\nContent-Length: 9\r\n\r\nshort"},
        {400, INVITE VIA PARTIES "CSeq: 7 INVITE\r\nContent-Length: -1\r\n\r\n"},
        {400, INVITE VIA PARTIES "CSeq: 7 INVITE\r\nContent-Length: 0\r\nl: 0\r\n\r\n"},
        {400, INVITE VIA PARTIES "CSeq: 7 INVITE\r\n\r\nv=0"}, /* a body without its type */
        {400, INVITE VIA PARTIES "CSeq: 7 BYE\r\n\r\n"},       /* the request line and CSeq differ */
        {400, INVITE VIA PARTIES "CSeq: 7 INVITE\r\nContact: \"x <sip:a\r\n\r\n"},
        {400, "INVITE <sip:b@h> SIP/2.0\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"},
        {400, INVITE VIA PARTIES "CSeq: 99999999999 INVITE\r\n\r\n"},
        {400, INVITE VIA PARTIES "CSeq: 7 INVITE\r\nMax-Forwards: 256\r\n\r\n"},
        {400,
         INVITE VIA "From: Doe, Al <sip:a@h>;tag=1\r\nTo: <sip:b@h>\r\nCall-ID: 1\r\nCSeq: 7 INVITE\r\n\r\n"},
        {416, "INVITE soap.beep://h/b SIP/2.0\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"},
        {414, "INVITE sip:b@h:99999 SIP/2.0\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"},
        {416, "INVITE sips:b@h SIP/2.0\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"},
        {416, "INVITE urn:service:sos SIP/2.0\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"},
        {505, "INVITE sip:b@h SIP/7.0\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"},
        {0, "INVITE tel:+49-30-(12).34;phone-context=x SIP/2.0\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"},
        {0, INVITE VIA
         "From: <tel:+4930>;tag=1\r\nTo: <urn:service:sos>\r\nCall-ID: 1\r\nCSeq: 7 INVITE\r\n\r\n"},
        {0, INVITE VIA PARTIES "CSeq: 7 INVITE\r\nExpires: soon\r\nAuthorization: \"\r\nno header\r\n\r\n"},
        {0, "\r\n\r\n" INVITE VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"},
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        assert_int_equal(parse(table[i].text), SIP_GOOD);
        if (m.fault != table[i].fault)
            fail_msg("text %zu has fault %u: %s", i, m.fault, part(SIP_FAULT));
        assert_string_equal(part(SIP_FAULT)[0] ? "told" : "", table[i].fault ? "told" : "");
        assert_string_equal(part(SIP_VIAS), "Via: SIP/2.0/UDP 10.0.0.1:5070;branch=z9hG4bKa\r\n");
    }
}

/* Valid values of these headers, and the longest ones. */
TEST(numbers_and_addresses_are_taken_as_they_are_meant)
{
    struct sip_contact contact;
    assert_int_equal(
        parse("INVITE tel:+49-30-(12).34;phone-context=x SIP/2.0\r\n" VIA PARTIES "CSeq: 7 INVITE\r\n\r\n"),
        SIP_GOOD);
    assert_string_equal(m.target.user, "+49301234");
    assert_int_equal(parse(INVITE VIA PARTIES "CSeq: 7 INVITE\r\nExpires: 4294967295\r\n\r\n"), SIP_GOOD);
    assert_int_equal(m.expires_s, INT32_MAX);
    assert_int_equal(
        parse(INVITE VIA PARTIES
              "CSeq: 7 INVITE\r\nExpires: 9\r\nContact: <sip:a@h>;expires=0, <sip:b@10.0.0.3:7>\r\n\r\n"),
        SIP_GOOD);
    assert_int_equal(m.contact_count, 2);
    assert_true(sip_contact(&m, 0, &contact));
    assert_string_equal(contact.uri, "sip:a@h");
    assert_int_equal(contact.expires_s, 0);
    assert_true(sip_contact(&m, 1, &contact));
    assert_string_equal(contact.at.host, "10.0.0.3");
    assert_int_equal(contact.at.port, 7);
    assert_int_equal(contact.expires_s, 9);
    assert_false(sip_contact(&m, 2, &contact));
    /* An empty value counts as a missing one. */
    assert_int_equal(
        parse(INVITE VIA PARTIES "CSeq: 7 INVITE\r\nExpires: 9\r\nContact: <sip:a@h>;expires=\r\n\r\n"),
        SIP_GOOD);
    assert_int_equal(m.expires_s, 9);
    assert_int_equal(
        parse(INVITE VIA PARTIES "CSeq: 7 INVITE\r\nExpires:\r\nContact: <sip:a@h>;expires\r\n\r\n"),
        SIP_GOOD);
    assert_int_equal(m.expires_s, -1);
}

TEST(other_headers_are_found_by_name)
{
    size_t length;
    assert_int_equal(parse(INVITE VIA PARTIES
                           "CSeq: 7 INVITE\r\nauthorization: Digest a=\"b\",\r\n c=d\r\no: refer\r\n"
                           "Authorization: Basic x\r\n\r\n"),
                     SIP_GOOD);
    static const char digest[] = "Digest a=\"b\",   c=d";
    assert_memory_equal(sip_header(&m, "Authorization", 0, &length), digest, sizeof digest - 1);
    assert_int_equal(length, sizeof digest - 1);
    assert_memory_equal(sip_header(&m, "Authorization", 1, &length), "Basic x", 7);
    assert_null(sip_header(&m, "Authorization", 2, &length));
    assert_memory_equal(sip_header(&m, "Event", 0, &length), "refer", 5);
}

TEST(no_beginning_of_a_message_is_taken_for_one)
{
    static const char text[] = INVITE VIA PARTIES "CSeq: 7 INVITE\r\n" SDP;
    for (size_t length = 0; length < sizeof text - 1; length++)
        assert_true(parse_bytes(text, length) != SIP_GOOD || m.fault == 400);
    assert_int_equal(parse(text), SIP_GOOD);
    assert_int_equal(m.fault, 0);
}

/* The exchange can answer each of these messages. sip.h has the limits of each part. */
TEST(what_is_too_long_is_refused_and_not_cut)
{
    static char text[SIP_DATAGRAM_MAX + 1], filler[SIP_DATAGRAM_MAX];
    const struct {
        uint16_t fault;
        const char *format;
    } table[] = {
        {513,
         INVITE VIA "From: <sip:al@h>;tag=%.*s\r\nTo: <sip:b@h>\r\nCall-ID: 1\r\nCSeq: 1 INVITE\r\n\r\n"},
        {400,
         INVITE VIA "From: <sip:al@h>;tag=1\r\nTo: <sip:%.*s@h>\r\nCall-ID: 1\r\nCSeq: 1 INVITE\r\n\r\n"},
        {513,
         INVITE VIA "From: <sip:al@h>;tag=1\r\nTo: <sip:b@h>\r\nCall-ID: %.*s\r\nCSeq: 1 INVITE\r\n\r\n"},
        {513, INVITE VIA PARTIES "CSeq: 1 INVITE\r\nContact: <sip:a@h;x=%.*s>\r\n\r\n"},
        {414, "INVITE sip:%.*s@h SIP/2.0\r\n" VIA PARTIES "CSeq: 1 INVITE\r\n\r\n"},
        {0, INVITE "Via: SIP/2.0/UDP h;branch=%.*s\r\n" PARTIES "CSeq: 1 INVITE\r\n\r\n"},
        {0, INVITE VIA PARTIES "CSeq: 1 INVITE\r\nc: a/b\r\n\r\n%.*s"},
    };
    memset(filler, 'x', sizeof filler);
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        snprintf(text, sizeof text, table[i].format, 4, filler);
        assert_int_equal(parse(text), SIP_GOOD);
        assert_int_equal(m.fault, 0);
        snprintf(text, sizeof text, table[i].format, 60000, filler);
        assert_int_equal(parse(text), SIP_GOOD);
        assert_int_equal(m.fault, table[i].fault);
    }
    assert_int_equal(m.body_length, 60000);
    assert_int_equal(sip_parse(text, strlen(text), caller, &m, 5000), SIP_ETOOBIG);
    assert_int_equal(parse_bytes(filler, SIP_DATAGRAM_MAX + 1), SIP_ETOOBIG);
}

TEST(a_response_goes_where_the_via_and_the_datagram_say)
{
    static const struct {
        const char *via;
        uint16_t port;
        const char *stamped;
    } table[] = {
        {"10.0.0.1:5070;branch=b", 5070, "Via: SIP/2.0/UDP 10.0.0.1:5070;branch=b\r\n"},
        {"10.0.0.1;branch=b", 5060, "Via: SIP/2.0/UDP 10.0.0.1;branch=b\r\n"},
        {"10.9.9.9:7;branch=b", 7, "Via: SIP/2.0/UDP 10.9.9.9:7;branch=b;received=10.0.0.1\r\n"},
        {"pc;rport;branch=b", 5070, "Via: SIP/2.0/UDP pc;rport=5070;branch=b;received=10.0.0.1\r\n"},
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        char text[600];
        snprintf(text, sizeof text, INVITE "Via: SIP/2.0/UDP %s\r\n" PARTIES "CSeq: 1 INVITE\r\n\r\n",
                 table[i].via);
        assert_int_equal(parse(text), SIP_GOOD);
        assert_int_equal(m.head.reply_to.ip, caller.ip);
        assert_int_equal(m.head.reply_to.port, table[i].port);
        assert_string_equal(part(SIP_VIAS), table[i].stamped);
    }
}

TEST(a_response_takes_over_what_it_must)
{
    static char out[SIP_DATAGRAM_MAX];
    assert_int_equal(parse(INVITE VIA
                           "Via: SIP/2.0/UDP 9.9.9.9;branch=c\r\nRecord-Route: <sip:p;lr>\r\n" PARTIES
                           "CSeq: 7 INVITE\r\n\r\n"),
                     SIP_GOOD);
    struct sip_response r = {.status = 200,
                             .head = &m.head,
                             .to_tag = "t9",
                             .contact = "sip:x@10.0.0.2",
                             .expires_s = 60,
                             .body = {"application/sdp", "v=0\r\n", 5}};
    size_t length = sip_write_response(&r, out, sizeof out);
    assert_true(length > 0);
    out[length] = '\0';
    assert_string_equal(
        out, "SIP/2.0 200 OK\r\n" VIA "Via: SIP/2.0/UDP 9.9.9.9;branch=c\r\nRecord-Route: <sip:p;lr>\r\n"
             "From: Al <sip:al@10.0.0.1>;tag=f1\r\nTo: <sip:bob@10.0.0.2>;tag=t9\r\n"
             "Call-ID: c1@10.0.0.1\r\nCSeq: 7 INVITE\r\nContact: <sip:x@10.0.0.2>;expires=60\r\n"
             "Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, UPDATE, REFER, NOTIFY, MESSAGE, REGISTER\r\n"
             "Supported: replaces\r\n" SDP);
    for (size_t room = 0; room < length; room++)
        assert_int_equal(sip_write_response(&r, out, room), 0);
}

TEST(a_request_that_is_written_can_be_read)
{
    static char out[SIP_DATAGRAM_MAX], user[SIP_ESCAPED_MAX];
    struct sip_request r = {.method = SIP_INVITE,
                            .cseq = 3,
                            .target = "sip:bob@10.0.0.2:5080",
                            .branch = "z9hG4bKq",
                            .from = "<sip:al@10.0.0.9>;tag=me",
                            .to = "<sip:bob@10.0.0.2>;tag=you",
                            .call_id = "b.c1",
                            .local = {0x0a000009, 5060},
                            .contact_user = "exchange",
                            .hops_used = 3,
                            .body = {"application/sdp", "v=0\r\n", 5}};
    size_t length = sip_write_request(&r, out, sizeof out);
    assert_int_equal(parse_bytes(out, length), SIP_GOOD);
    assert_int_equal(m.method, SIP_INVITE);
    assert_string_equal(part(SIP_TO_TAG), "you");
    assert_string_equal(m.contact, "sip:exchange@10.0.0.9:5060");
    assert_int_equal(m.hops_left, 67);
    assert_memory_equal(part(SIP_CONTENT), "v=0\r\n", 5);
    for (size_t room = 0; room < length; room++)
        assert_int_equal(sip_write_request(&r, out, room), 0);
    assert_string_equal(sip_escape("a>\r\"%b", user), "a%3E%0D%22%25b");
}

TEST(only_the_id_of_a_transfer_is_shifted)
{
    static const char *const cases[][2] = {{"Event: refer;id=107", "Event: refer;id=7\r\n"},
                                           {"o: Refer ; id=107", "Event: refer;id=7\r\n"},
                                           {"Event: refer", "Event: refer\r\n"},
                                           {"Event: referee;id=107", "Event: referee;id=107\r\n"},
                                           {"Subject: refer;id=107", "Subject: refer;id=107\r\n"}};
    const struct sip_request r = {.method = SIP_NOTIFY,
                                  .target = "sip:a@h",
                                  .branch = "z9hG4bKb",
                                  .from = "<sip:b@h>",
                                  .to = "<sip:a@h>",
                                  .call_id = "c",
                                  .passed = &m,
                                  .refer_shift = 100};
    char text[1000];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        snprintf(text, sizeof text, "NOTIFY sip:h SIP/2.0\r\n" VIA PARTIES "CSeq: 1 NOTIFY\r\n%s\r\n\r\n",
                 cases[i][0]);
        assert_int_equal(parse(text), SIP_GOOD);
        text[sip_write_request(&r, text, sizeof text - 1)] = '\0';
        assert_non_null(strstr(text, cases[i][1]));
    }
}

#define IS_KEEP_ALIVE(literal) sip_is_keep_alive(literal, sizeof(literal) - 1)
#define STUN_ID                "\x21\x12\xa4\x42twelve bytes"

TEST(a_keep_alive_is_told_from_a_message_and_from_garbage)
{
    assert_true(IS_KEEP_ALIVE(""));
    assert_true(IS_KEEP_ALIVE("\r\n"));
    assert_true(IS_KEEP_ALIVE("\r\n\r\n"));
    assert_true(IS_KEEP_ALIVE(" "));
    assert_true(IS_KEEP_ALIVE("\0\0\0\0"));
    assert_true(IS_KEEP_ALIVE("jaK\0"));
    assert_true(IS_KEEP_ALIVE("\0\1\0\0" STUN_ID));
    assert_true(IS_KEEP_ALIVE("\0\x11\0\4" STUN_ID "\x80\x22\0\0"));
    assert_false(IS_KEEP_ALIVE("\0\1\0\4" STUN_ID));
    assert_false(IS_KEEP_ALIVE("\0\1\0\0"));
    assert_false(IS_KEEP_ALIVE("jaKe"));
    assert_false(IS_KEEP_ALIVE("\r\n\r\n" INVITE));
}

int main(void)
{
    if (sip_prepare() != SIP_GOOD)
        return 2;
    return run_all_tests(NULL, NULL);
}
