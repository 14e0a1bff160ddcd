/* haproxy.c - a listener behind a real HAProxy, whose path is the argument. */
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include "client.h"

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE);
ES_LISTENER(lines, .server = &line_server, LOOPBACK, .proxy_protocol = true, .handshake_ms = PATIENCE_MS);

static char *program;

/* HAProxy inherits the socket `front`, so clients need not wait for its start. */
static pid_t haproxy_start(int front, es_pid listener, const char *options)
{
    char back[64], path[32];
    es_address at;
    pid_t pid = 0;
    const int file = memfd_create("haproxy.cfg", 0), inherited = dup(front);
    EXPECT_INT(es_listener_address(listener, &at), ES_OK);
    es_address_print(&at, back, sizeof back);
    dprintf(file,
            "global\n maxconn 50\n nbthread 1\n"
            "listen front\n mode tcp\n timeout connect 60s\n timeout client 60s\n timeout server 60s\n"
            " unique-id-format request-%%rt\n bind fd@%d\n server back %s %s\n",
            inherited, back, options);
    snprintf(path, sizeof path, "/dev/fd/%d", file);
    char *arguments[] = {(char[]){"timeout"},
                         (char[]){"-sKILL"},
                         (char[]){"100"},
                         program,
                         (char[]){"-db"},
                         (char[]){"-f"},
                         path,
                         NULL};
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    EXPECT_INT(posix_spawnp(&pid, arguments[0], NULL, &attributes, arguments, environ), 0);
    posix_spawnattr_destroy(&attributes);
    close(file);
    close(inherited);
    return pid;
}

static void serve_through_haproxy(const char *options)
{
    es_address at;
    EXPECT_INT(es_address_parse("127.0.0.1:0", &at), ES_OK);
    const int front = es_listen(&at, NULL);
    EXPECT_INT(es_local_address(front, &at), ES_OK);
    const pid_t pid = haproxy_start(front, es_start(&lines, 0), options);
    es_close(front);
    if (pid == 0)
        return;
    for (int i = 0; i < 10; i++)
        EXPECT_SOCKET_ADDRESSES(es_connect(&at, soon()));
    kill(-pid, SIGKILL); /* the group has inherited a mask that blocks SIGTERM */
    waitpid(pid, NULL, 0);
}

REAL_STORY(a_server_sees_the_addresses_of_version_1, 1, "")
{
    serve_through_haproxy("send-proxy");
}

REAL_STORY(a_server_sees_the_addresses_of_version_2_with_and_without_extensions, 1, "")
{
    serve_through_haproxy("send-proxy-v2");
    serve_through_haproxy("send-proxy-v2 proxy-v2-options crc32c,unique-id");
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        puts("skipped: haproxy is not installed");
        return 77;
    }
    program = argv[1];
    return run_all_tests(NULL, NULL);
}
