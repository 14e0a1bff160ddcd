/* upgrade/canary/series.h - the metrics of a listener's canary, for the versions of the last few canaries.
 * Call from: the release handler, while nothing updates these metrics. */
#ifndef UPGRADE_CANARY_SERIES_H
#define UPGRADE_CANARY_SERIES_H

#include <engset/metrics.h>
#include "upgrade/canary/tally.h"

enum { ESI_CANARY_VERSIONS_KEPT = 4 };

struct esi_canary_series {
    es_counter *calls[ESI_TALLY_OUTCOMES];
    es_histogram *seconds;
};

/* Returns the series of a version. A version that has none gets those of the version that was least recently asked
 * for, starting at 0. */
struct esi_canary_series esi_canary_series_get(const char *version);

#endif
