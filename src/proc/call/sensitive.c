/* sensitive.c - keeps the requests and replies of a process that has called es_sensitive(true) out of exit reasons
 * and error details, which other processes log. */
#include "proc/process/sensitive.h"

#include <engset/match.h>
#include "proc/mailbox/send.h"

ES_ATOMS(sensitive);

es_term esi_sensitive_mark(void)
{
    return es_from_atom(sensitive);
}

es_term esi_sensitive_hide(es_term server, es_term message)
{
    const es_pid pid = esi_receiver_pid(server);
    return esi_is_sensitive(pid) || esi_is_sensitive(es_self()) ? esi_sensitive_mark() : message;
}
