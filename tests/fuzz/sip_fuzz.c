/* tests/fuzz/sip_fuzz.c - any datagram on the exchange's socket is read, answered, and given to legs in
 * every state. The exchange must not crash.
 *
 * Build: clang -fsanitize=fuzzer,address,undefined; seeds are in seeds/sip/. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "dialog.h"
#include "registrar.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define CHECK(condition)  \
    do {                  \
        if (!(condition)) \
            abort();      \
    } while (0)

static const struct sip_address source = {0x7f000001, 5070};
static const struct leg_setup setup = {
    .times = {500, 4000, 5000, 180000, 3600000}, .local = {0x7f000001, 5060}, .seed = 1};

/* Each message that the exchange sends has one head of whole lines: no text of a peer became a line of
 * ours. The parser need not read it back: libosip2 accepts some odd URIs, and refuses the form in which it
 * writes them itself. */
static void check_head(const char *bytes, size_t length)
{
    const char *end = memmem(bytes, length, "\r\n\r\n", 4);
    CHECK(end != NULL);
    for (const char *c = bytes; c < end; c++)
        CHECK((unsigned char)*c >= ' ' || *c == '\t' || (*c == '\r' && c[1] == '\n') ||
              (*c == '\n' && c[-1] == '\r'));
}

/* A message with its texts. */
union page {
    struct sip_message m;
    char room[3 * SIP_DATAGRAM_MAX];
};

static char room[4 * SIP_DATAGRAM_MAX];
static struct leg_plan plan = {.room = room, .size = sizeof room};

static void check_plan(void)
{
    static union page again;
    for (int i = 0; i < plan.send_count; i++) {
        const struct leg_send *send = &plan.send[i];
        if (!send->bytes)
            continue;
        check_head(send->bytes, send->length);
        (void)sip_parse(send->bytes, send->length, source, &again.m, sizeof again);
    }
}

static void answer(const struct sip_message *m)
{
    static char out[SIP_DATAGRAM_MAX];
    const struct sip_response r = {.status = 200,
                                   .head = &m->head,
                                   .to_tag = "t",
                                   .contact = "sip:x@h",
                                   .expires_s = 1,
                                   .body = sip_body_of(m),
                                   .passed = m};
    size_t length = sip_write_response(&r, out, sizeof out);
    CHECK(length <= sizeof out);
    CHECK(length == 0 || sip_write_response(&r, out, length / 2) == 0);
}

/* Gives the message the tag of a leg, as if the telephone were in its dialog. */
static void set_tag(union page *page, enum sip_part part, const char *tag)
{
    size_t length = strlen(tag) + 1;
    if (page->m.size + length > sizeof *page)
        return;
    memcpy(page->room + page->m.size, tag, length);
    page->m.at[part] = page->m.size;
    page->m.size += (uint32_t)length;
}

/* Plays a leg's whole life after `m`: the message comes again and again, and time advances. */
static void live(struct leg *leg, const struct sip_message *m, uint8_t choice)
{
    int64_t now = 0;
    for (int step = 0; step < 8 && !leg_is_over(leg); step++) {
        leg_message(leg, m, now, &plan);
        check_plan();
        switch ((choice >> step) % 6) {
        case 0:
            leg_ring(leg, 183, sip_body_of(m), &plan);
            break;
        case 1:
            leg_answer(leg, sip_body_of(m), now, &plan);
            break;
        case 2:
            leg_hangup(leg, now, &plan);
            break;
        case 3:
            leg_confirm(leg, sip_body_of(m), now, &plan);
            break;
        case 4:
            leg_ask(leg, leg, m, &plan);
            break;
        case 5:
            leg_meet(leg, m, now, &plan);
            break;
        }
        check_plan();
        if (leg_deadline_ms(leg) != INT64_MAX)
            now = leg_deadline_ms(leg);
        leg_tick(leg, now, &plan);
        check_plan();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool is_ready;
    static union page page, kept;
    static struct leg leg;
    struct sip_message *m = &page.m;
    if (!is_ready)
        CHECK(sip_prepare() == SIP_GOOD);
    is_ready = true;
    if (sip_parse((const char *)data, size, source, m, sizeof page) != SIP_GOOD)
        return 0;
    CHECK(m->size <= sizeof page);
    uint8_t choice = data[size - 1];
    if (m->status == 0)
        answer(m);
    if (m->fault)
        return 0;
    if (m->status == 0) {
        registrar_register(&(struct registrar_number){0}, m, 0);
        memcpy(&kept, &page, m->size);
        leg_open_incoming(&leg, &setup, &kept.m, 0, &plan);
        check_plan();
        set_tag(&page, SIP_TO_TAG, leg.card.local_tag);
        live(&leg, m, choice);
    }
    struct leg_callee callee = {"b.1", m->contact[0] ? m->contact : "sip:a@h", source, m, m->target.user};
    leg_open_outgoing(&leg, &setup, &callee, 0, &plan);
    check_plan();
    set_tag(&page, SIP_FROM_TAG, leg.card.local_tag);
    live(&leg, m, choice);
    return 0;
}
