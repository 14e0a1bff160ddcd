/* upgrade/convert/find_chain.h - finds the versions and conversions through which one state passes.
 * Call from: the release handler.
 *
 * The newer of two versions declares both directions, so a chain leads from the newer one to the older one.
 * The declarations and the types decide, never the order of the names. */
#ifndef UPGRADE_CONVERT_FIND_CHAIN_H
#define UPGRADE_CONVERT_FIND_CHAIN_H

#include "upgrade/convert/catalog.h"
#include "upgrade/load/version.h"

struct esi_chain {
    const es_release_options *release;
    struct esi_catalog *catalog;
    const struct esi_part *part; /* the behaviour or event handler, in any version */
    const struct esi_version *oldest;
    int kind;               /* ESI_PART_FROM or ESI_PART_BACK */
    bool compares_layout;   /* by the debug information */
    bool refuses_ambiguity; /* a conversion that keeps the type may or may not be needed */
    bool (*has_run)(const char *version);

    /* The result, from the newest version on. */
    int count;
    struct esi_chain_link {
        struct esi_version *newer, *older;
        const struct esi_part *conversion; /* of `newer`. NULL: the state stays as it is */
    } links[ESI_VERSIONS];
};

/* Loads the versions that it needs. ES_EINVAL: a conversion is missing or ambiguous, and es_last_detail()
 * names it. The errors of esi_version_load() and esi_layout_report(). */
es_err esi_chain_find(struct esi_chain *chain, const struct esi_version *newest);

#endif
