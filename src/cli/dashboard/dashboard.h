/* dashboard/dashboard.h - the subcommand `engset observe`. */
#ifndef CLI_DASHBOARD_DASHBOARD_H
#define CLI_DASHBOARD_DASHBOARD_H

#include <stdint.h>

#include "cli/observe/target.h"

struct esi_dashboard_options {
    uint16_t port; /* 0: a free one */
    bool has_actions, is_json;
    const char *token_file, *pid_file; /* or NULL */
};

/* Prints the address, and serves until SIGINT or SIGTERM. Returns the status of the command. */
int esi_dashboard_run(const struct esi_dashboard_options *options, const struct esi_target_options *target);

#endif
