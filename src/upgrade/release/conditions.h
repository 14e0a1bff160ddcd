/* upgrade/release/conditions.h - notes what an operator may have overlooked: notes.h. Call from: the release handler. */
#ifndef UPGRADE_RELEASE_CONDITIONS_H
#define UPGRADE_RELEASE_CONDITIONS_H

/* Could the node start again in its known good version? */
void esi_conditions_check_directory(void);

/* Do the connected nodes run the same version of the application? Waits half a second at most. */
void esi_conditions_check_cluster(void);

#endif
