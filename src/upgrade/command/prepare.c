/* prepare.c - runs the functions that prepare an upgrade, each in a process of its own. */
#include "upgrade/command/prepare.h"

#include <engset/receive.h>
#include "proc/process/process.h"
#include "term/print.h"

static void prepare_main(void *part)
{
    es_err (*function)(void) = (es_err(*)(void))(uintptr_t)((const struct esi_part *)part)->what;
    const es_err error = function();
    if (error != ES_OK)
        es_exit(ES_TUPLE(es_am_shutdown, es_last_error() == error ? es_last_detail() : es_strerror(error)));
}

static es_err prepare_result(es_term reason)
{
    es_bin detail;
    char text[ESI_DETAIL_BYTES];
    if (es_is(reason, es_am_normal))
        return ES_OK;
    if (es_match(reason, ES_TUPLE(es_am_shutdown, &detail)))
        return es_fail(ES_EINVAL, "%.*s", (int)detail.size, (const char *)detail.data);
    esi_print_reason(text, sizeof text, reason);
    return es_fail(ES_EINVAL, "its preparation has crashed: %s", text);
}

static es_err prepare_part(struct esi_part *part)
{
    es_ref monitor;
    es_term reason;
    es_err error = ES_OK;
    if (es_pid_is_none(esi_spawn_unmarked(ES_WITH(.monitor = &monitor), prepare_main, part)))
        return es_last_error();
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            error = prepare_result(reason);
    }
    return error;
}

es_err esi_prepare_version(const struct esi_version *version)
{
    for (size_t i = 0; i < version->part_count; i++) {
        struct esi_part *part = version->parts[i];
        const es_err error = part->kind == ESI_PART_PREPARE ? prepare_part(part) : ES_OK;
        if (error != ES_OK)
            return esi_fail_within(error, "%s", part->name);
    }
    return ES_OK;
}
