/* cli/observe/top/view.h - what `engset top` shows, and how keys change it. */
#ifndef CLI_OBSERVE_TOP_VIEW_H
#define CLI_OBSERVE_TOP_VIEW_H

#include "cli/observe/target.h"

/* What is to be asked of the node. */
struct esi_top_request {
    const char *sort;
    int limit;
    char filter[256];
    char process[64]; /* whose details are open; empty: the list */
};

struct esi_top_view {
    struct esi_top_request request;
    json_t *overview, *list, *details; /* the last replies, or NULL */
    struct esi_target_error error;     /* of the last refresh; status 0: none */
    long long answered_ms;             /* Unix time of `overview` */
    int cpu_percent;                   /* of the OS process; -1: unknown */
    char selected[64]; /* a pid, so that the cursor follows its process; empty: the first row */
    int scroll;        /* the first line of the details that is shown */
    bool is_typing, shows_help;
};

enum esi_top_effect { ESI_TOP_DRAW, ESI_TOP_REFRESH, ESI_TOP_QUIT };

enum esi_top_effect esi_top_press(struct esi_top_view *view, int key);

/* How many processes fit on the screen. */
int esi_top_rows(void);

void esi_top_draw(struct esi_top_view *view);

/* Prints the summary and the list as plain text. */
void esi_top_print(const struct esi_top_view *view);

#endif
