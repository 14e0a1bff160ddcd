/* why.c - adds an exit reason to the detail of an error. */
#include "behaviour/why.h"

#include <stdarg.h>
#include <stdio.h>
#include "proc/process/process.h"

enum { WHY_BYTES = 160 };

es_err esi_fail_why(es_err error, es_term why, const char *format, ...)
{
    char words[ESI_DETAIL_BYTES], reason[WHY_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(words, sizeof words, format, arguments);
    va_end(arguments);
    es_print(reason, sizeof reason, why);
    return es_fail(error, "%s: %s", words, reason);
}
