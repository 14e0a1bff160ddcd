/* status_text.c - reads the flat objects of upgrade/command/status_entry.c. */
#include "cli/node/status_text.h"

#include <stdio.h>
#include <string.h>

enum { KEY_BYTES = 32, VALUE_BYTES = 128 };

/* Copies a string or a number; "" if the key is missing. Only the escapes of a quote and of a backslash are undone,
 * since the others stand for characters that a terminal must not get. */
static const char *entry_get(const char *entry, const char *key, char *out, size_t size)
{
    char pattern[KEY_BYTES];
    size_t length = 0;
    snprintf(pattern, sizeof pattern, "\"%s\":", key);
    const char *at = strstr(entry, pattern);
    at = at ? at + strlen(pattern) : "";
    const char *ends = *at == '"' ? "\"" : ",}";
    for (at += *at == '"'; !strchr(ends, *at) && length + 1 < size; at++) {
        at += at[0] == '\\' && (at[1] == '"' || at[1] == '\\');
        out[length++] = *at;
    }
    out[length] = '\0';
    return out;
}

void esi_status_text(const char *entry, char *out, size_t size)
{
    char kind[VALUE_BYTES], application[VALUE_BYTES], version[VALUE_BYTES], good[VALUE_BYTES],
        seconds[VALUE_BYTES];
    if (*entry != '{')
        snprintf(out, size, "%s", entry);
    else if (strcmp(entry_get(entry, "kind", kind, sizeof kind), "current") != 0)
        entry_get(entry, "text", out, size);
    else
        snprintf(out, size, "%s has been running version %s for %s s; the known good version is %s",
                 entry_get(entry, "application", application, sizeof application),
                 entry_get(entry, "version", version, sizeof version),
                 entry_get(entry, "seconds", seconds, sizeof seconds),
                 entry_get(entry, "known_good", good, sizeof good));
}
