/* supervise/setting_sources.h - reads the settings of a program at its start. */
#ifndef SUPERVISE_SETTING_SOURCES_H
#define SUPERVISE_SETTING_SOURCES_H

#include <engset/application.h>

/* Sets what the environment has for `application` and those that it needs, and then what `args` have. Warnings
 * go to stderr. An error ends the caller by esi_program_fail(). With `takes_all`, an argument that gives no
 * setting is an error. Process only. */
void esi_settings_read(const es_application *application, es_args args, bool takes_all);

/* A *reading* is a map of values, as for esi_applications_stage(). */

/* Returns the reading of that call in a release; otherwise es_none(). It is lent. */
es_term esi_settings_of_start(void);

/* Returns a reading of the files as they are now, and sets nothing. The other sources keep their values and
 * their precedence. `client` gets {setting_warning, Caller, Text}, and {setting_note, Caller, {Name, Key}, Text}
 * on those sources. After an error the caller exits with {shutdown, {setting_error, Source, Cause}}. Call it in a
 * process of its own: it leaves memory there. */
es_term esi_settings_read_again(es_pid client);

#endif
