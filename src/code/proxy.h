/* code/proxy.h - a process that stands for a service, and gives each conversation to its old or its new process.
 *
 * A call goes on with the caller's pid and an alias of the proxy, so the answer comes back this way.
 *
 *   it divides --ESI_PROXY_ONLY--> all goes to one side --ESI_PROXY_LAST--> it ends with its last client */
#ifndef CODE_PROXY_H
#define CODE_PROXY_H

#include <engset/release.h>
#include <stdatomic.h>
#include "code/trial.h"

enum esi_side { ESI_OLD, ESI_NEW, ESI_SIDES };

/* What the proxy that divides shares with the handler. There is one at a time. The atomics are seq_cst. */
struct esi_proxy_board {
    es_release_proxy how; /* `key`, `at_random` and `idle_ms`; written before the proxy starts */
    _Atomic int share;    /* of new conversations for ESI_NEW, in per cent */
    struct {
        _Atomic int64_t calls, errors, violations, times[ESI_TIME_CLASSES];
        _Atomic int64_t conversations, unanswered;
    } of[ESI_SIDES];
};
extern struct esi_proxy_board esi_proxy_board;

/* The function of the process. */
void esi_proxy_main(es_term name);

enum esi_proxy_wish {
    ESI_PROXY_SIDE, /* `pid` is the process of `side` */
    ESI_PROXY_ONLY, /* all conversations are with `side` from now on */
    ESI_PROXY_LAST  /* the proxy leaves the board. It stands for `pid`, and ends with it at the latest */
};
/* Returns when the proxy has done it, or has ended. Process only. */
void esi_proxy_tell(es_pid proxy, enum esi_proxy_wish wish, enum esi_side side, es_pid pid);

/* The group of the proxies after ESI_PROXY_LAST. */
es_atom esi_proxy_group(void);

#endif
