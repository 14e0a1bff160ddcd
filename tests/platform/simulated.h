/* simulated.h - a simulated machine whose time the test advances. */
#ifndef TESTS_PLATFORM_SIMULATED_H
#define TESTS_PLATFORM_SIMULATED_H

#include <arpa/inet.h>
#include <errno.h>
#include "case.h"
#include "platform/clock.h"
#include "platform/injection.h"
#include "platform/os.h"
#include "platform/sim.h"

#define assert_fails(call, code)         \
    do {                                 \
        assert_int_equal((call), -1);    \
        assert_int_equal(errno, (code)); \
    } while (0)
#define assert_works(call) assert_int_equal((call), 0)

static inline int machine_start(void **state)
{
    (void)state;
    esi_platform_sim_start(1);
    return 0;
}

static inline int machine_stop(void **state)
{
    (void)state;
    esi_injection_plan = NULL;
    esi_platform_sim_stop();
    return 0;
}

static inline void all_happens(void)
{
    for (uint64_t next_ns; (next_ns = esi_sim_next_ns()) != ESI_NO_DEADLINE; esi_sim_happen())
        if (next_ns > esi_clock_now_ns())
            esi_sim_clock_advance_to(next_ns);
}

static struct {
    enum esi_injection kind;
    int left;
} fault __attribute__((unused));

static inline bool fault_is_due(enum esi_injection kind)
{
    return kind == fault.kind && --fault.left == 0;
}

/* Injects one fault, at the opportunity `number` from now. */
static inline void inject(enum esi_injection kind, int number)
{
    fault.kind = kind;
    fault.left = number;
    esi_injection_plan = fault_is_due;
}

struct address {
    union {
        struct sockaddr any;
        struct sockaddr_in in4;
        struct sockaddr_in6 in6;
    };
    socklen_t length;
};

static inline struct address address_of(const char *ip, uint16_t port)
{
    struct address a = {.in6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}, .length = sizeof a.in6};
    if (inet_pton(AF_INET6, ip, &a.in6.sin6_addr) == 1)
        return a;
    a = (struct address){.in4 = {.sin_family = AF_INET, .sin_port = htons(port)}, .length = sizeof a.in4};
    assert_int_equal(inet_pton(AF_INET, ip, &a.in4.sin_addr), 1);
    return a;
}

static inline void assert_address(const struct address *a, const char *ip, uint16_t port)
{
    struct address expected = address_of(ip, port);
    assert_int_equal(a->length, expected.length);
    assert_memory_equal(&a->any, &expected.any, a->length);
}

static inline int socket_for(const char *ip, int type)
{
    return esi_os_socket(address_of(ip, 0).any.sa_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

static inline int bind_at(int fd, const char *ip, uint16_t port)
{
    struct address a = address_of(ip, port);
    return esi_os_bind(fd, &a.any, a.length);
}

static inline int bound(const char *ip, uint16_t port, int type)
{
    int fd = socket_for(ip, type);
    assert_works(bind_at(fd, ip, port));
    return fd;
}

static inline int listening(const char *ip, uint16_t port, int backlog)
{
    int fd = bound(ip, port, SOCK_STREAM);
    assert_works(esi_os_listen(fd, backlog));
    return fd;
}

static inline int option_of(int fd, int name)
{
    int value = -1;
    assert_works(esi_os_getsockopt(fd, SOL_SOCKET, name, &value, &(socklen_t){sizeof value}));
    return value;
}

/* Connects and lets time pass. Returns 0, or the error. */
static inline int connect_at(int fd, const char *ip, uint16_t port)
{
    struct address a = address_of(ip, port);
    if (esi_os_connect(fd, &a.any, a.length) == 0)
        return 0;
    if (errno != EINPROGRESS)
        return errno;
    all_happens();
    return option_of(fd, SO_ERROR);
}

static inline uint16_t port_of(int fd)
{
    struct address a = {.length = sizeof a.in6};
    assert_works(esi_os_getsockname(fd, &a.any, &a.length));
    return ntohs(a.in4.sin_port);
}

#endif
