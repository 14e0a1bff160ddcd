/* cli/node/members.h - finds the nodes of a cluster that run one application, and asks for their versions.
 * Process only. */
#ifndef CLI_NODE_MEMBERS_H
#define CLI_NODE_MEMBERS_H

#include "cli/node/options.h"

struct esi_member_state {
    char application[ESI_NODE_TEXT]; /* "": it has no release, or has never answered */
    char current[ESI_NODE_TEXT], good[ESI_NODE_TEXT];
    char command[ESI_NODE_TEXT]; /* that is under way, or "" */
    bool is_refused;             /* the version that was asked about */
};

struct esi_cluster_member {
    es_atom node;
    const char *name;
    bool is_lost;   /* it has not answered the last question */
    bool has_left;  /* an elastic service no longer has it, so the command leaves it out */
    bool had_seat;  /* a service had it, as a member or in its list, when the command began */
    bool was_asked; /* to change its version */
    struct esi_member_state before, last; /* its first answer, and its latest one */
};

struct esi_cluster_members {
    int count;
    struct esi_cluster_member all[ESI_LIST_MAX];
};

/* Finds the node of `command`, which stands first, and all with its application that a member is connected to or
 * lists in a service. One that does not answer is a member, too. Other nodes get a line by `command->say`. */
es_err esi_members_find(const es_release_command *command, struct esi_cluster_members *out);

/* Renews `last` and `is_lost`. `version` may be NULL. ES_ECLOSED: it is lost. */
es_err esi_member_refresh(struct esi_cluster_member *member, const char *version);

/* Returns whether `member`, which is lost, is no longer a member of the others' elastic services. Waits until
 * it could be evicted. One that was evicted after a change of its version may have crashed for that, and does
 * not count. */
bool esi_members_have_lost(const struct esi_cluster_members *all, const struct esi_cluster_member *member);

/* Waits until the node votes in all its services, and all of them run. ES_ETIMEOUT, ES_ECLOSED. */
es_err esi_member_await_services(const struct esi_cluster_member *member, int64_t timeout_ms);

#endif
