/* cli/node/options.h - the command line of the verbs run, load, upgrade, status, promote, rollback, purge
 * and admit. */
#ifndef CLI_NODE_OPTIONS_H
#define CLI_NODE_OPTIONS_H

#include <engset/release.h>

enum { ESI_NODE_TEXT = 256, ESI_LIST_MOST = 64 };

struct esi_wish {
    bool is_run;
    const char *admitted;       /* of admit: the refused node */
    es_release_options release; /* of run */
    es_args settings;           /* of run: --set and --config, behind the program's name */
    es_release_command command; /* of the others */
    es_join_options join;
    const char *certs;
    const char *certified;                         /* the node whose files in `certs` are used */
    char name[ESI_NODE_TEXT], node[ESI_NODE_TEXT]; /* of this node, and of the other one */
    const char *operators[ESI_LIST_MOST + 1];
    int steps[ESI_LIST_MOST + 1];
};

/* argv[1] is the verb. Ends the program after --help, and after a message if the command line is wrong. */
void esi_wish_read(int argc, char **argv, struct esi_wish *out);

#endif
