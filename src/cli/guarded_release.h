/* cli/guarded_release.h - finds out whether a release folder has a version that is a guarded build. */
#ifndef CLI_GUARDED_RELEASE_H
#define CLI_GUARDED_RELEASE_H

#include <stdbool.h>

/* Returns true if a file in the SHA256SUMS of a version is linked with libengset-guarded. It loads nothing. What
 * cannot be read counts as plain: the node checks each file when it loads it, and names the error. */
bool esi_release_is_guarded(const char *folder);

#endif
