/* cli/observe/target.h - the connection to the node that is watched. Any thread, but one at a time for each
 * target. */
#ifndef CLI_OBSERVE_TARGET_H
#define CLI_OBSERVE_TARGET_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* A field that is 0 has its default. The strings are lent until esi_target_close(). */
struct esi_target_options {
    const char *node;   /* the node's name, or the pid of its OS process */
    int64_t timeout_ms; /* for connecting, and for each reply; 0: 10,000 */
    /* The options of `engset status`, which are refused with a pid. Targets that are open at the same time
     * share those of the first. */
    const char *name, *cookie_file, *certs, *listen_address;
    int port;
    bool insecure_cleartext, insecure_cookie;
};

struct esi_target_error {
    int status;     /* of the command: cli/verb.h */
    bool is_lost;   /* the node was not reached; otherwise the query has failed */
    char text[512]; /* valid UTF-8; it may have control characters from the node */
};

struct esi_target;

/* Connects. NULL: see `*error`. */
struct esi_target *esi_target_open(const struct esi_target_options *options, struct esi_target_error *error);

/* Returns the reply, whose strings are valid UTF-8; or NULL. Takes `arguments`: a flat object, or NULL. Waits
 * for the timeout plus the arguments duration_ms, wait_ms and timeout_ms. After a loss the next call connects
 * again. A request is never sent twice. */
json_t *esi_target_ask(struct esi_target *target, const char *query, json_t *arguments,
                       struct esi_target_error *error);

/* Asks the node to stop, and waits without a limit until its OS process has exited. A node on another machine
 * or in another container counts as stopped when it has left its cluster. Returns as esi_target_ask(). */
json_t *esi_target_stop(struct esi_target *target, struct esi_target_error *error);

void esi_target_close(struct esi_target *target);

#endif
