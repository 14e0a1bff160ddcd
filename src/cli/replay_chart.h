/* cli/replay_chart.h - the chart of `engset test --replay --chart`. Both functions print their errors. */
#ifndef CLI_REPLAY_CHART_H
#define CLI_REPLAY_CHART_H

#include "cli/chart.h"

struct esi_replay_chart {
    const char *path;
    enum esi_chart_format format;
    FILE *output, *events;
    int inherited_fd;
};

/* Creates `path`, whose ending selects the format. Programs that start from now on report their events. */
bool esi_replay_chart_open(struct esi_replay_chart *chart, const char *path);

/* Writes the last of those events to the file. */
bool esi_replay_chart_close(struct esi_replay_chart *chart);

#endif
