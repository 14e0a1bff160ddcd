/* exchange/registrar_server.c - who is registered where, as a process: registrar.h decides, this answers.
 *
 * The bindings are in the store (saved.h), also those of other exchanges. Any process reads them there, and only
 * this one changes them. So calls find their telephones while it is being restarted. */
#include "registrar_server.h"
#include "handover.h"
#include "neighbours.h"
#include "saved.h"
#include "site.h"
#include "word.h"

ES_ATOMS(share, sweep, find, lookup, undefined);

enum { ANSWER_ROOM = 8192 };

/* ---- REGISTER ---- */

/* All telephones of the number are named (RFC 3261, 10.3), first the one that asks. */
static size_t write_answer(const struct registrar_number *n, const struct sip_message *m,
                           const struct registrar_answer *a, int64_t now_ms, char *out, size_t room)
{
    char text[REGISTRAR_BINDINGS_A_USER * (SIP_URI_MAX + 40)] = "";
    struct line others = {.bytes = text, .room = sizeof text};
    for (size_t i = 0; i < n->count && a->status == 200; i++)
        if (n->all[i].contact != a->contact)
            line_add(&others, "Contact: <%s>;expires=%lld\r\n", n->all[i].contact,
                     (long long)(n->all[i].until_ms - now_ms) / 1000);
    struct sip_response r = {.status = a->status,
                             .head = &m->head,
                             .to_tag = "exchange",
                             .contact = a->contact,
                             .expires_s = a->expires_s,
                             .others = text};
    return sip_write_response(&r, out, room);
}

static void share_number(const char *user)
{
    const int64_t now_ms = site_wall_ms();
    struct registrar_number number;
    saved_user_read(user, now_ms, &number);
    for (size_t i = 0; i < number.count; i++)
        neighbours_tell(user, &number.all[i], number.all[i].until_ms - now_ms);
}

static void on_register(const struct sip_message *m)
{
    const int64_t now_ms = site_wall_ms();
    struct registrar_number number;
    saved_user_read(m->to.user, now_ms, &number);
    const struct registrar_number before = number;
    const struct registrar_answer a = registrar_register(&number, m, now_ms);
    const size_t room = m->size + ANSWER_ROOM;
    char *bytes = es_alloc(room);
    const size_t length = write_answer(&number, m, &a, now_ms, bytes, room);
    if (m->contact[0] && a.status == 200) {
        saved_user_write(m->to.user, &number, m->head.reply_to, es_bytes(bytes, length));
        for (size_t i = 0; i < before.count; i++)
            if (registrar_find(&number, before.all[i].address) == number.count)
                neighbours_tell(m->to.user, &before.all[i], 0);
        share_number(m->to.user);
    } else {
        exchange_send(m->head.reply_to, bytes, length);
    }
    es_free(bytes);
}

/* ---- other changes ---- */

/* Removes the bindings that are over, and adds `remote` unless that is NULL. Not in the old OS process of a restart:
 * its entry is out of date, and would replace that of the new one. */
static void update_number(const char *user, const struct registrar_binding *remote, int64_t now_ms)
{
    char escaped[SIP_ESCAPED_MAX];
    struct registrar_number number;
    if (handover_is_old())
        return;
    if (!saved_user_read(user, now_ms, &number))
        es_log(ES_LOG_ERROR, "the stored entry 'user %s' is malformed: its telephones must register again",
               sip_escape(user, escaped));
    if (remote)
        registrar_restore(&number, remote, now_ms);
    saved_user_write(user, &number, (struct sip_address){0}, es_bytes("", 0));
}

static void sweep_number(const char *user)
{
    update_number(user, NULL, site_wall_ms());
}

static void schedule_sweep(clerk *self)
{
    self->sweep_at_ms += REGISTRAR_SWEEP_MS;
    es_send_at(self->sweep_at_ms, es_self(), sweep);
}

/* The sweeps have fixed times, so a restart neither adds one nor puts one off. */
es_answer registrar_start(clerk *self, es_term args)
{
    (void)args;
    self->sweep_at_ms = exchange_now_ms() / REGISTRAR_SWEEP_MS * REGISTRAR_SWEEP_MS;
    schedule_sweep(self);
    neighbours_ask();
    return es_ok();
}

es_answer registrar_info(clerk *self, es_term message)
{
    const int64_t now_ms = site_wall_ms();
    char user[SIP_USER_MAX];
    struct registrar_binding told;
    parcel *p = parcel_in(message);
    if (p) {
        on_register(parcel_message(p));
        es_free(p);
    } else if (neighbours_read(message, user, &told, now_ms)) {
        update_number(user, &told, now_ms);
    } else if (es_is(message, share)) {
        saved_user_each(share_number);
    } else if (es_is(message, sweep)) {
        saved_user_each(sweep_number);
        schedule_sweep(self);
    } else {
        return es_unknown(message);
    }
    return es_noreply();
}

/* ---- where somebody is ---- */

/* The telephone that came last is the first. Who is not registered may be at a port that is set. */
void exchange_lookup(const char *user, struct bindings *out)
{
    char escaped[SIP_ESCAPED_MAX];
    struct registrar_number number;
    saved_user_read(user, site_wall_ms(), &number);
    *out = (struct bindings){.count = (uint32_t)number.count};
    snprintf(out->user, sizeof out->user, "%s", user);
    for (size_t i = 0; i < number.count; i++) {
        const struct registrar_binding *b = &number.all[number.count - 1 - i];
        out->all[i].address = b->address;
        memcpy(out->all[i].uri, b->contact, sizeof b->contact);
    }
    if (out->count == 0 && exchange->uas_port) {
        out->count = 1;
        out->all[0].address = (struct sip_address){exchange->address.ip, exchange->uas_port};
        snprintf(out->all[0].uri, sizeof out->all[0].uri, "sip:%s@127.0.0.1:%u", sip_escape(user, escaped),
                 exchange->uas_port);
    }
}

/* {lookup, User}: a struct bindings. {find, User}: {Uri, Ip, Port} of one, or undefined. */
es_answer registrar_call(clerk *self, es_term request, es_from from)
{
    es_bin name;
    char user[SIP_USER_MAX] = "";
    const bool is_lookup = es_match(request, ES_TUPLE(lookup, &name));
    (void)self;
    (void)from;
    if (!is_lookup && !es_match(request, ES_TUPLE(find, &name)))
        return es_unknown(request);
    if (name.size < sizeof user)
        memcpy(user, name.data, name.size);
    struct bindings found;
    exchange_lookup(user, &found);
    if (is_lookup)
        return es_reply(es_bytes(&found, offsetof(struct bindings, user)));
    return found.count
               ? es_reply(ES_TUPLE(found.all[0].uri, found.all[0].address.ip, found.all[0].address.port))
               : es_reply(undefined);
}
