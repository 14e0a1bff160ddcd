/* terminal.c - takes the terminal for a full screen, reads keys, and gives the terminal back. */
#include "cli/observe/top/terminal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

/* The alternate screen, no cursor, no wrapping; and the reverse. */
#define SCREEN_ENTER "\033[?1049h\033[?25l\033[?7l"
#define SCREEN_LEAVE "\033[m\033[?7h\033[?25h\033[?1049l"

enum { SEQUENCE_MS = 50, DEFAULT_HEIGHT = 24 };

static struct termios original;
static atomic_bool is_taken, must_stop, has_continued;
static int wake_fd = -1;

static bool terminal_write(const char *text)
{
    return write(STDOUT_FILENO, text, strlen(text)) >= 0;
}

/* In the background, tcsetattr() stops the program until it is in the foreground. */
static bool terminal_take(void)
{
    struct termios raw = original;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    raw.c_iflag |= ICRNL;
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VTIME] = 0;
    return tcsetattr(STDIN_FILENO, TCSANOW, &raw) == 0 &&
           (atomic_exchange(&is_taken, true) || terminal_write(SCREEN_ENTER));
}

void esi_terminal_close(void)
{
    if (!atomic_exchange(&is_taken, false))
        return;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &original); /* fails only if the terminal has gone */
    terminal_write(SCREEN_LEAVE);
}

void esi_terminal_wake(void)
{
    const int saved = errno;
    (void)eventfd_write(wake_fd, 1); /* a full counter wakes, too */
    errno = saved;
}

/* ---- signals ---- */

/* A signal that the parent has set to be ignored stays so. */
static void signal_handle(int number, void (*handler)(int))
{
    struct sigaction old;
    if (sigaction(number, NULL, &old) == 0 && old.sa_handler != SIG_IGN)
        (void)sigaction(number, &(struct sigaction){.sa_handler = handler, .sa_flags = SA_RESTART},
                        NULL); /* the number is valid */
}

static void terminal_close_and_raise(int number)
{
    esi_terminal_close();
    signal_handle(number, SIG_DFL);
    (void)raise(number); /* the number is valid */
}

/* The reader of keys does the work, so that no half of a screen follows a stop. */
static void terminal_on_change(int number)
{
    if (number == SIGTSTP)
        must_stop = true;
    if (number == SIGCONT)
        has_continued = true;
    esi_terminal_wake();
}

static bool terminal_follow_job_control(void)
{
    if (atomic_exchange(&must_stop, false)) {
        terminal_close_and_raise(SIGTSTP);
        signal_handle(SIGTSTP, terminal_on_change);
        has_continued = true; /* an orphaned process group does not stop */
    }
    return !atomic_exchange(&has_continued, false) || terminal_take();
}

bool esi_terminal_open(void)
{
    static const int fatal[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGTERM, SIGPIPE, SIGALRM, SIGUSR1,
                                SIGUSR2, SIGXCPU, SIGABRT, SIGSEGV, SIGBUS,  SIGFPE,  SIGILL};
    wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    /* tcdrain() waits for the foreground: until then the settings are those of the shell's line editor. */
    if (wake_fd < 0 || tcdrain(STDIN_FILENO) != 0 || tcgetattr(STDIN_FILENO, &original) != 0 ||
        atexit(esi_terminal_close) != 0)
        return false;
    for (size_t i = 0; i < sizeof fatal / sizeof *fatal; i++)
        signal_handle(fatal[i], terminal_close_and_raise);
    signal_handle(SIGWINCH, terminal_on_change);
    signal_handle(SIGTSTP, terminal_on_change);
    signal_handle(SIGCONT, terminal_on_change);
    return terminal_take();
}

int esi_terminal_height(void)
{
    struct winsize size;
    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row : DEFAULT_HEIGHT;
}

/* ---- keys ---- */

static int unread = ESI_KEY_NONE; /* the key that followed Escape at once */

static int byte_read(void)
{
    unsigned char byte;
    if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, SEQUENCE_MS) <= 0)
        return ESI_KEY_NONE;
    return read(STDIN_FILENO, &byte, 1) == 1 ? byte : ESI_KEY_HANGUP;
}

static int key_read(void)
{
    int byte = unread != ESI_KEY_NONE ? unread : byte_read();
    unread = ESI_KEY_NONE;
    if (byte != ESI_KEY_ESCAPE)
        return byte;
    byte = byte_read();
    if (byte != '[' && byte != 'O') {
        unread = byte;
        return ESI_KEY_ESCAPE;
    }
    const int first = byte = byte_read();
    while (byte < '@') /* parameters */
        byte = byte_read();
    if (byte == '~')
        return first == '5' ? ESI_KEY_PAGE_UP : first == '6' ? ESI_KEY_PAGE_DOWN : ESI_KEY_NONE;
    return byte == 'A' ? ESI_KEY_UP : byte == 'B' ? ESI_KEY_DOWN : ESI_KEY_NONE;
}

int esi_terminal_read_key(void)
{
    struct pollfd sources[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = wake_fd, .events = POLLIN}};
    eventfd_t count;
    if (unread != ESI_KEY_NONE || (poll(sources, 2, -1) > 0 && !sources[1].revents))
        return key_read();
    (void)eventfd_read(wake_fd, &count); /* it may be empty */
    return terminal_follow_job_control() ? ESI_KEY_NONE : ESI_KEY_HANGUP;
}
