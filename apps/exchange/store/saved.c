/* saved.c - registrations and dialogs as words. */
#include "saved.h"
#include "word.h"

#include <stdio.h>
#include <string.h>

static struct line begin(char *bytes, size_t room)
{
    bytes[0] = '\0';
    return (struct line){.bytes = bytes, .room = room};
}

static void add_address(struct line *line, struct sip_address address)
{
    char text[22];
    line_add_word(line, sip_address_text(address, text));
}

static bool read_address(const char **at, struct sip_address *out)
{
    char text[22], *colon;
    long long port;
    if (!word_read(at, text, sizeof text) || !(colon = strchr(text, ':')))
        return false;
    *colon = '\0';
    const char *rest = colon + 1;
    if (!sip_ip_parse(text, &out->ip) || !word_read_number(&rest, &port) || port > UINT16_MAX)
        return false;
    out->port = (uint16_t)port;
    return true;
}

/* Reads the word that every name of that kind begins with, and the next into `out`. */
static bool read_name(const char *name, const char *kind, char *out, size_t room)
{
    char word[16];
    return word_read(&name, word, sizeof word) && strcmp(word, kind) == 0 && word_read(&name, out, room);
}

/* ---- a number's telephones ---- */

bool saved_user(const struct registrar *r, const char *user, int64_t now_ms, int64_t wall_ms,
                char name[static SAVED_NAME_MAX], char text[static SAVED_TEXT_MAX])
{
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    struct line line = begin(name, SAVED_NAME_MAX);
    line_add_word(&line, "user");
    line_add_word(&line, user);
    line = begin(text, SAVED_TEXT_MAX);
    for (size_t i = registrar_find_all(r, user, now_ms, all); i > 0; i--) { /* the first that came first */
        const struct registrar_binding *b = all[i - 1];
        line_add(&line, "%s%lld", line.length ? " " : "", (long long)(wall_ms + b->until_ms - now_ms) / 1000);
        add_address(&line, b->address);
        line_add_word(&line, b->contact);
    }
    return line.length > 0;
}

bool saved_user_restore(struct registrar *r, const char *name, const char *text, int64_t now_ms,
                        int64_t wall_ms)
{
    struct registrar_binding b = {0};
    const int64_t last_ms = now_ms + REGISTRAR_EXPIRES_MAX_S * INT64_C(1000);
    long long until_s;
    if (!read_name(name, "user", b.user, sizeof b.user))
        return false;
    while (word_read_number(&text, &until_s)) {
        if (!read_address(&text, &b.address) || !word_read(&text, b.contact, sizeof b.contact))
            return false;
        b.until_ms = now_ms + until_s * 1000 - wall_ms;
        if (b.until_ms > last_ms)
            b.until_ms = last_ms;
        registrar_restore(r, &b, now_ms);
    }
    return *text == '\0';
}

/* ---- a dialog ---- */

void saved_dialog_name(const char *call_id, char name[static SAVED_NAME_MAX])
{
    struct line line = begin(name, SAVED_NAME_MAX);
    line_add_word(&line, "dialog");
    line_add_word(&line, call_id);
}

bool saved_dialog(const struct saved_dialog *dialog, char name[static SAVED_NAME_MAX],
                  char text[static SAVED_TEXT_MAX])
{
    const struct leg_card *card = &dialog->card;
    struct line line = begin(text, SAVED_TEXT_MAX);
    saved_dialog_name(card->call_id, name);
    line_add_word(&line, dialog->call);
    line_add(&line, " %s %lld", card->outgoing ? "out" : "in", (long long)dialog->since_s);
    add_address(&line, card->remote);
    line_add(&line, " %u", card->cseq);
    line_add_word(&line, card->target);
    line_add_word(&line, card->self);
    line_add_word(&line, card->peer);
    line_add_word(&line, card->routes);
    return !line.is_full;
}

bool saved_is_dialog(const char *name)
{
    return strncmp(name, "dialog ", strlen("dialog ")) == 0;
}

int64_t saved_dialog_since_s(const char *text)
{
    char call[SAVED_CALL_MAX], way[4];
    long long since_s;
    const bool is_read = word_read(&text, call, sizeof call) && word_read(&text, way, sizeof way) &&
                         word_read_number(&text, &since_s);
    return is_read ? since_s : 0;
}

bool saved_are_of_one_call(const char *text, const char *other)
{
    return strncmp(text, other, strcspn(text, " ") + 1) == 0;
}

/* A party's own tag is its last one: another may stand in its URI. */
static void copy_tag(const char *party, char *out, size_t room)
{
    const char *tag = "";
    for (const char *at = party; (at = strstr(at, ";tag=")); at++)
        tag = at + strlen(";tag=");
    snprintf(out, room, "%.*s", (int)strcspn(tag, ";"), tag);
}

bool saved_dialog_read(const char *name, const char *text, struct saved_dialog *out)
{
    enum { REQUESTS_SINCE = 10000 };
    struct leg_card *card = &out->card;
    char way[4];
    long long since_s, cseq;
    memset(out, 0, sizeof *out);
    if (!read_name(name, "dialog", card->call_id, sizeof card->call_id) ||
        !word_read(&text, out->call, sizeof out->call) || !word_read(&text, way, sizeof way) ||
        !word_read_number(&text, &since_s) || !read_address(&text, &card->remote) ||
        !word_read_number(&text, &cseq) || !word_read(&text, card->target, sizeof card->target) ||
        !word_read(&text, card->self, sizeof card->self) ||
        !word_read(&text, card->peer, sizeof card->peer) ||
        !word_read(&text, card->routes, sizeof card->routes))
        return false;
    copy_tag(card->self, card->local_tag, sizeof card->local_tag);
    copy_tag(card->peer, card->remote_tag, sizeof card->remote_tag);
    card->state = LEG_UP;
    card->outgoing = strcmp(way, "out") == 0;
    card->cseq = (uint32_t)cseq + REQUESTS_SINCE;
    out->since_s = since_s;
    return true;
}
