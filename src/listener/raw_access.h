/* listener/raw_access.h - can the program write to a connection's socket without the library? */
#ifndef LISTENER_RAW_ACCESS_H
#define LISTENER_RAW_ACCESS_H

#include <stdbool.h>

/* Returns whether a loaded module refers to es_connection_fd(). Process only. */
bool esi_raw_access_is_possible(void);

#endif
