/* supervise/setting_sources.h - reads the settings of a program at its start. */
#ifndef SUPERVISE_SETTING_SOURCES_H
#define SUPERVISE_SETTING_SOURCES_H

#include <engset/application.h>

/* Sets what the environment has for `application` and those that it needs, and then what `args` have. Warnings
 * go to stderr. An error ends the caller by esi_program_fail(). Process only. */
void esi_settings_read(const es_application *application, es_args args);

#endif
