/* cli/node/status_text.h - makes the lines that a terminal shows from the entries of `status --json`. */
#ifndef CLI_NODE_STATUS_TEXT_H
#define CLI_NODE_STATUS_TEXT_H

#include <stddef.h>

/* A line that is no entry is copied: an older node sends only text. */
void esi_status_text(const char *entry, char *out, size_t size);

#endif
