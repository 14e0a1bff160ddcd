/* notes.c - keeps the text of each note under a lock. */
#include "upgrade/release/notes.h"

#include <engset/logger.h>
#include <engset/send.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "proc/node/hooks.h"
#include "upgrade/release/state.h"

ES_ATOMS(renew_notes);

static struct {
    pthread_mutex_t lock; /* guards the texts. No other lock is taken while it is held */
    char texts[ESI_NOTES][ESI_NOTE_BYTES];
} notes = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Returns true if the note was clear. */
static bool note_replace(enum esi_release_note note, const char text[static ESI_NOTE_BYTES])
{
    esi_assert(note < ESI_NOTES);
    const uint32_t before = esi_uninterrupted_lock(&notes.lock);
    const bool was_clear = !*notes.texts[note];
    memcpy(notes.texts[note], text, ESI_NOTE_BYTES);
    esi_uninterrupted_unlock(&notes.lock, before);
    return was_clear;
}

void esi_release_note_set(enum esi_release_note note, const char *format, ...)
{
    char text[ESI_NOTE_BYTES] = "";
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    const bool is_new = note_replace(note, text);
    if (is_new)
        es_log(ES_LOG_WARNING, "release: %s", text);
}

void esi_release_note_clear(enum esi_release_note note)
{
    static const char empty[ESI_NOTE_BYTES];
    note_replace(note, empty);
}

bool esi_release_note_read(enum esi_release_note note, char out[static ESI_NOTE_BYTES])
{
    esi_assert(note < ESI_NOTES);
    const uint32_t before = esi_uninterrupted_lock(&notes.lock);
    memcpy(out, notes.texts[note], ESI_NOTE_BYTES);
    esi_uninterrupted_unlock(&notes.lock, before);
    return *out;
}

void esi_release_notes_renew(void)
{
    const es_pid handler = {.id = esi_release_handler};
    if (!es_pid_is_none(handler))
        es_send(handler, renew_notes); /* without memory the last reading stays */
}

static void notes_clear(void)
{
    for (enum esi_release_note note = 0; note < ESI_NOTES; note++)
        esi_release_note_clear(note);
}

__attribute__((constructor(150))) static void notes_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = notes_clear};
    esi_node_hooks_add(&hooks);
}
