/* mistyped.c - finds a setting whose key is nearly that of one which a service or a listener reads. */
#include "cluster/service/mistyped.h"

#include <engset/application.h>
#include <engset/logger.h>
#include <engset/process.h>
#include <string.h>

enum { KEY_BYTES = 32 };

struct search {
    const char *application, *key;
    es_atom found; /* w is 0: none */
};

/* Tries the key with `inserted` in place of the `removed` characters from `at` on. */
static void search_try(struct search *s, size_t at, size_t removed, const char *inserted)
{
    char text[KEY_BYTES];
    es_atom atom;
    es_term value;
    if (s->found.w || at + removed > strlen(s->key))
        return;
    memcpy(text, s->key, at);
    char *end = stpcpy(text + at, inserted);
    end = stpcpy(end, s->key + at + removed);
    if (strcmp(text, s->key) == 0 || es_atom_find(text, (size_t)(end - text), &atom) != ES_OK)
        return;
    if (es_application_env(s->application, atom, &value) != ES_OK)
        return;
    es_drop(value);
    s->found = atom;
}

void esi_setting_warn_if_mistyped(const char *readers, const char *application, es_atom key)
{
    struct search s = {.application = application, .key = es_atom_text(key)};
    const size_t length = strlen(s.key);
    if (!application || length + 1 >= KEY_BYTES)
        return;
    for (size_t at = 0; at <= length; at++) {
        search_try(&s, at, 1, "");
        if (strcmp(s.key + at, "_ms") == 0)
            search_try(&s, at, length - at, "");
        if (at + 1 < length)
            search_try(&s, at, 2, (char[]){s.key[at + 1], s.key[at], 0});
        for (const char *letter = "abcdefghijklmnopqrstuvwxyz_-"; *letter; letter++) {
            search_try(&s, at, 0, (char[]){*letter, 0});
            search_try(&s, at, 1, (char[]){*letter, 0});
        }
    }
    if (s.found.w)
        es_log(ES_LOG_WARNING, "%s not read the setting %s.%s: did you mean %s.%s?", readers, application,
               es_atom_text(s.found), application, s.key);
}
