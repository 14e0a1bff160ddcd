/* chart.c - gives each process of a trace a lifeline, and writes the four formats. */
#include "cli/chart.h"

#include <ctype.h>
#include <langinfo.h>
#include <stdlib.h>
#include <string.h>
#include "base/character.h"
#include "base/memstream.h"
#include "base/utf8.h"

enum { LIFELINES_MAX = 40 }; /* of a sequence chart; all further processes share one more */
enum { LEFT_PX = 100, COLUMN_PX = 190, TOP_PX = 112, ROW_PX = 30, CHARACTER_PX = 8, NAME_CHARACTERS = 22 };

struct lifeline {
    const char *id, *name;
    size_t first_row, last_row; /* of its spawn and its exit; SIZE_MAX: not in the trace */
};

struct chart {
    FILE *file;
    enum esi_chart_format format;
    bool is_ascii; /* the reader's locale has no UTF-8 */
    const struct esi_chart_event *events;
    size_t count, lifeline_count;
    struct lifeline *lifelines;
    struct arrow {
        size_t from, to;
    } * arrows; /* one for each event */
};

bool esi_chart_format_parse(const char *name, enum esi_chart_format *out)
{
    static const char *const names[] = {"text", "svg", "mermaid", "perfetto"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) {
            *out = (enum esi_chart_format)i;
            return true;
        }
    }
    return false;
}

/* ---- users' text ---- */

/* Writes the escapes of observe/print.h. `length` is that of `c` in UTF-8, or 0 for a bad byte. */
static void chart_put_escape(const struct chart *chart, uint32_t c, unsigned length)
{
    static const char *const backslashes[] = {[ESI_CHART_TEXT] = "\\",
                                              [ESI_CHART_SVG] = "\\",
                                              [ESI_CHART_MERMAID] = "#92;",
                                              [ESI_CHART_PERFETTO] = "\\\\"};
    fputs(backslashes[chart->format], chart->file);
    if (c == '\n' || c == '\t')
        fputc(c == '\n' ? 'n' : 't', chart->file);
    else
        fprintf(chart->file, length < 2 ? "x%02x" : length < 4 ? "u%04x" : "U%08x", c);
}

static void chart_put_cut(const struct chart *chart, const char *text, size_t characters)
{
    for (; *text && characters > 0; characters--) {
        uint32_t c = (unsigned char)*text;
        const unsigned length = esi_utf8_decode(text, strnlen(text, 4), &c);
        if (!length || esi_character_is_unsafe(c) || (length > 1 && chart->is_ascii))
            chart_put_escape(chart, c, length);
        else if (chart->format == ESI_CHART_SVG && (c == '<' || c == '>' || c == '&'))
            fprintf(chart->file, "&#%u;", c);
        else if (chart->format == ESI_CHART_MERMAID && c < 0x80 && !isalnum((int)c) &&
                 !strchr(" _,.{}[]()'", (int)c))
            fprintf(chart->file, "#%u;", c);
        else if (chart->format == ESI_CHART_PERFETTO && (c == '"' || c == '\\'))
            fprintf(chart->file, "\\%c", (int)c);
        else
            fprintf(chart->file, "%.*s", (int)length, text);
        text += length ? length : 1;
    }
    if (*text)
        fputs("\u2026", chart->file);
}

/* Writes `markup` as it is, and then `text` escaped. */
static void chart_put(const struct chart *chart, const char *markup, const char *text)
{
    fputs(markup, chart->file);
    chart_put_cut(chart, text, SIZE_MAX);
}

static void chart_put_pair(const struct chart *chart, const char *markup, const char *first,
                           const char *second)
{
    chart_put(chart, markup, first);
    chart_put(chart, *first && *second ? " " : "", second);
}

/* ---- lifelines ---- */

static bool event_is(const struct esi_chart_event *event, const char *kind)
{
    return strcmp(event->kind, kind) == 0;
}

static const char *event_class(const struct esi_chart_event *event)
{
    if (event_is(event, "send") || event_is(event, "call") || event_is(event, "reply"))
        return event->kind;
    return strncmp(event->kind, "exit", 4) == 0 && strcmp(event->text, "normal") != 0 ? "fail" : "life";
}

static size_t chart_lifeline_of(struct chart *chart, const char *id, const char *name)
{
    for (size_t i = chart->lifeline_count; i-- > 0;) {
        if (strcmp(chart->lifelines[i].id, id) == 0) {
            if (*name) /* a process often gets its name after its spawn */
                chart->lifelines[i].name = name;
            return i;
        }
    }
    if (chart->format != ESI_CHART_PERFETTO && chart->lifeline_count >= LIFELINES_MAX) {
        chart->lifeline_count = LIFELINES_MAX;
        id = "";
        name = "all others";
    }
    chart->lifelines[chart->lifeline_count] = (struct lifeline){id, name, SIZE_MAX, SIZE_MAX};
    return chart->lifeline_count++;
}

static void chart_lay_out(struct chart *chart)
{
    for (size_t i = 0; i < chart->count; i++) {
        const struct esi_chart_event *event = &chart->events[i];
        chart->arrows[i].from = chart_lifeline_of(chart, event->from, event->from_name);
        chart->arrows[i].to = chart_lifeline_of(chart, event->to, event->to_name);
        struct lifeline *to = &chart->lifelines[chart->arrows[i].to];
        if (*to->id && strncmp(event->kind, "spawn", 5) == 0)
            to->first_row = i;
        if (*to->id && event_is(event, "exit"))
            to->last_row = i;
    }
}

/* ---- text ---- */

static void text_write_event(const struct chart *chart, const struct esi_chart_event *event)
{
    fprintf(chart->file, "%10.3f ms  ", (double)event->time_ns / 1e6);
    chart_put(chart, "", event->kind);
    for (size_t column = strlen(event->kind); column < strlen("exit_signal"); column++)
        fputc(' ', chart->file);
    chart_put_pair(chart, " ", event->from_name, event->from);
    if (!event_is(event, "exit"))
        chart_put_pair(chart, " -> ", event->to_name, event->to);
    chart_put(chart, *event->text ? "  " : "", event->text);
    fputc('\n', chart->file);
}

/* ---- SVG ---- */

static const char svg_style[] =
    "<style>\n"
    "svg{font:12px ui-monospace,Menlo,Consolas,monospace;color:#1f2430}\n"
    "text{fill:currentColor}path{fill:none;stroke:currentColor;stroke-width:1.4}\n"
    ".page{fill:#fff}.box{fill:#f1f3f8;stroke:#c9cfdb}.line{color:#c9cfdb}.dim{color:#626b7d}\n"
    ".head{text-anchor:middle}.time{text-anchor:end}.reply .shaft{stroke-dasharray:5 3}\n"
    ".call,.reply{color:#1d5fd0}.life{color:#18794e}.fail{color:#c62a2f}\n"
    "@media(prefers-color-scheme:dark){svg{color:#e2e6ee}.page{fill:#151922}\n"
    ".box{fill:#222836;stroke:#3d4659}.line{color:#3d4659}.dim{color:#98a2b6}\n"
    ".call,.reply{color:#7db1ff}.life{color:#5bd197}.fail{color:#ff8589}}\n"
    "</style>\n";

static size_t svg_x(size_t lifeline)
{
    return LEFT_PX + lifeline * COLUMN_PX + COLUMN_PX / 2;
}

static size_t svg_y(size_t row)
{
    return TOP_PX + row * ROW_PX;
}

static void svg_write_lifeline(const struct chart *chart, size_t index)
{
    const struct lifeline *line = &chart->lifelines[index];
    const size_t x = svg_x(index), top = TOP_PX - ROW_PX;
    const size_t begin = line->first_row == SIZE_MAX ? top : svg_y(line->first_row);
    fprintf(chart->file, "<path class='line' stroke-dasharray='1 5' d='M%zu %zuV%zu'/>", x, top, begin);
    fprintf(chart->file, "<path class='line' d='M%zu %zuV%zu'/>", x, begin,
            svg_y(line->last_row == SIZE_MAX ? chart->count : line->last_row));
    fprintf(chart->file, "<rect class='box' x='%zu' y='40' width='%d' height='42' rx='6'/>",
            x - COLUMN_PX / 2 + 7, COLUMN_PX - 14);
    fprintf(chart->file, "<text class='head' font-weight='bold' x='%zu' y='58'>", x);
    chart_put_cut(chart, *line->name ? line->name : line->id, NAME_CHARACTERS);
    fprintf(chart->file, "</text><text class='head dim' x='%zu' y='74'>", x);
    chart_put_cut(chart, *line->name ? line->id : "", NAME_CHARACTERS);
    fputs("</text>\n", chart->file);
}

static void svg_write_event(const struct chart *chart, size_t row, size_t width)
{
    const struct esi_chart_event *event = &chart->events[row];
    const size_t from = svg_x(chart->arrows[row].from), to = svg_x(chart->arrows[row].to), y = svg_y(row);
    const size_t x = from == to ? from + 26 : (from < to ? from : to) + 12;
    const int back = from < to ? -7 : 7;
    FILE *file = chart->file;
    fprintf(file, "<g class='%s'><title>", event_class(event));
    text_write_event(chart, event);
    fprintf(file, "</title><text class='time dim' x='%d' y='%zu'>%.3f ms</text>", LEFT_PX, y + 4,
            (double)event->time_ns / 1e6);
    if (event_is(event, "exit"))
        fprintf(file, "<path d='M%zu %zul12 12m0 -12l-12 12'/>", to - 6, y - 6);
    else if (from == to)
        fprintf(file, "<path d='M%zu %zuh18v12h-18m7 -4l-7 4l7 4'/>", to, y - 6);
    else
        fprintf(file, "<path class='shaft' d='M%zu %zuH%zu'/><path d='M%zu %zum%d -4l%d 4l%d 4'/>", from, y,
                to, to, y, back, -back, back);
    fprintf(file, "<text x='%zu' y='%zu'>", x, from == to ? y + 4 : y - 6);
    chart_put(chart, "", event_is(event, "send") ? "" : event->kind);
    fputc(' ', file);
    chart_put_cut(chart, event->text, (width - x) / CHARACTER_PX - strnlen(event->kind, NAME_CHARACTERS));
    fputs("</text></g>\n", file);
}

static void svg_write(const struct chart *chart, const char *caption)
{
    const size_t width = svg_x(chart->lifeline_count < 3 ? 3 : chart->lifeline_count) + COLUMN_PX / 2;
    const size_t height = svg_y(chart->count) + ROW_PX / 2;
    fprintf(chart->file,
            "<svg xmlns='http://www.w3.org/2000/svg' width='%zu' height='%zu' viewBox='0 0 %zu %zu'>\n%s",
            width, height, width, height, svg_style);
    chart_put(chart, "<rect class='page' width='100%' height='100%'/><text class='dim' x='16' y='24'>",
              caption);
    fputs("</text>\n", chart->file);
    for (size_t i = 0; i < chart->lifeline_count; i++)
        svg_write_lifeline(chart, i);
    for (size_t i = 0; i < chart->count; i++)
        svg_write_event(chart, i, width);
    fputs("</svg>\n", chart->file);
}

/* ---- Mermaid ---- */

static void mermaid_write_lines(const struct chart *chart, const char *caption)
{
    chart_put(chart, "sequenceDiagram\n    title ", caption);
    for (size_t i = 0; i < chart->lifeline_count; i++) {
        fprintf(chart->file, "\n    participant p%zu", i);
        chart_put_pair(chart, " as ", chart->lifelines[i].name, chart->lifelines[i].id);
    }
    for (size_t i = 0; i < chart->count; i++) {
        const struct esi_chart_event *event = &chart->events[i];
        const char *arrow = event_is(event, "call") ? "->>" : event_is(event, "reply") ? "-->>" : "-)";
        if (event_is(event, "exit"))
            fprintf(chart->file, "\n    Note over p%zu", chart->arrows[i].from);
        else
            fprintf(chart->file, "\n    p%zu%sp%zu", chart->arrows[i].from, arrow, chart->arrows[i].to);
        chart_put_pair(chart, ": ", event->kind, event->text);
    }
    fputc('\n', chart->file);
}

/* Mermaid counts as JavaScript does, in units of UTF-16. */
static void mermaid_check_size(const struct chart *chart, const char *text)
{
    enum { UNITS_MAX = 50000 };
    const size_t heading_lines = 2 + chart->lifeline_count;
    size_t lines = 0;
    for (size_t units = 0; *text && units < UNITS_MAX; text++) {
        const unsigned char byte = (unsigned char)*text;
        if ((byte & 0xc0) != 0x80)
            units += byte >= 0xf0 ? 2 : 1;
        lines += byte == '\n';
    }
    if (*text)
        fprintf(stderr,
                "warning: Mermaid rejects a chart of over 50,000 characters, and only %zu of these %zu "
                "events fit.\n"
                "Record fewer events, use the format svg, or raise Mermaid's maxTextSize.\n",
                lines > heading_lines ? lines - heading_lines : 0, chart->count);
}

/* False: no memory. */
static bool mermaid_write(const struct chart *chart, const char *caption)
{
    char *text;
    size_t size;
    struct chart in_memory = *chart;
    in_memory.file = esi_memstream_open(&text, &size);
    if (!in_memory.file)
        return false;
    mermaid_write_lines(&in_memory, caption);
    if (fclose(in_memory.file) != 0)
        return false;
    fputs(text, chart->file);
    mermaid_check_size(chart, text);
    free(text);
    return true;
}

/* ---- Perfetto: Chrome's trace event format, with a thread for each process and a flow for each arrow ---- */

static void perfetto_write_slice(const struct chart *chart, size_t row, size_t lifeline, const char *flow)
{
    const struct esi_chart_event *event = &chart->events[row];
    fprintf(chart->file, ",\n{\"ph\":\"X\",\"pid\":1,\"tid\":%zu,\"ts\":%.3f,\"dur\":0", lifeline + 2,
            (double)event->time_ns / 1e3);
    if (flow)
        fprintf(chart->file, ",\"bind_id\":\"0x%zx\",\"%s\":true", row + 1, flow);
    chart_put(chart, ",\"cat\":\"", event->kind);
    chart_put_pair(chart, "\",\"name\":\"", event->kind, event->text);
    chart_put(chart, "\",\"args\":{\"from\":\"", event->from);
    chart_put(chart, "\",\"to\":\"", event->to);
    fputs("\"}}", chart->file);
}

static void perfetto_write(const struct chart *chart, const char *caption)
{
    chart_put(chart,
              "{\"traceEvents\":[\n{\"ph\":\"M\",\"pid\":1,\"name\":\"process_name\",\"args\":{\"name\":\"",
              caption);
    fputs("\"}}", chart->file);
    for (size_t i = 0; i < chart->lifeline_count; i++) {
        fprintf(chart->file, ",\n{\"ph\":\"M\",\"pid\":1,\"tid\":%zu,\"name\":\"thread_name\"", i + 2);
        chart_put_pair(chart, ",\"args\":{\"name\":\"", chart->lifelines[i].name, chart->lifelines[i].id);
        fputs("\"}}", chart->file);
    }
    for (size_t i = 0; i < chart->count; i++) {
        const struct arrow arrow = chart->arrows[i];
        perfetto_write_slice(chart, i, arrow.from, arrow.from == arrow.to ? NULL : "flow_out");
        if (arrow.from != arrow.to)
            perfetto_write_slice(chart, i, arrow.to, "flow_in");
    }
    fputs("\n]}\n", chart->file);
}

bool esi_chart_write(FILE *file, enum esi_chart_format format, const struct esi_chart_event *events,
                     size_t count, const char *caption)
{
    struct chart chart = {.file = file, .format = format, .events = events, .count = count};
    if (format == ESI_CHART_TEXT) {
        chart.is_ascii = file == stdout && strcmp(nl_langinfo(CODESET), "UTF-8") != 0;
        for (size_t i = 0; i < count; i++)
            text_write_event(&chart, &events[i]);
        return !ferror(file);
    }
    chart.lifelines = calloc(2 * count + 1, sizeof *chart.lifelines);
    chart.arrows = calloc(count + 1, sizeof *chart.arrows);
    bool has_memory = chart.lifelines && chart.arrows;
    if (has_memory) {
        chart_lay_out(&chart);
        if (format == ESI_CHART_SVG)
            svg_write(&chart, caption);
        else if (format == ESI_CHART_MERMAID)
            has_memory = mermaid_write(&chart, caption);
        else
            perfetto_write(&chart, caption);
    }
    free(chart.lifelines);
    free(chart.arrows);
    return has_memory && !ferror(file);
}
