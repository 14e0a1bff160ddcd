/* release_notes.c - reports the conditions that the release handler has noted, and retired versions that take much memory.
 * Only warnings change the exit status. */
#include "observe/doctor/release_notes.h"

#include <inttypes.h>
#include "upgrade/load/retired.h"
#include "upgrade/release/notes.h"

enum { BYTES_PER_MB = 1000 * 1000, RETIRED_NOTE_MB = 100 };

static bool note_begin(struct esi_finding *finding, enum esi_release_note note)
{
    const bool is_fault = esi_release_note_is_warning(note);
    const char *kind = note <= ESI_NOTE_TRIAL_DESCRIPTORS ? "trial" : "release";
    if (esi_doctor_is_expected_by_any(kind))
        return false;
    return is_fault ? esi_finding_begin(finding, kind) : esi_finding_begin_note(finding, kind);
}

static void retired_report(struct esi_finding *finding)
{
    const int64_t size_mb = esi_retired_size_bytes / BYTES_PER_MB;
    if (size_mb < RETIRED_NOTE_MB || esi_doctor_is_expected_by_any("release"))
        return;
    if (!esi_finding_begin_note(finding, "release"))
        return;
    esi_finding_print(finding, "Retired versions take %" PRId64 " MB. `engset purge` unloads them.", size_mb);
    esi_finding_end(finding, 1,
                    "First make sure that no thread, library or malloc() block still refers to them.", "log",
                    "");
}

void esi_doctor_report_release_notes(struct esi_finding *finding)
{
    char text[ESI_NOTE_BYTES];
    for (enum esi_release_note note = 0; note < ESI_NOTES; note++) {
        if (!esi_release_note_read(note, text) || !note_begin(finding, note))
            continue;
        esi_finding_print(finding, "%s.", text);
        esi_finding_end(finding, 1, "The log has the history of the versions.", "log", "");
    }
    retired_report(finding);
}
