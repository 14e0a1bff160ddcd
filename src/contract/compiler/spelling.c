/* contract/compiler/spelling.c - how far a misspelt word is from a known one. */
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include "contract/compiler/spelling.h"

enum { LONGEST = 63, TOO_FAR = 99 };

static int least(int a, int b)
{
    return a < b ? a : b;
}

/* Damerau 1964: two letters that were exchanged are one mistake. */
int esi_distance(const char *a, const char *b)
{
    int rows[3][LONGEST + 1], length = (int)strlen(b);
    if (length > LONGEST || strlen(a) > LONGEST)
        return TOO_FAR;
    for (int j = 0; j <= length; j++)
        rows[0][j] = j;
    int i = 1;
    for (; a[i - 1]; i++) {
        int *row = rows[i % 3], *above = rows[(i + 2) % 3], *second = rows[(i + 1) % 3];
        row[0] = i;
        for (int j = 1; j <= length; j++) {
            row[j] = least(least(row[j - 1], above[j]) + 1, above[j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = least(row[j], second[j - 2] + 1);
        }
    }
    return rows[(i - 1) % 3][length];
}

int esi_is_near(const char *written, const char *known)
{
    int length = (int)strlen(written), most = length < 4 ? 1 : 2;
    if (abs(length - (int)strlen(known)) > most)
        return false;
    return strcasecmp(written, known) == 0 || esi_distance(written, known) <= most;
}
