/* mock.c - the sockets, TLS and timer of the mock server: one loop around epoll. protocol.c makes the answers. */
#include "mock.h"
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/queue.h>
#include <sys/resource.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum { DELAY_NS = 1000000, SECOND_NS = 1000000000, READ_BYTES = 2048, EVENTS_MAX = 256 };

/* A descriptor that epoll watches. */
struct source {
    enum { SOURCE_LISTENER, SOURCE_CONNECTION, SOURCE_TIMER, SOURCE_COMMANDS } kind;
    int fd;
    enum protocol protocol;
    enum mock_mode mode;
    /* The rest is for connections. */
    SSL *tls;
    bool drops_input; /* MOCK_NO_HANDSHAKE, from where TLS would begin */
    struct buffer input, output;
    size_t sent_bytes;   /* of `output` */
    struct queue *queue; /* not NULL: the output waits there */
    TAILQ_ENTRY(source) link;
    int64_t due_ns;
};
TAILQ_HEAD(queue, source);

static struct queue delayed = TAILQ_HEAD_INITIALIZER(delayed); /* in the order of due_ns */
static struct queue held = TAILQ_HEAD_INITIALIZER(held);
static struct source listeners[PROTOCOL_COUNT][MOCK_MODE_COUNT];
static int epoll_fd;
static SSL_CTX *tls_context;

/* What the program knows of the mock. */
static int ports[PROTOCOL_COUNT][MOCK_MODE_COUNT];
static int command_fd; /* a byte is mock_release(), and the end of the file is mock_stop() */
static pid_t mock_pid;
static struct counters {
    _Atomic(int) held, accepted;
} * counters; /* shared memory */

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "mock: %s: %s\n", what, strerror(errno));
    _exit(1);
}

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * SECOND_NS + now.tv_nsec;
}

static void source_watch(struct source *source, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = source};
    require(epoll_ctl(epoll_fd, EPOLL_CTL_ADD, source->fd, &event) == 0, "epoll_ctl");
}

static SSL_CTX *tls_context_new(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    require(key && certificate && context, "OpenSSL");
    X509_NAME *name = X509_get_subject_name(certificate);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)"localhost", -1, -1, 0);
    X509_set_issuer_name(certificate, name);
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 24L * 60 * 60);
    X509_set_pubkey(certificate, key);
    require(X509_sign(certificate, key, EVP_sha256()) > 0, "X509_sign");
    require(SSL_CTX_use_cert_and_key(context, certificate, key, NULL, 1) == 1, "SSL_CTX_use_cert_and_key");
    return context;
}

/* ------------------------ connections */

static void connection_enqueue(struct source *c, struct queue *queue)
{
    c->queue = queue;
    c->due_ns = now_ns() + DELAY_NS;
    TAILQ_INSERT_TAIL(queue, c, link);
    if (queue == &held)
        counters->held++;
}

static void connection_dequeue(struct source *c)
{
    TAILQ_REMOVE(c->queue, c, link);
    if (c->queue == &held)
        counters->held--;
    c->queue = NULL;
}

static void connection_close(struct source *c)
{
    if (c->queue)
        connection_dequeue(c);
    SSL_free(c->tls);
    close(c->fd);
    free(c->input.bytes);
    free(c->output.bytes);
    free(c);
}

static void connection_start_tls(struct source *c)
{
    if (c->mode == MOCK_NO_HANDSHAKE) {
        c->drops_input = true;
        return;
    }
    c->tls = SSL_new(tls_context);
    require(c->tls && SSL_set_fd(c->tls, c->fd) == 1, "SSL_new");
    SSL_set_accept_state(c->tls);
}

/* Sends as much as the socket takes. After a failure epoll reports the end of the connection. */
static void connection_send(struct source *c)
{
    while (!c->queue && c->output.size > 0) {
        const char *rest = c->output.bytes + c->sent_bytes;
        const size_t size = c->output.size - c->sent_bytes;
        const ssize_t count = c->tls ? SSL_write(c->tls, rest, (int)size) : write(c->fd, rest, size);
        if (count <= 0)
            return;
        c->sent_bytes += (size_t)count;
        if (c->sent_bytes == c->output.size)
            c->sent_bytes = c->output.size = 0;
    }
}

/* Reads all that has arrived. Returns false if TLS has ended or failed. */
static bool connection_receive(struct source *c)
{
    for (;;) {
        buffer_reserve(&c->input, READ_BYTES);
        char *end = c->input.bytes + c->input.size;
        const size_t size = c->input.capacity - c->input.size;
        if (c->tls)
            ERR_clear_error();
        const ssize_t count = c->tls ? SSL_read(c->tls, end, (int)size) : read(c->fd, end, size);
        if (count <= 0) {
            const int error = c->tls ? SSL_get_error(c->tls, (int)count) : SSL_ERROR_WANT_READ;
            return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
        }
        c->input.size += (size_t)count;
        if (!c->tls && (size_t)count < size)
            return true;
    }
}

static void connection_answer(struct source *c)
{
    if (c->drops_input) {
        if (c->input.size > 0 && !c->queue)
            connection_enqueue(c, &held);
        return;
    }
    const struct request request = protocol_parse(c->protocol, &c->input);
    if (request.kind == REQUEST_INCOMPLETE)
        return;
    protocol_answer(c->protocol, &request, &c->output);
    c->input.size = 0;
    if (request.kind == REQUEST_ECHO) {
        const size_t word_size = strlen(MOCK_HOLD);
        const bool is_held =
            request.text_size >= word_size && memcmp(request.text, MOCK_HOLD, word_size) == 0;
        connection_enqueue(c, is_held ? &held : &delayed);
    }
    connection_send(c);
    if (request.kind == REQUEST_START_TLS)
        connection_start_tls(c);
}

static void connection_serve(struct source *c, uint32_t events)
{
    if (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR) || !connection_receive(c)) {
        connection_close(c);
        return;
    }
    connection_answer(c);
    connection_send(c);
}

static void listener_accept(const struct source *listener)
{
    const int fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK);
    if (fd < 0) {
        require(errno == EAGAIN || errno == ECONNABORTED, "accept");
        return;
    }
    struct source *c = malloc(sizeof *c);
    require(c != NULL, "malloc");
    *c = (struct source){SOURCE_CONNECTION, fd, .protocol = listener->protocol, .mode = listener->mode};
    if (c->mode != MOCK_PLAIN && c->protocol != PROTOCOL_POSTGRES)
        connection_start_tls(c);
    counters->accepted++;
    source_watch(c, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET);
}

/* ------------------------ the loop */

/* Sends the answers that are due at `time_ns`. */
static void queue_send(struct queue *queue, int64_t time_ns)
{
    for (struct source *c; (c = TAILQ_FIRST(queue)) && c->due_ns <= time_ns;) {
        connection_dequeue(c);
        connection_send(c);
    }
}

static _Noreturn void mock_serve(int commands_fd)
{
    struct source commands = {SOURCE_COMMANDS, .fd = commands_fd};
    struct source timer = {SOURCE_TIMER, .fd = timerfd_create(CLOCK_MONOTONIC, 0)};
    int64_t timer_ns = 0;
    signal(SIGPIPE, SIG_IGN);
    tls_context = tls_context_new();
    source_watch(&commands, EPOLLIN);
    source_watch(&timer, EPOLLIN | EPOLLET);
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        const int count = epoll_wait(epoll_fd, events, EVENTS_MAX, -1);
        for (int i = 0; i < count; i++) {
            struct source *source = events[i].data.ptr;
            if (source->kind == SOURCE_CONNECTION) {
                connection_serve(source, events[i].events);
            } else if (source->kind == SOURCE_LISTENER) {
                listener_accept(source);
            } else if (source->kind == SOURCE_COMMANDS) {
                char command;
                if (read(commands_fd, &command, 1) != 1)
                    _exit(0);
                queue_send(&held, INT64_MAX);
            }
        }
        queue_send(&delayed, now_ns());
        const struct source *next = TAILQ_FIRST(&delayed);
        if (next && next->due_ns != timer_ns) {
            timer_ns = next->due_ns;
            const struct itimerspec due = {.it_value = {timer_ns / SECOND_NS, timer_ns % SECOND_NS}};
            timerfd_settime(timer.fd, TFD_TIMER_ABSTIME, &due, NULL);
        }
    }
}

/* ------------------------ start and stop */

static void listener_open(enum protocol protocol, enum mock_mode mode)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    /* Connections inherit both options. A close resets the connection, so no port stays in TIME_WAIT. */
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    require(bind(fd, (struct sockaddr *)&address, size) == 0, "bind");
    require(listen(fd, mode == MOCK_NO_ACCEPT ? 0 : SOMAXCONN) == 0, "listen");
    require(getsockname(fd, (struct sockaddr *)&address, &size) == 0, "getsockname");
    ports[protocol][mode] = ntohs(address.sin_port);
    listeners[protocol][mode] = (struct source){SOURCE_LISTENER, fd, .protocol = protocol, .mode = mode};
    if (mode == MOCK_NO_ACCEPT) {
        const int filler = socket(AF_INET, SOCK_STREAM, 0);
        require(connect(filler, (struct sockaddr *)&address, size) == 0, "connect");
        close(filler); /* the connection stays in the queue */
    } else {
        source_watch(&listeners[protocol][mode], EPOLLIN);
    }
}

long mock_start(void)
{
    struct rlimit limit;
    require(getrlimit(RLIMIT_NOFILE, &limit) == 0, "getrlimit");
    limit.rlim_cur = limit.rlim_max;
    require(setrlimit(RLIMIT_NOFILE, &limit) == 0, "setrlimit");
    counters = mmap(NULL, sizeof *counters, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(counters != MAP_FAILED, "mmap");
    epoll_fd = epoll_create1(0);
    for (enum protocol protocol = 0; protocol < PROTOCOL_COUNT; protocol++)
        for (enum mock_mode mode = 0; mode < MOCK_MODE_COUNT; mode++)
            listener_open(protocol, mode);

    int ends[2];
    require(pipe(ends) == 0, "pipe");
    mock_pid = fork();
    require(mock_pid >= 0, "fork");
    if (mock_pid == 0) {
        close(ends[1]);
        mock_serve(ends[0]);
    }
    command_fd = ends[1];
    close(ends[0]);
    close(epoll_fd);
    for (enum protocol protocol = 0; protocol < PROTOCOL_COUNT; protocol++)
        for (enum mock_mode mode = 0; mode < MOCK_MODE_COUNT; mode++)
            close(listeners[protocol][mode].fd);
    return (long)limit.rlim_cur;
}

void mock_stop(void)
{
    close(command_fd);
    waitpid(mock_pid, NULL, 0);
}

int mock_port(enum protocol protocol, enum mock_mode mode)
{
    return ports[protocol][mode];
}

int mock_held(void)
{
    return counters->held;
}

int mock_accepted(void)
{
    return counters->accepted;
}

void mock_release(void)
{
    require(write(command_fd, "", 1) == 1, "write");
}
