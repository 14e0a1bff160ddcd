/* must.c - ends the caller of es_must() after an error. */
#include <stdio.h>
#include <stdlib.h>
#include "base/abort.h"
#include "base/last_message.h"
#include "proc/process/misuse.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

void esi_must_failed(int64_t result, const char *expression, const char *file, int line)
{
    const es_err error = (es_err)result;
    /* Not each call that fails stores a detail: that of another error belongs to an earlier call. */
    const bool has_detail = es_last_error() == error && es_last_detail()[0];
    char detail[ESI_DETAIL_BYTES], cause[ESI_DETAIL_BYTES];
    snprintf(detail, sizeof detail, "%s", has_detail ? es_last_detail() : es_strerror(error));
    snprintf(cause, sizeof cause, "%s:%d: es_must(%.100s) has failed", file, line, expression);
    const char *text = es_err_name(error);
    struct esi_process *self = esi_enter();
    if (!self) {
        esi_last_printf("engset: %s: %s: %s\n", cause, text, detail);
        esi_abort_node();
    }
    es_atom name;
    if (es_atom_make(text, strlen(text), &name) != ES_OK)
        name = es_am_error;
    esi_misuse_with(self, es_lend(ES_TUPLE(name, detail)), cause);
}
