/* calls.c - makes the call of one step in a task, and notes what the task sees. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <unistd.h>
#include "program.h"

enum { CHUNK_BYTES = 2048, STACK_WORDS = 32, ERRNO_MARK = 1000, HASH_PRIME = 16777619 };

sem_t semaphores[SEMAPHORES];

struct call {
    const struct step *step;
    const struct channel *channel;
    struct end *peer;
    int fd;
    unsigned hash;
};

static void call_note(struct call *c, unsigned value)
{
    c->hash = c->hash * HASH_PRIME + value;
}

static struct timeval timeval_of(int time_ms)
{
    return (struct timeval){time_ms / 1000, time_ms % 1000 * 1000L};
}

/* Reads or writes with the function that the step's form names. */
static long call_transfer(struct call *c, char *bytes, size_t size, struct msghdr *m)
{
    const bool reads = c->step->action == READ;
    const int flags = c->step->flags;
    const size_t first_bytes = MIN(size, sizeof(uint64_t));
    m->msg_iov[0] = (struct iovec){bytes, first_bytes};
    m->msg_iov[1] = (struct iovec){bytes + first_bytes, size - first_bytes};
    m->msg_iovlen = 2;
    switch (c->step->form) {
    case FORM_PLAIN:
        return reads ? read(c->fd, bytes, size) : write(c->fd, bytes, size);
    case FORM_VECTOR:
        return reads ? readv(c->fd, m->msg_iov, 2) : writev(c->fd, m->msg_iov, 2);
    case FORM_FLAGS:
        return reads ? recv(c->fd, bytes, size, flags) : send(c->fd, bytes, size, flags);
    case FORM_ADDRESS:
        return reads ? recvfrom(c->fd, bytes, size, flags, m->msg_name, &m->msg_namelen)
                     : sendto(c->fd, bytes, size, flags, m->msg_name, m->msg_namelen);
    default:
        return reads ? recvmsg(c->fd, m, flags) : sendmsg(c->fd, m, flags);
    }
}

static long call_read(struct call *c)
{
    char bytes[SMALL_BYTES] = {0};
    struct sockaddr_storage address;
    struct cmsghdr control[4];
    struct iovec vector[2];
    struct msghdr message = {.msg_name = &address, .msg_namelen = sizeof address, .msg_iov = vector};
    if (c->step->form == FORM_DESCRIPTOR) {
        message.msg_control = control;
        message.msg_controllen = sizeof control;
    }
    const long result = call_transfer(c, bytes, c->step->size_bytes, &message);
    for (int i = 0; i < SMALL_BYTES; i++)
        call_note(c, bytes[i]);
    call_note(c, message.msg_namelen);
    call_note(c, message.msg_flags);
    call_note(c, message.msg_controllen);
    return result;
}

static long call_write(struct call *c)
{
    static char buffers[TASKS][LONG_BYTES];
    char *bytes = buffers[c->step->task];
    const int size = c->step->size_bytes;
    const long index = c->step - program->steps;
    for (int i = 0; i < size; i++)
        bytes[i] = (char)((index + i) % 23); /* so small that no eventfd overflows */
    struct cmsghdr control[2] = {{CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS}}; /* descriptor 0 */
    struct iovec vector[2];
    struct msghdr message = {.msg_iov = vector};
    if (c->channel->shape == UNCONNECTED) {
        message.msg_name = &c->peer->address;
        message.msg_namelen = c->peer->address_size;
    }
    if (c->step->form == FORM_DESCRIPTOR && c->channel->family == AF_UNIX) {
        message.msg_control = control;
        message.msg_controllen = CMSG_SPACE(sizeof(int));
    }
    if (c->step->action == WRITE_LONG)
        c->peer->owed_bytes = size;
    const long result = call_transfer(c, bytes, size, &message);
    const bool is_partial = result > 0 && result < size;
    return is_partial ? 1 : result; /* the size of a part depends on the kernel's buffers */
}

/* Writes until the next write would wait. */
static long call_fill(struct call *c)
{
    static const char chunk[CHUNK_BYTES];
    if (c->channel->shape == EVENTFD) {
        c->peer->owed_bytes = sizeof(uint64_t);
        return write(c->fd, &(uint64_t){UINT64_MAX - 1}, sizeof(uint64_t));
    }
    if (!c->channel->family) {
        while (c->peer->owed_bytes < PIPE_BYTES)
            c->peer->owed_bytes += MUST(write(c->fd, chunk, sizeof chunk));
        return 0;
    }
    const void *address = c->channel->shape == UNCONNECTED ? &c->peer->address : NULL;
    const socklen_t size = address ? c->peer->address_size : 0;
    for (long count = 0; count >= 0;) {
        c->peer->owed_bytes += (int)count;
        count = sendto(c->fd, chunk, sizeof chunk, MSG_DONTWAIT | MSG_EOR, address, size);
    }
    if (c->channel->family == AF_UNIX)
        return 0;
    /* TCP stays full in spite of late acknowledgements. After MSG_EOR it appends to no segment. */
    return setsockopt(c->fd, SOL_SOCKET, SO_SNDBUF, &(int){SEND_BUFFER_BYTES / 4}, sizeof(int));
}

/* The zeros of FILL leave the hash at 0, whatever their number. */
static long call_drain(struct call *c)
{
    struct end *end = &ends[c->step->end];
    while (end->owed_bytes > 0) {
        char bytes[PIPE_BYTES];
        const long count = read(c->fd, bytes, MIN(end->owed_bytes, PIPE_BYTES));
        if (count <= 0)
            return count;
        for (int i = 0; i < count; i++)
            call_note(c, bytes[i]);
        end->owed_bytes -= (int)count;
    }
    return 1;
}

static long call_accept(struct call *c)
{
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    const int flags = c->step->flags;
    const int fd = flags ? accept4(c->fd, NULL, NULL, flags) : accept(c->fd, (void *)&address, &size);
    call_note(c, size);
    return fd < 0 ? fd : fcntl(fd, F_GETFL);
}

static long call_configure(struct call *c)
{
    const struct timeval limit = timeval_of(MAX(c->step->timeout_ms, 0));
    if (c->channel->family) {
        MUST(setsockopt(c->fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit));
        MUST(setsockopt(c->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit));
    }
    call_note(c, fcntl(c->fd, F_GETFL));
    return fcntl(c->fd, F_SETFL, c->step->flags);
}

static long call_connect(struct call *c)
{
    c->fd = MUST(socket(c->channel->family, c->channel->type, 0));
    MUST(call_configure(c));
    const int result = connect(c->fd, (void *)&c->peer->address, c->peer->address_size);
    call_note(c, fcntl(c->fd, F_GETFL));
    return result;
}

/* If no other call waits for the timer, this one does. */
static long call_expire(struct call *c)
{
    MUST(timerfd_settime(c->fd, 0, &(struct itimerspec){.it_value.tv_nsec = 100000}, NULL));
    return c->step->flags ? poll(&(struct pollfd){c->fd, POLLIN, 0}, 1, -1) : 0;
}

static long call_poll(struct call *c)
{
    struct pollfd fds[] = {{c->fd, (short)c->step->flags, 0}, {NONE, POLLIN, 0}};
    if (c->step->second_end != NONE)
        fds[1].fd = ends[c->step->second_end].fd;
    const int result = poll(fds, 2, c->step->timeout_ms);
    call_note(c, fds[1].revents);
    call_note(c, fds[0].revents);
    return result;
}

static long call_select(struct call *c)
{
    fd_set in = {0}, out = {0};
    if (c->step->flags & POLLIN)
        FD_SET(c->fd, &in);
    if (c->step->flags & POLLOUT)
        FD_SET(c->fd, &out);
    if (c->step->second_end != NONE)
        FD_SET(ends[c->step->second_end].fd, &in);
    struct timeval limit = timeval_of(c->step->timeout_ms);
    const int result = select(FD_SETSIZE, &in, &out, NULL, c->step->timeout_ms < 0 ? NULL : &limit);
    call_note(c, FD_ISSET(c->fd, &in));
    call_note(c, FD_ISSET(c->fd, &out));
    return result;
}

static long call_epoll(struct call *c)
{
    const int epoll_fd = MUST(epoll_create1(0));
    struct epoll_event event = {.events = c->step->flags};
    MUST(epoll_ctl(epoll_fd, EPOLL_CTL_ADD, c->fd, &event));
    const int result = epoll_wait(epoll_fd, &event, 1, c->step->timeout_ms);
    call_note(c, event.events);
    close(epoll_fd);
    return result;
}

static long call_shutdown(struct call *c)
{
    return shutdown(c->fd, c->step->form);
}

/* In form 1 another file takes the number at once. A pending call must not use that file. */
static long call_close(struct call *c)
{
    if (c->step->action == RESET)
        MUST(setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger)));
    if (c->step->action == SHUTDOWN_CLOSE)
        call_note(c, shutdown(c->fd, SHUT_RDWR));
    ends[c->step->end].fd = NONE;
    const int result = close(c->fd);
    if (c->step->form)
        MUST(fcntl(STDIN_FILENO, F_DUPFD, c->fd));
    return result;
}

static long call_sleep(struct call *c)
{
    return c->step->form ? usleep(100) : nanosleep(&(struct timespec){.tv_nsec = 100000}, NULL);
}

static long call_acquire(struct call *c)
{
    return wrappers_acquire(c->step);
}

static int semaphore_wait(sem_t *semaphore, int timeout_ms)
{
    if (timeout_ms < 0)
        return sem_wait(semaphore);
    struct timeval until, limit = timeval_of(timeout_ms);
    gettimeofday(&until, NULL);
    timeradd(&until, &limit, &until);
    return sem_timedwait(semaphore, &(struct timespec){until.tv_sec, until.tv_usec * 1000});
}

/* The wait keeps the thread, so the program's own thread-local variables need no pin. An enclosing wrapper
 * stores the same value. */
static long call_sem_wait(struct call *c)
{
    program_cell = step_number(c->step);
    const int result = semaphore_wait(&semaphores[c->step->form], c->step->timeout_ms);
    call_note(c, program_cell);
    return result;
}

static long call_sem_post(struct call *c)
{
    return sem_post(&semaphores[c->step->form]);
}

static long call_receive(struct call *c)
{
    task_receive(c->step->task);
    return 0;
}

static long call_send(struct call *c)
{
    task_wake(c->step->form);
    return 0;
}

static long call_yield(struct call *c)
{
    task_yield(c->step->form);
    return 0;
}

static long call_lock(struct call *c)
{
    return lock_run(c->step);
}

const struct action_row actions[ACTIONS] = {
    [READ] = {"read", call_read, 30},
    [WRITE] = {"write", call_write, 24},
    [WRITE_LONG] = {"write-long", call_write, 4},
    [FILL] = {"fill", call_fill, 12},
    [DRAIN] = {"drain", call_drain, 12},
    [ACCEPT] = {"accept", call_accept, 20},
    [CONNECT] = {"connect", call_connect, 20},
    [EXPIRE] = {"expire", call_expire, 15},
    [POLL] = {"poll", call_poll, 8},
    [SELECT] = {"select", call_select, 3},
    [EPOLL] = {"epoll", call_epoll, 3},
    [CONFIGURE] = {"configure", call_configure, 3},
    [SHUTDOWN] = {"shutdown", call_shutdown, 8},
    [SHUTDOWN_CLOSE] = {"shutdown-close", call_close, 4},
    [CLOSE] = {"close", call_close, 4},
    [RESET] = {"reset", call_close, 12},
    [SLEEP] = {"sleep", call_sleep, 1},
    [ACQUIRE] = {"acquire", call_acquire, 20},
    [SEM_WAIT] = {"sem-wait", call_sem_wait, 3},
    [SEM_POST] = {"sem-post", call_sem_post, 2},
    [RECEIVE] = {"receive", call_receive, 2},
    [SEND] = {"send", call_send, 20},
    [YIELD] = {"yield", call_yield, 2},
    [LOCK] = {"lock", call_lock, 1},
};

/* Without engset.h a compiler may keep errno's address across the call; here it must. The checked words
 * then have that value too, as stale words of a real stack do. */
struct outcome call_run(const struct step *step)
{
    struct call c = {step, &program->channels[step->end / 2], &ends[step->end ^ 1], ends[step->end].fd, 0};
    int *volatile kept_errno = program->keeps_errno ? &errno : NULL;
    const volatile uintptr_t complement = kept_errno ? ~(uintptr_t)kept_errno : ~(uintptr_t)step;
    volatile uintptr_t words[STACK_WORDS];
    for (int i = 0; i < STACK_WORDS; i++)
        words[i] = ~complement;
    errno = ERRNO_MARK + step->task;
    struct outcome outcome = {.result = (int)actions[step->action].run(&c)};
    if (step->action < SEND) /* a send or a spawn may change errno */
        outcome.error = kept_errno ? *kept_errno : errno;
    outcome.hash = c.hash;
    for (int i = 0; i < STACK_WORDS; i++) {
        if (words[i] != ~complement)
            outcome.changed_stack_words++;
    }
    return outcome;
}
