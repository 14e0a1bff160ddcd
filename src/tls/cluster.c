/* cluster.c - encrypts the connections between nodes: es_tls_node_join().
 *
 * The processes of a connection read and write a socket of this machine. At its other end a process of its
 * own, the tunnel, has the connection to the other node. */
#include <engset.h>
#include <engset/tls.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include "cluster/security/encryption.h"
#include "platform/clock.h"
#include "tls/certificate.h"
#include "tls/connection.h"
#include "tls/expiry.h"

ES_ATOMS(go, made, failed);

enum { BYTES = 65536, WRITE_MS = 60000, PATH = 1024 };

/* What es_tls_node_join() got. Each connection reads the files again, so that new certificates are used. */
struct settings {
    char ca_file[PATH], certificate_file[PATH], key_file[PATH], key_password[PATH];
    bool has_key_file, has_key_password;
    es_tls_version min_version;
};

/* A call of es_tls_node_join() writes `wanted`. A node that has joined already keeps its `settings`. */
static struct settings wanted, settings;
static char own_host[ESI_TLS_HOST];

/* A query may still read `settings` when the node has left and joins again. No other lock is taken under it. */
static pthread_mutex_t settings_lock = PTHREAD_MUTEX_INITIALIZER;

static es_tls_options settings_options(void)
{
    return (es_tls_options){.ca_file = settings.ca_file,
                            .certificate_file = settings.certificate_file,
                            .key_file = settings.has_key_file ? settings.key_file : NULL,
                            .key_password = settings.has_key_password ? settings.key_password : NULL,
                            .verify = ES_TLS_VERIFY_PEER,
                            .min_version = settings.min_version};
}

struct tunnel {
    es_tls *tls;
    int plain, either; /* an epoll descriptor for both sides */
    char *buffer;
};

static int64_t write_deadline(void)
{
    return es_now_ns() + WRITE_MS * ESI_NS_PER_MS;
}

/* Each returns false when the connection has ended. */
static bool pump_in(const struct tunnel *t)
{
    int64_t got = es_tls_read(t->tls, t->buffer, BYTES, 0);
    return got == ES_ETIMEOUT ||
           (got > 0 && es_write(t->plain, t->buffer, (size_t)got, write_deadline()) == got);
}

static bool has_unsent(const struct tunnel *t)
{
    return t->tls->out.start < t->tls->out.end;
}

/* Never waits for the other node: that may be writing, too, and then reads only when this one does. Data of this size is
 * accepted as a whole, and what the socket does not take stays in the connection's buffer. */
static bool pump_out(const struct tunnel *t)
{
    es_err error = esi_tls_flush(t->tls, 0);
    if (error != ES_OK)
        return error == ES_ETIMEOUT;
    int64_t got = es_read(t->plain, t->buffer, BYTES, 0);
    if (got <= 0)
        return got == ES_ETIMEOUT;
    int64_t written = es_tls_write(t->tls, t->buffer, (size_t)got, 0);
    return written == got || (written == ES_ETIMEOUT && has_unsent(t));
}

static bool watch(int either, int operation, int fd, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.fd = fd};
    return epoll_ctl(either, operation, fd, &event) == 0;
}

static bool is_hung_up(int fd)
{
    struct pollfd polled = {.fd = fd};
    return poll(&polled, 1, 0) == 1;
}

/* Waits until there is something to do. While data is unsent, no more is taken from this node. */
static bool wait_for_either(const struct tunnel *t)
{
    const bool is_full = has_unsent(t);
    if (is_full && is_hung_up(t->plain)) /* the connection process has exited, and epoll would not wait */
        return esi_tls_flush(t->tls, write_deadline()) == ES_OK;
    return watch(t->either, EPOLL_CTL_MOD, t->plain, is_full ? 0 : EPOLLIN) &&
           watch(t->either, EPOLL_CTL_MOD, es_tls_fd(t->tls), is_full ? EPOLLIN | EPOLLOUT : EPOLLIN) &&
           es_wait_fd(t->either, POLLIN, ES_INFINITY) >= 0;
}

static void pump(struct tunnel *t)
{
    t->buffer = es_alloc(BYTES);
    /* OpenSSL may have read data with the end of the handshake: no descriptor tells of that. */
    while (pump_in(t) && pump_out(t) && wait_for_either(t)) {
    }
}

/* Makes the TLS connection. `host` is "" for the server. */
static es_err shake_hands(int fd, const char *host, int64_t deadline_ns, es_tls **tls)
{
    const es_tls_options options = settings_options();
    int64_t context = *host ? es_tls_client_context(&options) : es_tls_server_context(&options);
    if (context < 0)
        return (es_err)context;
    return *host ? es_tls_connect(fd, host, context, deadline_ns, tls)
                 : es_tls_accept(fd, context, deadline_ns, tls);
}

/* Makes the socket between the tunnel and the caller. */
static es_err make_pair(struct tunnel *t, int *other)
{
    int ends[2];
    es_err error = es_stream_pair(ends);
    if (error != ES_OK)
        return error;
    t->plain = ends[0];
    *other = ends[1];
    t->either = epoll_create1(EPOLL_CLOEXEC);
    if (t->either < 0 || es_own_fd(t->either) != ES_OK ||
        !watch(t->either, EPOLL_CTL_ADD, ends[0], EPOLLIN) ||
        !watch(t->either, EPOLL_CTL_ADD, es_tls_fd(t->tls), EPOLLIN))
        return es_fail(ES_EOS, "tls: no descriptor");
    return ES_OK;
}

/* {Caller, Alias, Host, DeadlineNs}. The reply goes to the alias, which is exempt from the caller's message limit:
 * the signals that wait for the connection may have filled its mailbox. */
static void tunnel(es_term about)
{
    struct tunnel t = {0};
    char host[256] = "";
    es_bin name;
    es_pid caller;
    es_ref alias;
    int64_t deadline_ns;
    es_term certificate = es_none();
    int fd = -1, other = -1;
    if (!es_match(about, ES_TUPLE(&caller, &alias, &name, &deadline_ns)) || name.size >= sizeof host)
        return;
    memcpy(host, name.data, name.size);
    es_receive {
        es_case(ES_TUPLE(go, &fd)) {
        }
        es_after(WRITE_MS)
            return;
    }
    es_err error = shake_hands(fd, host, deadline_ns, &t.tls);
    if (error == ES_OK)
        error = esi_tls_certificate_of_peer(t.tls, &certificate);
    if (error == ES_OK)
        error = make_pair(&t, &other);
    if (error == ES_OK)
        error = es_fd_give(other, caller);
    if (error != ES_OK) {
        es_send(alias, ES_TUPLE(failed, es_self(), (int)error, es_last_detail()));
        return;
    }
    error = es_send(alias, ES_TUPLE(made, es_self(), other, certificate));
    es_drop(certificate);
    if (error == ES_OK)
        pump(&t);
    (void)esi_tls_flush(t.tls,
                        write_deadline()); /* the last signals; without a connection it fails at once */
    es_tls_close(&t.tls, es_now_ns() + 100 * ESI_NS_PER_MS);
}

/* After the handshake the tunnel outlives the process of the connection, to send its last signals. */
static void tunnel_unlink(es_pid pid)
{
    (void)es_unlink(pid); /* without memory the last signals may be lost */
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, pid, ES_ANY)) {
        }
        es_after(0) {
        }
    }
}

/* During the handshake the tunnel is linked: when the node gives up a caller, its state of TLS goes too. */
static int64_t encrypt(int fd, const char *host, int64_t deadline_ns, es_term *certificate)
{
    es_ref ref;
    es_bin why = {0};
    es_term shown;
    int64_t result = ES_ENOMEM;
    int code = 0;
    char detail[256] =
        "tls: no memory for a tunnel"; /* es_last_detail() may change while this process waits */
    const es_ref alias = es_alias(ES_ALIAS_REPLY);
    es_pid pid = es_spawn_opt(ES_WITH(.link = true, .monitor = &ref), tunnel,
                              ES_TUPLE(es_self(), alias, host ? host : "", deadline_ns));
    if (es_pid_is_none(pid)) {
        es_unalias(alias);
        return es_fail(ES_ENOMEM, "%s", detail);
    }
    const bool has_begun = es_fd_give(fd, pid) == ES_OK && es_send(pid, ES_TUPLE(go, fd)) == ES_OK;
    if (has_begun)
        es_receive {
            es_case(ES_TUPLE(made, pid, &code, &shown)) {
                result = code;
                if (certificate)
                    *certificate = es_keep(shown);
            }
            es_case(ES_TUPLE(failed, pid, &code, &why)) {
                result = code;
                (void)snprintf(detail, sizeof detail, "%.*s", (int)why.size, (const char *)why.data);
            }
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
                result = ES_ECLOSED;
                (void)snprintf(detail, sizeof detail, "tls: the connection was closed");
            }
        }
    es_unalias(alias);
    tunnel_unlink(pid);
    es_demonitor(ref, ES_DEMONITOR_FLUSH);
    if (!has_begun)
        es_send_exit(pid, es_am_kill);
    return result < 0 ? es_fail((es_err)result, "%s", detail) : result;
}

static void settings_step_take(void *unused)
{
    (void)unused;
    pthread_mutex_lock(&settings_lock);
    settings = wanted;
    pthread_mutex_unlock(&settings_lock);
}

static es_err cluster_begin(const char *host)
{
    const es_err error = es_uninterrupted(ESI_TLS_STACK, settings_step_take, NULL);
    if (error != ES_OK)
        return error;
    (void)snprintf(own_host, sizeof own_host, "%s", host); /* a node's name is not longer */
    const es_tls_options options = settings_options();
    return esi_tls_certificate_check_files(&options, own_host);
}

static void cluster_check_files(void)
{
    char detail[256];
    const es_tls_options options = settings_options();
    if (esi_tls_certificate_check_files(&options, own_host) == ES_OK)
        return;
    (void)snprintf(detail, sizeof detail, "%s", es_last_detail());
    es_log(ES_LOG_ERROR, "tls: this node could not join again with its files: %s", detail);
}

static struct esi_certificate_times cluster_read_times(void)
{
    char certificate_file[PATH], ca_file[PATH];
    pthread_mutex_lock(&settings_lock);
    memcpy(certificate_file, settings.certificate_file, PATH);
    memcpy(ca_file, settings.ca_file, PATH);
    pthread_mutex_unlock(&settings_lock);
    return esi_tls_times_of_files(certificate_file, ca_file);
}

/* False: the text is too long. */
static bool keep_text(char out[PATH], const char *text)
{
    return snprintf(out, PATH, "%s", text ? text : "") < PATH;
}

/* With ENGSET_NODE the node joins by itself, in clear text. It waits for that, and leaves. */
static es_err cluster_refuse(const char *reason)
{
    enum { LEAVE_MS = 1000 };
    const char *name = getenv("ENGSET_NODE");
    if (name && *name && es_node_join(name, NULL) == ES_OK)
        (void)!es_node_leave(LEAVE_MS); /* it has left also if a connection was cut */
    return es_fail(ES_EINVAL, "tls_node_join: %s", reason);
}

es_err es_tls_node_join(const char *name, const es_join_options *options, const es_tls_options *tls)
{
    static const struct esi_encryption hooks = {.begin = cluster_begin,
                                                .check_files = cluster_check_files,
                                                .encrypt = encrypt,
                                                .check_host = esi_tls_certificate_check_host,
                                                .read_times = cluster_read_times};
    if (!tls || !tls->certificate_file || !tls->ca_file)
        return cluster_refuse(".certificate_file and .ca_file are needed: `engset certs` makes them");
    if (!keep_text(wanted.ca_file, tls->ca_file) ||
        !keep_text(wanted.certificate_file, tls->certificate_file) ||
        !keep_text(wanted.key_file, tls->key_file) || !keep_text(wanted.key_password, tls->key_password))
        return cluster_refuse("a path or the password is longer than 1,023 bytes");
    wanted.has_key_file = tls->key_file != NULL;
    wanted.has_key_password = tls->key_password != NULL;
    wanted.min_version = tls->min_version;
    if (tls->ca_directory || tls->alpn || tls->verify == ES_TLS_VERIFY_NONE)
        es_log(ES_LOG_WARNING, "tls_node_join: .ca_directory, .alpn and .verify have no effect: a node "
                               "verifies its peers with .ca_file");
    return esi_join_encrypted(name, options, &hooks);
}
