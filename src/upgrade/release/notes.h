/* upgrade/release/notes.h - conditions of a release that last, and that `engset status` and `engset doctor` report.
 * The release handler sets them, and before it the process that opens the release. */
#ifndef UPGRADE_RELEASE_NOTES_H
#define UPGRADE_RELEASE_NOTES_H

#include <stdbool.h>

enum { ESI_NOTED_DATABASES_MAX = 16, ESI_NOTE_BYTES = 320 };

enum esi_release_note {
    ESI_NOTE_TRIAL_ERRORS,
    ESI_NOTE_TRIAL_DESCRIPTORS,
    ESI_NOTE_GOOD_IS_GONE,
    ESI_NOTE_START_SKIPPED,
    ESI_NOTE_TRIAL_LEFT,
    ESI_NOTE_WITHDRAWN,
    ESI_NOTE_OTHER_VERSIONS,
    ESI_NOTE_DATABASE_AHEAD, /* the first of one for each database */
    ESI_NOTES = ESI_NOTE_DATABASE_AHEAD + ESI_NOTED_DATABASES_MAX
};

/* A warning calls for an action, and makes `engset doctor` fail. */
static inline bool esi_release_note_is_warning(enum esi_release_note note)
{
    return note < ESI_NOTE_TRIAL_LEFT;
}

/* Replaces the text. A note that was clear is also logged, as a warning. */
void esi_release_note_set(enum esi_release_note note, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void esi_release_note_clear(enum esi_release_note note);

/* Clears the notes that explain why this version runs. */
static inline void esi_release_notes_clear_history(void)
{
    esi_release_note_clear(ESI_NOTE_WITHDRAWN);
    esi_release_note_clear(ESI_NOTE_START_SKIPPED);
}

/* Asks the release handler, if there is one, to check the conditions again. Does not wait. Any thread. */
void esi_release_notes_renew(void);

/* Copies the text. False: the note is clear. Any thread. */
bool esi_release_note_read(enum esi_release_note note, char out[static ESI_NOTE_BYTES]);

#endif
