/* tests/surroundings/seeds.c - `engset test` under Docker's default profile, which refuses personality(2). */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include "story.h"
#include "os_process.h"
#include "substring.h"

static char *command; /* the path of engset */

/* Docker's profile allows a program to ask for its personality, and to set a few others. */
static bool refuse_personality(void)
{
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_personality, 0, 3),
        /* The low half of the argument. */
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0xffffffff, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

enum { SKIPPED = 77 };

/* Runs this program by `engset test` with the seed 50, which is played twice, as each 50th is. `said`
 * receives its stderr. Returns its status. */
static int try_seeds(bool is_refused, char *said, size_t size)
{
    const pid_t child = os_process_capture(said, size);
    if (child == 0) {
        char self[4096] = {0};
        char *words[] = {command, "test", "--first", "50", "--seeds", "1", self, "plays", NULL};
        if (is_refused && !refuse_personality())
            _exit(SKIPPED);
        if (readlink("/proc/self/exe", self, sizeof self - 1) > 0)
            execv(command, words);
        _exit(127);
    }
    const int status = os_process_wait(child);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static bool has_random_addresses(void)
{
    FILE *file = fopen("/proc/sys/kernel/randomize_va_space", "re");
    assert_non_null(file);
    int first = fgetc(file);
    fclose(file);
    return first != '0';
}

TEST(test_it_says_once_that_addresses_are_random_and_seeds_repeat_all_the_same)
{
    char said[8192];
    int status = try_seeds(true, said, sizeof said);
    if (status == SKIPPED)
        skip_since("this system takes no seccomp filter");
    assert_int_equal(status, 0); /* both runs were the same */
    assert_int_equal(text_count(said, "seccomp=unconfined"), has_random_addresses());
}

TEST(test_where_it_is_allowed_nothing_is_said)
{
    char said[8192];
    if (personality(personality(0xffffffff) | ADDR_NO_RANDOMIZE) == -1)
        skip_since("personality(2) is refused here");
    assert_int_equal(try_seeds(false, said, sizeof said), 0);
    assert_string_equal(said, "");
}

/* ---- the program with seeds: a few processes and memory, in an order that the seed decides */

static void adds(void)
{
    int64_t number;
    es_pid to;
    es_receive
        es_case(ES_TUPLE(&to, &number))
            es_send(to, number + 1);
}

static void plays(void *unused)
{
    int64_t sum = 0, number;
    (void)unused;
    for (int64_t i = 0; i < 20; i++)
        es_send(es_spawn(adds), ES_TUPLE(es_self(), i));
    for (int i = 0; i < 20; i++)
        es_receive
            es_case(&number)
                sum += number;
    if (sum != 210)
        es_exit(es_am_error);
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "plays") == 0)
        return es_run(plays, NULL, NULL);
    command = argv[1];
    /* If a standard descriptor is closed, a pipe would take its place. */
    int null = open("/dev/null", O_RDWR);
    while (null >= 0 && null <= STDERR_FILENO)
        null = open("/dev/null", O_RDWR);
    close(null);
    return run_all_tests(NULL, NULL);
}
