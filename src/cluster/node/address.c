/* address.c - compares, resolves and probes Internet addresses, and accepts connections. */
#include "cluster/node/address.h"

#include <engset/libc.h>
#include <engset/process.h>
#include <engset/resolve.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "platform/os.h"
#include "proc/schedule/schedule.h"
#include "port/stream.h"

enum { PAUSE_MS = 100 };

static const struct sockaddr_in *v4(const es_address *address)
{
    return (const struct sockaddr_in *)&address->storage;
}

static const struct sockaddr_in6 *v6(const es_address *address)
{
    return (const struct sockaddr_in6 *)&address->storage;
}

uint16_t esi_address_port(const es_address *address)
{
    return ntohs(address->storage.ss_family == AF_INET6 ? v6(address)->sin6_port : v4(address)->sin_port);
}

void esi_address_set_port(es_address *address, uint16_t port)
{
    if (address->storage.ss_family == AF_INET6)
        ((struct sockaddr_in6 *)&address->storage)->sin6_port = htons(port);
    else
        ((struct sockaddr_in *)&address->storage)->sin_port = htons(port);
}

bool esi_addresses_have(const struct esi_addresses *list, const es_address *address)
{
    for (int i = 0; i < list->count; i++)
        if (esi_address_is_same_host(&list->all[i], address))
            return true;
    return false;
}

void esi_addresses_add(struct esi_addresses *list, const es_address *address)
{
    esi_assert(list->count <= ESI_ADDRESSES_MAX);
    if (list->count < ESI_ADDRESSES_MAX && !esi_addresses_have(list, address))
        list->all[list->count++] = *address;
}

bool esi_address_from_digits(const char *host, es_address *out)
{
    char text[300];
    (void)snprintf(text, sizeof text, strchr(host, ':') && *host != '[' ? "[%s]:0" : "%s:0", host);
    return es_address_parse(text, out) == ES_OK && out->storage.ss_family != AF_UNIX;
}

/* Parses the first label of `host`, whose dashes stand for `separator`. */
static bool address_from_label(const char *host, char separator, es_address *out)
{
    char digits[INET6_ADDRSTRLEN] = "";
    const size_t length = strcspn(host, ".");
    if (length >= sizeof digits || strspn(host, "0123456789abcdefABCDEF-") != length)
        return false;
    memcpy(digits, host, length);
    for (char *dash = strchr(digits, '-'); dash; dash = strchr(dash, '-'))
        *dash = separator;
    return esi_address_from_digits(digits, out);
}

/* Reads 10-1-2-3.NAMESPACE.pod.DOMAIN, or fd00--1.NAMESPACE.pod.DOMAIN. */
static bool address_from_pod_name(const char *host, es_address *out)
{
    int domain_at = 0;
    (void)sscanf(host, "%*[^.].%*[^.].pod.%n", &domain_at); /* sets it only if all has matched */
    if (domain_at == 0 || !host[domain_at])
        return false;
    return address_from_label(host, '.', out) || address_from_label(host, ':', out);
}

/* Returns the number of addresses, or an error of es_resolve(). The name of a pod stands for its address if
 * the lookup fails. That gets only half of the time, so that a silent name server leaves the caller some. */
static int64_t addresses_look_up(const char *host, es_address out[ESI_ADDRESSES_MAX], int64_t deadline_ns)
{
    if (esi_address_from_digits(host, out))
        return 1;
    es_address of_pod;
    if (!address_from_pod_name(host, &of_pod))
        return es_resolve(host, NULL, out, ESI_ADDRESSES_MAX, deadline_ns);
    const int64_t now_ns = es_now_ns();
    const int64_t half_ns = deadline_ns > now_ns ? now_ns + (deadline_ns - now_ns) / 2 : deadline_ns;
    const int64_t count = es_resolve(host, NULL, out, ESI_ADDRESSES_MAX, half_ns);
    if (count > 0)
        return count;
    out[0] = of_pod;
    return 1;
}

es_err esi_addresses_of_host(const char *host, struct esi_addresses *out, int64_t deadline_ns)
{
    es_address found[ESI_ADDRESSES_MAX];
    const int64_t count = addresses_look_up(host, found, deadline_ns);
    out->count = 0;
    if (count <= 0)
        return count < 0 ? (es_err)count : es_fail(ES_ENOTFOUND, "%s has no address", host);
    for (int i = 0; i < count && i < ESI_ADDRESSES_MAX; i++)
        if (found[i].storage.ss_family == AF_INET)
            esi_addresses_add(out, &found[i]);
    for (int i = 0; i < count && i < ESI_ADDRESSES_MAX; i++)
        esi_addresses_add(out, &found[i]);
    return ES_OK;
}

int64_t esi_accept(int listener, es_address *peer)
{
    int64_t fd;
    while ((fd = esi_stream_accept_with_reserve(listener, peer)) < 0 && fd != ES_ECLOSED)
        es_sleep(PAUSE_MS);
    return fd;
}

/* Returns the IPv4 address, also that of an IPv4-mapped IPv6 address; 0 if there is none. */
static uint32_t v4_of(const es_address *address)
{
    uint32_t in_network_order = 0;
    if (address->storage.ss_family == AF_INET)
        in_network_order = v4(address)->sin_addr.s_addr;
    else if (IN6_IS_ADDR_V4MAPPED(&v6(address)->sin6_addr))
        memcpy(&in_network_order, v6(address)->sin6_addr.s6_addr + 12, 4);
    return ntohl(in_network_order);
}

bool esi_address_is_loopback(const es_address *address)
{
    return v4_of(address) >> 24 == IN_LOOPBACKNET ||
           (address->storage.ss_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&v6(address)->sin6_addr));
}

bool esi_address_is_any(const es_address *address)
{
    return address->storage.ss_family == AF_INET6 ? IN6_IS_ADDR_UNSPECIFIED(&v6(address)->sin6_addr)
                                                  : v4_of(address) == INADDR_ANY;
}

int esi_address_probe(const es_address *address)
{
    const struct esi_process *self = esi_enter();
    const int fd = esi_os_socket(address->storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const bool is_bound = fd >= 0 &&
                          esi_os_setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
                          esi_os_bind(fd, (const struct sockaddr *)&address->storage, address->length) == 0;
    const int code = is_bound ? 0 : *es_errno();
    if (fd >= 0)
        esi_os_close(fd);
    if (self)
        esi_leave();
    return code;
}

bool esi_address_is_same_host(const es_address *a, const es_address *b)
{
    if (v4_of(a) || v4_of(b))
        return v4_of(a) == v4_of(b);
    if (a->storage.ss_family != AF_INET6 || b->storage.ss_family != AF_INET6)
        return a->storage.ss_family == b->storage.ss_family;
    return memcmp(&v6(a)->sin6_addr, &v6(b)->sin6_addr, sizeof v6(a)->sin6_addr) == 0;
}
