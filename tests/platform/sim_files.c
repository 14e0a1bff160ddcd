/* sim_files.c - proves that the files of a simulated machine behave as those of Linux: modes, positions,
 * status, renaming, and what a power cut leaves. */
#include <limits.h>
#include "simulated.h"

/* The working directory: a real folder with the file `real`, and `link`, which leads to it. */
static char folder[] = "/tmp/engset-sim-files-XXXXXX";
static struct stat status;
static char text[64];

static int make_folder(void **state)
{
    (void)state;
    const struct timespec times[2] = {{1000, 7}, {2000, 0}};
    umask(022);
    assert_non_null(mkdtemp(folder));
    assert_works(chdir(folder));
    int fd = open("real", O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
    assert_int_equal(write(fd, "real", 4), 4);
    assert_works(futimens(fd, times));
    close(fd);
    return symlink("real", "link");
}

static int remove_folder(void **state)
{
    (void)state;
    return unlink("real") || unlink("link") || chdir("/") || rmdir(folder);
}

/* Returns a descriptor of a new file with `content`. */
static int made(const char *path, const char *content)
{
    int fd = esi_os_open(path, O_RDWR | O_CREAT | O_TRUNC, 0666);
    assert_int_equal(esi_os_write(fd, content, strlen(content)), strlen(content));
    return fd;
}

static const char *content_of(const char *path)
{
    int fd = esi_os_open(path, O_RDONLY, 0);
    if (fd < 0)
        return "(none)";
    ssize_t count = esi_os_read(fd, text, sizeof text - 1);
    assert_true(count >= 0);
    text[count] = '\0';
    assert_works(esi_os_close(fd));
    return text;
}

/* Returns the names in a directory, each with a blank behind it. */
static const char *names_in(const char *path)
{
    memset(text, 0, sizeof text);
    FILE *out = fmemopen(text, sizeof text, "w");
    int64_t count = esi_os_names(path, out);
    fclose(out);
    for (int64_t i = 0; i < count; i++)
        text[strlen(text)] = ' ';
    return count < 0 ? "(none)" : text;
}

static mode_t mode_of(const char *path)
{
    assert_works(esi_os_stat(path, &status));
    return status.st_mode;
}

/* ---------------------------------------------------------------- open files */

FIXTURE(machine_start, machine_stop)

TEST(test_a_descriptor_does_only_what_it_was_opened_for)
{
    assert_fails(esi_os_write(esi_os_open("real", O_RDONLY, 0), "a", 1), EBADF);
    assert_fails(esi_os_read(esi_os_open("real", O_WRONLY, 0), text, 1), EBADF);
    assert_fails(esi_os_read(esi_os_open("real", O_PATH, 0), text, 1), EBADF);
    assert_fails(esi_os_read(esi_os_open(".", O_RDONLY, 0), text, 1), EISDIR);
    assert_int_equal(
        esi_os_flags(esi_os_open("new", O_WRONLY | O_APPEND | O_CREAT | O_EXCL | O_TRUNC | O_CLOEXEC, 0600)),
        O_WRONLY | O_APPEND);
}

TEST(test_a_directory_is_not_opened_as_a_file_nor_a_file_as_a_directory)
{
    assert_fails(esi_os_open(".", O_WRONLY, 0), EISDIR);
    assert_fails(esi_os_open(".", O_RDWR, 0), EISDIR);
    assert_fails(esi_os_open(".", O_RDONLY | O_CREAT, 0600), EISDIR);
    assert_fails(esi_os_open("real", O_RDONLY | O_DIRECTORY, 0), ENOTDIR);
    made("new", "a");
    assert_fails(esi_os_stat("new/below", &status), ENOTDIR);
    assert_fails(esi_os_mkdir("new/below", 0700), ENOTDIR);
    assert_fails(esi_os_mkdir("none/below", 0700), ENOENT);
    assert_fails(esi_os_mkdir("new", 0700), EEXIST);
    assert_fails(esi_os_names("new", stdout), ENOTDIR);
    assert_fails(esi_os_names("none", stdout), ENOENT);
    assert_fails(esi_os_unlink("none"), ENOENT);
}

TEST(test_a_call_with_an_offset_leaves_the_position)
{
    int fd = made("new", "0123");
    struct iovec pieces[] = {{"ab", 2}, {"c", 1}}, two = {text, 2};
    assert_int_equal(esi_os_pwritev2(fd, pieces, 2, 0, 0), 3);
    assert_int_equal(esi_os_preadv2(fd, &two, 1, 0, 0), 2);
    assert_int_equal(esi_os_preadv2(fd, &two, 1, 99, 0), 0);
    assert_int_equal(esi_os_pwritev2(fd, pieces, 2, -1, 0), 3);
    assert_int_equal(esi_os_writev(fd, pieces, 1), 2);
    assert_int_equal(esi_os_pwritev2(fd, &(struct iovec){text, 0}, 1, 99, 0), 0);
    assert_string_equal(content_of("new"), "abc3abcab");
}

TEST(test_a_pipe_has_no_offset_and_cannot_be_synced)
{
    int ends[2];
    struct iovec one = {text, 1};
    assert_works(esi_os_pipe2(ends, 0));
    assert_fails(esi_os_pwritev2(ends[1], &one, 1, 0, 0), ESPIPE);
    assert_int_equal(esi_os_pwritev2(ends[1], &one, 1, -1, 0), 1);
    assert_fails(esi_os_preadv2(ends[0], &one, 1, 0, 0), ESPIPE);
    assert_int_equal(esi_os_preadv2(ends[0], &one, 1, -1, 0), 1);
    assert_fails(esi_os_fsync(ends[1]), EINVAL);
}

TEST(test_each_append_goes_to_the_end_that_the_file_has_then)
{
    int fd = made("new", "a"), appends = esi_os_open("new", O_WRONLY | O_APPEND, 0);
    assert_int_equal(esi_os_write(appends, "b", 1), 1);
    assert_int_equal(esi_os_write(fd, "cd", 2), 2);
    assert_int_equal(esi_os_write(appends, "e", 1), 1);
    assert_string_equal(content_of("new"), "acde");
}

TEST(test_a_truncated_file_has_nothing_of_its_old_bytes)
{
    int old = made("new", "abc");
    assert_works(esi_os_close(made("new", "")));
    assert_string_equal(content_of("new"), "");
    assert_int_equal(esi_os_write(old, "d", 1), 1);
    assert_memory_equal(content_of("new"), "\0\0\0d", 5);
    int reader = esi_os_open("real", O_RDONLY, 0);
    assert_works(esi_os_close(made("real", "")));
    assert_works(esi_os_close(reader));
    assert_string_equal(content_of("real"), "");
}

TEST(test_a_write_in_pieces_ends_with_the_piece_that_fails)
{
    struct iovec pieces[] = {{"ab", 2}, {"cd", 2}, {"ef", 2}};
    int fd = made("new", "");
    inject(ESI_INJECTION_DISK, 2);
    assert_int_equal(esi_os_writev(fd, pieces, 3), 2);
    inject(ESI_INJECTION_SHORT_IO, 2);
    assert_int_equal(esi_os_writev(fd, pieces, 3), 3);
    assert_string_equal(content_of("new"), "ababc");
}

TEST(test_each_call_that_uses_the_disk_can_fail_and_then_changes_nothing)
{
    int fd = made("new", "a");
    for (int call = 0; call < 6; call++) {
        inject(ESI_INJECTION_DISK, 1);
        int64_t result = call == 0   ? esi_os_fsync(fd)
                         : call == 1 ? esi_os_open("other", O_CREAT, 0600)
                         : call == 2 ? esi_os_mkdir("other", 0700)
                         : call == 3 ? esi_os_rename("new", "other")
                         : call == 4 ? esi_os_unlink("new")
                                     : esi_os_names(".", stdout);
        assert_int_equal(result, -1);
        assert_true(errno == EIO || (call < 4 && errno == ENOSPC));
        assert_string_equal(names_in("."), "link new real ");
    }
}

/* ---------------------------------------------------------------- status */

TEST(test_new_files_have_their_mode_less_the_umask_and_old_ones_keep_theirs)
{
    int fd = made("new", "");
    assert_int_equal(mode_of("new"), S_IFREG | 0644);
    assert_works(esi_os_mkdir("folder", 0773));
    assert_int_equal(mode_of("folder"), S_IFDIR | 0751);
    assert_works(esi_os_fchmod(fd, 02666));
    assert_int_equal(mode_of("new"), S_IFREG | 02666);
    made("real", "");
    assert_int_equal(mode_of("real"), S_IFREG | 0640);
    assert_int_equal(umask(022), 022);
}

TEST(test_a_new_mode_of_a_real_file_outlasts_its_descriptor)
{
    int fd = esi_os_open("real", O_RDONLY, 0);
    assert_works(esi_os_fstat(fd, &status));
    assert_true(status.st_mode == (S_IFREG | 0640) && status.st_size == 4 && status.st_mtim.tv_sec == 2000);
    assert_works(esi_os_fchmod(fd, 0600));
    assert_works(esi_os_close(fd));
    assert_int_equal(mode_of("real"), S_IFREG | 0600);
    assert_works(stat("real", &status));
    assert_int_equal(status.st_mode, S_IFREG | 0640);
}

static void assert_modified_now(const char *path)
{
    assert_works(esi_os_stat(path, &status));
    assert_int_equal((uint64_t)status.st_mtim.tv_sec * ESI_NS_PER_S + (uint64_t)status.st_mtim.tv_nsec,
                     esi_clock_wall_ns());
    esi_sim_clock_advance_to(esi_clock_now_ns() + ESI_NS_PER_S + 5);
}

TEST(test_making_writing_and_truncating_set_the_time_of_a_file)
{
    int fd = made("new", "");
    assert_modified_now("new");
    assert_int_equal(esi_os_write(fd, "a", 1), 1);
    assert_modified_now("new");
    made("new", "");
    assert_modified_now("new");
}

TEST(test_each_file_has_an_inode_that_a_rename_keeps)
{
    struct stat other;
    assert_works(esi_os_fstat(made("a", "abc"), &status));
    assert_true(status.st_size == 3 && status.st_nlink == 1 && status.st_uid == geteuid());
    assert_works(esi_os_fstat(made("b", ""), &other));
    assert_true(status.st_ino != other.st_ino);
    assert_works(esi_os_rename("a", "b"));
    assert_works(esi_os_lstat("b", &other));
    assert_true(status.st_ino == other.st_ino);
    assert_works(esi_os_fstat(esi_os_open(".", O_RDONLY, 0), &status));
    assert_true(S_ISDIR(status.st_mode));
    assert_works(esi_os_fstat(socket_for("::", SOCK_STREAM), &status));
    assert_true(S_ISSOCK(status.st_mode));
}

TEST(test_only_lstat_shows_a_link_and_a_device_is_the_real_one)
{
    assert_true(S_ISREG(mode_of("link")));
    assert_works(esi_os_lstat("link", &status));
    assert_true(S_ISLNK(status.st_mode));
    assert_works(esi_os_unlink("link"));
    assert_fails(esi_os_lstat("link", &status), ENOENT);
    int zero = esi_os_open("/dev/zero", O_RDONLY, 0);
    assert_int_equal(read(zero, text, 3), 3);
    assert_works(esi_os_close(zero));
}

TEST(test_a_path_is_made_whole_or_refused)
{
    static char whole[PATH_MAX], too_long[PATH_MAX + 1];
    assert_string_equal(esi_os_realpath("/../dev/..//.", whole), "/");
    made(".a", "");
    made("..b", "");
    assert_string_equal(strrchr(esi_os_realpath("./.a", whole), '/'), "/.a");
    assert_string_equal(names_in("."), "..b .a link real ");
    assert_null(esi_os_realpath("none", whole));
    assert_int_equal(errno, ENOENT);
    assert_fails(esi_os_stat("", &status), ENOENT);
    memset(too_long, 'a', PATH_MAX);
    too_long[0] = '/';
    assert_fails(esi_os_stat(too_long, &status), ENAMETOOLONG);
}

/* ---------------------------------------------------------------- directories */

static void make_directories(void)
{
    assert_works(esi_os_mkdir("a", 0700));
    assert_works(esi_os_mkdir("ab", 0700));
    assert_works(esi_os_mkdir("empty", 0700));
    made("a/1", "one");
    made("a/2", "two");
    made("ab/3", "three");
}

TEST(test_a_directory_replaces_only_an_empty_directory)
{
    make_directories();
    assert_fails(esi_os_rename("a", "ab"), ENOTEMPTY);
    assert_fails(esi_os_rename("a", "real"), ENOTDIR);
    assert_works(esi_os_rename("a", "empty"));
    assert_string_equal(names_in("."), "ab empty link real ");
    assert_string_equal(names_in("empty"), "1 2 ");
    assert_string_equal(names_in("ab"), "3 ");
}

TEST(test_a_rename_needs_its_source_and_the_parent_of_its_target)
{
    make_directories();
    assert_fails(esi_os_rename("none", "b"), ENOENT);
    assert_fails(esi_os_rename("a/1", "none/1"), ENOENT);
    assert_fails(esi_os_rename("a/1", "a/2/1"), ENOTDIR);
    assert_works(esi_os_rename("a/1", "a/./1"));
    assert_works(esi_os_rename("a", "a"));
    assert_string_equal(content_of("a/1"), "one");
}

TEST(test_a_directory_cannot_move_into_itself)
{
    make_directories();
    assert_fails(esi_os_rename("a", "a/below"), EINVAL);
    assert_string_equal(names_in("a"), "1 2 ");
    assert_works(esi_os_rename("a", "ab/below"));
    assert_string_equal(content_of("ab/below/2"), "two");
}

TEST(test_a_descriptor_stays_with_its_file_through_a_rename)
{
    int moved = made("a", "a"), replaced = made("b", "b");
    assert_works(esi_os_rename("a", "b"));
    assert_int_equal(esi_os_write(moved, "1", 1), 1);
    assert_int_equal(esi_os_write(replaced, "2", 1), 1);
    assert_works(esi_os_close(replaced));
    assert_string_equal(content_of("b"), "a1");
}

TEST(test_a_directory_is_removed_when_it_is_empty)
{
    make_directories();
    assert_fails(esi_os_remove("ab"), ENOTEMPTY);
    assert_works(esi_os_unlink("ab/3"));
    assert_works(esi_os_remove("ab"));
    assert_string_equal(names_in("."), "a empty link real ");
    assert_string_equal(names_in("a"), "1 2 ");
}

TEST(test_the_next_machine_has_none_of_the_files)
{
    made("new", "a");
    made("real", "b");
    machine_stop(state);
    machine_start(state);
    assert_string_equal(content_of("new"), "(none)");
    assert_string_equal(content_of("real"), "real");
}

/* ---------------------------------------------------------------- a power cut */

TEST(test_a_power_cut_ends_a_file_before_its_first_byte_that_was_not_synced)
{
    int fds[] = {made("longer", "abc"), made("changed", "abc"), made("truncated", "abc")};
    for (int i = 0; i < 3; i++)
        assert_works(esi_os_fsync(fds[i]));
    assert_int_equal(esi_os_write(fds[0], "d", 1), 1);
    assert_int_equal(esi_os_pwritev2(fds[1], &(struct iovec){"x", 1}, 1, 1, 0), 1);
    made("truncated", "");
    made("never", "abc");
    assert_int_equal(esi_os_write(esi_os_open("real", O_WRONLY | O_APPEND, 0), "ly", 2), 2);
    esi_sim_power_cut(false);
    assert_string_equal(content_of("longer"), "abc");
    assert_string_equal(content_of("changed"), "a");
    assert_string_equal(content_of("truncated"), "");
    assert_string_equal(content_of("never"), "");
    assert_string_equal(content_of("real"), "real");
}

TEST(test_a_power_cut_may_lose_the_names_of_a_directory_that_was_not_synced)
{
    make_directories();
    made("kept", "");
    made("moved", "");
    assert_works(esi_os_fsync(esi_os_open(".", O_RDONLY, 0)));
    made("late", "");
    assert_works(esi_os_rename("moved", "there"));
    assert_works(esi_os_unlink("real"));
    esi_sim_power_cut(true);
    assert_string_equal(names_in("."), "a ab empty kept link real ");
    assert_string_equal(names_in("a"), "");
}

int main(void)
{
    return run_all_tests(make_folder, remove_folder);
}
