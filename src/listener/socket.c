/* socket.c - opens a listener's socket and TLS context. */
#include "listener/socket.h"

#include <engset/application.h>
#include <ctype.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include "base/fnv.h"
#include "behaviour/say.h"
#include "behaviour/why.h"
#include "listener/tls_transport.h"
#include "platform/os.h"
#include "platform/platform.h"
#include "port/address.h"
#include "port/adopt.h"
#include "port/inherit.h"
#include "port/keepalive.h"
#include "port/store.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(address, max_connections, certificate_file, key_file, ca_file);

struct esi_listener_restart_hooks esi_listener_restart_hooks;

/* ---- the setting ---- */

enum { TEXT_BYTES = 1024 };

/* The description, with what the setting changes. */
struct settings {
    const char *address;
    int64_t port; /* -1: that of `address` */
    int64_t max_connections;
    es_tls_options tls;
    char texts[4][TEXT_BYTES];
    size_t text_count;
};

/* Takes a binary, or a list of ASCII characters. */
static bool settings_take_text(struct settings *s, es_term value, const char **out)
{
    esi_assert(s->text_count < sizeof s->texts / sizeof *s->texts);
    char *text = s->texts[s->text_count++];
    es_bin bytes;
    es_term head;
    int64_t code;
    *out = text;
    if (es_get_bin(value, &bytes))
        return bytes.size < TEXT_BYTES && strlen(memcpy(text, bytes.data, bytes.size)) == bytes.size;
    for (size_t i = 0; i < TEXT_BYTES - 1 && es_get_cons(value, &head, &value); i++) {
        if (!es_get_int64(head, &code) || code < 1 || code > INT8_MAX)
            return false;
        text[i] = (char)code;
    }
    return es_is_nil(value);
}

static bool settings_take_address(struct settings *s, es_term value)
{
    return es_get_int64(value, &s->port) ? s->port >= 0 && s->port <= UINT16_MAX
                                         : settings_take_text(s, value, &s->address);
}

static bool settings_take_map(struct settings *s, es_term map, bool is_encrypted)
{
    es_term value;
    size_t taken = es_match(map, ES_MAP(address, &value)) && settings_take_address(s, value);
    taken += es_match(map, ES_MAP(max_connections, &s->max_connections)) && s->max_connections > 0;
    if (is_encrypted) {
        taken += es_match(map, ES_MAP(certificate_file, &value)) &&
                 settings_take_text(s, value, &s->tls.certificate_file);
        taken += es_match(map, ES_MAP(key_file, &value)) && settings_take_text(s, value, &s->tls.key_file);
        taken += es_match(map, ES_MAP(ca_file, &value)) && settings_take_text(s, value, &s->tls.ca_file);
    }
    return taken == (size_t)es_map_size(map);
}

static es_err settings_read(struct settings *s, const es_listener_spec *spec, const char *reader)
{
    const es_atom application = es_application_of(es_self());
    es_term value;
    if (!application.w)
        return es_last_error() == ES_ENOMEM ? ES_ENOMEM : ES_OK;
    es_err error = esi_setting_find(reader, es_atom_text(application), spec->setting, &value);
    if (error != ES_OK)
        return error == ES_ENOTFOUND ? ES_OK : error;
    if (es_is_map(value) ? !settings_take_map(s, value, spec->tls) : !settings_take_address(s, value))
        error = esi_fail_why(
            ES_EINVAL, value,
            "the setting %s.%s must be a port, an address string, or a map with address, max_connections%s",
            es_atom_text(application), spec->setting,
            spec->tls ? ", certificate_file, key_file, ca_file" : "");
    es_drop(value);
    return error;
}

/* `reader` is as for esi_setting_find(). */
static es_err settings_init_for(struct settings *s, const es_listener_spec *spec, const char *reader)
{
    *s = (struct settings){.address = spec->address, .port = -1};
    if (spec->tls)
        s->tls = spec->tls->options;
    return spec->setting ? settings_read(s, spec, reader) : ES_OK;
}

static es_err settings_init(struct settings *s, const es_listener_spec *spec)
{
    return settings_init_for(s, spec, "this listener does");
}

static uint64_t settings_hash_tls(const es_tls_options *tls)
{
    const char *const strings[] = {tls->ca_file,  tls->ca_directory, tls->certificate_file,
                                   tls->key_file, tls->key_password, tls->alpn};
    const int numbers[] = {(int)tls->verify, (int)tls->min_version};
    uint64_t hash = esi_fnv(numbers, sizeof numbers);
    for (size_t i = 0; i < sizeof strings / sizeof *strings; i++) {
        const char *string = strings[i] ? strings[i] : "";
        hash = esi_fnv_add(hash, string, strlen(string) + 1);
    }
    return hash;
}

/* A pipe cannot be read again, so it never counts as replaced. */
static uint64_t settings_hash_files(const es_tls_options *tls)
{
    const char *const paths[] = {tls->ca_file, tls->certificate_file, tls->key_file};
    uint64_t hash = 1; /* 0 stands for no hash */
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct stat about;
        if (!paths[i] || stat(paths[i], &about) != 0 || !S_ISREG(about.st_mode))
            continue;
        const int64_t facts[] = {(int64_t)about.st_ino, about.st_size, about.st_ctim.tv_sec,
                                 about.st_ctim.tv_nsec};
        hash = esi_fnv_add(hash, facts, sizeof facts);
    }
    return hash;
}

/* To open a named pipe again, the listener would wait for a writer. */
static bool settings_have_pipe(const es_tls_options *tls)
{
    const char *const paths[] = {tls->ca_file, tls->certificate_file, tls->key_file};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct stat about;
        if (paths[i] && stat(paths[i], &about) == 0 && S_ISFIFO(about.st_mode))
            return true;
    }
    return false;
}

/* NULL: the address has no port. */
static in_port_t *address_port(es_address *at)
{
    void *storage = &at->storage;
    return at->storage.ss_family == AF_INET    ? &((struct sockaddr_in *)storage)->sin_port
           : at->storage.ss_family == AF_INET6 ? &((struct sockaddr_in6 *)storage)->sin6_port
                                               : NULL;
}

static bool settings_have_address(const struct settings *s)
{
    return s->address || s->port >= 0;
}

/* If `text` is invalid, might its author have meant a host name? */
static bool address_may_have_name(const char *text)
{
    char with_digits[TEXT_BYTES];
    es_address unused;
    if (isalpha((unsigned char)*text))
        return strncmp(text, "unix:", strlen("unix:")) != 0;
    if (*text == ':' || strncmp(text, "*:", strlen("*:")) == 0)
        return false;
    const bool has_brackets = *text == '[';
    const char *end = strchr(text, has_brackets ? ']' : ':');
    if (!end)
        return false;
    snprintf(with_digits, sizeof with_digits, "[::]%s", has_brackets ? end + 1 : end);
    return es_address_parse(with_digits, &unused) == ES_OK;
}

/* An operator cannot follow the advice of es_address_parse() on names. */
static es_err address_read(const char *text, es_address *out)
{
    static const char local[] = "localhost:";
    char digits[TEXT_BYTES];
    if (strncasecmp(text, local, strlen(local)) == 0) {
        snprintf(digits, sizeof digits, "127.0.0.1:%s", text + strlen(local));
        return es_address_parse(digits, out);
    }
    const bool may_have_name = address_may_have_name(text);
    const es_err error = es_address_parse(text, out);
    if (error == ES_OK || !may_have_name)
        return error;
    return es_fail(error,
                   "'%.60s' is not an address: write a port, or digits as in 127.0.0.1:8080. 0.0.0.0:8080 "
                   "accepts other hosts",
                   text);
}

static es_err settings_address(const struct settings *s, const char *key, es_address *out)
{
    if (!settings_have_address(s))
        return es_fail(ES_EINVAL, "it needs .address, or the setting %s of its application",
                       key ? key : "(.setting)");
    const es_err error = address_read(s->address ? s->address : "127.0.0.1:0", out);
    if (error != ES_OK || s->port < 0)
        return error;
    in_port_t *port = address_port(out);
    if (!port)
        return es_fail(ES_EINVAL, "%s has no port: the setting %s must be a complete address", s->address,
                       key);
    *port = htons((uint16_t)s->port);
    return ES_OK;
}

/* ---- the socket ---- */

/* A hash (FNV-1a) of the address, so a successor with another address opens its own socket. Port 0 says
 * nothing, so the listener's name counts then. A successor may be another version of this library. */
static void socket_make_name(struct esi_listener_socket *socket, const char *listener)
{
    char where[ESI_ADDRESS_TEXT], text[TEXT_BYTES];
    const in_port_t *port = address_port(&socket->address);
    esi_address_text(&socket->address, where);
    snprintf(text, sizeof text, "%s%s", where, port && !*port ? listener : "");
    const uint64_t hash = esi_fnv(text, strlen(text));
    snprintf(socket->name, sizeof socket->name, ESI_LISTENER_FD_PREFIX "%016llx", (unsigned long long)hash);
}

static bool socket_pass(const struct esi_listener_socket *socket, int fd)
{
    if (!socket->name[0] || !esi_listener_restart_hooks.pass)
        return true;
    return esi_listener_restart_hooks.pass(socket->name, fd);
}

/* Also a destructor. */
static void socket_withdraw(void *resource)
{
    struct esi_listener_socket *socket = resource;
    socket_pass(socket, -1);
    socket->name[0] = '\0';
}

/* The name of the listener's socket in the store. */
static const char *socket_key(const es_behaviour *listener)
{
    const es_listener_spec *spec = listener->calls;
    return spec->socket_name ?: listener->name;
}

static es_err socket_retrieve(struct esi_listener_socket *socket, const char *key)
{
    const int on = 1;
    struct esi_descriptor *descriptor;
    socket->fd = (int)es_socket_retrieve(key);
    if (socket->fd < 0)
        return (es_err)socket->fd;
    if (!esi_is_listening(socket->fd))
        return es_fail(
            ES_EINVAL,
            "the socket \"%s\" accepts no connections: it needs listen(2), or ListenStream= without "
            "Accept=yes",
            key);
    if (fcntl(socket->fd, F_SETFL, fcntl(socket->fd, F_GETFL) | O_NONBLOCK) != 0)
        return es_fail(ES_EOS, "the socket \"%s\" cannot get O_NONBLOCK", key);
    (void)setsockopt(socket->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* a Unix socket refuses it */
    const es_err error = esi_adopt_listener(esi_enter(), socket->fd, &descriptor);
    esi_leave();
    return error;
}

/* Takes the socket that an earlier start has kept for this address. ES_ENOTFOUND: there is none. */
static es_err socket_take_kept(struct esi_listener_socket *socket, const es_behaviour *listener)
{
    const es_listener_spec *spec = listener->calls;
    const char *key = socket_key(listener);
    char tag[ESI_STORE_TAG_BYTES];
    if (!esi_store_find(key, tag) || !tag[0])
        return ES_ENOTFOUND;
    const bool has_address = strcmp(tag, socket->name) == 0;
    const es_err error = has_address ? socket_retrieve(socket, key) : ES_ENOTFOUND;
    if (!has_address || !spec->keep_socket)
        es_socket_remove(key);
    return error;
}

static es_err socket_bind(struct esi_listener_socket *socket, const es_behaviour *listener)
{
    const es_listener_spec *spec = listener->calls;
    socket->fd =
        esi_listener_restart_hooks.take ? (int)esi_listener_restart_hooks.take(socket->name) : ES_ENOTFOUND;
    if (socket->fd == ES_ENOTFOUND)
        socket->fd = (int)es_listen(&socket->address, &spec->socket);
    if (socket->fd < 0)
        return (es_err)socket->fd;
    if (!spec->keep_socket || esi_platform_is_sim())
        return ES_OK;
    esi_enter();
    esi_inherit_keep_path(socket->fd);
    esi_leave();
    char tag[ESI_STORE_TAG_BYTES];
    if (esi_store_find(socket_key(listener), tag)) /* the listener moves to another address */
        es_socket_remove(socket_key(listener));
    return esi_store_put(socket_key(listener), socket->name, socket->fd);
}

static void socket_offer(const struct esi_listener_socket *socket, const es_behaviour *listener)
{
    if (!socket_pass(socket, socket->fd))
        ESI_SAY(
            ESI_LOG_WARNING,
            "listener %s: its socket will not survive a restart, because too many descriptors are passed on",
            listener->name);
}

static es_err socket_listen(struct esi_listener_socket *socket, const es_behaviour *listener)
{
    if (!esi_platform_is_sim())
        socket_make_name(socket, listener->name);
    es_err error = socket_take_kept(socket, listener);
    if (error == ES_ENOTFOUND)
        error = socket_bind(socket, listener);
    if (error != ES_OK)
        return error;
    if (esi_own_private(socket, socket_withdraw) != ES_OK)
        return ES_ENOMEM;
    socket_offer(socket, listener);
    return ES_OK;
}

/* Is the listener to serve a socket that another has bound? */
static bool socket_is_brought(const es_behaviour *listener, const struct settings *s)
{
    const es_listener_spec *spec = listener->calls;
    char tag[ESI_STORE_TAG_BYTES];
    if (spec->socket_name && !settings_have_address(s))
        return true;
    return (spec->socket_name || spec->keep_socket) && esi_store_find(socket_key(listener), tag) && !tag[0];
}

/* The store numbers the sockets that have one name. Their clients would wait without a sign of the cause. */
static void socket_warn_of_numbered(const es_behaviour *listener)
{
    const char *name = ((const es_listener_spec *)listener->calls)->socket_name;
    char second[ESI_STORE_NAME_BYTES], tag[ESI_STORE_TAG_BYTES];
    if (!name)
        return;
    (void)snprintf(second, sizeof second, "%.240s:2", name);
    if (esi_store_find(second, tag))
        ESI_SAY(ESI_LOG_WARNING,
                "listener %s: systemd has passed several sockets named \"%s\", so it serves none of them and "
                "binds its own address: start a listener for each, with .socket_name = \"%s:1\", \"%s\" and "
                "so on",
                listener->name, name, name, second);
}

/* For a socket from systemd, or from an earlier version. The default replaces no keepalive that it already has. */
static void socket_ensure_keepalive(int fd, const es_listener_spec *spec)
{
    const int64_t keepalive_ms = spec->socket.keepalive_ms;
    int is_on = 0;
    if (esi_os_getsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &is_on, &(socklen_t){sizeof is_on}) != 0)
        return;
    if (keepalive_ms == ES_INFINITY) /* clearing it cannot fail where reading it has worked */
        (void)esi_os_setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){0}, sizeof(int));
    else if (keepalive_ms > 0 || !is_on)
        (void)esi_keepalive_set(fd, keepalive_ms); /* a Unix socket rejects it */
}

es_err esi_listener_socket_open(const es_behaviour *listener, struct esi_listener_socket *out)
{
    const es_listener_spec *spec = listener->calls;
    struct settings s;
    if (spec->tls && esi_platform_is_sim())
        return es_fail(ES_EINVAL, "a simulated world has no TLS: test the server with a listener without it");
    es_err error = settings_init(&s, spec);
    const bool is_brought = socket_is_brought(listener, &s);
    if (error == ES_OK && !is_brought)
        error = settings_address(&s, spec->setting, &out->address);
    if (error != ES_OK)
        return error;
    if (!is_brought)
        socket_warn_of_numbered(listener);
    out->requested = out->address;
    out->max_connections = s.max_connections;
    out->tls_hash = settings_hash_tls(&s.tls);
    out->files_hash = settings_hash_files(&s.tls);
    out->tls_context = spec->tls ? spec->tls->transport()->context(&s.tls) : 0;
    if (out->tls_context < 0)
        return (es_err)out->tls_context;
    error = is_brought ? socket_retrieve(out, socket_key(listener)) : socket_listen(out, listener);
    if (error != ES_OK)
        return error;
    socket_ensure_keepalive(out->fd, spec);
    return es_local_address(out->fd, &out->address);
}

/* Refuses a setting that asks for another address. */
static es_err socket_check_address(const struct esi_listener_socket *socket, const es_listener_spec *spec,
                                   const struct settings *s)
{
    char now[ESI_ADDRESS_TEXT], wanted[ESI_ADDRESS_TEXT];
    es_address at = {.length = 0};
    const bool is_set = s->address != spec->address || s->port >= 0;
    if (!is_set || socket->requested.length == 0)
        return ES_OK;
    const es_err error = settings_address(s, spec->setting, &at);
    if (error != ES_OK)
        return error;
    esi_address_text(&socket->requested, now);
    esi_address_text(&at, wanted);
    if (strcmp(now, wanted) != 0)
        return es_fail(ES_EINVAL, "to move from %s to %s, stop the listener and start it again", now, wanted);
    return ES_OK;
}

static es_err socket_renew_tls(struct esi_listener_socket *socket, const es_listener_spec *spec,
                               const es_tls_options *tls)
{
    const uint64_t files_hash = settings_hash_files(tls);
    const es_err error = spec->tls->transport()->renew(socket->tls_context, tls);
    if (error != ES_OK)
        return error;
    socket->tls_hash = settings_hash_tls(tls);
    socket->files_hash = files_hash;
    return ES_OK;
}

es_err esi_listener_socket_reload(const es_behaviour *listener, struct esi_listener_socket *socket)
{
    const es_listener_spec *spec = listener->calls;
    struct settings s;
    esi_assert(!spec->tls == !socket->tls_context);
    es_err error = settings_init(&s, spec);
    if (error == ES_OK)
        error = socket_check_address(socket, spec, &s);
    if (error == ES_OK && spec->tls)
        error = socket_renew_tls(socket, spec, &s.tls);
    if (error != ES_OK)
        return error;
    socket->max_connections = s.max_connections;
    return ES_OK;
}

bool esi_listener_socket_has_new_files(const es_behaviour *listener, const struct esi_listener_socket *socket)
{
    const es_listener_spec *spec = listener->calls;
    struct settings s;
    if (!spec->tls || settings_init(&s, spec) != ES_OK)
        return false;
    return settings_hash_files(&s.tls) != socket->files_hash;
}

es_err esi_listener_socket_renew(const es_behaviour *listener, struct esi_listener_socket *socket)
{
    struct settings s;
    const es_err error = settings_init(&s, listener->calls);
    return error == ES_OK ? socket_renew_tls(socket, listener->calls, &s.tls) : error;
}

/* A file that is being written may be valid, and yet lack the rest of its chain or some authorities. So the files must be
 * the same at two polls. */
bool esi_listener_socket_poll_files(const es_behaviour *listener, struct esi_listener_socket *socket)
{
    const es_listener_spec *spec = listener->calls;
    struct settings s;
    esi_assert(spec->tls);
    if (settings_init_for(&s, spec, NULL) != ES_OK)
        return false;
    const uint64_t hash = settings_hash_files(&s.tls);
    const bool is_settled = hash == socket->polled_hash;
    socket->polled_hash = hash;
    if (hash == socket->files_hash || !is_settled || settings_have_pipe(&s.tls))
        return false;
    if (socket_renew_tls(socket, spec, &s.tls) == ES_OK) {
        ESI_SAY(ESI_LOG_NOTICE, "listener %s has read its changed TLS files", listener->name);
        return true;
    }
    if (hash != socket->rejected_hash)
        ESI_SAY(ESI_LOG_WARNING, "listener %s keeps its old certificate: %s", listener->name,
                es_last_detail());
    socket->rejected_hash = hash;
    return false;
}

/* ---- another version ---- */

/* A socket that another has bound stays, and so does one whose listener has no address any more. */
static es_err socket_read_config(const struct esi_listener_socket *socket, const es_behaviour *listener,
                                 struct settings *s, struct esi_listener_config *out)
{
    const es_listener_spec *spec = listener->calls;
    const es_err error = settings_init(s, spec);
    *out = (struct esi_listener_config){socket->requested, settings_hash_tls(&s->tls), s->max_connections};
    if (error != ES_OK || socket->requested.length == 0 || socket_is_brought(listener, s))
        return error;
    return settings_address(s, spec->setting, &out->address);
}

es_err esi_listener_socket_compare(const struct esi_listener_socket *socket, const es_behaviour *next,
                                   struct esi_listener_config out[2])
{
    struct settings s;
    out[0] = (struct esi_listener_config){socket->requested, socket->tls_hash, socket->max_connections};
    return socket_read_config(socket, next, &s, &out[1]);
}

static es_err socket_move(struct esi_listener_socket *socket, const es_behaviour *listener,
                          const es_address *to)
{
    struct esi_listener_socket next = *socket;
    next.address = *to;
    next.requested = *to;
    if (!esi_platform_is_sim())
        socket_make_name(&next, listener->name);
    es_err error = socket_bind(&next, listener);
    if (error == ES_OK)
        error = es_local_address(next.fd, &next.address);
    if (error != ES_OK) {
        if (next.fd >= 0)
            es_close(next.fd);
        return error;
    }
    socket_withdraw(socket);
    *socket = next;
    socket_offer(socket, listener);
    return ES_OK;
}

es_err esi_listener_socket_update(const es_behaviour *listener, struct esi_listener_socket *socket,
                                  bool may_move)
{
    const es_listener_spec *spec = listener->calls;
    struct settings s;
    struct esi_listener_config config;
    es_err error = socket_read_config(socket, listener, &s, &config);
    if (error == ES_OK && spec->tls && config.tls_hash != socket->tls_hash)
        error = socket_renew_tls(socket, spec, &s.tls);
    if (error != ES_OK)
        return error;
    socket->max_connections = config.max_connections;
    const bool is_same =
        config.address.length == socket->requested.length &&
        memcmp(&config.address.storage, &socket->requested.storage, config.address.length) == 0;
    return may_move && !is_same ? socket_move(socket, listener, &config.address) : ES_OK;
}

void esi_listener_socket_close(struct esi_listener_socket *socket)
{
    esi_assert(socket->fd >= 0);
    socket_withdraw(socket);
    es_close(socket->fd);
    socket->fd = -1;
}
