/* behaviour/why.h - es_fail() with the reason after the text: "start: counter: init stopped: no_file". */
#ifndef BEHAVIOUR_WHY_H
#define BEHAVIOUR_WHY_H

#include <engset/behaviour.h>

/* Stores the text of `format`, as for printf, then ": " and `why` for es_last_detail(). Returns `error`. Call
 * from: any thread. */
es_err esi_fail_why(es_err error, es_term why, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* The same for a request to `server` or its reply, of which the detail shows only what the log may. */
es_err esi_fail_message(es_err error, es_term server, es_term message, const char *text);

#endif
