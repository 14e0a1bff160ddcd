/* contract/compiler/spelling.c - the edit distance, by which an error suggests a known word. */
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include "contract/compiler/spelling.h"

enum { LENGTH_MAX = 63, TOO_LONG = 99 };

static int min(int a, int b)
{
    return a < b ? a : b;
}

/* Damerau 1964: two letters that were exchanged are one mistake. */
int esi_spelling_distance(const char *a, const char *b)
{
    int rows[3][LENGTH_MAX + 1], length = (int)strlen(b);
    if (length > LENGTH_MAX || strlen(a) > LENGTH_MAX)
        return TOO_LONG;
    for (int j = 0; j <= length; j++)
        rows[0][j] = j;
    int i = 1;
    for (; a[i - 1]; i++) {
        int *row = rows[i % 3], *above = rows[(i + 2) % 3], *second = rows[(i + 1) % 3];
        row[0] = i;
        for (int j = 1; j <= length; j++) {
            row[j] = min(min(row[j - 1], above[j]) + 1, above[j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = min(row[j], second[j - 2] + 1);
        }
    }
    return rows[(i - 1) % 3][length];
}

int esi_spelling_is_near(const char *written, const char *known)
{
    int length = (int)strlen(written), max = length < 4 ? 1 : 2;
    if (abs(length - (int)strlen(known)) > max)
        return false;
    return strcasecmp(written, known) == 0 || esi_spelling_distance(written, known) <= max;
}
