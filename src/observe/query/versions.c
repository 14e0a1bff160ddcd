/* versions.c - the query `versions`: the loaded and the refused versions of the release, and the trial. */
#include <stdlib.h>
#include <string.h>
#include "observe/queries.h"
#include "observe/query/optional.h"
#include "proc/process/kin.h"
#include "upgrade/trial/scores.h"
#include "upgrade/release/snapshot.h"

static void versions_count_processes(int64_t counts[ESI_VERSIONS])
{
    struct esi_kin process;
    es_info info;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        const struct esi_version *version =
            es_process_info(process.pid, &info) ? esi_version_at((uintptr_t)info.function) : NULL;
        if (version)
            counts[version - esi_versions]++;
    }
}

static const char *versions_state_of(const struct esi_release_snapshot *release, int slot, const char *good)
{
    if (&esi_versions[slot] == release->current)
        return "current";
    if (&esi_versions[slot] == esi_version_candidate)
        return "candidate";
    if (good && strcmp(release->names[slot], good) == 0)
        return "known good";
    if (esi_record_refusal(&release->record, release->names[slot]))
        return "refused";
    return release->is_old[slot] ? "old" : "loaded";
}

static void versions_put_one(struct esi_query *q, const struct esi_record *record, const char *name,
                             const char *state, int64_t processes)
{
    esi_put_object(q, NULL);
    esi_put_text(q, "version", name);
    esi_put_text(q, "state", state);
    esi_put_int(q, "processes", processes);
    esi_put_text(q, "refusal", esi_record_refusal(record, name));
    esi_put_end(q);
}

static void versions_put_all(struct esi_query *q, const struct esi_release_snapshot *release,
                             const char *good)
{
    const struct esi_record *record = &release->record;
    int64_t counts[ESI_VERSIONS] = {0};
    versions_count_processes(counts);
    for (int slot = 0; slot < ESI_VERSIONS; slot++)
        if (release->names[slot][0])
            versions_put_one(q, record, release->names[slot], versions_state_of(release, slot, good),
                             counts[slot]);
    for (int i = 0; i < record->refused_count; i++) {
        bool is_loaded = false;
        for (int slot = 0; slot < ESI_VERSIONS; slot++)
            is_loaded |= strcmp(release->names[slot], record->refused[i].version) == 0;
        if (!is_loaded)
            versions_put_one(q, record, record->refused[i].version, "refused", 0);
    }
}

static void versions_put_trial(struct esi_query *q, const struct esi_release_snapshot *release,
                               const char *name)
{
    const struct esi_crashes crashes = esi_score_of(release->current, ESI_SCORE_CRASHES);
    const struct esi_crashes good = esi_score_of_baseline(ESI_SCORE_CRASHES);
    esi_put_object(q, "trial");
    esi_put_text(q, "version", name);
    esi_put_int(q, "elapsed_ms", crashes.time_ns / ESI_NS_PER_MS);
    esi_put_int_if(q, "duration_ms", release->trial_ms != ES_INFINITY, release->trial_ms);
    esi_put_int(q, "crashes", crashes.count);
    esi_put_int(q, "crashes_max", esi_verdict_crashes_max(crashes, good));
    esi_put_end(q);
}

void esi_answer_versions(struct esi_query *q)
{
    struct esi_release_snapshot *release = malloc(sizeof *release);
    if (!release) {
        esi_query_fail(q, "the node has no memory for the list of versions");
        return;
    }
    esi_release_snapshot_read(release);
    const char *current = release->current ? release->names[release->current - esi_versions] : NULL;
    const char *good = current ? esi_record_good(&release->record, 0) : NULL;
    esi_put_text(q, "current", current);
    esi_put_text(q, "known_good", good);
    esi_put_list(q, "versions");
    if (current)
        versions_put_all(q, release, good);
    esi_put_end(q);
    if (good && strcmp(current, good) != 0)
        versions_put_trial(q, release, current);
    else
        esi_put_text(q, "trial", NULL);
    esi_put_nonempty(q, "command", current ? release->command : "");
    free(release);
}
