/* dashboard/absent.c - `engset observe` in a build without libmicrohttpd. */
#include "cli/observe/run.h"

int esi_run_observe(const struct esi_observe_options *options, struct esi_target *target)
{
    const struct esi_target_error error = {
        .status = ESI_FAILED,
        .text = "this Engset has no dashboard: install libmicrohttpd-dev, and rebuild Engset"};
    (void)target;
    return esi_show_error(options, &error);
}
