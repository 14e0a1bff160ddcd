/* cli/observe/options.h - the command line of the subcommands that look into a node. */
#ifndef CLI_OBSERVE_OPTIONS_H
#define CLI_OBSERVE_OPTIONS_H

#include "cli/observe/target.h"
#include "cli/syntax.h"
#include "cli/verb.h"

#define ESI_OBSERVE_NUMBER(name, ...) ESI_IS_##name,
enum esi_observe_subcommand { ESI_OBSERVE_SUBCOMMANDS(ESI_OBSERVE_NUMBER) ESI_OBSERVE_SUBCOMMAND_COUNT };

enum { ESI_OPTION_LIST_BYTES = 1024 };

/* An option that is not given has the default of its row in options.c, or else 0. */
struct esi_observe_options {
    enum esi_observe_subcommand subcommand;
    struct esi_target_options target; /* `node` is NULL if there is no operand */
    struct esi_target_options peers;  /* for the peers of NODE, also if that is a pid; without `node` */
    char **operands;                  /* those after NODE; NULL ends them */
    bool is_json, is_once, follows, has_actions, waits, undoes, is_all, is_by_function, is_pending;
    const char *sort, *level, *events, *format, *token_file, *pid_file, *receiver, *peer;
    char skip[ESI_OPTION_LIST_BYTES]; /* the values of all --skip, with commas */
    int limit, messages, hz, http_port;
    int64_t duration_ms, interval_ms;
};

/* argv[1] is the subcommand. Ends the program after --help, and if the command line is wrong. */
void esi_observe_options_read(int argc, char **argv, struct esi_observe_options *out);

#endif
