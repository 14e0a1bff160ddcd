/* view.c - what `engset top` shows, and how keys change it. */
#include "cli/observe/top/view.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include "base/memstream.h"
#include "base/utf8.h"
#include "cli/observe/format.h"
#include "cli/observe/print.h"
#include "cli/observe/subcommands/processes.h"
#include "cli/observe/top/terminal.h"

enum { HEAD_LINES = 4, CTRL_U = 21, DELETE = 127 };

static const char help[] = "Keys\n"
                           "  b m c r p    sort by mailbox, memory, cpu, reductions, pid\n"
                           "  /            filter by name, label, function, pid or state\n"
                           "  Up Down k j  choose a process, or scroll; also PgUp and PgDn\n"
                           "  Enter        show the details of the chosen process\n"
                           "  Esc          go back, or clear the filter\n"
                           "  Space        refresh now\n"
                           "  q            quit\n";

int esi_top_rows(void)
{
    const int rows = esi_terminal_height() - HEAD_LINES - 2; /* the titles and the keys */
    return MAX(rows, 1);
}

static int list_length(const struct esi_top_view *view)
{
    return (int)json_array_size(json_object_get(view->list, "processes"));
}

static const char *list_pid(const struct esi_top_view *view, int row)
{
    return esi_field_text(json_array_get(json_object_get(view->list, "processes"), (size_t)row), "pid", "");
}

static int list_cursor(const struct esi_top_view *view)
{
    for (int row = 0; row < list_length(view); row++)
        if (strcmp(list_pid(view, row), view->selected) == 0)
            return row;
    return 0;
}

/* ---- keys ---- */

static enum esi_top_effect filter_press(struct esi_top_view *view, int key)
{
    char *filter = view->request.filter;
    size_t length = strlen(filter);
    view->is_typing = key != '\n' && key != ESI_KEY_ESCAPE;
    if (key == ESI_KEY_ESCAPE || key == CTRL_U) {
        length = 0;
    } else if (key == DELETE || key == '\b') {
        while (length > 0 && (filter[--length] & 0xc0) == 0x80) {
        }
    } else if (key >= ' ' && key < ESI_KEY_NONE && length + 1 < sizeof view->request.filter) {
        filter[length++] = (char)key;
    }
    filter[length] = 0;
    return esi_utf8_is_valid(filter, length) ? ESI_TOP_REFRESH : ESI_TOP_DRAW;
}

static enum esi_top_effect view_move(struct esi_top_view *view, int lines)
{
    const int row = MIN(list_cursor(view) + lines, list_length(view) - 1);
    if (view->request.process[0])
        view->scroll = MAX(view->scroll + lines, 0);
    else
        snprintf(view->selected, sizeof view->selected, "%s", list_pid(view, MAX(row, 0)));
    return ESI_TOP_DRAW;
}

static enum esi_top_effect view_sort(struct esi_top_view *view, const char *sort)
{
    view->request.sort = sort;
    view->request.process[0] = view->selected[0] = 0;
    return ESI_TOP_REFRESH;
}

static enum esi_top_effect view_toggle_details(struct esi_top_view *view)
{
    const char *pid = view->request.process[0] ? "" : list_pid(view, list_cursor(view));
    snprintf(view->request.process, sizeof view->request.process, "%s", pid);
    json_decref(view->details);
    view->details = NULL;
    view->scroll = 0;
    return ESI_TOP_REFRESH;
}

enum esi_top_effect esi_top_press(struct esi_top_view *view, int key)
{
    if (key == ESI_KEY_NONE)
        return ESI_TOP_DRAW;
    if (key == ESI_KEY_HANGUP || (key == 'q' && !view->is_typing))
        return ESI_TOP_QUIT;
    if (view->is_typing)
        return filter_press(view, key);
    if (view->shows_help || key == '?' || key == 'h') {
        view->shows_help = !view->shows_help;
        return ESI_TOP_DRAW;
    }
    /* clang-format off */
    switch (key) {
    case 'b':                    return view_sort(view, "mailbox");
    case 'm':                    return view_sort(view, "memory");
    case 'c':                    return view_sort(view, "cpu");
    case 'r':                    return view_sort(view, "reductions");
    case 'p':                    return view_sort(view, "pid");
    case 'k': case ESI_KEY_UP:   return view_move(view, -1);
    case 'j': case ESI_KEY_DOWN: return view_move(view, 1);
    case ESI_KEY_PAGE_UP:        return view_move(view, -esi_top_rows());
    case ESI_KEY_PAGE_DOWN:      return view_move(view, esi_top_rows());
    case '\n':                   return view_toggle_details(view);
    case ' ':                    return ESI_TOP_REFRESH;
    case ESI_KEY_ESCAPE:
        return view->request.process[0] ? view_toggle_details(view) : filter_press(view, key);
    case '/':
        view->is_typing = true;
        return view_sort(view, view->request.sort);
    default:
        return ESI_TOP_DRAW;
    }
    /* clang-format on */
}

/* ---- the text ---- */

static struct esi_phrase head_identity(const json_t *overview)
{
    const char *name = esi_field_text(overview, "node", "");
    if (strcmp(name, "nonode@nohost") == 0)
        name = esi_field_text(overview, "program", "");
    return esi_format("%s, pid %lld, up %s, %s%s", name, esi_field_int(overview, "os_pid"),
                      esi_format_duration(esi_field_int(overview, "uptime_ms")).text,
                      esi_format_noun(esi_field_int(overview, "schedulers"), "scheduler").text,
                      esi_field_is_true(overview, "is_read_only") ? ", read-only" : "");
}

static struct esi_phrase head_load(const struct esi_top_view *view)
{
    const json_t *overview = view->overview;
    const struct esi_phrase load = esi_format(
        "memory %s, run queue %s, %s, %s", esi_format_bytes(esi_field_int(overview, "resident_bytes")).text,
        esi_format_count(esi_field_int(overview, "run_queue")).text,
        esi_format_noun(esi_field_int(overview, "crashes"), "crash").text,
        esi_format_noun(esi_field_int(overview, "restarts"), "restart").text);
    return view->cpu_percent < 0 ? load : esi_format("%s, cpu %d%%", load.text, view->cpu_percent);
}

static struct esi_phrase head_list(const struct esi_top_view *view)
{
    const struct esi_phrase all =
        esi_format("%s by %s", esi_format_noun(esi_field_int(view->overview, "processes"), "process").text,
                   view->request.sort);
    if (!view->request.filter[0])
        return all;
    return esi_format("%s, %s with '%s'", all.text,
                      esi_format_count(esi_field_int(view->list, "matched")).text, view->request.filter);
}

static struct esi_phrase foot_keys(const struct esi_top_view *view)
{
    if (view->is_typing)
        return esi_format("Filter (Enter keeps, Esc clears): %s_", view->request.filter);
    if (view->shows_help || view->request.process[0])
        return esi_format("Esc back  %sq quit", view->shows_help ? "" : "Up Down scroll  ");
    return esi_format("b mailbox  m memory  c cpu  / filter  Enter details  ? help  q quit");
}

void esi_top_print(const struct esi_top_view *view)
{
    const struct esi_phrase lines[] = {head_identity(view->overview), head_load(view), head_list(view), {""}};
    for (int i = 0; i < HEAD_LINES; i++) {
        esi_print_text(stdout, lines[i].text, esi_print_width());
        putchar('\n');
    }
    esi_show_processes(stdout, view->list);
}

/* ---- the screen ---- */

static void line_draw(int line, enum esi_style style, const char *text)
{
    printf("\033[%dH\033[K", line + 1);
    if (style == ESI_REVERSE) /* the cursor is needed with NO_COLOR, too */
        printf("\033[%dm", ESI_REVERSE);
    else
        esi_print_style(stdout, style);
    esi_print_text(stdout, text, esi_print_width());
    fputs("\033[m", stdout);
}

/* Returns a title and the lines below it, to be freed; NULL without memory. */
static char *body_print(const struct esi_top_view *view)
{
    char *text = NULL;
    size_t size_bytes;
    FILE *out = esi_memstream_open(&text, &size_bytes);
    if (!out)
        return NULL;
    if (view->shows_help)
        fputs(help, out);
    else if (!view->request.process[0])
        esi_show_processes(out, view->list);
    else if (view->details)
        esi_show_process(out, view->details);
    return fclose(out) == 0 ? text : NULL;
}

static const char *body_next_line(char **rest)
{
    return *rest ? strsep(rest, "\n") : "";
}

static void body_draw(struct esi_top_view *view)
{
    char *text = body_print(view), *rest = text;
    const int rows = esi_top_rows();
    int count = 0;
    line_draw(HEAD_LINES, ESI_BOLD, body_next_line(&rest));
    for (const char *at = rest; at && *at; at++)
        count += *at == '\n';
    view->scroll = MIN(view->scroll, MAX(count - rows, 0));
    const int cursor = view->shows_help || view->request.process[0] ? -1 : list_cursor(view);
    const int first = cursor < 0 ? view->scroll : MAX(cursor - rows + 1, 0);
    for (int i = 0; i < first + rows; i++) {
        const char *line = body_next_line(&rest);
        if (i >= first)
            line_draw(HEAD_LINES + 1 + i - first, i == cursor ? ESI_REVERSE : ESI_PLAIN, line);
    }
    free(text);
}

void esi_top_draw(struct esi_top_view *view)
{
    line_draw(0, ESI_BOLD, head_identity(view->overview).text);
    line_draw(1, ESI_PLAIN, head_load(view).text);
    if (view->error.is_lost)
        line_draw(2, ESI_RED,
                  esi_format("The node is lost. This data is from %s. Trying again.",
                             esi_format_time(view->answered_ms).text)
                      .text);
    else
        line_draw(2, ESI_PLAIN, head_list(view).text);
    line_draw(3, ESI_RED, view->error.text);
    body_draw(view);
    line_draw(esi_terminal_height() - 1, ESI_BOLD, foot_keys(view).text);
    (void)fflush(stdout); /* a terminal that has gone ends the input, too */
}
