/* release_notes.c - reports the conditions that the release handler has noted. Only warnings change the exit status. */
#include "observe/doctor/release_notes.h"

#include "upgrade/release/notes.h"

static bool note_begin(struct esi_finding *finding, enum esi_release_note note)
{
    const bool is_fault = esi_release_note_is_warning(note);
    const char *kind = note <= ESI_NOTE_TRIAL_DESCRIPTORS ? "trial" : "release";
    if (esi_doctor_is_expected_by_any(kind))
        return false;
    return is_fault ? esi_finding_begin(finding, kind) : esi_finding_begin_note(finding, kind);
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
}
