/* cli/node/options.h - the command line of the subcommands that are a node. */
#ifndef CLI_NODE_OPTIONS_H
#define CLI_NODE_OPTIONS_H

#include <engset/release.h>

enum { ESI_NODE_TEXT = 256, ESI_LIST_MAX = 64 };

struct esi_command_line {
    bool is_run;
    bool is_for_all, is_verbose;
    const char *admitted;       /* of admit: the refused node */
    es_release_options release; /* of run */
    es_args settings;           /* of run: the options of settings, behind the program's name */
    es_options node_options;    /* of run */
    bool has_no_cluster;        /* of run */
    bool keeps_pid;             /* of run */
    es_discovery discovery;     /* of run */
    es_release_command command; /* of the others */
    es_join_options join;
    const char *certs;
    char name[ESI_NODE_TEXT]; /* of this node; "": a command without --name */
    char node[ESI_NODE_TEXT]; /* of the other one */
    const char *operators[ESI_LIST_MAX + 1];
    const char *peers[ESI_LIST_MAX + 1];
    int steps[ESI_LIST_MAX + 1];
};

/* argv[1] is the subcommand. Ends the program after --help, and after a message if the command line is wrong. */
void esi_command_line_read(int argc, char **argv, struct esi_command_line *out);

#endif
