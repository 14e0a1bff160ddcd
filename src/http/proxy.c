/* proxy.c - reads X-Forwarded-For, X-Forwarded-Proto, and the scheme in Forwarded.
 *
 * Each proxy appends its own peer to what that has sent. So the client is the last address that is not trusted, and all
 * before it may be forged. Addresses of IPv4 are compared in their mapped form. */
#include "http/proxy.h"

#include <arpa/inet.h>
#include <limits.h>
#include "http/text.h"

enum { IP_BITS = 128, MAPPED_BYTES = 12 };

struct network {
    struct in6_addr ip;
    int64_t bits;
};

static struct in6_addr ip_mapped(struct in_addr ip)
{
    struct in6_addr mapped = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    memcpy(mapped.s6_addr + MAPPED_BYTES, &ip, sizeof ip);
    return mapped;
}

static bool ip_parse(es_bin text, struct in6_addr *out)
{
    char string[INET6_ADDRSTRLEN] = "";
    struct in_addr ip;
    if (text.size >= sizeof string)
        return false;
    memcpy(string, text.data, text.size);
    if (inet_pton(AF_INET, string, &ip) != 1)
        return inet_pton(AF_INET6, string, out) == 1;
    *out = ip_mapped(ip);
    return true;
}

static bool network_parse(es_bin text, struct network *out)
{
    const bool has_prefix = memchr(text.data, '/', text.size);
    const int64_t mapped_bits = memchr(text.data, ':', text.size) ? 0 : MAPPED_BYTES * CHAR_BIT;
    if (!ip_parse(esi_http_split(&text, '/'), &out->ip))
        return false;
    const int64_t bits = has_prefix ? esi_http_take_number(&text) : IP_BITS - mapped_bits;
    if (bits < 0 || bits > IP_BITS - mapped_bits || text.size > 0)
        return false;
    out->bits = mapped_bits + bits;
    return true;
}

static bool network_has(const struct network *network, const struct in6_addr *ip)
{
    const size_t bytes = (size_t)network->bits / CHAR_BIT, bits = (size_t)network->bits % CHAR_BIT;
    if (memcmp(&network->ip, ip, bytes) != 0)
        return false;
    return bits == 0 || (network->ip.s6_addr[bytes] ^ ip->s6_addr[bytes]) >> (CHAR_BIT - bits) == 0;
}

bool esi_http_proxies_are_valid(const char *proxies)
{
    struct network network;
    for (es_bin rest = esi_http_text(proxies); rest.size > 0;) {
        const es_bin word = esi_http_split(&rest, ' ');
        if (word.size > 0 && !esi_http_is(word, "unix") && !network_parse(word, &network))
            return false;
    }
    return true;
}

/* `ip` is NULL for a Unix socket. */
static bool proxies_have(const char *proxies, const struct in6_addr *ip)
{
    struct network network;
    for (es_bin rest = esi_http_text(proxies); rest.size > 0;) {
        const es_bin word = esi_http_split(&rest, ' ');
        if (ip ? network_parse(word, &network) && network_has(&network, ip) : esi_http_is(word, "unix"))
            return true;
    }
    return false;
}

static bool proxies_have_peer(const char *proxies, const es_address *peer)
{
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    memcpy(&v4, &peer->storage, sizeof v4);
    memcpy(&v6, &peer->storage, sizeof v6);
    const struct in6_addr ip = v4.sin_family == AF_INET ? ip_mapped(v4.sin_addr) : v6.sin6_addr;
    return proxies_have(proxies, v4.sin_family == AF_UNIX ? NULL : &ip);
}

static es_address address_of(const struct in6_addr *ip)
{
    const struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_addr = *ip};
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    memcpy(&v4.sin_addr, ip->s6_addr + MAPPED_BYTES, sizeof v4.sin_addr);
    es_address address = {.length = sizeof v6};
    if (IN6_IS_ADDR_V4MAPPED(ip)) {
        address.length = sizeof v4;
        memcpy(&address.storage, &v4, sizeof v4);
    } else {
        memcpy(&address.storage, &v6, sizeof v6);
    }
    return address;
}

/* Some proxies add a port: "192.0.2.1:5", "[2001:db8::1]:5". */
static bool hop_parse(es_bin text, struct in6_addr *out)
{
    if (text.size == 0 || text.data[0] != '[')
        return ip_parse(text, out) || ip_parse(esi_http_split(&text, ':'), out);
    esi_http_split(&text, '[');
    return ip_parse(esi_http_split(&text, ']'), out);
}

/* An invalid element hides all before it. If all after it are trusted, the first of those is the client. */
static void hops_read(const char *proxies, es_bin list, es_address *client)
{
    while (list.size > 0) {
        struct in6_addr ip;
        const es_bin hop = esi_http_trim(esi_http_split(&list, ','));
        if (hop.size == 0) /* RFC 9110, 5.6.1 */
            continue;
        if (!hop_parse(hop, &ip))
            client->length = 0;
        else if (client->length == 0 || !proxies_have(proxies, &ip))
            *client = address_of(&ip);
    }
}

static bool scheme_is_encrypted(es_bin scheme)
{
    return esi_http_is(scheme, "https") || esi_http_is(scheme, "wss");
}

void esi_http_proxy_resolve(const char *proxies, es_bin lines, es_address *peer, bool *is_encrypted)
{
    es_address client = {.length = 0};
    if (!proxies_have_peer(proxies, peer))
        return;
    for (es_bin name, value; esi_http_next_header(&lines, &name, &value);) {
        if (esi_http_is(name, "X-Forwarded-For"))
            hops_read(proxies, value, &client);
        if (!esi_http_is(name, "X-Forwarded-Proto"))
            continue;
        while (value.size > 0) {
            const es_bin scheme = esi_http_trim(esi_http_split(&value, ','));
            if (scheme.size > 0)
                *is_encrypted = scheme_is_encrypted(scheme);
        }
    }
    if (client.length > 0)
        *peer = client;
}

/* Returns the scheme in an element of Forwarded, as in for=192.0.2.1;proto="https" (RFC 7239, 5.4). */
static es_bin element_find_scheme(es_bin element)
{
    while (element.size > 0) {
        es_bin value = esi_http_trim(esi_http_split(&element, ';'));
        const es_bin name = esi_http_split(&value, '=');
        if (!esi_http_is(name, "proto"))
            continue;
        const bool is_quoted = value.size >= 2 && value.data[0] == '"';
        return is_quoted ? es_bytes(value.data + 1, value.size - 2) : value;
    }
    return element;
}

bool esi_http_proxy_claims_tls(es_bin lines)
{
    for (es_bin name, list; esi_http_next_header(&lines, &name, &list);) {
        const bool is_standard = esi_http_is(name, "Forwarded");
        if (!is_standard && !esi_http_is(name, "X-Forwarded-Proto"))
            continue;
        while (list.size > 0) {
            const es_bin element = esi_http_trim(esi_http_split(&list, ','));
            if (scheme_is_encrypted(is_standard ? element_find_scheme(element) : element))
                return true;
        }
    }
    return false;
}
