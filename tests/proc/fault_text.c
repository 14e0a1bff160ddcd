/* fault_text.c - the words of reports and of the dump about a fault, which the tests make up. */
#include <fcntl.h>
#include <sys/syscall.h>
#include "os_process.h"
#include "proc/fault/dump.h"
#include "proc/fault/place.h"
#include "proc/fault/report.h"
#include "proc/fault/report_text.h"
#include "proc/process/label.h"
#include "substring.h"

static char said[16384];

static void keep(const char *text, size_t length)
{
    snprintf(said, sizeof said, "%.*s\n", (int)length, text);
}

static void assert_said(const char *part)
{
    if (!strstr(said, part))
        fail_msg("\"%s\" is missing in:\n%s", part, said);
}

static int prepare(void **state)
{
    (void)state;
    unsetenv("ES_LOG");
    unsetenv("ES_REPORTS");
    esi_report_set_sink(keep);
    return 0;
}

/* ---- reports ---- */

static void report(struct esi_fault fault)
{
    static struct esi_process p = {.id = 7};
    esi_list_init(&p.mailbox.messages);
    esi_report_fault(&p, &fault, es_from_atom(es_am_sigsegv));
}

CASE(only_an_address_in_the_first_page_is_called_null, 1, "")
{
    report((struct esi_fault){.signo = SIGSEGV, .code = SEGV_MAPERR, .address = 4095});
    assert_said("\n  touched         address 0xfff\n");
    assert_said("\n  hint            a NULL pointer was used\n");
    report((struct esi_fault){.signo = SIGSEGV, .code = SEGV_MAPERR, .address = 4096});
    assert_said("\n  touched         address 0x1000\n");
    assert_null(strstr(said, "hint"));
    report((struct esi_fault){.signo = SIGBUS, .code = BUS_ADRERR, .address = 8});
    assert_null(strstr(said, "hint"));
}

CASE(a_misaligned_address_has_its_hint_and_a_division_touches_none, 1, "")
{
    report((struct esi_fault){.signo = SIGBUS, .code = BUS_ADRALN, .address = 0x10001});
    assert_said("\n  hint            the address is misaligned\n");
    report((struct esi_fault){.signo = SIGFPE, .code = FPE_INTDIV, .address = 8});
    assert_null(strstr(said, "touched"));
    assert_null(strstr(said, "hint"));
}

CASE(a_report_shows_four_frames_and_the_caller_in_a_recursion_once, 1, "")
{
    report((struct esi_fault){.frame_count = 6, .frames = {0x100, 0x201, 0x301, 0x401, 0x501, 0x601}});
    assert_int_equal(text_count(said, "\n  at  "), 1);
    assert_int_equal(text_count(said, "\n  called by  "), 3);
    assert_said("0x100\n");
    assert_said("0x400\n");
    report((struct esi_fault){.frame_count = 5, .frames = {0x100, 0x201, 0x201, 0x201, 0x301}});
    assert_int_equal(text_count(said, "\n  called by  "), 2);
    assert_said("0x300\n");
}

CASE(suppressed_reports_are_counted_in_singular_and_plural, 1, "")
{
    esi_report_text_tell_suppressed(1);
    assert_string_equal(said, "warning[E0199]: suppressed 1 report\n");
    esi_report_text_tell_suppressed(2);
    assert_string_equal(said, "warning[E0199]: suppressed 2 reports\n");
}

CASE(a_decision_has_room_however_many_and_long_the_fields_are, 1, "")
{
    char value[390] = {0};
    for (size_t length = 1; length < sizeof value; length += sizeof value - 2) {
        struct esi_report_text *text = esi_report_text_begin(ESI_LOG_ERROR, "E0101", 7);
        memset(value, 'x', length);
        for (int i = 0; i < 2 * ESI_LOG_FIELDS; i++)
            esi_report_text_say(text, "field", value);
        for (int i = 0; i < 1000; i++)
            esi_report_text_set_decision(text, "restarted, for the first time");
        assert_in_range(text->field_count, 2, ESI_LOG_FIELDS);
        esi_report_text_publish(text);
        assert_said("\n  decision        restarted, for the first time\n");
    }
}

CASE(a_system_call_is_named_as_the_c_library_names_it, 1, "")
{
#define CALL(name)        \
    {                     \
        SYS_##name, #name \
    }
    static const struct {
        long number;
        const char *name;
    } calls[] = {CALL(read),
                 CALL(write),
                 CALL(readv),
                 CALL(writev),
                 CALL(close),
                 CALL(fsync),
                 CALL(fdatasync),
                 CALL(ftruncate),
                 CALL(flock),
                 CALL(fcntl),
                 CALL(ioctl),
                 CALL(futex),
                 CALL(nanosleep),
                 CALL(clock_nanosleep),
                 CALL(accept),
                 CALL(connect),
                 CALL(recvmsg),
                 CALL(sendmsg),
                 CALL(waitid),
                 CALL(msync),
                 CALL(mmap),
                 CALL(munmap),
                 CALL(madvise),
                 CALL(sendfile),
#ifdef SYS_open
                 CALL(open),
                 CALL(poll),
                 CALL(select),
                 CALL(epoll_wait),
                 CALL(pause),
                 CALL(unlink),
#endif
                 {SYS_pread64, "pread"},
                 {SYS_pwrite64, "pwrite"},
                 {SYS_openat, "open"},
                 {SYS_ppoll, "poll"},
                 {SYS_pselect6, "select"},
                 {SYS_epoll_pwait, "epoll_wait"},
                 {SYS_accept4, "accept"},
                 {SYS_recvfrom, "recv"},
                 {SYS_sendto, "send"},
                 {SYS_wait4, "wait"},
                 {SYS_rt_sigtimedwait, "sigwait"},
                 {SYS_rt_sigsuspend, "sigsuspend"},
                 {SYS_getdents64, "readdir"},
                 {SYS_unlinkat, "unlink"}};
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        const char *name = esi_system_call_name(calls[i].number);
        assert_string_equal(name ? name : "none", calls[i].name);
    }
    assert_null(esi_system_call_name(-1));
}

CASE(the_name_of_a_contained_library_has_at_most_63_bytes, 1, "")
{
    char name[65] = {0};
    memset(name, 'x', 63);
    assert_int_equal(es_contain(name), ES_ENOTFOUND);
    name[63] = 'x';
    assert_int_equal(es_contain(name), ES_EINVAL);
}

/* ---- the dump ---- */

static char folder[] = "/tmp/engset-text-XXXXXX";

/* Writes the dump of a node whose figures all differ, and copies it to stderr. */
static void dumps(uint32_t flags)
{
    static struct esi_message messages[6];
    static struct esi_process p = {.id = 7, .memory_bytes = 1234, .mailbox.count = 6};
    static struct esi_worker worker = {.current = &p, .tid = 99};
    p.flags = flags;
    p.name = es_am_timeout.w;
    esi_label_set(7, "a label");
    esi_list_init(&p.mailbox.messages);
    for (int i = 0; i < 6; i++) {
        messages[i].term = es_lend(ES_T(i + 1));
        esi_list_push_back(&p.mailbox.messages, &messages[i].in_list);
    }
    esi_worker_become(&worker);
    esi_node.workers[2] = &worker;
    esi_node.worker_count = 11;
    esi_node.spare_count = 12;
    esi_node.stranded_count = 13;
    esi_node.spawned = 14;
    esi_node.crashes = 15;
    esi_node.contained = 16;
    esi_node.handovers = 17;
    esi_node.forced_kills = 18;
    unsetenv("ES_DUMP");
    setenv("ES_DUMP_DIR", folder, 1);
    esi_dump_start();
    uintptr_t stack[2] = {0};
    esi_dump_write(&(struct esi_dump_cause){.text = "SIGSEGV",
                                            .signo = SIGSEGV,
                                            .code = SEGV_ACCERR,
                                            .address = 0x123,
                                            .at = {.pc = 0x456, .sp = (uintptr_t)stack, .fp = 0x789}});
    snprintf(said, sizeof said, "%s/engset-crash-%d.dump", folder, (int)getpid());
    int fd = open(said, O_RDONLY);
    unlink(said);
    ssize_t length = read(fd, said, sizeof said);
    _exit(length <= 0 || write(STDERR_FILENO, said, (size_t)length) != length);
}

static void dumps_all(void)
{
    dumps(0);
}

static void dumps_a_sensitive_process(void)
{
    dumps(ESI_FLAG_SENSITIVE);
}

static void read_dump(void (*writer)(void))
{
    memcpy(folder + sizeof folder - sizeof "XXXXXX", "XXXXXX", sizeof "XXXXXX");
    assert_non_null(mkdtemp(folder));
    int status = run_os_process(writer, said, sizeof said);
    assert_int_equal(rmdir(folder), 0);
    assert_int_equal(status, 0);
}

CASE(each_figure_of_a_dump_stands_under_its_key, 1, "")
{
    read_dump(dumps_all);
    assert_said("\nsignal: 11\ncode: 2\naddress: 0x123\nplace: 0x456\n");
    assert_said("\nfp: 0x789\n");
    assert_said("\nprocess: <0.7.0> name timeout label a label function ");
    assert_said("\nmessages: 6\nmemory_bytes: 1234\n");
    assert_said("\nworker: 2\n  thread: 99\n  runs: <0.7.0>");
    assert_said("\nworkers: 11\nspares: 12\nstranded: 13\nspawned: 14\n");
    assert_said("\ncrashes: 15\ncontained: 16\nhandovers: 17\nforced_kills: 18\n");
    assert_said("\nmessage: 1\nmessage: 2\nmessage: 3\nmessage: 4\nmessage: 5\n");
    assert_int_equal(text_count(said, "\nmessage: "), 5);
}

CASE(a_dump_shows_no_message_of_a_sensitive_process, 1, "")
{
    read_dump(dumps_a_sensitive_process);
    assert_int_equal(text_count(said, "\nmessage: (private)"), 5);
}

int main(void)
{
    return run_all_tests(prepare, NULL);
}
