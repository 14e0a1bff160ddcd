/* saved.c - registrations as words. */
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
    if (!word_read_name(name, "user", b.user, sizeof b.user))
        return false;
    while (word_read_number(&text, &until_s)) {
        if (!word_read_address(&text, &b.address) || !word_read(&text, b.contact, sizeof b.contact))
            return false;
        b.until_ms = now_ms + until_s * 1000 - wall_ms;
        if (b.until_ms > last_ms)
            b.until_ms = last_ms;
        registrar_restore(r, &b, now_ms);
    }
    return *text == '\0';
}
