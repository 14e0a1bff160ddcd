/* supervise/setting_sources.h - reads the settings of a program at its start. */
#ifndef SUPERVISE_SETTING_SOURCES_H
#define SUPERVISE_SETTING_SOURCES_H

#include <engset/application.h>

/* Sets what the environment has for `application` and those that it needs, and then what `args` have. Warnings
 * go to stderr. An error ends the caller by esi_program_fail(). Process only. */
void esi_settings_read(const es_application *application, es_args args);

/* A *reading* is {Values, Files}. The values are as for esi_applications_stage(). The map Files has a key for
 * the path of each configuration file that was not blank. */
enum { ESI_READING_VALUES, ESI_READING_FILES };

/* Returns the reading of that call in a release; otherwise es_none(). It is lent. */
es_term esi_settings_of_start(void);

/* Returns a reading of the files as they are now, and sets nothing. The other sources keep their values and
 * their precedence. A blank file is an error if it is among `former_files`, those of an earlier reading.
 * `client` gets {setting_warning, Caller, Text}. After an error the caller exits with {shutdown,
 * {setting_error, Source, Cause}}. */
es_term esi_settings_read_again(es_pid client, es_term former_files);

#endif
