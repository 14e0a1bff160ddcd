/* tests/surroundings/file.c - replacing files with odd owners, links and attributes, and paths that are no
 * plain files. */
#include <engset/file.h>
#include <engset/port.h>
#include <errno.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include "apart.h"
#include "remove_all.h"

static char folder[] = "/tmp/engset-files-XXXXXX";

static const char *at(const char *name)
{
    static char paths[4][400];
    static int next;
    char *path = paths[next++ % 4];
    snprintf(path, sizeof paths[0], "%s/%s", folder, name);
    return path;
}

static es_err replace(const char *path, const char *text)
{
    es_err error = es_file_write_all(path, es_bytes(text, strlen(text)));
    if (error != ES_OK)
        fprintf(stderr, "%s\n", es_last_detail());
    return error;
}

static bool holds(const char *path, const char *expected)
{
    char text[64] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = read(fd, text, sizeof text - 1);
    close(fd);
    return length >= 0 && strcmp(text, expected) == 0;
}

static mode_t mode_of(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0 ? status.st_mode : 0;
}

/* ---------------------------------------------------------------- links */

static void need_root(void)
{
    if (geteuid() != 0)
        skip_since("only root can make files of others, and devices");
}

static void play_as_root(void (*body)(void))
{
    need_root();
    play_real(body);
}

/* The folder is writable for this user. */
static void replaces_others_files(void *unused)
{
    (void)unused;
    struct stat now;
    EXPECT(become_nobody());
    EXPECT(replace(at("everybodys/strange"), "new") == ES_OK && holds(at("everybodys/strange"), "new"));
    EXPECT(stat(at("everybodys/strange"), &now) == 0);
    /* The old group had the right to write and to run the file. The new group does not get it. */
    EXPECT(now.st_uid == NOBODY && now.st_gid == NOBODY && (now.st_mode & 07777) == 0744);
    EXPECT(replace(at("everybodys/groups"), "new") == ES_OK && stat(at("everybodys/groups"), &now) == 0);
    EXPECT(now.st_uid == NOBODY && now.st_gid == 7 && (now.st_mode & 07777) == 0660);
}

/* This runs first, while there is one thread: a sanitizer's allocator may be locked in a copy of an OS
 * process with more threads. */
TEST(test_where_the_owner_cannot_be_kept_no_user_gets_more_rights)
{
    need_root();
    int fd = -1;
    assert_int_equal(chmod(folder, 0755), 0);
    assert_int_equal(mkdir(at("everybodys"), 0700), 0);
    assert_int_equal(chmod(at("everybodys"), 0777), 0);
    fd = open(at("everybodys/strange"), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    assert_int_equal(fchown(fd, 1000, 1001), 0);
    assert_int_equal(fchmod(fd, 06774), 0);
    close(fd);
    fd = open(at("everybodys/groups"), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    assert_int_equal(fchown(fd, 1000, 7), 0);
    assert_int_equal(fchmod(fd, 0660), 0);
    close(fd);
    play_apart(NULL, replaces_others_files);
}

REAL_STORY(a_link_stays_and_what_it_leads_to_is_replaced, 1, "")
{
    EXPECT(mkdir(at("below"), 0700) == 0);
    EXPECT(symlink("below/second", at("first")) == 0 && symlink("../third", at("below/second")) == 0 &&
           symlink(at("file"), at("third")) == 0);
    EXPECT(replace(at("first"), "new") == ES_OK); /* no file had this name */
    EXPECT(holds(at("file"), "new"));
    EXPECT(replace(at("first"), "newer") == ES_OK);
    EXPECT(holds(at("file"), "newer") && S_ISREG(mode_of(at("file"))));
    EXPECT(S_ISLNK(mode_of(at("first"))) && S_ISLNK(mode_of(at("below/second"))) &&
           S_ISLNK(mode_of(at("third"))));
    EXPECT(symlink("round", at("round")) == 0);
    EXPECT(replace(at("round"), "x") == ES_EOS && *es_errno() == ELOOP);
}

/* As in /tmp: the owner of a link may want other users to write where he may not. */
STORY_WITH(a_strangers_link_in_a_shared_folder_is_not_followed, 1, "", play_as_root)
{
    EXPECT(mkdir(at("shared"), 0700) == 0 && chmod(at("shared"), 01777) == 0);
    EXPECT(symlink("../target", at("shared/trap")) == 0 && lchown(at("shared/trap"), NOBODY, NOBODY) == 0);
    EXPECT(replace(at("shared/trap"), "x") == ES_EOS && *es_errno() == EACCES);
    EXPECT(mode_of(at("target")) == 0);
    EXPECT(replace(at("target"), "x") == ES_OK && replace(at("shared/trap"), "y") == ES_EOS);
    EXPECT(holds(at("target"), "x"));
}

/* ---------------------------------------------------------------- no plain files */

REAL_STORY(a_fifo_is_written_into_and_not_waited_for, 1, "")
{
    char text[8] = "";
    EXPECT(mkfifo(at("fifo"), 0600) == 0);
    EXPECT(replace(at("fifo"), "x") == ES_EOS && *es_errno() == ENXIO);
    int64_t reader = es_file_open(at("fifo"), O_RDONLY, 0);
    EXPECT(replace(at("fifo"), "hello") == ES_OK);
    EXPECT(read((int)reader, text, sizeof text) == 5 && strcmp(text, "hello") == 0);
    EXPECT(S_ISFIFO(mode_of(at("fifo"))));
}

STORY_WITH(a_device_stays_a_device, 1, "", play_as_root)
{
    EXPECT(mknod(at("null"), S_IFCHR | 0666, makedev(1, 3)) == 0);
    int fd = open(at("null"), O_WRONLY | O_CLOEXEC); /* this fails where devices are disabled */
    if (fd >= 0)
        EXPECT(replace(at("null"), "x") == ES_OK);
    close(fd);
    EXPECT(S_ISCHR(mode_of(at("null"))));
}

REAL_STORY(a_socket_is_refused, 1, "")
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", at("socket"));
    EXPECT(bind(fd, (struct sockaddr *)&address, sizeof address) == 0);
    EXPECT(replace(at("socket"), "x") == ES_EOS && *es_errno() == EOPNOTSUPP);
    EXPECT(S_ISSOCK(mode_of(at("socket"))));
    close(fd);
}

/* /dev/stdout leads to a descriptor in /proc. */
REAL_STORY(an_open_descriptor_is_written_into, 1, "")
{
    char path[32], text[8] = "";
    int ends[2], fd = open(at("open"), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    EXPECT(replace(path, "file") == ES_OK && pread(fd, text, 4, 0) == 4 && strcmp(text, "file") == 0);
    close(fd);
    EXPECT(pipe2(ends, O_CLOEXEC) == 0);
    snprintf(path, sizeof path, "/proc/self/fd/%d", ends[1]);
    EXPECT(replace(path, "pipe") == ES_OK && read(ends[0], text, 4) == 4 && strcmp(text, "pipe") == 0);
    close(ends[0]);
    close(ends[1]);
    snprintf(path, sizeof path, "/proc/self/comm"); /* a file of the kernel */
    EXPECT(replace(path, "renamed") == ES_OK && holds(path, "renamed\n"));
}

/* ---------------------------------------------------------------- an old kernel */

static _Atomic(int) false_ends;

/* Replaces libc's function for the library: its behaviour on Linux 5.9. */
ssize_t preadv2(int fd, const struct iovec *pieces, int count, off_t offset, int flags)
{
    if (flags & RWF_NOWAIT && atomic_fetch_sub(&false_ends, 1) > 0)
        return 0;
    return syscall(SYS_preadv2, fd, pieces, (long)count, offset, 0L, (long)flags);
}

REAL_STORY(what_is_not_in_memory_is_not_the_end, 1, "")
{
    char text[8] = "";
    EXPECT(replace(at("old"), "01234567") == ES_OK);
    int64_t fd = es_file_open(at("old"), O_RDONLY, 0);
    atomic_store(&false_ends, 1);
    EXPECT(es_file_read((int)fd, text, 4) == 4 && memcmp(text, "0123", 4) == 0);
    atomic_store(&false_ends, 1);
    EXPECT(es_file_read((int)fd, text, sizeof text) == 4 && memcmp(text, "4567", 4) == 0);
    atomic_store(&false_ends, 1);
    EXPECT(es_file_pread((int)fd, text, sizeof text, 2) == 6 && memcmp(text, "234567", 6) == 0);
    EXPECT(es_file_read((int)fd, text, sizeof text) == 0);
    EXPECT(atomic_load(&false_ends) < 0);
}

/* ---------------------------------------------------------------- appending */

STORY(an_offset_is_refused_where_all_goes_to_the_end, "")
{
    int64_t fd = es_file_open(at("log"), O_RDWR | O_CREAT | O_APPEND, 0600);
    EXPECT(es_file_write((int)fd, "0123", 4) == 4);
    EXPECT(es_file_pwrite((int)fd, "AB", 2, 0) == ES_EINVAL && strstr(es_last_detail(), "O_APPEND"));
    EXPECT(es_file_write((int)fd, "45", 2) == 2);
    char text[8] = "";
    EXPECT(es_file_pread((int)fd, text, sizeof text, 0) == 6 && strcmp(text, "012345") == 0);
    EXPECT(es_close((int)fd) == ES_OK && es_file_remove(at("log")) == ES_OK);
}

/* ---------------------------------------------------------------- names, owners, attributes */

REAL_STORY(a_name_may_be_as_long_as_the_system_takes_it, 1, "")
{
    char name[256];
    for (int length = 240; length <= 255; length += 5) {
        memset(name, 'n', sizeof name);
        name[length] = 0;
        EXPECT(replace(at(name), "x") == ES_OK && replace(at(name), "long") == ES_OK &&
               holds(at(name), "long"));
        unlink(at(name));
    }
}

STORY_WITH(owner_group_permissions_and_attributes_stay, 1, "", play_as_root)
{
    struct stat now;
    char value[8] = "";
    EXPECT(replace(at("config"), "old") == ES_OK);
    EXPECT(chown(at("config"), 1000, 1001) == 0 && chmod(at("config"), 0640) == 0);
    bool has_attributes = setxattr(at("config"), "user.engset", "kept", 4, 0) == 0;
    EXPECT(replace(at("config"), "new") == ES_OK && holds(at("config"), "new"));
    EXPECT(stat(at("config"), &now) == 0);
    EXPECT(now.st_uid == 1000 && now.st_gid == 1001 && (now.st_mode & 07777) == 0640);
    EXPECT(!has_attributes || getxattr(at("config"), "user.engset", value, sizeof value) == 4);
}

int main(void)
{
    if (!mkdtemp(folder))
        return 1;
    const int failed = run_all_tests(NULL, NULL);
    return remove_all(folder) != 0 || failed;
}
