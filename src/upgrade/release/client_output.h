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

/* Returns true when the node of `client` has received all that the caller has sent there since it was last
 * connected. False: no connection can be made, or it has ended. Any process. */
bool esi_release_reaches(es_pid client);

/* Copies the last line that was logged. Any process. */
void esi_release_last_line(char *out, size_t size);

#endif
