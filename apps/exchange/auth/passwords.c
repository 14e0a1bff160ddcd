/* passwords.c - reads and writes the file of passwords by plain system calls: it is read when the exchange
 * starts or the file has changed, and written by a command. */
#include "passwords.h"
#include "word.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char title[] = "exchange-passwords 1";
static char sentence[400];

#define SAY(...) (snprintf(sentence, sizeof sentence, __VA_ARGS__), sentence)

/* ---- reading ---- */

static bool is_digest(const char *text, size_t length)
{
    return strlen(text) == length && strspn(text, "0123456789abcdef") == length;
}

static bool read_line(const char *line, struct password *out)
{
    return word_read(&line, out->user, sizeof out->user) &&
           word_read(&line, out->digests[DIGEST_SHA256], DIGEST_TEXT_MAX) &&
           word_read(&line, out->digests[DIGEST_MD5], DIGEST_TEXT_MAX) &&
           is_digest(out->digests[DIGEST_SHA256], 64) && is_digest(out->digests[DIGEST_MD5], 32) &&
           line[strspn(line, " ")] == '\0';
}

static bool add(struct passwords *to, const struct password *one)
{
    struct password *all = realloc(to->all, (to->count + 1) * sizeof *all);
    if (!all)
        return false;
    to->all = all;
    all[to->count++] = *one;
    return true;
}

/* Reads the next line into `*line`, which is getline()'s, without its end and the blanks before that. The first
 * line loses the byte order mark that some editors write. False: there is no other line, or, while feof() is
 * false, it cannot be read. */
static bool next_line(FILE *file, char **line, size_t *room)
{
    static const char mark[] = "\xef\xbb\xbf";
    const bool is_first = ftell(file) == 0;
    ssize_t length = getline(line, room, file);
    if (length < 0)
        return false;
    while (length > 0 && strchr(" \t\r\n", (*line)[length - 1]))
        (*line)[--length] = '\0';
    if (is_first && strncmp(*line, mark, strlen(mark)) == 0)
        memmove(*line, *line + strlen(mark), (size_t)length - strlen(mark) + 1);
    return true;
}

/* An empty line, or a comment. */
static bool has_no_user(const char *line)
{
    return line[0] == '\0' || line[0] == '#';
}

static const char *read_lines(FILE *file, const char *path, struct passwords *out)
{
    char *line = NULL;
    size_t room = 0;
    struct password one;
    const char *what = NULL;
    if (!next_line(file, &line, &room) || strcmp(line, title) != 0)
        what = SAY("%s is not a password file: its first line is not '%s'. Put that line there, or move the "
                   "file away and add the users again.",
                   path, title);
    for (int number = 2; !what && next_line(file, &line, &room); number++) {
        if (has_no_user(line))
            continue;
        if (!read_line(line, &one))
            what = SAY("%s, line %d: not a user with two digests. Delete the line, and add the user again.",
                       path, number);
        else if (!add(out, &one))
            what = SAY("%s: not enough memory", path);
    }
    if (!what && !feof(file))
        what = SAY("%s cannot be read: %s", path, strerror(errno));
    free(line);
    return what;
}

const char *passwords_read(const char *path, struct passwords *out)
{
    struct stat is;
    const char *what;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    *out = (struct passwords){0};
    if (fd < 0)
        return SAY("%s cannot be read: %s", path, strerror(errno));
    FILE *file = fdopen(fd, "r");
    if (!file || fstat(fd, &is) != 0)
        what = SAY("%s cannot be read: %s", path, strerror(errno));
    else if (is.st_mode & 077)
        what = SAY("%s can be read by other users (mode %03o). Run: chmod 600 %s", path,
                   (unsigned)is.st_mode & 0777, path);
    else
        what = read_lines(file, path, out);
    if (file)
        fclose(file);
    else
        close(fd);
    if (what)
        passwords_free(out);
    return what;
}

void passwords_free(struct passwords *passwords)
{
    free(passwords->all);
    *passwords = (struct passwords){0};
}

/* ---- writing ---- */

static void write_user(FILE *file, const struct password *one)
{
    char text[512];
    struct line line = {.bytes = text, .room = sizeof text};
    line_add_word(&line, one->user);
    fprintf(file, "%s %s %s\n", text, one->digests[DIGEST_SHA256], one->digests[DIGEST_MD5]);
}

/* Copies the lines of `old`, comments included, and writes `one` in place of its user's line, or as the last
 * line. NULL: there is no old file. */
static bool write_lines(FILE *file, FILE *old, const struct password *one)
{
    char *line = NULL;
    size_t room = 0;
    struct password other;
    bool is_written = false;
    if (!old)
        fprintf(file, "%s\n", title);
    while (old && next_line(old, &line, &room)) {
        if (!has_no_user(line) && read_line(line, &other) && strcmp(other.user, one->user) == 0) {
            write_user(file, one);
            is_written = true;
        } else {
            fprintf(file, "%s\n", line);
        }
    }
    free(line);
    if (!is_written)
        write_user(file, one);
    return (!old || feof(old)) && fflush(file) == 0 && !ferror(file) && fsync(fileno(file)) == 0;
}

/* Root may add a user to the file of the account that the exchange runs as. */
static bool keep_owner(int fd, FILE *old)
{
    struct stat is;
    return !old || (fstat(fileno(old), &is) == 0 && fchown(fd, is.st_uid, (gid_t)-1) == 0);
}

static void sync_folder_of(const char *path)
{
    char folder[1024];
    snprintf(folder, sizeof folder, "%s", path);
    char *slash = strrchr(folder, '/');
    if (slash)
        slash[slash == folder] = '\0';
    const int fd = open(slash ? folder : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        fsync(fd);
        close(fd);
    }
}

/* A new file beside it takes its place. `old` is the file as it is, or NULL. */
static const char *replace(const char *path, FILE *old, const struct password *one)
{
    char beside[1024];
    if (snprintf(beside, sizeof beside, "%s.XXXXXX", path) >= (int)sizeof beside)
        return SAY("%s: the path is too long", path);
    const int fd = mkostemp(beside, O_CLOEXEC); /* with mode 0600 */
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
    if (!file)
        return SAY("cannot create a file next to %s: %s", path, strerror(errno));
    bool is_good = keep_owner(fd, old) && write_lines(file, old, one);
    is_good = fclose(file) == 0 && is_good && rename(beside, path) == 0;
    if (!is_good) {
        const int error = errno;
        unlink(beside);
        return SAY("%s cannot be written: %s", path, strerror(error));
    }
    sync_folder_of(path);
    return NULL;
}

const char *passwords_set(const char *path, const char *user, const char *password)
{
    struct passwords users;
    struct password one = {0};
    const char *what;
    if (user[0] == '\0' || strlen(user) >= sizeof one.user)
        return SAY("a user name must have 1 to %d bytes", SIP_USER_MAX - 1);
    if (password[0] == '\0')
        return SAY("the password is empty");
    strcpy(one.user, user);
    for (int a = 0; a < DIGEST_ALGORITHMS; a++)
        if (!digest_of_password((enum digest_algorithm)a, user, password, one.digests[a]))
            return SAY("this OpenSSL does not provide %s", digest_name((enum digest_algorithm)a));
    if (access(path, F_OK) != 0)
        return replace(path, NULL, &one);
    if ((what = passwords_read(path, &users))) /* a damaged file is not written over */
        return what;
    passwords_free(&users);
    FILE *old = fopen(path, "re");
    if (!old)
        return SAY("%s cannot be read: %s", path, strerror(errno));
    what = replace(path, old, &one);
    fclose(old);
    return what;
}
