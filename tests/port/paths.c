/* paths.c - proves what the module does with paths: properties of files, links, the paths of listeners, and the
 * search for a program. The tests run in a folder of their own. */
#include <engset/child.h>
#include <engset/file.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/xattr.h>
#include "base/fail.h"
#include "platform/os.h"
#include "port/child_text.h"
#include "streams.h"
#include "remove_all.h"

static char folder[] = "/tmp/engset-paths-XXXXXX";

static void make_file(const char *path, const char *text, mode_t mode)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    EXPECT(write(fd, text, strlen(text)) == (ssize_t)strlen(text) && fchmod(fd, mode) == 0 && close(fd) == 0);
}

static bool holds(const char *path, es_bin bytes)
{
    es_term term;
    return es_file_read_all(path, &term) == ES_OK && es_match(term, bytes);
}

static int mode_of(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0 ? (int)(status.st_mode & 07777) : -1;
}

/* ---------------------------------------------------------------- files */

STORY(the_properties_of_a_file_are_exact_also_through_a_link, "")
{
    const struct timespec times[] = {{1000, 0}, {2000, 345}};
    struct stat status;
    es_file_info info;
    make_file("exact", "123", 04751);
    unlink("to exact");
    EXPECT(utimensat(AT_FDCWD, "exact", times, 0) == 0 && symlink("exact", "to exact") == 0);
    EXPECT(stat("exact", &status) == 0); /* the file system may round the time */
    EXPECT(es_file_stat("to exact", &info) == ES_OK && info.kind == ES_FILE_REGULAR);
    EXPECT(info.mode == 04751 && info.size_bytes == 3);
    EXPECT(info.modified_ns == 2000 * INT64_C(1000000000) + status.st_mtim.tv_nsec);
    EXPECT(es_file_stat("exact/below", &info) == ES_ENOTFOUND && *es_errno() == ENOTDIR &&
           info.size_bytes == 3);
}

REAL_STORY(new_files_and_directories_get_their_mode_less_the_umask, 1, "")
{
    mode_t before = umask(002);
    EXPECT(es_file_open("opened", O_WRONLY | O_CREAT, 0646) >= 0 && mode_of("opened") == 0644);
    EXPECT(es_file_make_directory("made", 0753) == ES_OK && (mode_of("made") & 0777) == 0751);
    EXPECT(es_file_write_all("written", es_bytes("", 0)) == ES_OK && mode_of("written") == 0664);
    umask(before);
}

REAL_STORY(a_file_is_opened_with_the_flags_of_the_caller_and_those_of_the_library, 1, "")
{
    make_file("flags", "abc", 0600);
    EXPECT(es_file_open("flags", O_WRONLY | O_CREAT | O_EXCL, 0600) == ES_EEXIST && detail_says("flags"));
    for (int is_new = 0; is_new <= 1; is_new++) {
        int fd = (int)es_file_open("flags", is_new ? O_WRONLY | O_TRUNC : O_RDONLY, 0600);
        EXPECT(fcntl(fd, F_GETFD) == FD_CLOEXEC && (fcntl(fd, F_GETFL) & O_NONBLOCK));
        EXPECT(holds("flags", es_bytes("abc", is_new ? 0 : 3)));
    }
}

STORY(an_offset_of_0_is_the_start_and_leaves_the_position_alone, "")
{
    char text[8] = "";
    int fd = (int)es_file_open("offsets", O_RDWR | O_CREAT | O_TRUNC, 0600);
    EXPECT(es_file_write(fd, "abc", 3) == 3 && es_file_pwrite(fd, "A", 1, 0) == 1);
    EXPECT(es_file_pread(fd, text, 1, 0) == 1 && es_file_write(fd, "d", 1) == 1);
    EXPECT(es_file_pread(fd, text, 1, -1) == ES_EINVAL && es_file_pwrite(fd, "x", 1, -1) == ES_EINVAL);
    EXPECT(es_file_read(fd, text, 0) == 0 && es_file_write(fd, "", 0) == 0);
    EXPECT(holds("offsets", es_bytes("Abcd", 4)));
}

STORY(a_directory_lists_each_name_once_and_is_removed_only_when_it_is_empty, "")
{
    es_term names = es_nil(), name;
    int seen = 0;
    EXPECT(es_file_make_directory("list", 0700) == ES_OK);
    EXPECT(es_file_open("list/.a", O_WRONLY | O_CREAT, 0600) >= 0 &&
           es_file_open("list/..b c", O_WRONLY | O_CREAT, 0600) >= 0);
    EXPECT(es_file_make_directory("list/d", 0700) == ES_OK);
    EXPECT(es_file_list_directory("list", &names) == ES_OK && es_list_length(names) == 3);
    while (es_get_cons(names, &name, &names))
        seen |= es_match(name, ".a") | es_match(name, "..b c") << 1 | es_match(name, "d") << 2;
    EXPECT(seen == 7);
    EXPECT(es_file_remove("list") == ES_EOS && *es_errno() == ENOTEMPTY && detail_says("file_remove: list"));
    EXPECT(es_file_read_all("list", &name) == ES_EOS && *es_errno() == EISDIR);
    EXPECT(es_file_rename("list/.a", "list/..b c") == ES_OK && es_file_remove("list/.a") == ES_ENOTFOUND);
    EXPECT(es_file_remove("list/..b c") == ES_OK && es_file_remove("list/d") == ES_OK &&
           es_file_remove("list") == ES_OK);
}

/* A pipe has no size, as a file of /proc. */
REAL_STORY(a_file_without_a_size_is_read_to_its_end, 1, "")
{
    static const size_t sizes[] = {0, 4095, 4096, 4097, 8192};
    static char data[8192];
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = byte_at(i);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        int fds[2];
        char path[32];
        EXPECT(es_pipe(fds) == ES_OK && es_write(fds[1], data, sizes[i], soon()) >= 0 &&
               es_close(fds[1]) == ES_OK);
        snprintf(path, sizeof path, "/proc/self/fd/%d", fds[0]);
        EXPECT(holds(path, es_bytes(data, sizes[i])));
    }
}

/* ---------------------------------------------------------------- replacing a file */

REAL_STORY(a_replaced_file_keeps_its_special_bits_and_all_attributes_and_not_its_hard_links, 1, "")
{
    char value[8] = "";
    make_file("kept", "old", 01640);
    bool has_attributes = setxattr("kept", "user.one", "1", 1, 0) == 0 &&
                          setxattr("kept", "user.empty", "", 0, 0) == 0 &&
                          setxattr("kept", "user.two", "22", 2, 0) == 0;
    EXPECT(link("kept", "hard") == 0 && es_file_write_all("kept", es_bytes("new", 3)) == ES_OK);
    EXPECT(holds("kept", es_bytes("new", 3)) && holds("hard", es_bytes("old", 3)) &&
           mode_of("kept") == 01640);
    if (!has_attributes)
        return;
    EXPECT(getxattr("kept", "user.one", value, 7) == 1 && getxattr("kept", "user.empty", value, 7) == 0);
    EXPECT(getxattr("kept", "user.two", value, 7) == 2 && strcmp(value, "22") == 0);
}

REAL_STORY(a_link_of_this_user_in_a_shared_folder_and_a_long_chain_are_followed, 1, "")
{
    char from[32], to[32];
    EXPECT(mkdir("shared", 0700) == 0 && chmod("shared", 01777) == 0);
    for (int i = 0; i < 30; i++) {
        snprintf(from, sizeof from, "shared/%d", i);
        snprintf(to, sizeof to, "%d", i + 1);
        EXPECT(symlink(to, from) == 0);
    }
    int before = descriptors_open();
    EXPECT(es_file_write_all("shared/0", es_bytes("x", 1)) == ES_OK && holds("shared/30", es_bytes("x", 1)));
    EXPECT(descriptors_open() == before);
}

REAL_STORY(a_path_that_is_too_long_is_refused, 1, "")
{
    static char path[PATH_MAX + 1];
    memset(path, '/', PATH_MAX);
    EXPECT(es_file_write_all(path, es_bytes("x", 1)) == ES_EOS && *es_errno() == ENAMETOOLONG);
    EXPECT(es_child_start(&(es_child_options){.program = path}, &(es_child){0}) == ES_EINVAL);
}

/* ---------------------------------------------------------------- listeners */

REAL_STORY(a_listener_removes_its_path_after_a_change_of_directory, 1, "")
{
    es_address at = parsed("unix:socket");
    int64_t listener = es_listen(&at, NULL);
    EXPECT(mode_of("socket") >= 0 && chdir("/") == 0);
    EXPECT(es_close((int)listener) == ES_OK);
    EXPECT(chdir(folder) == 0 && mode_of("socket") == -1);
}

SIMULATED_STORY(a_listener_without_memory_leaves_no_path, "")
{
    char text[64];
    struct stat status;
    snprintf(text, sizeof text, "unix:%s/short", folder);
    es_address at = parsed(text);
    int before = descriptors_open();
    for (uint64_t n = 1; EXPECT(n < 50); n++) {
        esi_fail_after(n);
        int64_t listener = es_listen(&at, NULL);
        esi_fail_stop();
        if (listener >= 0)
            break;
        EXPECT(esi_os_lstat(text + 5, &status) != 0 && descriptors_open() == before);
    }
}

REAL_STORY(the_path_of_a_socket_has_107_bytes_at_most, 1, "")
{
    char text[128] = "unix:", back[128];
    es_address at;
    memset(text + 5, 'p', 107);
    EXPECT(es_address_parse(text, &at) == ES_OK && es_listen(&at, NULL) >= 0 && mode_of(text + 5) >= 0);
    EXPECT(es_address_print(&at, back, sizeof back) == 112 && strcmp(back, text) == 0);
    text[112] = 'p';
    EXPECT(es_address_parse(text, &at) == ES_EINVAL && detail_says("107"));
    EXPECT(es_address_parse("unix:p", &at) == ES_OK && es_address_parse("unix:@p", &at) == ES_OK);
    EXPECT(es_address_parse("[fe80::1%4294967295]:1", &at) == ES_OK);
    EXPECT(es_address_print(&at, back, sizeof back) > 0 && strcmp(back, "[fe80::1%4294967295]:1") == 0);
}

static int option_of(int64_t fd, int name)
{
    int value = -1;
    EXPECT(getsockopt((int)fd, SOL_SOCKET, name, &value, &(socklen_t){sizeof value}) == 0);
    return value;
}

REAL_STORY(a_listener_has_the_options_that_it_was_given, 1, "")
{
    es_address any = parsed("127.0.0.1:0");
    struct tcp_info info = {0};
    int64_t plain = es_listen(&any, NULL), small = es_listen(&any, &(es_listen_options){.backlog = 1});
    EXPECT(option_of(plain, SO_REUSEADDR) && !option_of(plain, SO_REUSEPORT));
    /* For a listener, Linux reports the backlog in this field. */
    EXPECT(getsockopt((int)small, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}) == 0);
    EXPECT(info.tcpi_sacked <= 1);
}

REAL_STORY(pipes_and_pairs_are_not_inherited_and_a_pipe_is_no_socket, 1, "")
{
    int fds[4];
    es_address at;
    EXPECT(es_pipe(fds) == ES_OK && es_stream_pair(fds + 2) == ES_OK);
    for (int i = 0; i < 4; i++)
        EXPECT(fcntl(fds[i], F_GETFD) == FD_CLOEXEC);
    EXPECT(es_local_address(fds[0], &at) == ES_EOS && es_peer_address(fds[0], &at) == ES_EOS);
    EXPECT(es_shutdown(fds[1], SHUT_WR) == ES_EOS);
    EXPECT(es_shutdown(fds[2], SHUT_RD) == ES_OK && es_write(fds[2], "x", 1, 0) == 1);
    EXPECT(es_write(fds[3], "x", 1, 0) == ES_ECLOSED);
}

/* ---------------------------------------------------------------- programs */

static bool is_found(const char *search, const char *program, const char *end)
{
    char path[PATH_MAX];
    setenv("PATH", search, 1);
    return esi_child_find_program(program, path) == ES_OK && path[0] == '/' && strlen(path) >= strlen(end) &&
           strcmp(path + strlen(path) - strlen(end), end) == 0;
}

REAL_STORY(a_program_is_the_first_file_in_the_path_that_can_be_executed, 1, "")
{
    EXPECT(mkdir("a", 0700) == 0 && mkdir("b", 0700) == 0 && mkdir("c", 0700) == 0 &&
           mkdir("a/run", 0700) == 0);
    make_file("b/run", "", 0600);
    make_file("c/run", "", 0700);
    make_file("run", "", 0700);
    if (access("run", X_OK) != 0) /* the file system allows no programs */
        return;
    EXPECT(is_found("none:a:b:c:.", "run", "/c/run"));
    EXPECT(is_found("a::c", "run", "/./run"));
    EXPECT(is_found("c", "b/run", "/b/run"));
    EXPECT(is_found("", "sh", "/bin/sh"));
}

int main(void)
{
    if (!mkdtemp(folder) || chdir(folder) != 0)
        return 1;
    int failed = run_all_tests(NULL, NULL);
    return remove_all(folder) != 0 || failed;
}
