/* site.c - reads the address and the folder, and refuses what would let strangers in. */
#include "site.h"
#include "exchange.h"
#include "passwords.h"
#include <time.h>

ES_ATOMS(address, folder, sha256);

static struct site *is;
const struct site *site;
static char sentence[600];

__attribute__((constructor)) static void find_site(void)
{
    site = is = exchange_require(es_persistent_typed(exchange_site, struct site));
}

#define SAY(...) (snprintf(sentence, sizeof sentence, __VA_ARGS__), sentence)

bool site_read_text(es_atom key, char *out, size_t room)
{
    es_term value = es_none();
    es_bin text = {0};
    if (es_application_env("exchange", key, &value) != ES_OK)
        return false;
    const bool fits = es_get_bin(value, &text) && text.size < room;
    snprintf(out, room, "%.*s", fits ? (int)text.size : 0, fits ? (const char *)text.data : "");
    es_drop(value);
    return fits;
}

static bool is_on(es_atom key)
{
    es_term value = es_none();
    const bool is_true = es_application_env("exchange", key, &value) == ES_OK && es_is(value, es_am_true);
    es_drop(value);
    return is_true;
}

/* NULL, or why the passwords cannot be used. No file: nobody is asked. */
static const char *look_for_passwords(void)
{
    char path[SITE_PATH_MAX];
    struct passwords found;
    es_file_info file;
    if (!site_path("passwords", path) || es_file_stat(path, &file) != ES_OK)
        return NULL;
    const char *what = passwords_read(path, &found);
    is->asks = what == NULL;
    passwords_free(&found);
    return what;
}

const char *site_open(void)
{
    enum { LOOPBACK = 127 };
    char text[32];
    *is = (struct site){.offers_sha256 = is_on(sha256)};
    if (!site_read_text(address, text, sizeof text) || !sip_ip_parse(text, &is->ip))
        return SAY("the setting 'address' is not an IPv4 address; use, for example, --address 192.168.1.10");
    if (!site_read_text(folder, is->folder, sizeof is->folder))
        return SAY("the setting 'folder' must be a string of less than %d bytes", SITE_FOLDER_MAX);
    if (is->ip == 0)
        return SAY("0.0.0.0 is not an address that telephones can reply to: use this machine's address in "
                   "their network ('hostname -I' lists them)");
    if (is->folder[0] && es_file_make_directory(is->folder, 0700) != ES_OK && es_last_error() != ES_EEXIST)
        return SAY("%s", es_last_detail());
    const char *what = look_for_passwords();
    if (what)
        return what;
    if (is->ip >> 24 != LOOPBACK && !is->asks)
        return SAY("at %s anyone on the network could make calls and take others' calls, since there are no "
                   "passwords. Add each user first: exchange --folder %s --add-user NAME",
                   text, is->folder[0] ? is->folder : "FOLDER");
    return NULL;
}

bool site_path(const char *name, char out[static SITE_PATH_MAX])
{
    if (is->folder[0])
        snprintf(out, SITE_PATH_MAX, "%s/%s", is->folder, name);
    else
        out[0] = '\0';
    return is->folder[0] != '\0';
}

int64_t site_wall_ms(void)
{
    struct timespec now;
    if (!is->folder[0])
        return exchange_now_ms();
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}
