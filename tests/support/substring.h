/* tests/support/substring.h - searches the text of a log or a report. */
#ifndef TESTS_SUPPORT_SUBSTRING_H
#define TESTS_SUPPORT_SUBSTRING_H

#include <stdbool.h>
#include "case.h"

static inline int text_count(const char *text, const char *part)
{
    int count = 0;
    for (; (text = strstr(text, part)); text++)
        count++;
    return count;
}

/* Prints both if the part is missing. */
static inline bool text_has(const char *text, const char *part)
{
    if (strstr(text, part))
        return true;
    print_message("\"%s\" is missing in: %s\n", part, text);
    return false;
}

#endif
