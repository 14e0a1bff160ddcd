/* session.c - runs the queries of each watcher on a thread.
 *
 * The watchdog starts the threads: they need the node's descriptors, which the
 * listener does not have. A session that gets no thread borrows the main thread. */
#include "observe/attach/session.h"

#include <engset/proc.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "observe/queries.h"
#include "platform/clock.h"
#include "platform/thread.h"
#include "platform/thread_clock.h"
#include "proc/node/attach.h"
#include "proc/node/main_thread.h"

static const char node_stops[] = "the node is stopping";

enum session_state { IDLE, ASKED, RUNNING, ANSWERED };

/* It is freed when its owner has closed it and it has no thread. */
struct esi_session {
    struct esi_session *next;
    struct esi_watcher watcher;
    es_pid relay;
    struct esi_thread thread;
    pthread_cond_t changed;
    enum session_state state;
    struct esi_etf_packet packet; /* ASKED: the request; ANSWERED: the reply */
    const char *end_reason;       /* no further query runs */
    bool has_thread, is_closed;
    bool has_main_thread; /* its thread is the lent one, which is not joined */
    int owner_socket;     /* of esi_session_open_here(); otherwise -1 */
};

/* Guards the following, and the sessions. It is not held during a query. */
static pthread_mutex_t sessions_lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_session *sessions;
static bool is_started;

/* Called with the lock. A session that has ended goes from ASKED to IDLE. */
static void session_become(struct esi_session *s, enum session_state state)
{
    static const bool is_allowed[ANSWERED + 1][ANSWERED + 1] = {
        [IDLE] = {[ASKED] = true},
        [ASKED] = {[RUNNING] = true, [IDLE] = true},
        [RUNNING] = {[ANSWERED] = true},
        [ANSWERED] = {[IDLE] = true},
    };
    esi_assert(is_allowed[s->state][state]);
    s->state = state;
}

/* Runs the query that is asked. Called with the lock, which it releases meanwhile. */
static void session_answer(struct esi_session *s)
{
    session_become(s, RUNNING);
    pthread_mutex_unlock(&sessions_lock);
    const struct esi_etf_packet reply = esi_query_run(&s->watcher, s->packet, esi_queries_dispatch);
    free(s->packet.bytes);

    pthread_mutex_lock(&sessions_lock);
    s->packet = reply;
    session_become(s, ANSWERED);
    pthread_cond_broadcast(&s->changed);
}

static void session_main(void *argument)
{
    struct esi_session *s = argument;
    int64_t counted_ns = 0;
    pthread_mutex_lock(&sessions_lock);
    const bool is_borrowed = s->has_main_thread;
    if (is_borrowed)
        counted_ns = esi_thread_cpu_ns(esi_thread_id());
    while (!s->end_reason) {
        if (s->state != ASKED) {
            pthread_cond_wait(&s->changed, &sessions_lock);
            continue;
        }
        session_answer(s);
        esi_query_count_cpu(&counted_ns);
        pthread_mutex_unlock(&sessions_lock);
        if (!es_pid_is_none(s->relay))
            (void)es_send(s->relay, es_am_ok); /* the relay also polls */
        pthread_mutex_lock(&sessions_lock);
    }
    if (is_borrowed) {
        s->has_thread = false;
        s->has_main_thread = false;
    }
    pthread_mutex_unlock(&sessions_lock);
    if (is_borrowed)
        esi_watchdog_request_update(); /* frees the session */
}

/* ---- with the lock held ---- */

static void session_end(struct esi_session *s, const char *reason)
{
    s->end_reason = reason;
    esi_park_wake(&s->watcher.gone);
    pthread_cond_broadcast(&s->changed);
}

static void sessions_free_unused(void)
{
    for (struct esi_session **link = &sessions; *link;) {
        struct esi_session *s = *link;
        if (!s->is_closed || s->has_thread) {
            link = &s->next;
            continue;
        }
        esi_assert(s->state != RUNNING); /* a query uses its session without the lock */
        *link = s->next;
        pthread_cond_destroy(&s->changed);
        free(s->packet.bytes);
        free(s);
    }
}

static const char *sessions_add(const char *watcher, es_pid relay, int owner_socket, struct esi_session **out)
{
    int count = 0;
    for (const struct esi_session *s = sessions; s; s = s->next) {
        const bool is_in_use = !s->is_closed || s->state == RUNNING;
        const bool is_same_kind = es_pid_is_none(s->relay) == es_pid_is_none(relay); /* local or remote */
        if (is_in_use && is_same_kind)
            count++;
    }
    if (count >= ESI_WATCHERS_MAX)
        return ESI_TOO_MANY_WATCHERS;
    struct esi_session *s = malloc(sizeof *s);
    if (!s)
        return "the node has no memory for a watcher";
    *s = (struct esi_session){
        .next = sessions, .relay = relay, .owner_socket = owner_socket, .changed = PTHREAD_COND_INITIALIZER};
    (void)snprintf(s->watcher.name, sizeof s->watcher.name, "%s", watcher);
    esi_park_init(&s->watcher.gone);
    sessions = s;
    *out = s;
    esi_watchdog_request_update();
    return NULL;
}

static bool session_is_working(const struct esi_session *s)
{
    return s->state == RUNNING || (s->state == ASKED && !s->end_reason);
}

/* ---- for the owner ---- */

static const char *session_open(const char *watcher, es_pid relay, int owner_socket, struct esi_session **out)
{
    const uint32_t before = esi_uninterrupted_lock(&sessions_lock);
    const char *refusal = is_started ? sessions_add(watcher, relay, owner_socket, out)
                                     : "the node is stopping, or is simulated";
    esi_uninterrupted_unlock(&sessions_lock, before);
    return refusal;
}

const char *esi_session_open(const char *watcher, es_pid relay, struct esi_session **out)
{
    return session_open(watcher, relay, -1, out);
}

const char *esi_session_open_here(const char *watcher, int socket, struct esi_session **out)
{
    esi_assert(esi_main_thread_is_caller());
    return session_open(watcher, ES_NO_PID, socket, out);
}

void esi_session_close(struct esi_session *s)
{
    const uint32_t before = esi_uninterrupted_lock(&sessions_lock);
    s->is_closed = true;
    session_end(s, "the watcher has disconnected");
    sessions_free_unused();
    esi_uninterrupted_unlock(&sessions_lock, before);
}

void esi_session_ask(struct esi_session *s, struct esi_etf_packet request, const char *restriction)
{
    const uint32_t before = esi_uninterrupted_lock(&sessions_lock);
    session_become(s, ASKED);
    esi_assert(!s->packet.bytes); /* the owner has taken the last reply */
    s->packet = request;
    s->watcher.restriction = restriction;
    pthread_cond_broadcast(&s->changed);
    esi_uninterrupted_unlock(&sessions_lock, before);
}

bool esi_session_take(struct esi_session *s, int64_t timeout_ms, struct esi_etf_packet *out)
{
    const int64_t until_ns = (int64_t)esi_clock_now_ns() + timeout_ms * ESI_NS_PER_MS;
    const struct timespec until = {until_ns / ESI_NS_PER_S, until_ns % ESI_NS_PER_S};
    const uint32_t before = esi_uninterrupted_lock(&sessions_lock);
    esi_assert(s->state != IDLE);
    if (s->owner_socket >= 0 && session_is_working(s))
        session_answer(s);
    for (bool has_time = timeout_ms > 0; has_time && session_is_working(s);)
        has_time = pthread_cond_clockwait(&s->changed, &sessions_lock, CLOCK_MONOTONIC, &until) == 0;
    const bool is_ready = !session_is_working(s);
    if (is_ready) {
        if (s->state == ASKED) {
            free(s->packet.bytes);
            s->packet = esi_etf_error(s->end_reason);
        }
        *out = s->packet;
        s->packet = (struct esi_etf_packet){0};
        session_become(s, IDLE);
    }
    esi_uninterrupted_unlock(&sessions_lock, before);
    return is_ready;
}

/* ---- for the node ---- */

static void session_start_thread(struct esi_session *s)
{
    s->has_thread = esi_thread_open(session_main, s, "engset-query", NULL, &s->thread) == ES_OK;
    if (!s->has_thread) {
        s->has_main_thread = esi_main_thread_lend(session_main, s);
        s->has_thread = s->has_main_thread;
    }
    if (!s->has_thread)
        session_end(s, "the node cannot start a thread: see its ulimit -u and pids.max");
}

/* The main thread may be in a query, and then sees neither the node's stop nor its socket. */
static void session_check_main_thread(struct esi_session *s)
{
    if (s->end_reason)
        return;
    if (esi_main_thread_is_needed())
        session_end(s, node_stops);
    else if (s->owner_socket >= 0 && poll(&(struct pollfd){.fd = s->owner_socket}, 1, 0) > 0)
        session_end(s, "the watcher has disconnected");
}

void esi_sessions_update(void)
{
    pthread_mutex_lock(&sessions_lock);
    for (struct esi_session *s = sessions; s; s = s->next) {
        if (s->has_main_thread || s->owner_socket >= 0)
            session_check_main_thread(s);
        else if (s->has_thread)
            s->has_thread = pthread_tryjoin_np(s->thread.handle, NULL) != 0;
        else if (!s->end_reason)
            session_start_thread(s);
    }
    sessions_free_unused();
    pthread_mutex_unlock(&sessions_lock);
}

void esi_sessions_start(void)
{
    pthread_mutex_lock(&sessions_lock);
    is_started = true;
    pthread_mutex_unlock(&sessions_lock);
}

void esi_sessions_stop(void)
{
    pthread_mutex_lock(&sessions_lock);
    is_started = false;
    for (struct esi_session *s = sessions; s; s = s->next)
        session_end(s, node_stops);
    for (struct esi_session *s = sessions; s; s = s->next) {
        if (!s->has_thread)
            continue;
        esi_assert(!s->has_main_thread);
        pthread_mutex_unlock(&sessions_lock); /* has_thread keeps `s` in the list */
        esi_thread_join(&s->thread);
        pthread_mutex_lock(&sessions_lock);
        s->has_thread = false;
    }
    sessions_free_unused();
    pthread_mutex_unlock(&sessions_lock);
}
