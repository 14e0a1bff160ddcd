/* client.c - registers this node at a port mapper, and queries the ports of other nodes. */
#include "cluster/epmd/client.h"

#include <errno.h>
#include <stdlib.h>
#include "cluster/epmd/codec.h"
#include "cluster/node/address.h"
#include "platform/environment.h"
#include "platform/platform.h"

enum { PORT_MAPPER = 4369 };

static const char no_mapper[] = "the program at the port of the port mapper is not a port mapper";

uint16_t esi_epmd_port(void)
{
    const char *text = esi_machine_getenv("ERL_EPMD_PORT");
    char *end;
    long port = text ? strtol(text, &end, 10) : PORT_MAPPER;
    return port > 0 && port < 65536 && (!text || !*end) ? (uint16_t)port : 0;
}

es_address esi_epmd_local(void)
{
    es_address address;
    (void)esi_address_from_digits("127.0.0.1", &address);
    const int code = esi_platform_is_sim() ? 0 : esi_address_probe(&address);
    if (code == EADDRNOTAVAIL || code == EAFNOSUPPORT)
        (void)esi_address_from_digits("::1", &address);
    esi_address_set_port(&address, esi_epmd_port());
    return address;
}

/* Returns `error`. The detail of a timeout would name only the system call. */
static int64_t mapper_fail(const es_address *mapper, int64_t error)
{
    char text[128];
    if (error != ES_ETIMEOUT)
        return error;
    (void)es_address_print(mapper, text, sizeof text);
    return es_fail(ES_ETIMEOUT,
                   "the port mapper at %s does not answer: is epmd, or the node that acts as it, stopped?",
                   text);
}

/* Sends a request, and reads the first `size` bytes of the answer. */
static int64_t ask(int fd, const uint8_t *request, size_t length, uint8_t *answer, size_t size,
                   int64_t deadline_ns)
{
    int64_t error = es_write(fd, request, length, deadline_ns);
    return error < 0 ? error : es_read_exactly(fd, answer, size, deadline_ns);
}

int64_t esi_epmd_register(const char *name, uint16_t port, bool is_hidden, uint32_t *creation,
                          int64_t deadline_ns)
{
    uint8_t request[ESI_EPMD_ASKED_MAX], answer[6] = {0};
    const es_address mapper = esi_epmd_local();
    int64_t fd = es_connect(&mapper, deadline_ns);
    if (fd < 0)
        return mapper_fail(&mapper, fd);
    size_t length = esi_epmd_put_register(name, port, is_hidden, request);
    int64_t got = ask((int)fd, request, length, answer, sizeof answer, deadline_ns);
    es_err error = got == sizeof answer ? esi_epmd_take_registered(answer, creation) : ES_EPROTO;
    if (error == ES_OK)
        return fd;
    es_close((int)fd);
    if (error == ES_ETAKEN)
        return es_fail(ES_ETAKEN, "another node of this host has the name %s", name);
    if (got == 0)
        return es_fail(ES_ECLOSED, "the port mapper has closed the connection without a reply");
    return got < 0 ? mapper_fail(&mapper, got) : es_fail(ES_EPROTO, "%s", no_mapper);
}

int64_t esi_epmd_find(es_address address, const char *name, int64_t deadline_ns)
{
    uint8_t request[ESI_EPMD_ASKED_MAX], answer[4] = {0};
    esi_address_set_port(&address, esi_epmd_port());
    int64_t fd = es_connect(&address, deadline_ns);
    if (fd < 0)
        return fd;
    size_t length = esi_epmd_put_find(name, request);
    int64_t got = ask((int)fd, request, length, answer, 2, deadline_ns);
    int64_t port = got == 2 ? esi_epmd_take_found(answer, 2) : ES_EPROTO;
    if (port == 0) { /* the port follows */
        got = es_read_exactly((int)fd, answer + 2, 2, deadline_ns);
        port = got == 2 ? esi_epmd_take_found(answer, 4) : ES_EPROTO;
    } else if (got == 2) {
        port = port == ES_ENOTFOUND ? es_fail(ES_ENOTFOUND, "its host has no node with that name")
                                    : es_fail(ES_EPROTO, "%s", no_mapper);
    }
    es_close((int)fd);
    return got < 0 ? mapper_fail(&address, got) : port;
}
