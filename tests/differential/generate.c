/* generate.c - makes a program from a seed, step by step, while the reference run plays it.
 *
 * The generator has no model of Linux: the record tells it which calls are pending. It draws random steps,
 * and rejects each one whose outcome could depend on a race or on the size of a buffer. */
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>
#include "program.h"

enum { DRAWS_MAX = 10000 };
enum { WRITES_MAX = 8 }; /* fewer than fill a queue of datagrams, or TCP's first congestion window */

static const struct channel kinds[] = {
    {"Unix stream", PAIR, AF_UNIX, SOCK_STREAM, 0},
    {"TCP", PAIR, AF_INET, SOCK_STREAM, 0},
    {"Unix datagram", PAIR, AF_UNIX, SOCK_DGRAM, 0},
    {"Unix datagram, unconnected", UNCONNECTED, AF_UNIX, SOCK_DGRAM, 0},
    {"Unix seqpacket", PAIR, AF_UNIX, SOCK_SEQPACKET, 0},
    {"UDP", PAIR, AF_INET, SOCK_DGRAM, 0},
    {"Unix listener", LISTENER, AF_UNIX, SOCK_STREAM, 0},
    {"TCP listener", LISTENER, AF_INET, SOCK_STREAM, 0},
    {"pipe", PIPE, 0, 0, 0},
    {"FIFO", FIFO, 0, 0, 0},
    {"FIFO without writer", FIFO_WITHOUT_WRITER, 0, 0, 0},
    {"eventfd", EVENTFD, 0, 0, 0},
    {"timerfd", TIMERFD, 0, 0, 0},
};
enum { KINDS = sizeof kinds / sizeof *kinds, STREAM_KINDS = 2 };

static struct {
    int write_count;
    bool is_nonblocking, times_out;
} states[ENDS];
static bool is_cut[CHANNELS]; /* data may be lost, or a write may fail */
static bool was_filled[CHANNELS];
static bool is_left_out[ACTIONS]; /* so that a frequent fault does not hide the others */
static bool uses_wrapper[WRAPPERS];

static int random_below(int limit)
{
    return (int)(random() % limit);
}

static int random_flag(int flag, int one_in)
{
    return random_below(one_in) == 0 ? flag : 0;
}

static int random_timeout_ms(void)
{
    static const int timeouts_ms[] = {-1, -1, 0, SHORT_MS, LONG_MS};
    return timeouts_ms[random_below(sizeof timeouts_ms / sizeof *timeouts_ms)];
}

static bool ipv6_is_available(void)
{
    const struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    const int fd = socket(AF_INET6, SOCK_DGRAM, 0);
    const int result = bind(fd, (const void *)&address, sizeof address);
    close(fd);
    return result == 0;
}

void generate_setup(void)
{
    srandom(program->seed);
    program->schedulers = 1 + random_below(2);
    program->spreads = random_below(2);
    program->keeps_errno = random_below(2);
    for (int action = POLL; action < ACTIONS; action++)
        is_left_out[action] = random_below(action == LOCK ? 4 : 2);
    is_left_out[ACQUIRE] = is_left_out[SEND] = false;
    is_left_out[SEM_POST] = is_left_out[SEM_WAIT];
    for (int wrapper = 0; wrapper < WRAPPERS; wrapper++)
        uses_wrapper[wrapper] =
            random_below(wrapper == IN_INITIAL_EXEC || wrapper == IN_TLSDESC ? 6 : 3) == 0;
    for (int i = 0; i < CHANNELS; i++) {
        struct channel *channel = &program->channels[i];
        *channel = kinds[random_below(i % 3 ? KINDS : STREAM_KINDS)];
        const bool wants_ipv6 = random_below(2);
        if (channel->family == AF_INET && wants_ipv6 && ipv6_is_available())
            channel->family = AF_INET6;
        if (channel->shape == PAIR && channel->type == SOCK_STREAM)
            channel->low_water_bytes = random_flag(SMALL_BYTES / 2, 5);
    }
}

/* Returns the number of calls that wait at `end`, and writes the last of them. */
static int end_waiters(int end, struct step **out)
{
    int count = 0;
    *out = NULL;
    for (int i = 0; i < program->reference.step_count; i++) {
        struct step *step = &program->steps[i];
        const bool uses_end = step->action < SLEEP && (step->end == end || step->second_end == end);
        if (step->due_after == NONE && uses_end) {
            *out = step;
            count++;
        }
    }
    return count;
}

static bool end_has_input(int end)
{
    return poll(&(struct pollfd){ends[end].fd, POLLIN, 0}, 1, 0) > 0;
}

static void step_draw_transfer(struct step *step, const struct channel *channel)
{
    const bool reads = step->action == READ;
    step->form = random_below(channel->family ? FORMS : FORM_FLAGS);
    if (channel->shape == UNCONNECTED && !reads)
        step->form = FORM_ADDRESS + random_below(FORMS - FORM_ADDRESS);
    step->size_bytes = random_below(reads ? SMALL_BYTES : SMALL_BYTES / 2);
    if (channel->shape >= EVENTFD)
        step->size_bytes = sizeof(uint64_t);
    if (step->action == WRITE_LONG)
        step->size_bytes = LONG_BYTES;
    if (step->form < FORM_FLAGS || step->action == WRITE_LONG)
        return;
    step->flags = random_flag(MSG_DONTWAIT, 8);
    if (!reads)
        return;
    step->flags |= random_flag(MSG_WAITALL, 2);
    step->flags |= random_flag(MSG_TRUNC, 8);
    step->flags |= random_flag(MSG_PEEK, 6);
}

static void step_draw_poll(struct step *step, const struct channel *channel)
{
    step->flags = step->end % 2 ? POLLOUT : POLLIN;
    if (channel->shape <= UNCONNECTED) {
        step->flags = random_flag(POLLIN, 2);
        step->flags |= random_flag(POLLOUT, ends[step->end ^ 1].owed_bytes || !step->flags ? 1 : 4);
        step->flags |= random_flag(POLLRDHUP, 2);
    }
    struct step *waiter;
    const int second = 2 * random_below(CHANNELS);
    end_waiters(second, &waiter);
    if (step->action != EPOLL && second / 2 < step->end / 2 && ends[second].fd != NONE && !waiter)
        step->second_end = second;
}

static void step_draw_arguments(struct step *step, const struct channel *channel)
{
    const int timeout_ms = random_timeout_ms();
    const enum action action = step->action;
    if (action <= WRITE_LONG) {
        step_draw_transfer(step, channel);
    } else if (action >= POLL && action <= EPOLL) {
        step->timeout_ms = timeout_ms;
        step_draw_poll(step, channel);
    } else if (action == ACCEPT || action == CONNECT || action == CONFIGURE) {
        /* A handshake of TCP would race with a short timeout. */
        if (action == CONFIGURE || (action == CONNECT && channel->family == AF_UNIX))
            step->timeout_ms = timeout_ms;
        step->flags = random_flag(O_NONBLOCK, 4);
    } else if (action >= SHUTDOWN && action != SHUTDOWN_CLOSE) {
        step->form = random_below(action == SHUTDOWN ? SHUT_RDWR + 1 : 2);
    }
}

/* Whether this end has such a call at all. */
static bool step_fits(const struct step *step, const struct channel *channel)
{
    const enum action action = step->action;
    const bool is_udp = channel->type == SOCK_DGRAM && channel->family != AF_UNIX;
    const bool is_odd = step->end % 2;
    if (is_odd && (channel->shape == LISTENER || channel->shape == TIMERFD))
        return action == (channel->shape == LISTENER ? CONNECT : EXPIRE);
    if (action == READ || action == DRAIN)
        return channel->shape <= UNCONNECTED || (!is_odd && channel->shape != LISTENER);
    if (action == WRITE_LONG && channel->type != SOCK_STREAM)
        return is_odd && (channel->shape == PIPE || channel->shape == FIFO);
    if (action == FILL && is_udp)
        return false;
    /* Another program may have taken the address of a closed socket. */
    if (action == WRITE && (is_udp || channel->shape == UNCONNECTED))
        return ends[step->end ^ 1].fd != NONE;
    if (action <= FILL)
        return channel->shape <= UNCONNECTED || is_odd;
    if (action == SHUTDOWN || action == SHUTDOWN_CLOSE)
        return channel->family != 0;
    if (action == RESET)
        return channel->type == SOCK_STREAM && channel->family != AF_UNIX;
    if (action == ACCEPT)
        return channel->shape == LISTENER;
    return action != CONNECT && action != EXPIRE;
}

static bool step_depends_on_tcp_timer(const struct step *step, const struct channel *channel, bool is_intact)
{
    const enum action action = step->action;
    const bool has_full_input = ends[step->end].owed_bytes > 0;
    const bool has_full_output = ends[step->end ^ 1].owed_bytes > 0;
    /* The delayed acknowledgement of a FIN ends a recv(2) of no bytes, and one below its low-water mark. */
    if (action == READ)
        return step->size_bytes == 0 && step->form >= FORM_FLAGS;
    if (action == SHUTDOWN && channel->low_water_bytes)
        return true;
    /* After SHUT_RD a timer may send queued data, and the answer is a reset. */
    if (action == SHUTDOWN)
        return has_full_input && step->form != SHUT_WR;
    /* A reset does not always take effect at once at an end whose input is full. */
    if (action == WRITE)
        return has_full_input && !is_intact;
    if (action == CLOSE || action == SHUTDOWN_CLOSE)
        return has_full_output && end_has_input(step->end);
    return action == RESET && has_full_output;
}

static bool step_has_one_answer(const struct step *step, const struct channel *channel)
{
    const int end = step->end, peer = end ^ 1;
    struct step *local, *remote;
    const int local_count = end_waiters(end, &local);
    const int remote_count = end_waiters(peer, &remote);
    const bool blocks = !states[end].is_nonblocking && !states[end].times_out;
    const bool is_tcp = channel->type == SOCK_STREAM && channel->family != AF_UNIX;
    const bool is_intact = !is_cut[end / 2] && ends[peer].fd != NONE;

    /* A closed peer goes away when its call returns. A waiter here would race with that. */
    if (local && remote && ends[peer].fd == NONE)
        return false;
    if (is_tcp && step_depends_on_tcp_timer(step, channel, is_intact))
        return false;
    /* Only one of two waiters would get an error. */
    if (step->action >= SHUTDOWN && (local_count > 1 || remote_count > 1))
        return false;
    switch (step->action) {
    case READ:
        return !ends[end].owed_bytes && (!local || (local_count == 1 && local->action == WRITE && is_intact));
    case WRITE:
        if (states[end].write_count == WRITES_MAX)
            return false;
        return !local || (local_count == 1 && local->action == READ && is_intact);
    case WRITE_LONG:
    case FILL:
        if (local || remote || channel->low_water_bytes || was_filled[end / 2])
            return false;
        return blocks && is_intact && !end_has_input(peer);
    case DRAIN:
        return ends[end].owed_bytes && blocks && !local && !is_cut[end / 2];
    case CONNECT:
        return !local && !is_cut[end / 2] && (ends[peer].fd != NONE || remote);
    case CONFIGURE:
        return !local && !remote;
    case SHUTDOWN:
        /* TCP changes its state in several stages, and a poll may see any of them. */
        return !(is_tcp && !is_intact && local && local->action >= POLL);
    case SHUTDOWN_CLOSE:
        return !remote && (!local || local->action <= POLL);
    case CLOSE:
    case RESET:
        /* Linux wakes the peer first, and then frees the queue. A poll may see POLLOUT or not. */
        if (channel->family == AF_UNIX && ends[end].owed_bytes && remote && remote->action >= POLL)
            return false;
        return !local || (local->action < POLL && !remote);
    default:
        return !local;
    }
}

/* Notes what the step changes, and which calls return by a timer, which the conductor cannot see. */
static void step_commit(struct step *step, int index, const struct channel *channel)
{
    const int end = step->end;
    const enum action action = step->action;
    struct step *local, *remote;
    end_waiters(end, &local);
    end_waiters(end ^ 1, &remote);
    const bool times_out = step->timeout_ms == SHORT_MS || (action <= ACCEPT && states[end].times_out);
    if (times_out || action == DRAIN || action == EXPIRE || action >= CONFIGURE)
        step->due_after = index;
    if (action == EXPIRE && remote)
        remote->due_after = index;
    if (action == EXPIRE && !remote)
        step->flags = POLLIN;
    if (action == SHUTDOWN_CLOSE && local && local->action == POLL)
        local->ignores_events = true; /* POLLHUP or POLLNVAL */
    if (action == CONFIGURE) {
        states[end].is_nonblocking = step->flags != 0;
        states[end].times_out = channel->family && step->timeout_ms == SHORT_MS;
    }
    if (action == WRITE)
        states[end].write_count++;
    if (action == FILL || action == WRITE_LONG)
        was_filled[end / 2] = true;
    const bool leaves_input = action == CLOSE && end_has_input(end);
    const bool writes_to_closed = action == WRITE && ends[end ^ 1].fd == NONE;
    if (action == SHUTDOWN || action == SHUTDOWN_CLOSE || action == RESET || leaves_input || writes_to_closed)
        is_cut[end / 2] = true;
}

/* `form` of a RECEIVE is its own task. */
static bool call_is_pending(enum action action, int form)
{
    for (int i = 0; i < program->reference.step_count; i++) {
        const struct step *step = &program->steps[i];
        if (step->due_after == NONE && step->action == action && step->form == form)
            return true;
    }
    return false;
}

static bool wrapper_is_pending(enum wrapper wrapper)
{
    for (int i = 0; i < program->reference.step_count; i++) {
        const struct step *step = &program->steps[i];
        for (int depth = 0; depth < step->wrapper_count; depth++) {
            if (step->due_after == NONE && step->wrappers[depth] == wrapper)
                return true;
        }
    }
    return false;
}

/* Completes a step that uses no end. False: it is rejected. */
static bool step_draw_without_end(struct step *step, int index)
{
    switch (step->action) {
    case ACQUIRE: /* each waiter releases the lock immediately, so their order does not matter */
        step->form = random_below(2) ? IN_MUTEX : IN_FLOCK;
        return wrapper_is_pending(step->form);
    case SEM_WAIT: /* a post could wake either of two waiters */
        step->form = random_below(SEMAPHORES);
        step->timeout_ms = random_timeout_ms();
        if (step->timeout_ms == 0 || step->timeout_ms == SHORT_MS)
            step->due_after = index;
        return !call_is_pending(SEM_WAIT, step->form);
    case RECEIVE:
        step->form = step->task;
        return true;
    case SEND:
        step->form = random_below(TASKS);
        step->due_after = index;
        return call_is_pending(RECEIVE, step->form);
    case SEM_POST:
        step->form = random_below(SEMAPHORES);
        break;
    case YIELD:
        step->form = random_below(YIELDS);
        break;
    case LOCK:
        step->form = random_below(LOCKS);
        step->flags = random_below(2);
        break;
    default:
        step->form = random_below(2);
    }
    step->due_after = index;
    return true;
}

/* Completes a step that uses an end. False: it is rejected. */
static bool step_draw_with_end(struct step *step, int index, const struct channel *channel)
{
    if (ends[step->end].fd == NONE)
        return false;
    step_draw_arguments(step, channel);
    if (!step_fits(step, channel) || !step_has_one_answer(step, channel))
        return false;
    step_commit(step, index, channel);
    return true;
}

/* Wrappers do not change what a call returns, so any step may have any of them. */
static void step_draw_wrappers(struct step *step)
{
    const bool stays_plain = random_below(step->action < SLEEP ? 2 : 4) == 0;
    for (int i = 0; i < NESTING_MAX && !stays_plain; i++) {
        const enum wrapper wrapper = random_below(WRAPPERS);
        if (uses_wrapper[wrapper])
            step->wrappers[step->wrapper_count++] = wrapper;
    }
    if (step->wrapper_count > 0 || step->action == SEM_WAIT)
        step->has_intruder = random_below(2);
}

bool generate_step(int index, int task)
{
    for (int i = 0; i < DRAWS_MAX; i++) {
        /* The channels take turns, so that steps build on each other. */
        const bool strays = random_below(8) == 0;
        const int number = strays ? random_below(CHANNELS) : index * CHANNELS / STEPS_MAX;
        const struct channel *channel = &program->channels[number];
        struct step *step = &program->steps[index];
        *step = (struct step){.task = task, .second_end = NONE, .due_after = NONE};
        step->end = 2 * number + random_below(2);
        step->action = random_below(ACTIONS);
        const bool is_drawn = random_below(100) < actions[step->action].percent;
        if (!is_drawn || is_left_out[step->action])
            continue;
        const bool is_accepted = step->action < SLEEP ? step_draw_with_end(step, index, channel)
                                                      : step_draw_without_end(step, index);
        if (is_accepted) {
            step_draw_wrappers(step);
            return true;
        }
    }
    return false;
}
