/* log/identifier.h - the name under which the journal and syslog show the program. */
#ifndef LOG_IDENTIFIER_H
#define LOG_IDENTIFIER_H

/* Returns the program's name, or under `engset run` that of its application. Any thread. */
const char *esi_log_identifier(void);

/* Notes the name of the release's application, and copies it. Only the first call counts. One thread at a
 * time. */
void esi_log_note_application(const char *name);

#endif
