/* numbered_name.c - chooses and reserves the number in the name of a command.
 *
 * A node takes a second connection with the same name for a restart of its peer, and closes the first one. So
 * commands that run concurrently need different numbers.
 *
 * In one network namespace, a bound abstract address reserves a number. That needs no port mapper, and ends when the
 * command is killed. Commands on other hosts or in other containers do not see the address, and their names have the
 * same host part. So each namespace begins its search at a hash of its own identity. Commands from two namespaces
 * get the same name only if those hashes meet, which happens for one pair in NUMBERS. A namespace uses as many names
 * as it has ever run commands concurrently, and all together use at most NUMBERS. */
#include "cli/node/numbered_name.h"

#include <engset.h>
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "base/fnv.h"
#include "cli/node/join.h"

enum { NUMBERS = 65536, NAME_BYTES = 256, IDENTITY_BYTES = 128, BOOT_ID_BYTES = 36 };

static int number_socket = -1;

/* Hashes the kernel's boot ID and the name of the network namespace. False: /proc does not have them. */
static bool namespace_hash(uint64_t *out)
{
    char identity[IDENTITY_BYTES] = "";
    const int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const ssize_t id_bytes = read(fd, identity, BOOT_ID_BYTES);
    close(fd);
    const ssize_t name_bytes =
        readlink("/proc/self/ns/net", identity + BOOT_ID_BYTES, sizeof identity - BOOT_ID_BYTES);
    *out = esi_fnv(identity, sizeof identity);
    return id_bytes > 0 && name_bytes > 0;
}

void esi_numbered_name_release(void)
{
    if (number_socket >= 0)
        close(number_socket);
    number_socket = -1;
}

/* ES_ETAKEN: another command has the number. ES_EOS: a sandbox allows no such socket. */
static es_err number_reserve(int number)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const int length = snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "engset-name-%d", number);
    const socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
    esi_numbered_name_release();
    number_socket = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (number_socket < 0)
        return ES_EOS;
    if (bind(number_socket, (struct sockaddr *)&address, size) == 0)
        return ES_OK;
    return *es_errno() == EADDRINUSE ? ES_ETAKEN : ES_EOS;
}

/* Where numbers cannot be reserved, or namespaces cannot be told apart, the pid separates the commands. */
static int number_find_first(void)
{
    uint64_t hash;
    if (namespace_hash(&hash) && number_reserve((int)(hash % NUMBERS)) != ES_EOS)
        return (int)(hash % NUMBERS);
    return getpid() % NUMBERS;
}

es_err esi_numbered_name_join(const char *prefix, const char *target, const es_join_options *options,
                              const char *certs)
{
    const int first = number_find_first();
    for (int i = 0; i < NUMBERS; i++) {
        char name[NAME_BYTES];
        const int number = (first + i) % NUMBERS;
        if (number_reserve(number) == ES_ETAKEN)
            continue;
        (void)snprintf(name, sizeof name, "%s%d%.200s", prefix, number, strchr(target, '@'));
        const es_err error = esi_command_join(name, options, certs, target);
        if (error != ES_ETAKEN) /* by the port mapper */
            return error;
    }
    return es_fail(ES_ETAKEN, "all names for a command are taken: give --name");
}
