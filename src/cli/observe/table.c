/* table.c - prints rows of text in columns that fit the terminal. */
#include "cli/observe/table.h"

#include <assert.h>
#include <string.h>
#include "cli/observe/print.h"

enum { COLUMNS_MAX = 12, GAP = 2, CUT_WIDTH_MIN = 8 };

static const char *table_cell(const json_t *rows, size_t row, int column)
{
    const char *text = json_string_value(json_array_get(json_array_get(rows, row), (size_t)column));
    return text ? text : "";
}

static void table_measure(const char *layout, const json_t *rows, int widths[COLUMNS_MAX])
{
    int excess = -GAP - esi_print_width();
    for (int column = 0; layout[column]; column++) {
        for (size_t row = 0; row < json_array_size(rows); row++) {
            const int width = esi_print_measure(table_cell(rows, row, column));
            widths[column] = width > widths[column] ? width : widths[column];
        }
        excess += GAP + widths[column];
    }
    for (; excess > 0; excess--) {
        int *widest = &(int){CUT_WIDTH_MIN};
        for (int column = 0; layout[column]; column++)
            if (layout[column] == 'c' && widths[column] > *widest)
                widest = &widths[column];
        --*widest;
    }
}

void esi_table_print(FILE *out, const char *layout, json_t *rows)
{
    int widths[COLUMNS_MAX] = {0};
    assert(strlen(layout) <= COLUMNS_MAX);
    table_measure(layout, rows, widths);
    esi_print_style(out, ESI_BOLD);
    for (size_t row = 0; row < json_array_size(rows); row++) {
        for (int column = 0, start = 0, at = 0; layout[column]; start += widths[column++] + GAP) {
            const char *text = table_cell(rows, row, column);
            if (!*text)
                continue;
            const int left = layout[column] == 'r' ? start + widths[column] - esi_print_measure(text) : start;
            fprintf(out, "%*s", left - at, "");
            at = left + esi_print_text(out, text, widths[column]);
        }
        if (row == 0)
            esi_print_style(out, ESI_PLAIN);
        fputc('\n', out);
    }
    json_decref(rows);
}
