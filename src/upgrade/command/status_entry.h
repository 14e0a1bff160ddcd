/* upgrade/command/status_entry.h - sends one line of the status, as text or as a JSON object.
 * docs/upgrades/commands.md has the keys. Call from: the release handler. */
#ifndef UPGRADE_COMMAND_STATUS_ENTRY_H
#define UPGRADE_COMMAND_STATUS_ENTRY_H

#include <stdbool.h>
#include <stdint.h>

struct esi_status_field {
    const char *key;  /* NULL ends them */
    const char *text; /* NULL: the value is `number` */
    int64_t number;
    bool is_boolean; /* `number` is written as true or false */
};
#define ESI_STATUS_FIELDS(...) ((const struct esi_status_field[]){__VA_ARGS__, {0}})

/* The object has the `kind`, the `fields`, which may be NULL, and the line as its `text`. That may be truncated. */
void esi_status_reply(const char *kind, const struct esi_status_field *fields, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
