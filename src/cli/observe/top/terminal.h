/* cli/observe/top/terminal.h - takes the terminal for a full screen, reads keys, and gives the terminal back.
 *
 * It is given back at exit(), at a signal that ends the program, and while Ctrl-Z stops it. */
#ifndef CLI_OBSERVE_TOP_TERMINAL_H
#define CLI_OBSERVE_TOP_TERMINAL_H

#include <stdbool.h>

/* Any other key is its byte. */
enum {
    ESI_KEY_ESCAPE = 27,
    ESI_KEY_NONE = 256, /* esi_terminal_wake() was called, the size has changed, or the program continues */
    ESI_KEY_UP,
    ESI_KEY_DOWN,
    ESI_KEY_PAGE_UP,
    ESI_KEY_PAGE_DOWN,
    ESI_KEY_HANGUP,
};

/* Sets errno if it fails. */
bool esi_terminal_open(void);
void esi_terminal_close(void);

int esi_terminal_height(void);

/* Waits without a limit. */
int esi_terminal_read_key(void);

/* Any thread. Async-signal-safe. */
void esi_terminal_wake(void);

#endif
