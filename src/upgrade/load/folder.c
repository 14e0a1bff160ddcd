/* folder.c - see folder.h. */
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

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

enum { SUMS_MOST_BYTES = 8192, FILE_MOST_BYTES = 1 << 30 };

static const char sums_name[] = "SHA256SUMS";

static bool is_plain_name(const char *name, size_t room)
{
    size_t length = strspn(name, ALPHANUMERIC "._+-");
    return strspn(name, ALPHANUMERIC) > 0 && !name[length] && length < room;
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
    char all[ESI_FILES_MOST][ESI_HASH_DIGITS];
    for (int i = 0; i < files->count; i++)
        memcpy(all[i], files->all[i].hash, ESI_HASH_DIGITS);
    esi_sha256(all, (size_t)files->count * ESI_HASH_DIGITS, files->hash);
}

es_err esi_files_parse(const char *text, size_t size, struct esi_files *out)
{
    static const char byte_order_mark[] = "\xef\xbb\xbf";
    size_t at = size >= 3 && memcmp(text, byte_order_mark, 3) == 0 ? 3 : 0;
    out->count = 0;
    for (int number = 1; at < size; number++) {
        const char *line = text + at, *end = memchr(line, '\n', size - at);
        size_t length = end ? (size_t)(end - line) : size - at;
        at += length + 1;
        while (length > 0 && isspace((unsigned char)line[length - 1]))
            length--;
        if (length == 0 || *line == '#')
            continue;
        if (out->count == ESI_FILES_MOST)
            return es_fail(ES_ELIMIT, "%s names more than %d files", sums_name, ESI_FILES_MOST);
        if (!files_parse_line(line, length, &out->all[out->count]))
            return es_fail(
                ES_ESYNTAX,
                "%s, line %d: expected a hash and the name of a file in the same folder: write it there "
                "by sha256sum",
                sums_name, number);
        /* A second `sha256sum * > SHA256SUMS` lists that file, too. */
        out->count += strcmp(out->all[out->count].name, sums_name) != 0;
    }
    if (out->count == 0)
        return es_fail(ES_ESYNTAX, "%s names no file: write it by sha256sum", sums_name);
    files_hash_all(out);
    return ES_OK;
}

/* ---- the files ---- */

/* A file or a folder that is open. */
struct place {
    int fd;
    struct stat about;
    char path[PATH_MAX]; /* for messages */
};

static es_err place_failed(const char *path)
{
    char why[96];
    int cause = errno;
    return es_fail(cause == ENOENT || cause == ENOTDIR ? ES_ENOTFOUND : ES_EOS, "%s: %s", path,
                   strerror_r(cause, why, sizeof why));
}

static es_err place_judge(const struct place *place, bool is_folder, bool is_insecure)
{
    if (!is_folder && !S_ISREG(place->about.st_mode))
        return es_fail(ES_ENOTFOUND, "%s is not a regular file", place->path);
    if (!is_insecure && place->about.st_uid != 0 && place->about.st_uid != geteuid())
        return es_fail(ES_EAUTH, "%s belongs to another user (%u): give it to root or to the node's user",
                       place->path, (unsigned)place->about.st_uid);
    if (!is_insecure && (place->about.st_mode & S_IWOTH))
        return es_fail(ES_EAUTH, "%s is writable by everyone: run chmod o-w on it", place->path);
    return ES_OK;
}

/* Opens `name` in the folder `in`, or in the working directory if that is NULL. */
static es_err place_open(const struct place *in, const char *name, bool is_folder, bool is_insecure,
                         struct place *out)
{
    snprintf(out->path, sizeof out->path, "%.3800s%s%s", in ? in->path : "", in ? "/" : "", name);
    out->fd = openat(in ? in->fd : AT_FDCWD, name,
                     O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY | (is_folder ? O_DIRECTORY : 0));
    if (out->fd < 0)
        return place_failed(out->path);
    es_err error =
        fstat(out->fd, &out->about) == 0 ? place_judge(out, is_folder, is_insecure) : place_failed(out->path);
    if (error != ES_OK)
        close(out->fd);
    return error;
}

static es_err files_read_list(const struct place *in, bool is_insecure, struct esi_files *out)
{
    char text[SUMS_MOST_BYTES + 1];
    struct place sums;
    es_err error = place_open(in, sums_name, false, is_insecure, &sums);
    if (error == ES_ENOTFOUND)
        return es_fail(error, "%s is missing: write it there by sha256sum, with the module last", sums.path);
    if (error != ES_OK)
        return error;
    ssize_t size = read(sums.fd, text, sizeof text);
    error = size < 0 ? place_failed(sums.path)
            : size > SUMS_MOST_BYTES
                ? es_fail(ES_ELIMIT, "%s has more than %d bytes", sums.path, SUMS_MOST_BYTES)
                : esi_files_parse(text, (size_t)size, out);
    close(sums.fd);
    return error;
}

/* The linker writes the table of sections last. The loader does not read it, and would map what is missing. */
static bool object_is_cut_off(const void *bytes, size_t size)
{
    const ElfW(Ehdr) *head = bytes;
    return size >= sizeof *head && memcmp(head->e_ident, ELFMAG, SELFMAG) == 0 &&
           head->e_ident[EI_CLASS] == ELFCLASS64 &&
           (head->e_shoff > size || (size_t)head->e_shnum * head->e_shentsize > size - head->e_shoff);
}

/* The hash is that of the sealed copy: what happens to the file meanwhile does not matter. */
static es_err copy_fill(struct esi_copy *copy, const struct place *file)
{
    char hash[ESI_HASH_DIGITS + 1];
    size_t size = 0;
    for (ssize_t got = 1; got != 0 && size<(size_t)file->about.st_size; size += got> 0 ? (size_t)got : 0)
        if ((got = sendfile(copy->fd, file->fd, NULL, (size_t)file->about.st_size - size)) < 0 &&
            errno != EINTR)
            return place_failed(file->path);
    if (size == 0)
        return es_fail(ES_EINVAL, "%s is empty", file->path);
    void *bytes = fcntl(copy->fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL) == 0
                      ? mmap(NULL, size, PROT_READ, MAP_PRIVATE, copy->fd, 0)
                      : MAP_FAILED;
    if (bytes == MAP_FAILED)
        return place_failed(file->path);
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

static es_err copy_open(struct esi_copy *copy, const struct place *in, const char *version, bool is_insecure)
{
    char name[ESI_FILE_NAME_BYTES + ESI_VERSION_BYTES];
    struct place file;
    es_err error = place_open(in, copy->name, false, is_insecure, &file);
    if (error != ES_OK)
        return error;
    snprintf(name, sizeof name, "%s@%s", copy->name, version); /* /proc/PID/maps shows it */
    if (file.about.st_size > FILE_MOST_BYTES)
        error = es_fail(ES_ELIMIT, "%s has more than 1 GiB", file.path);
    else if ((copy->fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING)) < 0)
        error = place_failed(file.path);
    else
        error = copy_fill(copy, &file);
    close(file.fd);
    return error;
}

es_err esi_files_open(const char *folder, const char *version, bool is_insecure, struct esi_files *out)
{
    struct place top, own;
    out->count = 0;
    if (!esi_version_name_is_valid(version))
        return es_fail(ES_ENOTFOUND,
                       "\"%.60s\" is no version: give the name of a folder in the release folder", version);
    es_err error = place_open(NULL, folder, true, is_insecure, &top);
    if (error != ES_OK)
        return error;
    error = place_open(&top, version, true, is_insecure, &own);
    close(top.fd);
    if (error != ES_OK)
        return error;
    error = files_read_list(&own, is_insecure, out);
    for (int i = 0; error == ES_OK && i < out->count; i++)
        error = copy_open(&out->all[i], &own, version, is_insecure);
    close(own.fd);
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
        return place_failed(folder);
    for (const struct dirent *entry; (entry = readdir(list));) {
        const char *name = entry->d_name;
        snprintf(sums, sizeof sums, "%s/%s", name, sums_name);
        if (esi_version_name_is_valid(name) && (!below || strverscmp(name, below) < 0) &&
            strverscmp(name, best) > 0 && faccessat(dirfd(list), sums, F_OK, 0) == 0)
            memcpy(best, name, strlen(name) + 1);
    }
    closedir(list);
    memcpy(out, best, sizeof best);
    return *best
               ? ES_OK
               : es_fail(ES_ENOTFOUND, "%s has no version: no folder there has a file %s", folder, sums_name);
}
