/* add_user.c - passwords from people. */
#include "add_user.h"
#include "passwords.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

enum { PASSWORD_MAX = 256 };

static void on_interrupt(int signal)
{
    (void)signal; /* read() comes back with EINTR */
}

/* A line without its end. False: there is none, it is too long, or somebody wants to stop. */
static bool read_password(char out[static PASSWORD_MAX])
{
    size_t length = 0;
    char c = 0;
    ssize_t got;
    while ((got = read(STDIN_FILENO, &c, 1)) == 1 && c != '\n' && length < PASSWORD_MAX)
        out[length++] = c;
    if (got < 0 || length == PASSWORD_MAX || (got == 0 && length == 0))
        return false;
    out[length - (length > 0 && out[length - 1] == '\r')] = '\0';
    return true;
}

/* Ctrl-C ends it, but first the terminal shows what is typed again. */
static bool ask(const char *what, const char *name, char out[static PASSWORD_MAX])
{
    struct termios before, silent;
    struct sigaction old, interrupt = {.sa_handler = on_interrupt};
    if (tcgetattr(STDIN_FILENO, &before) != 0)
        return read_password(out);
    sigaction(SIGINT, &interrupt, &old);
    silent = before;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
    fprintf(stderr, "%s %s: ", what, name);
    const bool is_good = read_password(out);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    fputc('\n', stderr);
    sigaction(SIGINT, &old, NULL);
    return is_good;
}

int add_user(const char *folder, const char *name)
{
    char path[1024], password[PASSWORD_MAX], again[PASSWORD_MAX];
    const char *what = NULL;
    if (mkdir(folder, 0700) != 0 && errno != EEXIST) {
        fprintf(stderr, "exchange: %s cannot be created: %s\n", folder, strerror(errno));
        return 1;
    }
    if (!ask("Password for", name, password))
        what = "the password is missing or longer than 255 bytes";
    else if (isatty(STDIN_FILENO) && (!ask("Again, for", name, again) || strcmp(again, password) != 0))
        what = "the two passwords differ: nothing was changed";
    else if (snprintf(path, sizeof path, "%s/passwords", folder) >= (int)sizeof path)
        what = "the folder's path is too long";
    else
        what = passwords_set(path, name, password);
    explicit_bzero(password, sizeof password);
    explicit_bzero(again, sizeof again);
    if (what)
        fprintf(stderr, "exchange: %s\n", what);
    else
        printf("%s has a password in %s\n", name, path);
    return what != NULL;
}
