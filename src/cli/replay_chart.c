/* replay_chart.c - collects the events of a simulated world in a temporary file, which outlasts a crash.
 *
 * simulate/trace.c writes a line for each: the fields of struct esi_chart_event, with tabs between them. */
#include "cli/replay_chart.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    EVENTS_KEPT = 1000,
    HIGH_FD = 250 /* so that the program's descriptors have the same numbers as without a chart */
};

static bool replay_chart_format_of(const char *path, enum esi_chart_format *out)
{
    static const char *const endings[] = {[ESI_CHART_TEXT] = ".txt",
                                          [ESI_CHART_SVG] = ".svg",
                                          [ESI_CHART_MERMAID] = ".mmd",
                                          [ESI_CHART_PERFETTO] = ".json"};
    const char *ending = strrchr(path, '.');
    for (size_t i = 0; ending && i < sizeof endings / sizeof *endings; i++) {
        if (strcmp(ending, endings[i]) == 0) {
            *out = (enum esi_chart_format)i;
            return true;
        }
    }
    fprintf(stderr, "error: --chart needs a file that ends in .svg, .mmd, .json or .txt, not '%s'\n", path);
    return false;
}

static bool replay_chart_finish(struct esi_replay_chart *chart, bool is_good)
{
    if (chart->output && fclose(chart->output) != 0)
        is_good = false;
    if (!is_good)
        fprintf(stderr, "error: cannot write the chart %s: %s\n", chart->path, strerror(errno));
    if (chart->events)
        (void)fclose(chart->events); /* the file was only read */
    if (chart->inherited_fd >= 0)
        close(chart->inherited_fd);
    return is_good;
}

bool esi_replay_chart_open(struct esi_replay_chart *chart, const char *path)
{
    char number[16];
    *chart = (struct esi_replay_chart){.path = path, .inherited_fd = -1};
    if (!replay_chart_format_of(path, &chart->format))
        return false;
    chart->output = fopen(path, "we");
    chart->events = chart->output ? tmpfile() : NULL;
    if (chart->events && fcntl(fileno(chart->events), F_SETFD, FD_CLOEXEC) == 0)
        chart->inherited_fd = fcntl(fileno(chart->events), F_DUPFD, HIGH_FD);
    snprintf(number, sizeof number, "%d", chart->inherited_fd);
    if (chart->inherited_fd < 0 || setenv("ES_SIM_EVENTS", number, 1) != 0)
        return replay_chart_finish(chart, false);
    return true;
}

static void replay_chart_split(char *line, struct esi_chart_event *out)
{
    const char *time;
    const char **fields[] = {&time,    &out->kind,    &out->from, &out->from_name,
                             &out->to, &out->to_name, &out->text};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        *fields[i] = line ? strsep(&line, "\t\n") : "";
    out->time_ns = strtoll(time, NULL, 10);
}

bool esi_replay_chart_close(struct esi_replay_chart *chart)
{
    enum { RING = EVENTS_KEPT + 1 }; /* the read that fails takes a line too */
    char *lines[RING] = {0}, caption[80];
    size_t sizes[RING] = {0}, total = 0;
    struct esi_chart_event events[EVENTS_KEPT];
    if (fseek(chart->events, 0, SEEK_SET) != 0)
        return replay_chart_finish(chart, false);
    while (getline(&lines[total % RING], &sizes[total % RING], chart->events) > 0)
        total++;
    const size_t count = total < EVENTS_KEPT ? total : EVENTS_KEPT;
    for (size_t i = 0; i < count; i++)
        replay_chart_split(lines[(total - count + i) % RING], &events[i]);
    if (count < total)
        snprintf(caption, sizeof caption, "the last %zu of %zu events", count, total);
    else
        snprintf(caption, sizeof caption, "%zu events", count);
    const bool is_written = esi_chart_write(chart->output, chart->format, events, count, caption);
    for (size_t i = 0; i < RING; i++)
        free(lines[i]);
    if (!replay_chart_finish(chart, is_written))
        return false;
    fprintf(stderr, "%s: %s\n", chart->path, caption);
    return true;
}
