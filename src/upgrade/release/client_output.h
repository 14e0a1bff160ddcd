/* upgrade/release/client_output.h - the client of the running command, and its lines of progress.
 * Call from: the release handler, unless a function says otherwise. */
#ifndef UPGRADE_RELEASE_CLIENT_OUTPUT_H
#define UPGRADE_RELEASE_CLIENT_OUTPUT_H

#include <engset/term.h>

struct esi_release_client {
    es_pid pid; /* none: no command runs */
    es_ref tag;
    bool is_json, is_brief; /* as in es_release_command */
};

struct esi_release_client esi_release_client(void);
void esi_release_set_client(es_pid pid, es_ref tag);
void esi_release_set_format(bool is_json, bool is_brief);
void esi_release_forget_client(void);

/* Sends a line to the client. esi_release_log() also logs it. */
void esi_release_reply(const char *format, ...) __attribute__((format(printf, 1, 2)));
void esi_release_log(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* An entry of the plan: docs/upgrades/commands.md has the keys. */
struct esi_release_entry {
    const char *action, *subject, *field;
    int64_t processes;
    const char *detail;
};

/* Sends an entry as a JSON object. Long strings are truncated. */
void esi_release_reply_json(const struct esi_release_entry *entry);

/* Sends an indented line, or an entry whose detail is that line. The entry is a `warning` if the line begins with
 * "warning:", and otherwise a `note`. */
void esi_release_warn(const char *subject, const char *field, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Returns true when the node of `client` has received all that the caller has sent there since it was last
 * connected. False: no connection can be made, or it has ended. Any process. */
bool esi_release_reaches(es_pid client);

/* Copies the last line that was logged. Any process. */
void esi_release_last_line(char *out, size_t size);

#endif
