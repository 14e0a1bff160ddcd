/* trial.h - counts requests that exceed their time limit against the version that runs them.
 *
 * The node counts crashes by itself, but not the kills of connection.c. A version under which all requests time out
 * would pass its trial. */
#ifndef TRIAL_H
#define TRIAL_H

#include <engset.h>

extern const es_behaviour trial_server;

/* Reports a request that began at `start_ns`, when es_release_version() was `version`. Does not wait. */
void trial_report_timeout(es_atom version, int64_t start_ns);

#endif
