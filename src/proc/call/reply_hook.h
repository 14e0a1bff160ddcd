/* proc/call/reply_hook.h - shows each reply of the node to a higher layer. In reply.c. */
#ifndef PROC_CALL_REPLY_HOOK_H
#define PROC_CALL_REPLY_HOOK_H

#include <engset/term.h>

/* Is called before the reply is sent, with arguments that may be invalid. Any thread. It must not wait. */
typedef void esi_reply_observer(es_term from, es_term reply);

/* NULL: there is none. A thread may still call an observer for a moment after its removal. */
extern __attribute__((visibility("hidden"))) _Atomic(esi_reply_observer *) esi_reply_hook;

#endif
