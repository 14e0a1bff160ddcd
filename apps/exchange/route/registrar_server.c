/* exchange/registrar_server.c - who is registered where, as a process: registrar.h decides, this answers.
 *
 * What changed is with the keeper before the telephone hears that it is registered, and where there is a
 * folder, on the disk: the keeper sends the answer. What the keeper has this process begins with. */
#include "registrar_server.h"
#include "keeper.h"
#include "neighbours.h"
#include "saved.h"
#include "site.h"
#include "word.h"

ES_ATOMS(keeper, fetch, registrar, hand_over, share, find, lookup, undefined);

enum { ANSWER_ROOM = 8192 };

/* The table grows with the telephones. */
static void make_room(clerk *self)
{
    const size_t capacity = 2 * self->table.capacity;
    if (!registrar_has_room(&self->table, exchange_now_ms()))
        es_free(
            registrar_move(&self->table, es_alloc(capacity * sizeof(struct registrar_binding)), capacity));
}

/* `name` is "user", and the number. */
static bool has_number(const clerk *self, const char *name)
{
    char user[SIP_USER_MAX];
    return word_read(&name, user, sizeof user) && word_read(&name, user, sizeof user) &&
           registrar_find(&self->table, user, exchange_now_ms());
}

/* A number whose telephones are all over is forgotten. */
static void take_number(clerk *self, const char *name, const char *text)
{
    make_room(self);
    if (!saved_user_restore(&self->table, name, text, exchange_now_ms(), site_wall_ms()))
        es_log(ES_LOG_ERROR, "what is kept of '%s' cannot be understood: its telephones must register again",
               name);
    if (!has_number(self, name))
        keeper_keep(name, "");
}

/* Takes what the keeper kept for who was here before: a line for each number, see store_list(). */
static void take_from_keeper(clerk *self)
{
    char name[SAVED_NAME_MAX], text[SAVED_TEXT_MAX];
    es_bin key, value;
    es_table_each(exchange_store, &key, &value) {
        if (memcmp(key.data, "user", 4) != 0)
            continue;
        snprintf(name, sizeof name, "%.*s", (int)key.size, (const char *)key.data);
        snprintf(text, sizeof text, "%.*s", (int)value.size, (const char *)value.data);
        take_number(self, name, text);
    }
}

es_answer registrar_start(clerk *self, es_term args)
{
    (void)args;
    registrar_init(&self->table, es_alloc(REGISTRAR_BINDINGS * sizeof(struct registrar_binding)),
                   REGISTRAR_BINDINGS);
    return es_with_continue(es_ok(), fetch);
}

/* Not in its start: the root waits for that, and restarts no keeper meanwhile. */
es_answer registrar_continued(clerk *self, es_term what)
{
    (void)what;
    take_from_keeper(self);
    neighbours_ask();
    return es_noreply();
}

/* ---- REGISTER ---- */

/* All telephones of the number are named (RFC 3261, 10.3), first the one that asks. */
static size_t write_answer(const clerk *self, const struct sip_message *m, const struct registrar_answer *a,
                           char *out, size_t room)
{
    char text[REGISTRAR_BINDINGS_A_USER * (SIP_URI_MAX + 40)];
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    struct line others = {.bytes = text, .room = sizeof text};
    const int64_t now_ms = exchange_now_ms();
    text[0] = '\0';
    for (size_t i = registrar_find_all(&self->table, m->to.user, now_ms, all); i > 0 && a->status == 200; i--)
        if (all[i - 1]->contact != a->contact)
            line_add(&others, "Contact: <%s>;expires=%lld\r\n", all[i - 1]->contact,
                     (long long)(all[i - 1]->until_ms - now_ms) / 1000);
    struct sip_response r = {.status = a->status,
                             .head = &m->head,
                             .to_tag = "exchange",
                             .contact = a->contact,
                             .expires_s = a->expires_s,
                             .others = text};
    return sip_write_response(&r, out, room);
}

/* The telephones of a number. */
struct telephones {
    size_t count;
    struct registrar_binding all[REGISTRAR_BINDINGS_A_USER];
};

static void telephones_of(const clerk *self, const char *user, int64_t now_ms, struct telephones *out)
{
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    out->count = registrar_find_all(&self->table, user, now_ms, all);
    for (size_t i = 0; i < out->count; i++)
        out->all[i] = *all[i];
}

static bool has_telephone(const struct telephones *all, struct sip_address address)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->all[i].address.ip == address.ip && all->all[i].address.port == address.port)
            return true;
    return false;
}

/* Tells the other exchanges where the telephones of a number are, and which have gone since `before`. */
static void tell_neighbours(const clerk *self, const char *user, struct telephones *before, int64_t now_ms)
{
    struct telephones now;
    telephones_of(self, user, now_ms, &now);
    for (size_t i = 0; i < before->count; i++) {
        before->all[i].until_ms = now_ms;
        if (!has_telephone(&now, before->all[i].address))
            neighbours_tell(&before->all[i], now_ms);
    }
    for (size_t i = now.count; i > 0; i--) /* the first that came first */
        neighbours_tell(&now.all[i - 1], now_ms);
}

static void on_register(clerk *self, const struct sip_message *m)
{
    char name[SAVED_NAME_MAX], text[SAVED_TEXT_MAX];
    const int64_t now_ms = exchange_now_ms();
    struct telephones before;
    make_room(self);
    telephones_of(self, m->to.user, now_ms, &before);
    struct registrar_answer a = registrar_register(&self->table, m, now_ms);
    const size_t room = m->size + ANSWER_ROOM;
    char *bytes = es_alloc(room);
    const size_t length = write_answer(self, m, &a, bytes, room);
    if (m->contact[0] && a.status == 200) {
        saved_user(&self->table, m->to.user, now_ms, site_wall_ms(), name, text);
        keeper_keep_and_tell(name, text, m->head.reply_to, bytes, length);
        tell_neighbours(self, m->to.user, &before, now_ms);
    } else {
        exchange_send(m->head.reply_to, bytes, length);
    }
    es_free(bytes);
}

static void keep_number(const clerk *self, const char *user, int64_t now_ms)
{
    char name[SAVED_NAME_MAX], text[SAVED_TEXT_MAX];
    saved_user(&self->table, user, now_ms, site_wall_ms(), name, text);
    keeper_keep(name, text);
}

/* Another exchange wants to know all telephones. */
static void share_all(const clerk *self, int64_t now_ms)
{
    for (size_t i = 0; i < self->table.used; i++)
        if (self->table.bindings[i].until_ms > now_ms)
            neighbours_tell(&self->table.bindings[i], now_ms);
}

es_answer registrar_info(clerk *self, es_term message)
{
    const int64_t now_ms = exchange_now_ms();
    struct registrar_binding told;
    parcel *p = parcel_in(message);
    if (p) {
        on_register(self, parcel_message(p));
        es_free(p);
    } else if (neighbours_read(message, &told, now_ms)) {
        make_room(self);
        registrar_restore(&self->table, &told, now_ms);
        keep_number(self, told.user, now_ms);
    } else if (es_is(message, share)) {
        share_all(self, now_ms);
    } else {
        return es_unknown(message);
    }
    return es_noreply();
}

/* The keeper has crashed, and what was in its mailbox is lost. */
es_answer registrar_cast(clerk *self, es_term message)
{
    const int64_t now_ms = exchange_now_ms();
    if (!es_is(message, hand_over))
        return es_unknown(message);
    for (size_t i = 0; i < self->table.used; i++) {
        const struct registrar_binding *b = &self->table.bindings[i];
        if (registrar_find(&self->table, b->user, now_ms) == b) /* once for each number */
            keep_number(self, b->user, now_ms);
    }
    return es_noreply();
}

/* ---- where somebody is ---- */

/* All telephones of a number. Who is not registered may be at a port that is set. */
static struct bindings where_is(const clerk *self, const char *user)
{
    char escaped[SIP_ESCAPED_MAX];
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    struct bindings found = {.count =
                                 (uint32_t)registrar_find_all(&self->table, user, exchange_now_ms(), all)};
    for (uint32_t i = 0; i < found.count; i++) {
        found.all[i].address = all[i]->address;
        memcpy(found.all[i].uri, all[i]->contact, sizeof found.all[i].uri);
    }
    if (found.count == 0 && exchange->uas_port) {
        found.count = 1;
        found.all[0].address = (struct sip_address){exchange->address.ip, exchange->uas_port};
        snprintf(found.all[0].uri, sizeof found.all[0].uri, "sip:%s@127.0.0.1:%u", sip_escape(user, escaped),
                 exchange->uas_port);
    }
    return found;
}

/* {lookup, User}: a struct bindings. {find, User}: {Uri, Ip, Port} of one, or undefined. */
es_answer registrar_call(clerk *self, es_term request, es_from from)
{
    es_bin name;
    char user[SIP_USER_MAX] = "";
    const bool is_lookup = es_match(request, ES_TUPLE(lookup, &name));
    (void)from;
    if (!is_lookup && !es_match(request, ES_TUPLE(find, &name)))
        return es_unknown(request);
    if (name.size < sizeof user)
        memcpy(user, name.data, name.size);
    const struct bindings found = where_is(self, user);
    if (is_lookup)
        return es_reply(es_bytes(&found, sizeof found));
    return found.count
               ? es_reply(ES_TUPLE(found.all[0].uri, found.all[0].address.ip, found.all[0].address.port))
               : es_reply(undefined);
}
