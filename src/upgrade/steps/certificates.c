/* certificates.c - asks each listener to renew its certificate, and reports the replies. */
#include "upgrade/steps/certificates.h"

#include <engset/link.h>
#include "behaviour/retry.h"
#include "listener/certificates.h"
#include "listener/listener.h"
#include "proc/call/call.h"
#include "upgrade/steps/requests.h"

static void certificate_renew(struct esi_upgrade_plan *plan, es_pid listener)
{
    char subject[ESI_SUBJECT_BYTES];
    es_term reply = es_none();
    es_bin cause;
    es_err error;
    esi_print_whom(subject, sizeof subject, es_lend(listener));
    ESI_RETRY(error =
                  es_try_call(listener, ES_TUPLE(listener_renew, plan->is_dry), ESI_STEP_SHORT_MS, &reply));
    if (error == ES_ETIMEOUT)
        esi_plan_add(plan, ESI_PLAN_WARNING, subject, "tls", 1, "it is busy, and checks its TLS files later");
    else if (es_is(reply, es_am_true))
        esi_plan_add(plan, ESI_PLAN_UPDATE, subject, "tls", 1,
                     "its TLS files were replaced, and are read again");
    else if (es_match(reply, ES_TUPLE(es_am_error, &cause)))
        esi_plan_add(plan, ESI_PLAN_WARNING, subject, "tls", 1, "it keeps its old certificate: %.*s",
                     (int)cause.size, (const char *)cause.data);
    es_drop(reply);
}

void esi_certificates_renew(struct esi_upgrade_plan *plan)
{
    if (esi_served_certificates(&(struct esi_served_certificate){0}, 1) == 0)
        return;
    const es_term listeners = esi_listeners();
    es_pid pid;
    for (es_term rest = listeners; es_match(rest, ES_CONS(ES_TUPLE(&pid, ES_ANY), &rest));)
        certificate_renew(plan, pid);
    es_drop(listeners);
}
