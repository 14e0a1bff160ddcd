/* proxy_header.c - parses the header of the PROXY protocol, versions 1 and 2. */
#include "listener/proxy_header.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

enum { INVALID = -1, SHORTEST_BYTES = sizeof "PROXY UNKNOWN\r\n" - 1 };

/* Do the bytes agree with `prefix`, as far as both go? */
static bool proxy_may_begin(const uint8_t *bytes, size_t size, const char *prefix, size_t prefix_size)
{
    return memcmp(bytes, prefix, size < prefix_size ? size : prefix_size) == 0;
}

/* `host` and `port` are in network byte order. */
static void proxy_set_address(int family, const void *host, const void *port, es_address *out)
{
    void *storage = &out->storage;
    out->storage.ss_family = (sa_family_t)family;
    if (family == AF_INET) {
        struct sockaddr_in *in = storage;
        memcpy(&in->sin_addr, host, sizeof in->sin_addr);
        memcpy(&in->sin_port, port, sizeof in->sin_port);
        out->length = sizeof *in;
    } else {
        struct sockaddr_in6 *in = storage;
        memcpy(&in->sin6_addr, host, sizeof in->sin6_addr);
        memcpy(&in->sin6_port, port, sizeof in->sin6_port);
        out->length = sizeof *in;
    }
}

/* ---- version 1: "PROXY TCP4 192.0.2.1 192.0.2.2 50000 443\r\n" ---- */

static const char v1_signature[] = "PROXY ";
enum { V1_LINE_MAX = 107 };

static bool v1_parse_address(int family, const char *host, const char *port, es_address *out)
{
    struct in6_addr host_bytes;
    const size_t digits = strspn(port, "0123456789");
    if (digits == 0 || port[digits] || (digits > 1 && port[0] == '0'))
        return false;
    const unsigned long number = strtoul(port, NULL, 10);
    if (number > UINT16_MAX || inet_pton(family, host, &host_bytes) != 1)
        return false;
    const uint16_t port_bytes = htons((uint16_t)number);
    proxy_set_address(family, &host_bytes, &port_bytes, out);
    return true;
}

static bool v1_parse_fields(char *rest, struct esi_proxy_header *out)
{
    const char *protocol = strsep(&rest, " ");
    if (strcmp(protocol, "UNKNOWN") == 0)
        return true;
    const int family = strcmp(protocol, "TCP4") == 0 ? AF_INET : AF_INET6;
    if (family == AF_INET6 && strcmp(protocol, "TCP6") != 0)
        return false;
    const char *peer_host = strsep(&rest, " ");
    const char *local_host = strsep(&rest, " ");
    const char *peer_port = strsep(&rest, " ");
    return rest && v1_parse_address(family, peer_host, peer_port, &out->peer) &&
           v1_parse_address(family, local_host, rest, &out->local);
}

static int v1_parse(const uint8_t *bytes, size_t size, struct esi_proxy_header *out)
{
    char line[V1_LINE_MAX] = "";
    const uint8_t *end = memchr(bytes, '\n', size < V1_LINE_MAX ? size : V1_LINE_MAX);
    if (!end && size >= V1_LINE_MAX)
        return INVALID;
    if (!end)
        return bytes[size - 1] == '\r' ? 1 : 2;
    const size_t length = (size_t)(end - bytes) - 1;
    if (bytes[length] != '\r' || memchr(bytes, '\0', length))
        return INVALID;
    memcpy(line, bytes, length);
    out->size = length + 2;
    return v1_parse_fields(line + strlen(v1_signature), out) ? 0 : INVALID;
}

/* ---- version 2: signature, command, protocol, length of the rest; two hosts, two ports, extensions ---- */

static const char v2_signature[] = "\r\n\r\n\0\r\nQUIT\n";
enum { V2_COMMAND_AT = 12, V2_PROTOCOL_AT = 13, V2_LENGTH_AT = 14, V2_FIXED_BYTES = 16 };
enum { V2_LOCAL = 0x20, V2_PROXY = 0x21, V2_DATAGRAM = 2, V2_PATH_BYTES = 108 };
_Static_assert(V2_FIXED_BYTES + 2 * V2_PATH_BYTES == ESI_PROXY_PARSED_MAX, "the longest addresses");

/* The index is the high half of the protocol's byte. */
static const struct v2_family {
    int family;
    size_t host_bytes, port_bytes;
} v2_families[] = {{AF_UNSPEC, 0, 0}, {AF_INET, 4, 2}, {AF_INET6, 16, 2}, {AF_UNIX, V2_PATH_BYTES, 0}};

/* `path` is padded with zeros. An abstract name also begins with one. */
static void v2_set_path(const uint8_t *path, es_address *out)
{
    struct sockaddr_un *un = (void *)&out->storage;
    size_t length = V2_PATH_BYTES - 1;
    while (length > 0 && !path[length - 1])
        length--;
    un->sun_family = AF_UNIX;
    memcpy(un->sun_path, path, length);
    out->length = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length + (path[0] != 0));
}

static int v2_parse(const uint8_t *bytes, size_t size, struct esi_proxy_header *out)
{
    if (size < V2_FIXED_BYTES)
        return (int)(V2_FIXED_BYTES - size);
    out->size = V2_FIXED_BYTES + ((size_t)bytes[V2_LENGTH_AT] << 8 | bytes[V2_LENGTH_AT + 1]);
    if (bytes[V2_COMMAND_AT] == V2_LOCAL)
        return 0;
    const size_t index = bytes[V2_PROTOCOL_AT] >> 4, transport = bytes[V2_PROTOCOL_AT] & 0xf;
    if (bytes[V2_COMMAND_AT] != V2_PROXY || index >= sizeof v2_families / sizeof *v2_families ||
        transport > V2_DATAGRAM)
        return INVALID;
    const struct v2_family *f = &v2_families[index];
    if (f->family == AF_UNSPEC || transport == 0)
        return 0;
    const size_t needed = V2_FIXED_BYTES + 2 * (f->host_bytes + f->port_bytes);
    if (out->size < needed)
        return INVALID;
    if (size < needed)
        return (int)(needed - size);
    const uint8_t *hosts = bytes + V2_FIXED_BYTES, *ports = hosts + 2 * f->host_bytes;
    if (f->family == AF_UNIX) {
        v2_set_path(hosts, &out->peer);
        v2_set_path(hosts + f->host_bytes, &out->local);
    } else {
        proxy_set_address(f->family, hosts, ports, &out->peer);
        proxy_set_address(f->family, hosts + f->host_bytes, ports + f->port_bytes, &out->local);
    }
    return 0;
}

int esi_proxy_header_parse(const uint8_t *bytes, size_t size, struct esi_proxy_header *out)
{
    memset(out, 0, sizeof *out);
    if (size == 0)
        return SHORTEST_BYTES;
    if (proxy_may_begin(bytes, size, v1_signature, sizeof v1_signature - 1))
        return v1_parse(bytes, size, out);
    if (proxy_may_begin(bytes, size, v2_signature, sizeof v2_signature - 1))
        return v2_parse(bytes, size, out);
    return INVALID;
}
