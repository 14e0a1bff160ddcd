/* error.c - the error and the text of the last failed call, kept for each process and for each thread that
 * is not a process. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "base/character.h"
#include "proc/process/end_change.h"
#include "proc/process/error.h"

__thread struct esi_thread_error esi_outside_error;

es_err esi_fail(struct esi_process *self, es_err error, const char *format, ...)
{
    va_list arguments;
    char *detail = esi_outside_error.detail;
    if (self) {
        struct esi_process_extra *extra = esi_process_extra(self);
        self->forgot_error = !extra;
        if (!extra)
            return error;
        extra->last_error = (int16_t)error;
        if (!extra->detail)
            extra->detail = esi_block_alloc(ESI_DETAIL_BYTES);
        if (!extra->detail)
            return error;
        detail = extra->detail;
    } else {
        esi_outside_error.last_error = error;
    }
    va_start(arguments, format);
    const int length = vsnprintf(detail, ESI_DETAIL_BYTES, format, arguments);
    esi_character_trim(detail, ESI_DETAIL_BYTES, length);
    va_end(arguments);
    return error;
}

void esi_explain_end(struct esi_process *self)
{
    struct esi_process_extra *extra = self->extra;
    esi_end_mark_failure(self);
    if (!extra || !extra->detail || extra->explanation)
        return;
    extra->explanation = esi_block_alloc(ESI_DETAIL_BYTES);
    if (extra->explanation)
        memcpy(extra->explanation, extra->detail, ESI_DETAIL_BYTES);
}

void esi_explanation_free(struct esi_process *p)
{
    if (!p->extra || !p->extra->explanation)
        return;
    esi_block_free(p->extra->explanation, ESI_DETAIL_BYTES);
    p->extra->explanation = NULL;
}
