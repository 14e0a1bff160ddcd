/* contract/compiler/emit/macro.c - writes multi-line C macros. */
#include <stdarg.h>
#include <string.h>
#include "contract/compiler/emit/macro.h"

void esi_macro_put(struct esi_macro *macro, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    macro->column += vfprintf(macro->to, format, arguments);
    va_end(arguments);
}

void esi_macro_end_line(struct esi_macro *macro)
{
    enum { WIDTH = 108 };
    fprintf(macro->to, "%*s\\\n", macro->column < WIDTH ? WIDTH - macro->column : 1, "");
    macro->column = 0;
}

void esi_macro_put_label(struct esi_macro *macro, const char *name, bool has_next)
{
    if (macro->column + strlen(name) > 84) {
        esi_macro_end_line(macro);
        esi_macro_put(macro, "             ");
    }
    esi_macro_put(macro, "es_on_%s%s, ", name, has_next ? "_and_next" : "");
}

void esi_macro_put_variable(struct esi_macro *macro, const char *name, const char *next)
{
    if (next)
        ESI_MACRO_LINE(macro, "    %s *es_next_%s __attribute__((unused));", next, name);
}

void esi_macro_put_case(struct esi_macro *macro, const char *number, const char *name, const char *next)
{
    ESI_MACRO_LINE(macro, "    case %s:", number);
    esi_macro_put_jump(macro, name, next);
}

void esi_macro_put_jump(struct esi_macro *macro, const char *name, const char *next)
{
    if (next)
        ESI_MACRO_LINE(macro, "        es_next_%s = %s_next_(es_next);", name, next);
    ESI_MACRO_LINE(macro, "        goto es_on_%s%s;", name, next ? "_and_next" : "");
}
