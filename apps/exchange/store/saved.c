/* saved.c - registrations as words. */
#include "saved.h"
#include "exchange.h"
#include "keeper.h"
#include "word.h"

enum { NAME_BYTES = 3 * SIP_USER_MAX + 8, TEXT_BYTES = REGISTRAR_BINDINGS_A_USER * (3 * SIP_URI_MAX + 48) };

static void write_name(const char *user, char name[static NAME_BYTES])
{
    struct line line = {.bytes = name, .room = NAME_BYTES};
    line_add_word(&line, "user");
    line_add_word(&line, user);
}

static bool read_bindings(const char *text, int64_t now_ms, struct registrar_number *out)
{
    const int64_t last_s = (now_ms + 999) / 1000 + REGISTRAR_EXPIRES_MAX_S;
    struct registrar_binding b = {0};
    long long until_s;
    while (*text) {
        if (!word_read_number(&text, &until_s) || !word_read_address(&text, &b.address) ||
            !word_read(&text, b.contact, sizeof b.contact))
            return false;
        b.until_ms = (until_s < last_s ? until_s : last_s) * 1000;
        registrar_restore(out, &b, now_ms);
    }
    return true;
}

bool saved_user_read(const char *user, int64_t now_ms, struct registrar_number *out)
{
    char name[NAME_BYTES];
    es_bin entry;
    out->count = 0;
    write_name(user, name);
    if (!es_table_lookup(exchange_store, name, &entry))
        return true;
    char *text = memcpy(es_alloc(entry.size + 1), entry.data, entry.size);
    const bool is_read = read_bindings(text, now_ms, out);
    es_free(text);
    return is_read;
}

void saved_user_write(const char *user, const struct registrar_number *number, struct sip_address to,
                      es_bin answer)
{
    char name[NAME_BYTES], text[TEXT_BYTES] = "", address[22];
    struct line line = {.bytes = text, .room = sizeof text};
    write_name(user, name);
    for (size_t i = 0; i < number->count; i++) {
        const struct registrar_binding *b = &number->all[i];
        line_add(&line, "%s%lld %s", i ? " " : "", (long long)b->until_ms / 1000,
                 sip_address_text(b->address, address));
        line_add_word(&line, b->contact);
    }
    if (answer.size > 0)
        keeper_keep_and_tell(name, text, to, (const char *)answer.data, answer.size);
    else if (!es_table_lookup(exchange_store, name, text))
        keeper_keep(name, text);
}

void saved_user_each(void (*visit)(const char *user))
{
    char name[NAME_BYTES], user[SIP_USER_MAX];
    es_bin rest;
    es_table_each(exchange_store, ES_BINARY("user ", ES_REST(&rest)), ES_ANY) {
        snprintf(name, sizeof name, "user %.*s", (int)rest.size, (const char *)rest.data);
        if (word_read_name(name, "user", user, sizeof user))
            visit(user);
    }
}
