/* tests/surroundings/addresses.c - "[::]" means every address of a machine, whatever its network settings
 * are. */
#include <engset/port.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include "apart.h"

static es_address parsed(const char *text)
{
    es_address address = {.length = 0};
    EXPECT(es_address_parse(text, &address) == ES_OK);
    return address;
}

static int64_t soon(void)
{
    return es_now_ns() + STORY_PATIENCE_MS * INT64_C(1000000);
}

/* `host` with the port of `at`. */
static es_address beside(const char *host, const es_address *at)
{
    char text[80], *port;
    es_address_print(at, text, sizeof text);
    port = strrchr(text, ':');
    char whole[80];
    snprintf(whole, sizeof whole, "%s%s", host, port);
    return parsed(whole);
}

static int listens(const char *text, bool only_v6, es_address *at)
{
    es_address wanted = parsed(text);
    int64_t fd = es_listen(&wanted, &(es_listen_options){.only_v6 = only_v6});
    if (EXPECT(fd >= 0))
        EXPECT(es_local_address((int)fd, at) == ES_OK);
    else
        fprintf(stderr, "%s\n", es_last_detail());
    return (int)fd;
}

static bool is_reached(const char *host, const es_address *listener)
{
    es_address to = beside(host, listener);
    int64_t fd = es_connect(&to, soon());
    return fd >= 0 && es_close((int)fd) == ES_OK;
}

static bool gets_datagram(int fd, const char *from, const char *host, const es_address *at)
{
    char byte = 0;
    es_address any = parsed(from), to = beside(host, at);
    int64_t sender = es_udp_open(&any);
    bool is_sent = sender >= 0 && es_sendto((int)sender, "x", 1, &to, soon()) == 1;
    return is_sent && es_recvfrom(fd, &byte, 1, NULL, soon()) == 1 && byte == 'x';
}

/* ---------------------------------------------------------------- net.ipv6.bindv6only */

static ino_t network(void)
{
    struct stat status;
    return stat("/proc/self/ns/net", &status) == 0 ? status.st_ino : 0;
}

/* Gives this OS process a network of its own, with its own value of the setting. The machine's value does
 * not change. */
static bool only_v6_by_default(void)
{
    ino_t before = network();
    if (unshare(CLONE_NEWNET) != 0 && unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0)
        return false;
    if (!before || network() == before)
        return false;
    struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    int any = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    int setting = open("/proc/sys/net/ipv6/bindv6only", O_WRONLY | O_CLOEXEC);
    bool is_set = ioctl(any, SIOCSIFFLAGS, &loopback) == 0 && write(setting, "1", 1) == 1;
    close(any);
    close(setting);
    return is_set;
}

static void listens_everywhere(void *unused)
{
    (void)unused;
    es_address at, there;
    listens("[::]:0", false, &at);
    EXPECT(is_reached("127.0.0.1", &at) && is_reached("[::1]", &at));
    listens("[::]:0", true, &at);
    EXPECT(!is_reached("127.0.0.1", &at) && is_reached("[::1]", &at));

    es_address any = parsed("[::]:0");
    int64_t fd = es_udp_open(&any);
    EXPECT(fd >= 0 && es_local_address((int)fd, &there) == ES_OK);
    EXPECT(gets_datagram((int)fd, "127.0.0.1:0", "127.0.0.1", &there));
    EXPECT(gets_datagram((int)fd, "[::1]:0", "[::1]", &there));

    /* es_accept() gives the address of an IPv4 peer in this form. */
    listens("127.0.0.1:0", false, &at);
    EXPECT(is_reached("[::ffff:127.0.0.1]", &at));
}

TEST(test_every_address_is_that_of_ipv4_too_where_bindv6only_is_set)
{
    play_apart(only_v6_by_default, listens_everywhere);
}

/* ---------------------------------------------------------------- no IPv6 */

static bool has_no_ipv6;

/* Replaces libc's function for the library: a machine that was started with ipv6.disable=1. */
int socket(int family, int type, int protocol)
{
    if (has_no_ipv6 && family == AF_INET6) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    return (int)syscall(SYS_socket, family, type, protocol);
}

static bool forget_ipv6(void)
{
    return has_no_ipv6 = true;
}

static bool is_any_4(const es_address *address)
{
    char text[80];
    es_address_print(address, text, sizeof text);
    return strncmp(text, "0.0.0.0:", 8) == 0;
}

static void listens_without_ipv6(void *unused)
{
    (void)unused;
    es_address at, any = parsed("[::]:0"), one = parsed("[::1]:0");
    listens("[::]:0", false, &at);
    EXPECT(is_any_4(&at) && is_reached("127.0.0.1", &at));
    int64_t fd = es_udp_open(&any);
    EXPECT(fd >= 0 && es_local_address((int)fd, &at) == ES_OK && is_any_4(&at));
    EXPECT(gets_datagram((int)fd, "[::]:0", "127.0.0.1", &at));

    EXPECT(es_listen(&any, &(es_listen_options){.only_v6 = true}) == ES_EOS && *es_errno() == EAFNOSUPPORT);
    EXPECT(strstr(es_last_detail(), "this machine has no IPv6") != NULL);
    EXPECT(es_listen(&one, NULL) == ES_EOS && *es_errno() == EAFNOSUPPORT);
}

TEST(test_every_address_is_that_of_ipv4_where_there_is_no_ipv6)
{
    play_apart(forget_ipv6, listens_without_ipv6);
}
