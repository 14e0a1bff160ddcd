/* upgrade/release/record_io.h - the files `record` and `crashes` in the release folder.
 * Call from: the release handler, and before it the process that opens the release. */
#ifndef UPGRADE_RELEASE_RECORD_IO_H
#define UPGRADE_RELEASE_RECORD_IO_H

#include <engset/base.h>

/* Reads the record and the crashes of the node, and refuses versions for these. ES_ESYNTAX, ES_EOS. */
es_err esi_release_read(void);

/* True: the last esi_release_read() has found an empty record, and has treated it as missing. */
bool esi_release_record_was_empty(void);

/* Returns the known good version that the last esi_release_read() has refused for its crashes, or NULL. */
const char *esi_release_crashed_good(void);

/* Resolves the path of the folder again. If a symbolic link leads to another folder now, the node uses that
 * one, and keeps its record. */
void esi_release_follow_link(void);

/* Writes the record. In a simulated world nothing is read or written. ES_EOS, ES_ENOMEM. */
es_err esi_release_save(void);

/* True: the file has a known good version. False after esi_release_mark_unrecorded(), until the next save. */
bool esi_release_is_recorded(void);
void esi_release_mark_unrecorded(void);

/* Adds a crash of the node to `crashes`. Any thread, also in a signal handler. */
void esi_release_node_crashes(void);
void esi_release_forget_crashes(void);

/* A run of the known good version is *short* for its first ten minutes. Without a clock, three short runs in a row
 * that crash refuse it. The check ends the series when this run is no longer short, and returns the time until its
 * next call. A clean stop ends it too, in any thread. */
void esi_release_begin_short_run(void);
int64_t esi_release_check_short_run(void);
void esi_release_end_short_runs(void);

/* Closes what an earlier node of this OS process has left open. */
void esi_release_close_files(void);
/* Records no more crashes: the files are the successor's. */
void esi_release_leave_files(void);

#endif
