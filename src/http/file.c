/* file.c - answers with a file of a folder.
 *
 * The path is resolved first, and must then lie in the folder. That does not protect against a local user who
 * replaces a folder by a symbolic link at that moment. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include "http/condition.h"
#include "http/request.h"

ES_ATOMS(file_is_shorter);

static const char *file_type(const char *path)
{
    static const char *const types[][2] = {
        {"avif", "image/avif"},
        {"css", "text/css; charset=utf-8"},
        {"csv", "text/csv; charset=utf-8"},
        {"gif", "image/gif"},
        {"htm,html", "text/html; charset=utf-8"},
        {"ico", "image/x-icon"},
        {"jpeg,jpg", "image/jpeg"},
        {"js,mjs", "text/javascript; charset=utf-8"},
        {"json,map", "application/json"},
        {"md,txt", "text/plain; charset=utf-8"},
        {"mp3", "audio/mpeg"},
        {"mp4", "video/mp4"},
        {"pdf", "application/pdf"},
        {"png", "image/png"},
        {"svg", "image/svg+xml"},
        {"wasm", "application/wasm"},
        {"webm", "video/webm"},
        {"webmanifest", "application/manifest+json"},
        {"webp", "image/webp"},
        {"woff2", "font/woff2"},
        {"xml", "application/xml"},
    };
    const char *dot = strrchr(path, '.');
    for (size_t i = 0; dot && i < sizeof types / sizeof *types; i++)
        if (esi_http_list_has(esi_http_text(types[i][0]), dot + 1))
            return types[i][1];
    return "application/octet-stream";
}

struct lookup {
    char folder[PATH_MAX], path[PATH_MAX];
    char resolved[PATH_MAX]; /* empty: it is no regular file of the folder */
    bool has_folder;
};

/* Runs in another thread, since it may wait for a disk. */
static void file_resolve(void *block)
{
    struct lookup *lookup = block;
    char folder[PATH_MAX];
    struct stat status;
    lookup->has_folder = realpath(lookup->folder, folder) != NULL;
    if (lookup->has_folder && realpath(lookup->path, lookup->resolved)) {
        const size_t length = strcmp(folder, "/") == 0 ? 0 : strlen(folder);
        const bool is_inside =
            strncmp(lookup->resolved, folder, length) == 0 && lookup->resolved[length] == '/';
        if (is_inside && stat(lookup->resolved, &status) == 0 && S_ISREG(status.st_mode))
            return;
    }
    lookup->resolved[0] = '\0';
}

static bool file_is_described_by(es_bin name)
{
    return esi_http_is(name, "Cache-Control") || esi_http_is(name, "Expires") ||
           esi_http_is(name, "Content-Disposition") || esi_http_is(name, "Content-Encoding");
}

/* Removes the headers that the route has added for the file. With them a cache would keep the error for as long as
 * the file, and a client would save or decompress its text. */
static ES_NORETURN void file_fail(es_http *r, int status, const char *text)
{
    es_bin lines = esi_http_lines(r), name, value;
    r->line_bytes = 0;
    for (const uint8_t *line = lines.data; esi_http_next_header(&lines, &name, &value); line = lines.data) {
        if (file_is_described_by(name))
            continue;
        const size_t size = (size_t)(lines.data - line);
        memmove(r->lines + r->line_bytes, line, size);
        r->line_bytes += size;
    }
    es_http_add_header(r, "Cache-Control", "no-store");
    es_http_refuse(r, status, "%s", text);
}

static ES_NORETURN void file_refuse(es_http *r)
{
    file_fail(r, 404, "there is no such file");
}

/* The system skips an empty name, so //private/x would pass a check of the program or a proxy for /private/. One
 * slash in front is that of es_http_path(), unless the URL has two. */
static bool file_has_empty_name(es_http *r, const char *path)
{
    return strstr(path, "//") || (*path == '/' && strstr(es_http_path(r), "//"));
}

/* Returns the descriptor. */
static int file_open(es_http *r, const char *folder, const char *path, const char **type)
{
    if (!path || !esi_http_path_is_public(path) || file_has_empty_name(r, path))
        file_refuse(r);
    struct lookup *lookup = es_alloc(sizeof *lookup);
    const char *index = !*path || path[strlen(path) - 1] == '/' ? "index.html" : "";
    if (snprintf(lookup->path, PATH_MAX, "%s/%s%s", folder, path, index) >= PATH_MAX)
        file_refuse(r);
    memcpy(lookup->folder, folder, strlen(folder) + 1);
    es_must(es_blocking(file_resolve, lookup, sizeof *lookup, ES_INFINITY));
    if (!lookup->has_folder)
        es_log(ES_LOG_WARNING, "the folder %s cannot be found%s", folder,
               *folder == '/' ? "" : " in the working directory");
    if (!lookup->resolved[0])
        file_refuse(r);
    const int64_t fd = es_file_open(lookup->resolved, O_RDONLY | O_NOFOLLOW, 0);
    if (fd == ES_ENOTFOUND || (fd == ES_EOS && (errno == EACCES || errno == ELOOP)))
        file_refuse(r);
    if (fd < 0) {
        es_log(ES_LOG_WARNING, "a file of %s cannot be opened: %s", folder, es_strerror((es_err)fd));
        file_fail(r, 503, "the file cannot be opened now");
    }
    *type = file_type(lookup->path);
    es_free(lookup);
    return (int)fd;
}

static struct esi_http_conditions file_conditions(es_http *r)
{
    const bool is_get = esi_http_is(r->head.method, "GET");
    if (!is_get && !esi_http_is(r->head.method, "HEAD"))
        return (struct esi_http_conditions){0};
    return (struct esi_http_conditions){.match = es_http_header(r, "If-Match"),
                                        .none_match = es_http_header(r, "If-None-Match"),
                                        .modified_since = es_http_header(r, "If-Modified-Since"),
                                        .unmodified_since = es_http_header(r, "If-Unmodified-Since"),
                                        .if_range = es_http_header(r, "If-Range"),
                                        .range = is_get ? es_http_header(r, "Range") : NULL};
}

/* Adds the headers of the selection. */
static struct esi_http_selection file_select(es_http *r, const struct stat *status)
{
    char etag[64], date[ESI_HTTP_DATE_BYTES], range[80];
    const long long size = status->st_size;
    snprintf(etag, sizeof etag, "\"%llx.%lx-%llx\"", (long long)status->st_mtim.tv_sec,
             status->st_mtim.tv_nsec, size);
    const int64_t now_s = es_wall_ms() / 1000;
    const int64_t modified_s = status->st_mtim.tv_sec < now_s ? status->st_mtim.tv_sec : now_s;
    esi_http_date_print(modified_s, date);
    const struct esi_http_conditions conditions = file_conditions(r);
    const struct esi_http_selection selection = esi_http_select(&conditions, etag, modified_s, size);
    es_http_add_header(r, "ETag", etag);
    es_http_add_header(r, "Last-Modified", date);
    es_http_add_header(r, "Accept-Ranges", "bytes");
    es_http_add_header(r, "X-Content-Type-Options", "nosniff");
    if (selection.status == 206)
        snprintf(range, sizeof range, "bytes %lld-%lld/%lld", (long long)selection.offset,
                 (long long)(selection.offset + selection.size_bytes - 1), size);
    else
        snprintf(range, sizeof range, "bytes */%lld", size);
    if (selection.status == 206 || selection.status == 416)
        es_http_add_header(r, "Content-Range", range);
    return selection;
}

/* A file that shrinks is no fault of the version. */
static es_bin file_read(int fd, uint8_t *buffer, int64_t offset, int64_t end)
{
    const int64_t size = end - offset < ESI_HTTP_PIECE_BYTES ? end - offset : ESI_HTTP_PIECE_BYTES;
    if (es_file_pread(fd, buffer, (size_t)size, offset) != size)
        es_exit(ES_TUPLE(es_am_shutdown, file_is_shorter));
    return es_bytes(buffer, (size_t)size);
}

void es_http_file(es_http *r, const char *folder, const char *path)
{
    const char *type;
    struct stat status;
    const int fd = file_open(r, folder, path, &type);
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode))
        file_refuse(r);
    const struct esi_http_selection selection = file_select(r, &status);
    if (selection.status == 304)
        es_http_reply(r, 304, NULL, "");
    if (selection.status == 412)
        file_fail(r, 412, "the file has changed");
    if (selection.status == 416)
        file_fail(r, 416, "the range lies outside of the file");
    const int64_t end = selection.offset + selection.size_bytes;
    const bool is_small = selection.size_bytes <= ESI_HTTP_PIECE_BYTES;
    uint8_t *buffer = es_alloc(is_small ? (size_t)selection.size_bytes : ESI_HTTP_PIECE_BYTES);
    if (is_small)
        es_http_reply(r, selection.status, type, file_read(fd, buffer, selection.offset, end));
    esi_http_begin(r, selection.status, type, selection.size_bytes);
    for (int64_t offset = selection.offset; offset < end; offset += ESI_HTTP_PIECE_BYTES)
        es_http_write(r, file_read(fd, buffer, offset, end));
    esi_http_end();
}
