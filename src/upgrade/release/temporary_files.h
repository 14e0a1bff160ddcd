/* upgrade/release/temporary_files.h - removes what a kill has left of a write in the release directory. */
#ifndef UPGRADE_RELEASE_TEMPORARY_FILES_H
#define UPGRADE_RELEASE_TEMPORARY_FILES_H

/* Removes the temporary copies of the node's own files, and no others. Call it when no other OS process writes those:
 * this node has its name, and a predecessor still waits for it. Call from: the release handler. */
void esi_temporary_files_remove(void);

#endif
