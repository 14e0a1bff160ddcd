/* join.c - es_node_join(), and the automatic join that the environment can request:
 *
 *   ENGSET_NODE=name@host   the cookie is in the default file
 *   ENGSET_NODE=stdin       the first line of the standard input is "name@host cookie". When the input
 *                           closes, the parent has ended, and the program gets SIGTERM.
 *
 * With `stdin`, clients/beam also sets ENGSET_CHILD to a token, which ends in " private" for a hidden node at
 * loopback. Then the process node_environment answers the call `token` with it, the byte 4 on the standard
 * input acts as its end, and stderr has the frames of base/log_frame.h: log events, and those of enum
 * client_frame. */
#include <engset/cluster.h>

#include <engset/call.h>
#include <engset/libc.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include <engset/stream.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/log.h"
#include "base/log_frame.h"
#include "base/uninterrupted.h"
#include "cluster/node/identity.h"
#include "cluster/node/join.h"
#include "cluster/node/membership.h"
#include "platform/environment.h"
#include "proc/node/hooks.h"
#include "proc/node/stages.h"

ES_ATOMS(node_environment, joined, token);

enum { LINE = 1024, DETAIL_BYTES = 256, STOP_BYTE = 4, LEAVE_MS = 1000 };

enum client_frame {
    JOINS_AGAIN = 'A',    /* the node leaves in order to join with other options */
    NOT_JOINED = 'F',     /* with the cause */
    NOT_JOINED_YET = 'W', /* with the cause; the options of es_node_join() may still mend it */
};

static const char stdin_name[] = "stdin";
static const char no_line[] =
    "ENGSET_NODE=stdin: the first line of the standard input is not \"name@host cookie\"";

/* The process node_environment writes this before it answers the call `joined`. */
static struct {
    char name[ESI_NODE_NAME_MAX + 2]; /* fits a name that is too long; "": the line was malformed */
    const char *cookie;               /* NULL: read the default file */
    bool has_failed;                  /* the automatic join has failed */
} environment;

static _Atomic(int) joins_running; /* calls of es_node_join() */

static bool is_deferred;
static _Atomic(const char *) name_override;

void esi_join_defer(void)
{
    is_deferred = true;
}

void esi_join_override_name(const char *name)
{
    name_override = name;
}

/* Returns true if the environment gives this program a node name. */
static bool has_name(void)
{
    const char *name = esi_machine_getenv("ENGSET_NODE");
    return name && *name;
}

/* ---- the client ---- */

/* NULL: clients/beam has not started this program. */
static const char *client_token(void)
{
    const char *name = esi_machine_getenv("ENGSET_NODE");
    return name && strcmp(name, stdin_name) == 0 ? esi_machine_getenv("ENGSET_CHILD") : NULL;
}

static bool client_wants_private(void)
{
    const char *text = client_token();
    return text && strstr(text, " private");
}

/* Writes directly, not through the thread of the logger: the frame must be written before a connection
 * ends. */
static void client_notify(enum client_frame kind, const char *text)
{
    char bytes[2 * DETAIL_BYTES];
    struct esi_text line;
    esi_text_init(&line, bytes, sizeof bytes);
    esi_text_str(&line, text);
    const uint32_t before = esi_uninterrupted_begin();
    if (esi_log_frame(&line, (int)kind))
        esi_log_write(&line);
    esi_uninterrupted_end(before);
}

/* ---- the automatic join ---- */

/* Reads one byte of the standard input, which may be a terminal; false: it is closed. */
static bool read_one(char *out)
{
    for (;;) {
        if (es_wait_fd(STDIN_FILENO, POLLIN, ES_INFINITY) < 0)
            return false;
        ssize_t got = read(STDIN_FILENO, out, 1);
        if (got == 1)
            return true;
        if (got == 0 || (*es_errno() != EINTR && *es_errno() != EAGAIN))
            return false;
    }
}

/* Reads a line without its line end, and truncates it if it is too long. A zero byte would cut the cookie, so
 * a line with one becomes empty. */
static void read_line(char line[LINE])
{
    size_t length = 0;
    for (char c; read_one(&c) && c != '\n';)
        if (length < LINE - 1 && c != '\r')
            line[length++] = c;
    line[memchr(line, '\0', length) ? 0 : length] = '\0';
}

static void environment_read(bool is_from_stdin)
{
    char line[LINE];
    const char *name = esi_machine_getenv("ENGSET_NODE");
    environment.cookie = NULL;
    if (is_from_stdin) {
        read_line(line);
        char *blank = strchr(line, ' ');
        name = blank ? line : "";
        if (blank) {
            *blank = '\0';
            environment.cookie = esi_self_keep_cookie(blank + 1);
        }
    }
    (void)snprintf(environment.name, sizeof environment.name, "%.*s", (int)sizeof environment.name - 1, name);
    explicit_bzero(line, sizeof line);
}

/* Joins with the name and the cookie of the environment, and otherwise with `options`. */
static es_err environment_join(es_join_options options, esi_encrypt encrypt)
{
    if (!*environment.name)
        return es_fail(ES_EINVAL, "%s", no_line);
    options.cookie = environment.cookie;
    options.cookie_file = NULL;
    options.hidden |= client_wants_private();
    const char *name = name_override;
    return esi_node_join(name ? name : environment.name, &options, encrypt);
}

/* Ends the program when its parent ends. */
static void wait_for_end_of_stdin(es_term unused)
{
    bool is_stopped = false;
    (void)unused;
    for (char c; !is_stopped && read_one(&c);)
        is_stopped = c == STOP_BYTE && client_token();
    if (!is_stopped)
        es_log(ES_LOG_NOTICE, "the standard input is closed: the program exits");
    esi_stop_request();
}

static void environment_main(es_term unused)
{
    es_term from;
    bool is_from_stdin = strcmp(esi_machine_getenv("ENGSET_NODE"), stdin_name) == 0;
    (void)unused;
    environment_read(is_from_stdin);
    es_err error = is_deferred ? ES_OK : environment_join((es_join_options){0}, NULL);
    environment.has_failed = error != ES_OK;
    if (error != ES_OK) {
        char detail[DETAIL_BYTES];
        (void)snprintf(detail, sizeof detail, "%s", es_last_detail());
        es_log(ES_LOG_ERROR, "ENGSET_NODE: %s", detail);
        client_notify(error == ES_ETAKEN || client_wants_private() ? NOT_JOINED : NOT_JOINED_YET, detail);
    }
    if (is_from_stdin)
        es_spawn(wait_for_end_of_stdin, es_am_ok);
    for (;;)
        es_receive {
            es_case_call(from, joined)
                es_reply_to(from, es_am_ok);
            es_case_call(from, token) /* the client waits until the program's options are applied */
                es_reply_to(from, client_token() && !joins_running ? client_token() : "");
            es_case(ES_ANY) {
            }
        }
}

/* ---- es_node_join() under ENGSET_NODE ---- */

static void join_warn_unless(bool is_applied, const char *option, const char *reason)
{
    if (!is_applied)
        es_log(ES_LOG_WARNING, "join: .%s is not applied: %s", option, reason);
}

/* Removes the options that would make the node listen beyond loopback, or hide it from its VM. */
static void join_keep_private(es_join_options *o)
{
    static const char reason[] = "the node is a private child of its VM";
    join_warn_unless(!o->insecure_cleartext, "insecure_cleartext", reason);
    join_warn_unless(!o->listen_address, "listen_address", reason);
    join_warn_unless(!o->peer_port, "peer_port", reason);
    o->insecure_cleartext = false;
    o->listen_address = NULL;
    o->peer_port = 0;
}

/* Applies the options that need no new membership, and warns of the others. */
static void join_apply_live(const es_join_options *o)
{
    static const char reason[] = "the node has already joined, through ENGSET_NODE";
    const struct esi_self *self = esi_self();
    const uint32_t before = esi_uninterrupted_begin();
    if (o->messages_only)
        esi_remote_only_messages = true;
    esi_uninterrupted_end(before);
    join_warn_unless(!o->port || o->port == esi_address_port(&self->addresses.all[0]), "port", reason);
    join_warn_unless(!o->ticktime_ms || o->ticktime_ms == self->tick_ms, "ticktime_ms", reason);
    join_warn_unless(!o->insecure_cleartext || self->allows_cleartext, "insecure_cleartext", reason);
    join_warn_unless(!o->busy_bytes || o->busy_bytes == self->busy_bytes, "busy_bytes", reason);
    join_warn_unless(!o->peer_port || o->peer_port == self->peer_port, "peer_port", reason);
    join_warn_unless(!o->listen_address, "listen_address", reason);
    join_warn_unless(!o->cookie_rotation_ms || o->cookie_rotation_ms == self->rotation.overlap_ms,
                     "cookie_rotation_ms", reason);
    join_warn_unless(!o->never_mapper || self->never_mapper, "never_mapper", reason);
}

/* Other nodes learn of .hidden and TLS in the handshake, so these options need a new membership, which keeps
 * the restrictions of the old one. */
static es_err join_apply(es_join_options o, esi_encrypt encrypt)
{
    static const char reason[] = "with ENGSET_NODE the cookie comes from the environment";
    join_warn_unless(!o.cookie, "cookie", reason);
    join_warn_unless(!o.cookie_file, "cookie_file", reason);
    if (environment.cookie) {
        join_warn_unless(!o.cookie_rotation_ms, "cookie_rotation_ms", reason);
        o.cookie_rotation_ms = 0;
    }
    if (client_wants_private())
        join_keep_private(&o);
    if (esi_is_member) {
        const struct esi_self *self = esi_self();
        if ((!o.hidden || self->is_hidden) && !encrypt) {
            join_apply_live(&o);
            return ES_OK;
        }
        o.hidden |= self->is_hidden;
        o.messages_only |= esi_remote_only_messages;
        encrypt = encrypt ? encrypt : self->encrypt;
    }
    client_notify(JOINS_AGAIN, "");
    (void)!es_node_leave(LEAVE_MS); /* the node has left even if a connection was cut */
    if (encrypt && client_token())
        return es_fail(ES_EINVAL, "join: the VM that has started this program connects without TLS: "
                                  "use es_node_join()");
    const es_err error = environment_join(o, encrypt);
    if (error == ES_OK && environment.has_failed)
        es_log(ES_LOG_NOTICE, "ENGSET_NODE: %s has joined with the options of the program", environment.name);
    return error;
}

static void joins_count(int change)
{
    const uint32_t before = esi_uninterrupted_begin();
    joins_running += change;
    esi_uninterrupted_end(before);
}

es_err esi_join_encrypted(const char *name, const es_join_options *options, esi_encrypt encrypt)
{
    if (!has_name())
        return esi_node_join(name, options, encrypt);
    es_atom answer;
    joins_count(1);
    es_err error = es_try_ask(node_environment, joined, ES_INFINITY, &answer);
    if (error == ES_OK)
        error = join_apply(options ? *options : (es_join_options){0}, encrypt);
    joins_count(-1);
    if (error != ES_OK)
        client_notify(NOT_JOINED, es_last_detail());
    return error;
}

es_err es_node_join(const char *name, const es_join_options *options)
{
    return esi_join_encrypted(name, options, NULL);
}

/* The join contacts only the port mapper of this host, and logs its own failure. */
static void environment_await(void)
{
    (void)!es_try_ask(node_environment, joined, ES_INFINITY, ES_ANY);
}

static void before_threads(void)
{
    esi_await_name_hook = has_name() ? environment_await : NULL;
}

static void started(void)
{
    joins_running = 0;
    if (has_name())
        es_spawn_opt(ES_WITH(.name = "node_environment"), environment_main, es_am_ok);
}

static struct esi_node_hooks hooks = {.before_threads = before_threads, .started = started};

__attribute__((constructor(150))) static void environment_register(void)
{
    struct stat file;
    esi_node_hooks_add(&hooks);
    if (!client_token())
        return;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);                         /* it fails only for an unknown mode */
    if (fstat(STDERR_FILENO, &file) == 0 && S_ISFIFO(file.st_mode)) /* a script may have redirected it */
        esi_log_frames_begin();
}
