/* peers.c - finds the connections that stand still: the peer takes no byte, or waits to be accepted. */
#include <inttypes.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include "inspect/process.h"
#include "listener/listener.h"
#include "observe/doctor/waiting/checks.h"
#include "observe/doctor/waiting/read_waits.h"
#include "platform/poller.h"
#include "port/descriptor.h"

enum { DESCRIPTORS_MAX = 1 << 20 };

/* Returns the process that waits to write; NULL: none. A listener's connection has a watch in place of a wait. */
static const struct esi_process *descriptor_writer(struct esi_descriptor *d, bool *is_watch)
{
    const struct esi_process *writer = d->waiter[ESI_OUT];
    if (writer || !d->waiter_count)
        return writer;
    pthread_mutex_lock(&d->lock);
    ESI_LIST_EACH(it, &d->waiters)
    {
        const struct esi_fd_waiter *waiter = ESI_CONTAINER_OF(it, struct esi_fd_waiter, in_waiters);
        if (writer || waiter->is_ready || !(waiter->wanted & ESI_POLL_OUT) || (!waiter->process && !d->owner))
            continue;
        *is_watch = !waiter->process;
        writer = waiter->process ? waiter->process : esi_process_slot(d->owner);
    }
    pthread_mutex_unlock(&d->lock);
    return writer;
}

static int descriptor_unsent_bytes(int fd)
{
    int bytes = 0;
    if (ioctl(fd, TIOCOUTQ, &bytes) == 0)
        return bytes;
    return ioctl(fd, FIONREAD, &bytes) == 0 ? bytes : 0; /* a pipe */
}

bool esi_peers_is_accepting(uint64_t id)
{
    for (int fd = 0; fd < DESCRIPTORS_MAX; fd++) {
        const struct esi_descriptor *d = esi_descriptor_find(fd);
        if (d && esi_kind_is_listener(d->kind) && d->waiter[ESI_IN] == esi_process_slot(id))
            return true;
    }
    return false;
}

/* For a TCP listener, Linux gives the length of the queue and its limit in two fields of other names. */
static struct esi_accept_queue accept_queue_read(int fd)
{
    struct tcp_info info = {0};
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}) != 0 ||
        info.tcpi_state != TCP_LISTEN)
        return (struct esi_accept_queue){.fd = fd};
    return (struct esi_accept_queue){
        .fd = fd, .before = info.tcpi_unacked, .queued = info.tcpi_unacked, .limit = info.tcpi_sacked};
}

static void accept_queue_sample(struct esi_accept_queue *queue)
{
    const int64_t queued = accept_queue_read(queue->fd).queued;
    if (queued < queue->queued)
        queue->before = 0;
    queue->queued = queued;
}

static void peers_choose(struct esi_peer_samples *samples)
{
    for (int fd = 0; fd < DESCRIPTORS_MAX && samples->count < ESI_WRITERS_MAX; fd++) {
        struct esi_descriptor *d = esi_descriptor_find(fd);
        if (d && esi_kind_is_listener(d->kind) && samples->queue_count < ESI_ACCEPT_QUEUES_MAX) {
            const struct esi_accept_queue queue = accept_queue_read(fd);
            if (queue.queued > 0)
                samples->queues[samples->queue_count++] = queue;
        }
        bool is_watch = false;
        const struct esi_process *writer = d ? descriptor_writer(d, &is_watch) : NULL;
        const int unsent_bytes = writer ? descriptor_unsent_bytes(fd) : 0;
        if (unsent_bytes > 0)
            samples->writes[samples->count++] =
                (struct esi_stalled_write){.writer = writer->id,
                                           .edges = d->edges[ESI_OUT],
                                           .fd = fd,
                                           .unsent_bytes = unsent_bytes,
                                           .has_deadline = is_watch || writer->alarm_is_set,
                                           .is_of_listener = is_watch};
    }
}

void esi_peers_sample(struct esi_peer_samples *samples, int step)
{
    if (step == 0)
        peers_choose(samples);
    for (size_t i = 0; i < samples->queue_count; i++)
        accept_queue_sample(&samples->queues[i]);
    size_t kept = 0;
    for (size_t i = 0; i < samples->count; i++) {
        const struct esi_stalled_write write = samples->writes[i];
        if (esi_descriptor_find(write.fd)->edges[ESI_OUT] == write.edges &&
            descriptor_unsent_bytes(write.fd) >= write.unsent_bytes)
            samples->writes[kept++] = write;
    }
    samples->count = kept;
}

static void peer_print_address(struct esi_finding *finding, int fd)
{
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;
    char host[NI_MAXHOST], port[NI_MAXSERV];
    if (getpeername(fd, (struct sockaddr *)&address, &size) != 0 || address.ss_family == AF_UNIX)
        return;
    if (getnameinfo((struct sockaddr *)&address, size, host, sizeof host, port, sizeof port,
                    NI_NUMERICHOST | NI_NUMERICSERV) == 0)
        esi_finding_print(finding, " (%s port %s)", host, port);
}

static void peer_report(struct esi_wait_report *report, const struct esi_stalled_write *write)
{
    struct esi_finding *finding = report->finding;
    es_info info;
    if (!esi_inspect_info((es_pid){.id = write->writer}, &info))
        return;
    const int64_t asleep_ms = esi_asleep_ms(write->writer);
    /* Only a descriptor that the poller watches counts its events. */
    const int64_t stalled_ms =
        esi_descriptor_find(write->fd)->is_watched ? MAX(asleep_ms, report->elapsed_ms) : asleep_ms;
    const int64_t waiters = esi_wait_report_waiters(report, write->writer);
    if (!esi_wait_report_begin(report, "peer",
                               esi_decide_peer(stalled_ms, write->has_deadline, info.messages, waiters),
                               write->writer))
        return;
    esi_wait_report_name(report, write->writer);
    esi_finding_print(finding, " cannot write: the peer of descriptor %d", write->fd);
    peer_print_address(finding, write->fd);
    esi_finding_print(finding, " has read nothing for at least %.1f s.", (double)stalled_ms / 1000);
    if (info.messages > 1)
        esi_finding_print(finding, " Its mailbox has %" PRId64 " messages.", info.messages);
    esi_finding_print_waiters(finding, waiters);
    const char *advice =
        write->is_of_listener
            ? "Lower .send_timeout_ms of its listener, or .client_ms of ES_HTTP()."
            : "Give the write a short deadline, and close the connection when that has passed.";
    esi_finding_end(finding, 1, advice, "inspect", finding->culprits->number);
}

void esi_peers_report(struct esi_wait_report *report, const struct esi_peer_samples *samples)
{
    for (size_t i = 0; i < samples->count; i++)
        peer_report(report, &samples->writes[i]);
}

static void peers_report_full_listeners(struct esi_wait_report *report)
{
    struct esi_finding *finding = report->finding;
    struct esi_full_listener full[ESI_ACCEPT_QUEUES_MAX];
    const size_t count = esi_listeners_full(full, ESI_ACCEPT_QUEUES_MAX);
    for (size_t i = 0; i < count; i++) {
        if (!esi_wait_report_begin(report, "backlog", esi_decide_full_listener(full[i].waited_ms),
                                   full[i].id))
            continue;
        esi_wait_report_name(report, full[i].id);
        esi_finding_print(finding,
                          " is at its .max_connections, and clients have waited for at least %.1f s.",
                          (double)full[i].waited_ms / 1000);
        esi_finding_end(finding, 1, "Close idle connections after a timeout, or raise .max_connections.",
                        "inspect", finding->culprits->number);
    }
}

void esi_peers_report_unaccepted(struct esi_wait_report *report, const struct esi_peer_samples *samples)
{
    struct esi_finding *finding = report->finding;
    peers_report_full_listeners(report);
    for (size_t i = 0; i < samples->queue_count; i++) {
        const struct esi_accept_queue *queue = &samples->queues[i];
        const uint64_t owner = esi_descriptor_find(queue->fd)->owner;
        const enum esi_severity severity =
            esi_decide_accept_queue(queue->before, queue->queued, queue->limit);
        if (!owner || !esi_wait_report_begin(report, "backlog", severity, owner))
            continue;
        esi_wait_report_name(report, owner);
        esi_finding_print(finding,
                          " listens on descriptor %d, where %" PRId64 " connections wait to be accepted.",
                          queue->fd, queue->queued);
        esi_finding_end(
            finding, 1,
            "Serve each connection in a process of its own. An ES_LISTENER() may be at its .max_connections.",
            "inspect", finding->culprits->number);
    }
}
