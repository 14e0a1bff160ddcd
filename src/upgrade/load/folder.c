/* folder.c - parses SHA256SUMS, checks the owner, mode and hash of a version's files, and copies them into
 * sealed memory. */
#include "upgrade/load/folder.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/text_file.h"

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

enum { FILE_MAX_BYTES = 1 << 30 };

static const char sums_name[] = "SHA256SUMS";

static bool is_plain_name(const char *name, size_t capacity)
{
    size_t length = strspn(name, ALPHANUMERIC "._+-");
    return strspn(name, ALPHANUMERIC) > 0 && !name[length] && length < capacity;
}

bool esi_version_name_is_valid(const char *name)
{
    return is_plain_name(name, ESI_VERSION_BYTES);
}

/* ---- the list of files ---- */

/* A line is "HASH  NAME", "HASH *NAME" or "HASH NAME". */
static bool files_parse_line(const char *line, size_t length, struct esi_copy *out)
{
    size_t at = ESI_HASH_DIGITS + 1;
    *out = (struct esi_copy){.fd = -1};
    if (length <= at || line[at - 1] != ' ')
        return false;
    at += line[at] == ' ' || line[at] == '*';
    for (size_t i = 0; i < ESI_HASH_DIGITS; i++)
        out->hash[i] = (char)tolower((unsigned char)line[i]);
    if (length - at > 2 && memcmp(line + at, "./", 2) == 0)
        at += 2;
    if (length - at >= sizeof out->name)
        return false;
    memcpy(out->name, line + at, length - at);
    return strspn(out->hash, "0123456789abcdef") == ESI_HASH_DIGITS && strlen(out->name) == length - at &&
           is_plain_name(out->name, sizeof out->name);
}

static void files_hash_all(struct esi_files *files)
{
    char all[ESI_FILES_MAX][ESI_HASH_DIGITS];
    for (int i = 0; i < files->count; i++)
        memcpy(all[i], files->all[i].hash, ESI_HASH_DIGITS);
    esi_sha256(all, (size_t)files->count * ESI_HASH_DIGITS, files->hash);
}

es_err esi_files_parse(const char *text, size_t size, struct esi_files *out)
{
    size_t at = size - esi_text_file_read(text, size).size;
    out->count = 0;
    for (int number = 1; at < size; number++) {
        const char *line = text + at, *end = memchr(line, '\n', size - at);
        size_t length = end ? (size_t)(end - line) : size - at;
        at += length + 1;
        while (length > 0 && isspace((unsigned char)line[length - 1]))
            length--;
        if (length == 0 || *line == '#')
            continue;
        if (out->count == ESI_FILES_MAX)
            return es_fail(ES_ELIMIT, "%s names more than %d files", sums_name, ESI_FILES_MAX);
        if (!files_parse_line(line, length, &out->all[out->count]))
            return es_fail(ES_ESYNTAX,
                           "%s, line %d: expected a hash and the name of a file in the same directory: "
                           "generate it there with sha256sum",
                           sums_name, number);
        /* A second `sha256sum * > SHA256SUMS` lists that file, too. */
        out->count += strcmp(out->all[out->count].name, sums_name) != 0;
    }
    if (out->count == 0)
        return es_fail(ES_ESYNTAX, "%s names no file: generate it with sha256sum", sums_name);
    files_hash_all(out);
    return ES_OK;
}

/* ---- the files ---- */

/* A file or a folder that is open. */
struct file {
    int fd;
    struct stat status;
    char path[PATH_MAX]; /* for messages */
};

static es_err file_failed(const char *path)
{
    char reason[96];
    int cause = errno;
    return es_fail(cause == ENOENT || cause == ENOTDIR ? ES_ENOTFOUND : ES_EOS, "%s: %s", path,
                   strerror_r(cause, reason, sizeof reason));
}

static es_err file_check(const struct file *file, bool is_folder, bool is_insecure)
{
    if (!is_folder && !S_ISREG(file->status.st_mode))
        return es_fail(ES_ENOTFOUND, "%s is not a regular file", file->path);
    if (!is_insecure && file->status.st_uid != 0 && file->status.st_uid != geteuid())
        return es_fail(ES_EAUTH, "%s belongs to another user (%u): give it to root or to the node's user",
                       file->path, (unsigned)file->status.st_uid);
    if (!is_insecure && (file->status.st_mode & S_IWOTH))
        return es_fail(ES_EAUTH, "%s is writable by everyone: run chmod o-w on it", file->path);
    return ES_OK;
}

/* Opens `name` in the folder `in`, or in the working directory if that is NULL. */
static es_err file_open(const struct file *in, const char *name, bool is_folder, bool is_insecure,
                        struct file *out)
{
    snprintf(out->path, sizeof out->path, "%.3800s%s%s", in ? in->path : "", in ? "/" : "", name);
    out->fd = openat(in ? in->fd : AT_FDCWD, name,
                     O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY | (is_folder ? O_DIRECTORY : 0));
    if (out->fd < 0)
        return file_failed(out->path);
    es_err error =
        fstat(out->fd, &out->status) == 0 ? file_check(out, is_folder, is_insecure) : file_failed(out->path);
    if (error != ES_OK)
        close(out->fd);
    return error;
}

static es_err files_read_list(const struct file *in, bool is_insecure, struct esi_files *out)
{
    char text[ESI_SUMS_BYTES_MAX + 1];
    struct file sums;
    es_err error = file_open(in, sums_name, false, is_insecure, &sums);
    if (error == ES_ENOTFOUND)
        return es_fail(error, "%s is missing: generate it there with sha256sum, with the module last",
                       sums.path);
    if (error != ES_OK)
        return error;
    ssize_t size = read(sums.fd, text, sizeof text);
    if (size < 0)
        error = file_failed(sums.path);
    else if (size > ESI_SUMS_BYTES_MAX)
        error = es_fail(ES_ELIMIT, "%s has more than %d bytes", sums.path, ESI_SUMS_BYTES_MAX);
    else
        error = esi_files_parse(text, (size_t)size, out);
    close(sums.fd);
    return error;
}

/* The linker writes the table of sections last. The loader does not read it, and would map what is
 * missing. */
static bool object_is_cut_off(const void *bytes, size_t size)
{
    const ElfW(Ehdr) *head = bytes;
    return size >= sizeof *head && memcmp(head->e_ident, ELFMAG, SELFMAG) == 0 &&
           head->e_ident[EI_CLASS] == ELFCLASS64 &&
           (head->e_shoff > size || (size_t)head->e_shnum * head->e_shentsize > size - head->e_shoff);
}

/* The hash is that of the sealed copy: what happens to the file meanwhile does not matter. */
static es_err copy_fill(struct esi_copy *copy, const struct file *file)
{
    char hash[ESI_HASH_DIGITS + 1];
    size_t size = 0;
    while (size < (size_t)file->status.st_size) {
        const ssize_t got = sendfile(copy->fd, file->fd, NULL, (size_t)file->status.st_size - size);
        if (got == 0)
            break;
        if (got > 0)
            size += (size_t)got;
        else if (errno != EINTR)
            return file_failed(file->path);
    }
    if (size == 0)
        return es_fail(ES_EINVAL, "%s is empty", file->path);
    void *bytes = fcntl(copy->fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL) == 0
                      ? mmap(NULL, size, PROT_READ, MAP_PRIVATE, copy->fd, 0)
                      : MAP_FAILED;
    if (bytes == MAP_FAILED)
        return file_failed(file->path);
    esi_sha256(bytes, size, hash);
    const bool is_cut_off = object_is_cut_off(bytes, size);
    (void)munmap(bytes, size); /* a whole mapping: that cannot fail */
    if (strcmp(hash, copy->hash) != 0)
        return es_fail(ES_EAUTH, "%s has another hash than %s says: copy the version again", file->path,
                       sums_name);
    if (is_cut_off)
        return es_fail(ES_EINVAL, "%s is cut off: copy it again, and then write %s", file->path, sums_name);
    return ES_OK;
}

static es_err copy_open(struct esi_copy *copy, const struct file *in, const char *version, bool is_insecure)
{
    char name[ESI_FILE_NAME_BYTES + ESI_VERSION_BYTES];
    struct file file;
    es_err error = file_open(in, copy->name, false, is_insecure, &file);
    if (error != ES_OK)
        return error;
    snprintf(name, sizeof name, "%s@%s", copy->name, version); /* /proc/PID/maps shows it */
    if (file.status.st_size > FILE_MAX_BYTES) {
        error = es_fail(ES_ELIMIT, "%s is larger than 1 GiB", file.path);
    } else {
        copy->fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
        error = copy->fd < 0 ? file_failed(file.path) : copy_fill(copy, &file);
    }
    close(file.fd);
    return error;
}

es_err esi_files_open(const char *folder, const char *version, bool is_insecure, struct esi_files *out)
{
    struct file release_folder, version_folder;
    out->count = 0;
    if (!esi_version_name_is_valid(version))
        return es_fail(ES_ENOTFOUND,
                       "\"%.60s\" is not a version: give the name of a subdirectory of the release directory",
                       version);
    es_err error = file_open(NULL, folder, true, is_insecure, &release_folder);
    if (error != ES_OK)
        return error;
    error = file_open(&release_folder, version, true, is_insecure, &version_folder);
    close(release_folder.fd);
    if (error != ES_OK)
        return error;
    error = files_read_list(&version_folder, is_insecure, out);
    for (int i = 0; error == ES_OK && i < out->count; i++)
        error = copy_open(&out->all[i], &version_folder, version, is_insecure);
    close(version_folder.fd);
    if (error != ES_OK)
        esi_files_close(out);
    return error;
}

void esi_files_close(struct esi_files *files)
{
    for (int i = 0; i < files->count; i++) {
        if (files->all[i].fd >= 0)
            close(files->all[i].fd);
        files->all[i].fd = -1;
    }
}

/* ---- the versions ---- */

es_err esi_folder_highest(const char *folder, const char *below, char out[static ESI_VERSION_BYTES])
{
    char best[ESI_VERSION_BYTES] = "", sums[NAME_MAX + 1 + sizeof sums_name];
    DIR *list = opendir(folder);
    if (!list)
        return file_failed(folder);
    for (const struct dirent *entry; (entry = readdir(list));) {
        const char *name = entry->d_name;
        snprintf(sums, sizeof sums, "%s/%s", name, sums_name);
        if (esi_version_name_is_valid(name) && (!below || strverscmp(name, below) < 0) &&
            strverscmp(name, best) > 0 && faccessat(dirfd(list), sums, F_OK, 0) == 0)
            memcpy(best, name, strlen(name) + 1);
    }
    closedir(list);
    memcpy(out, best, sizeof best);
    return *best ? ES_OK
                 : es_fail(ES_ENOTFOUND, "%s has no version: no directory there has a file %s", folder,
                           sums_name);
}
