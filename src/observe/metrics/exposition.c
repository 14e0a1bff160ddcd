/* exposition.c - names the figures of a node, and writes them. No label of the runtime names a process or a
 * peer, so the number of its series depends only on the number of services, of certificates, and of sources of leaks. */
#include "observe/metrics/exposition.h"

#include <locale.h>
#include <stdlib.h>
#include "metrics/label.h"
#include "observe/metrics/reply.h"

/* A name that ends in _total is that of a counter. */
static const struct figure {
    const char *name, *field;
    double divisor;
    const char *help;
} figures[] = {
    {"uptime_seconds", "uptime_ms", 1e3, "Time since the node started."},
    {"schedulers", "schedulers", 1, "Schedulers of the node."},
    {"threads", "threads", 1, "Worker threads of the node."},
    {"run_queue_processes", "run_queue", 1, "Processes that wait for a scheduler."},
    {"stranded_processes", "stranded", 1, "Killed processes whose thread is still stuck in a call."},
    {"needs_restart", "needs_restart", 1, "1 once a process has crashed for a dead lock, otherwise 0."},
    {"processes", "processes", 1, "Processes that exist."},
    {"processes_max", "processes_max", 1, "The limit of processes."},
    {"atoms", "atoms", 1, "Atoms that exist."},
    {"atoms_max", "atoms_max", 1, "The limit of atoms."},
    {"descriptors", "descriptors", 1, "Open file descriptors."},
    {"descriptors_max", "descriptors_max", 1, "The limit of file descriptors."},
    {"resident_bytes", "resident_bytes", 1, "Resident memory of the OS process."},
    {"cgroup_memory_bytes", "cgroup_memory_bytes", 1,
     "Memory of the cgroup, without cache that can be dropped."},
    {"cgroup_memory_max_bytes", "cgroup_memory_max_bytes", 1, "The limit of that memory."},
    {"cpu_quota_cores", "cpu_quota_millicores", 1e3, "The CPU quota of the cgroup."},
    {"cpu_seconds_total", "cpu_ns", 1e9, "Processor time of the OS process."},
    {"watching_cpu_seconds_total", "watching_cpu_ns", 1e9, "Processor time spent on queries."},
    {"spawns_total", "spawns", 1, "Processes started."},
    {"crashes_total", "crashes", 1, "Processes that crashed."},
    {"restarts_total", "restarts", 1, "Restarts by supervisors."},
    {"handovers_total", "handovers", 1, "Times that a scheduler left a stuck thread."},
    {"connections", "connections", 1, "Open connections of all listeners."},
    {"connections_accepted_total", "connections_accepted", 1, "Connections that listeners have accepted."},
    {"timers", "timers", 1, "Timers that will send a message."},
    {"tables", "tables", 1, "Tables that exist."},
    {"call_timeouts_total", "call_timeouts", 1, "Calls that got no reply in time."},
    {"log_errors_total", "log_errors", 1, "Logged events of the level error, or a more severe one."},
    {"log_dropped_total", "log_dropped", 1, "Events that a log handler has dropped."},
    {"schedulers_busy_seconds_total", "schedulers_busy_ns", 1e9, "Time in which schedulers had work."},
    {0},
};

/* Each has the label `service`. */
static const struct figure service_figures[] = {
    {"service_running", "is_served", 1, "1 if the copy or all shards have a holder, and have started."},
    {"service_votes", "votes", 1, "Nodes that are in contact and vote."},
    {"service_votes_needed", "majority", 1, "The majority of the listed nodes."},
    {"service_members", "members", 1, "Members of an elastic service."},
    {"service_evictions_total", "evictions", 1, "Evictions of members that this node has seen."},
    {"service_shards", "shards", 1, "Shards of the service; 1 if it has a single copy."},
    {"service_held_shards", "held", 1, "Shards that this node holds."},
    {"service_unheld_shards", "unheld", 1, "Shards with no known holder."},
    {"service_entities", "entities", 1, "Entities that are active on this node."},
    {"service_drained", "is_drained", 1, "1 if this node is drained."},
    {"service_problem", "problem", 1, "1 if engset services names a problem."},
    {"service_starting_seconds", "starting_ms", 1e3, "Time for which the copy has been in its init."},
    {"service_moves_total", "moves", 1, "Changes of holder that this node has seen."},
    {"service_failed_moves_total", "failed_moves", 1, "Moves that have failed."},
    {"service_loads_total", "loads", 1, "Rows that the entities of this node have asked for."},
    {"service_load_failures_total", "load_failures", 1, "Loads that have failed."},
    {"service_load_seconds_total", "load_us", 1e6, "Time for which entities have waited for loads."},
    {"service_commits_total", "commits", 1,
     "Changed states that the entities of this node have had to store."},
    {"service_commit_failures_total", "commit_failures", 1,
     "Commits that were rejected, or have an unknown outcome."},
    {"service_commit_seconds_total", "commit_us", 1e6, "Time for which entities have waited for commits."},
    {"service_unsent_messages", "unsent_messages", 1,
     "Posted messages in the outboxes of this node's shards."},
    {"service_oldest_message_seconds", "message_age_ms", 1e3, "Age of the oldest unsent message."},
    {"service_due_alarms", "due_alarms", 1,
     "Alarms that this node has found due, and that have not finished."},
    {"service_oldest_alarm_seconds", "alarm_age_ms", 1e3, "Time by which the oldest due alarm is late."},
    {0},
};

static const struct figure program_figures[] = {
    {"metric_series", "series", 1, "Series of the program's own metrics."},
    {"metric_series_max", "series_max", 1, "The limit of these series."},
    {"metric_overflows_total", "overflowed", 1, "Uses of label values beyond a limit of series."},
    {"metric_dropped_total", "dropped", 1, "Updates with an invalid number, or of a refused metric."},
    {0},
};

struct writer {
    struct esi_metric_sink sink;
    struct esi_metric_sample sample;
};

void esi_exposition_number(char out[ESI_METRIC_NUMBER_BYTES], double value)
{
    locale_t plain = newlocale(LC_ALL_MASK, "C", NULL); /* a static object of libc */
    locale_t before = uselocale(plain);
    (void)snprintf(out, ESI_METRIC_NUMBER_BYTES, "%.15g", value);
    if (__builtin_islessgreater(strtod(out, NULL), value))
        (void)snprintf(out, ESI_METRIC_NUMBER_BYTES, "%.17g", value);
    (void)uselocale(before); /* it is valid */
    (void)freelocale(plain); /* it cannot fail */
}

/* `out` is a text of a sample. */
static void value_copy(char *out, struct esi_etf_reader value)
{
    const struct esi_etf_item item = esi_reply_item(value);
    if (item.kind == ESI_ETF_INT)
        esi_exposition_number(out, (double)item.number);
    else
        esi_label_copy(out, ESI_SAMPLE_TEXT_MAX, item.text,
                       item.kind == ESI_ETF_TEXT ? (size_t)item.number : 0);
}

/* A text counts as 1. */
static double value_number(struct esi_etf_reader value)
{
    const struct esi_etf_item item = esi_reply_item(value);
    return item.kind == ESI_ETF_TEXT ? 1 : (double)item.number;
}

static void label_add(struct writer *w, const char *name, struct esi_etf_reader value)
{
    const int index = w->sample.label_count++;
    esi_label_copy(w->sample.labels[index].name, ESI_SAMPLE_TEXT_MAX, name, SIZE_MAX);
    value_copy(w->sample.labels[index].value, value);
}

/* ---- the runtime's metrics ---- */

static void runtime_begin(struct writer *w, const char *name, const char *help)
{
    (void)snprintf(w->sample.name, sizeof w->sample.name, "engset_%s", name);
    w->sink.metric(w->sink.context, w->sample.name, strstr(name, "_total") ? "counter" : "gauge", help);
}

/* Uses up the labels that were added. */
static void runtime_sample(struct writer *w, double value)
{
    w->sample.suffix = "";
    esi_exposition_number(w->sample.value, value);
    w->sink.sample(w->sink.context, &w->sample);
    w->sample.label_count = 0;
}

static void figures_write(struct writer *w, const struct figure *figure, struct esi_etf_reader reply)
{
    for (; figure->name; figure++) {
        const struct esi_etf_item item = esi_reply_item(esi_reply_field(reply, figure->field));
        if (item.kind != ESI_ETF_INT)
            continue;
        runtime_begin(w, figure->name, figure->help);
        runtime_sample(w, (double)item.number / figure->divisor);
    }
}

static void leaks_write(struct writer *w, struct esi_etf_reader reply)
{
    struct esi_reply_items leaks = esi_reply_items(esi_reply_field(reply, "leaks"));
    if (leaks.left > 0)
        runtime_begin(w, "leaked_bytes_total",
                      "Bytes from malloc() that crashes and kills have left allocated.");
    for (struct esi_etf_reader leak; esi_reply_next(&leaks, &leak);) {
        label_add(w, "source", esi_reply_field(leak, "source"));
        runtime_sample(w, value_number(esi_reply_field(leak, "bytes")));
    }
}

static void certificates_write(struct writer *w, struct esi_etf_reader reply)
{
    struct esi_reply_items certificates = esi_reply_items(esi_reply_field(reply, "certificates"));
    if (certificates.left > 0)
        runtime_begin(w, "certificate_expiry_timestamp_seconds",
                      "Unix time at which the certificate, or one of its issuers, expires.");
    for (struct esi_etf_reader certificate; esi_reply_next(&certificates, &certificate);) {
        label_add(w, "kind", esi_reply_field(certificate, "kind"));
        label_add(w, "name", esi_reply_field(certificate, "name"));
        runtime_sample(w, value_number(esi_reply_field(certificate, "expires_s")));
    }
}

static void overview_write(struct writer *w, struct esi_etf_reader reply)
{
    runtime_begin(w, "node_info", "The node, its program and the version of Engset.");
    label_add(w, "node", esi_reply_field(reply, "node"));
    label_add(w, "program", esi_reply_field(reply, "program"));
    label_add(w, "version", esi_reply_field(reply, "engset_version"));
    runtime_sample(w, 1);
    figures_write(w, figures, reply);
    leaks_write(w, reply);
    certificates_write(w, reply);
    runtime_begin(w, "memory_bytes", "Memory by kind.");
    struct esi_reply_items memory = esi_reply_items(esi_reply_field(reply, "memory"));
    for (struct esi_etf_reader kind, bytes;
         esi_reply_next(&memory, &kind) && esi_reply_next(&memory, &bytes);) {
        label_add(w, "kind", kind);
        runtime_sample(w, value_number(bytes));
    }
}

static void mailbox_write(struct writer *w, struct esi_etf_reader reply)
{
    const struct esi_reply_items processes = esi_reply_items(esi_reply_field(reply, "processes"));
    runtime_begin(w, "longest_mailbox_messages", "Messages in the longest mailbox.");
    runtime_sample(w, processes.left ? value_number(esi_reply_field(processes.next, "messages")) : 0);
}

static void peers_write(struct writer *w, struct esi_etf_reader reply)
{
    struct esi_reply_items peers = esi_reply_items(esi_reply_field(reply, "nodes"));
    double connected = 0, queued = 0;
    for (struct esi_etf_reader peer; esi_reply_next(&peers, &peer);) {
        const bool is_hidden = value_number(esi_reply_field(peer, "is_hidden")) > 0;
        connected += esi_reply_is(esi_reply_field(peer, "state"), "connected") && !is_hidden;
        queued += value_number(esi_reply_field(peer, "queued_messages"));
    }
    runtime_begin(w, "peers", "Connected nodes that are not hidden.");
    runtime_sample(w, connected);
    runtime_begin(w, "peer_queued_messages", "Messages that wait to be sent to other nodes.");
    runtime_sample(w, queued);
}

static void services_write(struct writer *w, struct esi_etf_reader reply)
{
    const struct esi_reply_items all = esi_reply_items(esi_reply_field(reply, "services"));
    for (const struct figure *figure = service_figures; all.left > 0 && figure->name; figure++) {
        struct esi_reply_items services = all;
        runtime_begin(w, figure->name, figure->help);
        for (struct esi_etf_reader service; esi_reply_next(&services, &service);) {
            const struct esi_etf_reader value = esi_reply_field(service, figure->field);
            if (!value.at)
                continue;
            label_add(w, "service", esi_reply_field(service, "name"));
            runtime_sample(w, value_number(value) / figure->divisor);
        }
    }
}

/* ---- the program's metrics ---- */

static void program_sample(struct writer *w, const char *suffix, struct esi_etf_reader value)
{
    w->sample.suffix = suffix;
    value_copy(w->sample.value, value);
    w->sink.sample(w->sink.context, &w->sample);
}

static void histogram_write(struct writer *w, struct esi_reply_items bounds, struct esi_etf_reader series)
{
    struct esi_reply_items buckets = esi_reply_items(esi_reply_field(series, "buckets"));
    char *le = w->sample.labels[w->sample.label_count].value;
    label_add(w, "le", bounds.next);
    for (struct esi_etf_reader bound, count;
         esi_reply_next(&bounds, &bound) && esi_reply_next(&buckets, &count);) {
        value_copy(le, bound);
        program_sample(w, "_bucket", count);
    }
    memcpy(le, "+Inf", sizeof "+Inf");
    program_sample(w, "_bucket", esi_reply_field(series, "count"));
    w->sample.label_count--;
    program_sample(w, "_sum", esi_reply_field(series, "sum"));
    program_sample(w, "_count", esi_reply_field(series, "count"));
}

static void series_write(struct writer *w, struct esi_reply_items bounds, struct esi_etf_reader series)
{
    struct esi_reply_items labels = esi_reply_items(esi_reply_field(series, "labels"));
    struct esi_etf_reader key, value;
    while (w->sample.label_count < ESI_METRIC_LABELS_MAX && esi_reply_next(&labels, &key) &&
           esi_reply_next(&labels, &value)) {
        const int index = w->sample.label_count++;
        value_copy(w->sample.labels[index].name, key);
        value_copy(w->sample.labels[index].value, value);
    }
    if (bounds.left > 0)
        histogram_write(w, bounds, series);
    else
        program_sample(w, "", esi_reply_field(series, "value"));
    w->sample.label_count = 0;
}

static void program_write(struct writer *w, struct esi_etf_reader reply)
{
    figures_write(w, program_figures, reply);
    struct esi_reply_items metrics = esi_reply_items(esi_reply_field(reply, "metrics"));
    for (struct esi_etf_reader metric; esi_reply_next(&metrics, &metric);) {
        char type[ESI_SAMPLE_TEXT_MAX + 1], help[ESI_SAMPLE_TEXT_MAX + 1];
        value_copy(w->sample.name, esi_reply_field(metric, "name"));
        value_copy(type, esi_reply_field(metric, "type"));
        value_copy(help, esi_reply_field(metric, "help"));
        w->sink.metric(w->sink.context, w->sample.name, type, help);
        const struct esi_reply_items bounds = esi_reply_items(esi_reply_field(metric, "bounds"));
        struct esi_reply_items all = esi_reply_items(esi_reply_field(metric, "series"));
        for (struct esi_etf_reader series; esi_reply_next(&all, &series);)
            series_write(w, bounds, series);
    }
}

void esi_exposition_write(const struct esi_etf_packet replies[ESI_METRIC_REPLIES],
                          struct esi_metric_sink sink)
{
    static void (*const parts[])(struct writer *, struct esi_etf_reader) = {
        [ESI_FROM_OVERVIEW] = overview_write, [ESI_FROM_PROCESSES] = mailbox_write,
        [ESI_FROM_NODES] = peers_write,       [ESI_FROM_SERVICES] = services_write,
        [ESI_FROM_METRICS] = program_write,
    };
    struct writer w = {.sink = sink};
    for (int i = 0; i < ESI_METRIC_REPLIES; i++)
        if (replies[i].size > 0)
            parts[i](&w, esi_reply_root(replies[i]));
}

/* ---- the text. The owner of the stream checks it for errors ---- */

static void text_quote(FILE *out, const char *text, const char *quoted)
{
    for (; *text; text++) {
        if (strchr(quoted, *text))
            fputc('\\', out);
        fputc(*text, out);
    }
}

static void text_metric(void *out, const char *name, const char *type, const char *help)
{
    fprintf(out, "# HELP %s ", name);
    text_quote(out, help, "\\");
    fprintf(out, "\n# TYPE %s %s\n", name, type);
}

static void text_sample(void *out, const struct esi_metric_sample *sample)
{
    fprintf(out, "%s%s", sample->name, sample->suffix);
    for (int i = 0; i < sample->label_count; i++) {
        fprintf(out, "%c%s=\"", i ? ',' : '{', sample->labels[i].name);
        text_quote(out, sample->labels[i].value, "\"\\");
        fputc('"', out);
    }
    fprintf(out, "%s %s\n", sample->label_count ? "}" : "", sample->value);
}

struct esi_metric_sink esi_exposition_text(FILE *out)
{
    return (struct esi_metric_sink){text_metric, text_sample, out};
}
