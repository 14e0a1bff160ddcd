/* secrets.c - proves where a node keeps its cookie, what it opens to others, and what it refuses. */
#include <glob.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include "cluster/node/cookie.h"
#include "last_run.h"
#include "../peer.h"
#include "procfs.h"

static char home[] = "/tmp/engset-home-XXXXXX", cookie_path[64];

/* ---- the file ---- */

static void put_cookie(const char *text, mode_t mode)
{
    unlink(cookie_path);
    int fd = open(cookie_path, O_WRONLY | O_CREAT, 0600);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    assert_int_equal(fchmod(fd, mode) + close(fd), 0);
}

CASE(a_cookie_is_made_that_only_the_user_can_read, 1, "SEC-02")
{
    char first[ESI_COOKIE_MAX + 1], second[ESI_COOKIE_MAX + 1];
    struct stat info;
    unlink(cookie_path);
    assert_int_equal(esi_cookie_read(NULL, first), ES_OK);
    assert_int_equal(stat(cookie_path, &info), 0);
    assert_int_equal(info.st_mode & 07777, 0400);
    assert_int_equal(strspn(first, "0123456789abcdef"), 64);
    assert_int_equal(esi_cookie_read(NULL, second), ES_OK);
    assert_string_equal(first, second);
    unlink(cookie_path);
    assert_int_equal(esi_cookie_read(NULL, second), ES_OK);
    assert_string_not_equal(first, second);
}

/* The maker ends at its write, by SIGXFSZ. A node that starts at that moment finds the same files. */
CASE(no_node_reads_a_cookie_that_is_not_written_yet, 1, "")
{
    char cookie[ESI_COOKIE_MAX + 1], drafts[80];
    glob_t left;
    unlink(cookie_path);
    const pid_t maker = os_process_fork();
    if (maker == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){0, 0});
        signal(SIGXFSZ, SIG_DFL);
        _exit(esi_cookie_read(NULL, cookie) != ES_OK);
    }
    const int status = os_process_wait(maker);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(esi_cookie_read(NULL, cookie), ES_OK);
    snprintf(drafts, sizeof drafts, "%s.*", cookie_path);
    assert_int_equal(glob(drafts, 0, NULL, &left), 0);
    assert_int_equal(left.gl_pathc, 1); /* the second maker has left none */
    unlink(left.gl_pathv[0]);
    globfree(&left);
}

CASE(a_cookie_that_others_can_read_is_refused, 1, "SEC-02")
{
    char cookie[ESI_COOKIE_MAX + 1], other[80];
    put_cookie("secret\n", 0404);
    assert_int_equal(esi_cookie_read(NULL, cookie), ES_EAUTH);
    assert_has(es_last_detail(), "chmod 400 /tmp/engset-home-");
    put_cookie("secret\n", 0400);
    assert_int_equal(esi_cookie_read(NULL, cookie), ES_OK);
    assert_string_equal(cookie, "secret");
    snprintf(other, sizeof other, "%s/other", home); /* the rights behind a link count */
    assert_int_equal(rename(cookie_path, other) + symlink(other, cookie_path), 0);
    assert_int_equal(chmod(other, 0404), 0);
    assert_int_equal(esi_cookie_read(NULL, cookie), ES_EAUTH);
    unlink(other);
    unlink(cookie_path);
}

/* ---- a cookie that can be guessed ---- */

static es_err join_wide(const char *cookie)
{
    es_err error =
        es_node_join("node@0.0.0.0", &(es_join_options){.cookie = cookie, .insecure_cleartext = true});
    EXPECT(error == ES_OK ? es_node_leave(1000) == ES_OK : true);
    return error;
}

/* tests/upgrade/test_init.py has real nodes, in a network of their own. */
SIMULATED_STORY(a_simulated_node_may_have_a_weak_cookie, "SEC-15")
{
    be_quiet();
    EXPECT(join_wide("secret") == ES_OK);
    EXPECT(join_wide("ABCDEFGHIJKLMNOPQRST") == ES_OK);
}

/* ---- what others reach ---- */

/* Counts the TCP sockets of this program that listen, and those of them at other than loopback addresses. */
static int listeners(int *wide)
{
    int count = 0;
    char line[300], link[80], target[80], inode[80];
    FILE *table = fopen("/proc/net/tcp", "r");
    *wide = 0;
    while (table && fgets(line, sizeof line, table)) {
        unsigned address, port, state;
        unsigned long number;
        if (sscanf(line, " %*d: %x:%x %*x:%*x %x %*x:%*x %*x:%*x %*x %*d %*d %lu", &address, &port, &state,
                   &number) != 4 ||
            state != 10)
            continue;
        snprintf(inode, sizeof inode, "socket:[%lu]", number);
        for (int fd = 0; fd < 256; fd++) {
            snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
            ssize_t length = readlink(link, target, sizeof target - 1);
            target[length > 0 ? length : 0] = '\0';
            if (strcmp(target, inode) == 0) {
                count++;
                *wide += (address & 0xff) != 127;
            }
        }
    }
    if (table)
        fclose(table);
    return count;
}

/* No epmd runs: the node is its own port mapper. */
REAL_STORY(a_node_listens_only_where_it_is_told, 1, "SEC-01 DST-33")
{
    int wide, before = listeners(&wide);
    EXPECT(before == 0);
    begin();
    EXPECT(listeners(&wide) == 3 && wide == 0); /* for nodes; as port mapper at 127.0.0.1 and 127.0.1.1 */
    int fd = meet("peer@127.0.0.1", "secret");
    EXPECT(fd >= 0);
    es_close(fd);
    finish();
    EXPECT(listeners(&wide) == 0);
}

/* ---- copies of the cookie ---- */

enum { SECRET = 64, MASK = 0x55 };

static uint8_t masked[SECRET]; /* the cookie, in a form that the search does not find */

static void read_masked(void)
{
    int fd = open(cookie_path, O_RDONLY);
    EXPECT(read(fd, masked, SECRET) == SECRET);
    close(fd);
    for (int i = 0; i < SECRET; i++)
        masked[i] ^= MASK;
}

static bool is_secret(const uint8_t *bytes)
{
    int i = 0;
    while (i < SECRET && (bytes[i] ^ MASK) == masked[i])
        i++;
    return i == SECRET;
}

/* Searches the pages that exist between two addresses. */
static int search(uintptr_t begin, uintptr_t end, int pagemap)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    int found = 0;
    for (uintptr_t at = begin; at < end; at += page) {
        uint64_t entry = 0;
        if (pread(pagemap, &entry, sizeof entry, (off_t)(at / page * sizeof entry)) != sizeof entry ||
            !(entry >> 63))
            continue;
        for (size_t i = 0; i + SECRET <= page; i++)
            found += is_secret((const uint8_t *)at + i);
    }
    return found;
}

/* Counts the copies in the memory that a core file would have; `*hidden`: those in other memory. */
static int copies(int *hidden)
{
    char line[400], flags[8];
    unsigned long begin = 0, end = 0;
    int found = 0, pagemap = open("/proc/self/pagemap", O_RDONLY);
    FILE *maps = procfs_open(0, "smaps");
    bool is_ours = false;
    *hidden = 0;
    while (maps && fgets(line, sizeof line, maps)) {
        unsigned long from, to;
        if (sscanf(line, "%lx-%lx %4s", &from, &to, flags) == 3) {
            begin = from;
            end = to;
            is_ours = flags[0] == 'r' && flags[1] == 'w';
        } else if (is_ours && strncmp(line, "VmFlags:", 8) == 0) {
            *(strstr(line, " dd") ? hidden : &found) += search(begin, end, pagemap);
        }
    }
    if (maps)
        fclose(maps);
    close(pagemap);
    return found;
}

static void look_for_copies(void)
{
    int hidden;
    EXPECT(es_node_join("node@127.0.0.1", NULL) == ES_OK);
    read_masked();
    int fd = meet("peer@127.0.0.1", "another"); /* a handshake uses the cookie */
    EXPECT(fd < 0);
    EXPECT(copies(&hidden) == 0);
    EXPECT(hidden == 1);
    EXPECT(es_node_leave(1000) == ES_OK);
}

CASE(a_core_file_has_no_cookie, 1, "SEC-14")
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizers have memory of their own that must not be read");
    play_real(look_for_copies);
}

static void crash_the_node(void)
{
    if (es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "b5a69788796a5b4c"}) == ES_OK)
        es_send(es_self(), ES_TUPLE(es_self(), (es_term){0x1230})); /* no term */
}

CASE(a_dump_has_no_cookie, 1, "SEC-14")
{
    end_by(crash_the_node);
    assert_node_ended_by(SIGSEGV, "rule: rule 2");
    assert_null(strstr(outcome.dump, "b5a69788"));
    assert_null(strstr(outcome.said, "b5a69788"));
}

static int make_folders(void **state)
{
    if (!mkdtemp(home) || setenv("HOME", home, 1) || unsetenv("XDG_CONFIG_HOME"))
        return -1;
    snprintf(cookie_path, sizeof cookie_path, "%s/.erlang.cookie", home);
    be_quiet();
    return make_folder(state);
}

static int remove_folders(void **state)
{
    unlink(cookie_path);
    return rmdir(home) + remove_folder(state);
}

int main(void)
{
    choose_mapper_port();
    return run_all_tests(make_folders, remove_folders);
}
