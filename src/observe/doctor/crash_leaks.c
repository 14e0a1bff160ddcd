/* crash_leaks.c - names each route or function whose crashes have left blocks of malloc() allocated. These are
 * notes, since other code may still use the blocks. */
#include "observe/doctor/crash_leaks.h"

#include <inttypes.h>
#include "proc/fault/leaks.h"

void esi_doctor_report_crash_leaks(struct esi_finding *finding)
{
    struct esi_leak_source source;
    if (esi_doctor_is_expected_by_any("crash_leak"))
        return;
    for (int i = 0; esi_leaks_get(i, &source); i++) {
        if (source.bytes == 0 || !esi_finding_begin_note(finding, "crash_leak"))
            continue;
        esi_finding_print(finding,
                          "%s has leaked %" PRId64 " bytes from malloc() in %" PRId64
                          " %s, unless other code still uses them.",
                          source.name, source.bytes, source.exit_count,
                          source.exit_count == 1 ? "crash or kill" : "crashes or kills");
        esi_finding_end(finding, 1, ESI_LEAK_ADVICE ".", "log", "--level error");
    }
}
