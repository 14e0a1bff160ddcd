/* supervise/setting_sources.h - reads the settings of a program at its start. */
#ifndef SUPERVISE_SETTING_SOURCES_H
#define SUPERVISE_SETTING_SOURCES_H

#include <engset/application.h>

/* Sets what the environment has for `application` and those that it needs, and then what `args` have. Warnings
 * go to stderr. An error ends the caller by esi_program_fail(). Process only. */
void esi_settings_read(const es_application *application, es_args args);

/* Returns what that has set in a release, as for esi_applications_stage(); otherwise es_none(). It is lent. */
es_term esi_settings_of_start(void);

/* Returns the same from the files as they are now, and sets nothing. The other sources keep their values and their
 * precedence. `client` gets {setting_warning, Caller, Text}. After an error the caller exits with {shutdown,
 * {setting_error, Source, Cause}}. */
es_term esi_settings_read_again(es_pid client);

#endif
