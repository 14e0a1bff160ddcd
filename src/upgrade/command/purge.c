/* purge.c - retires and unloads versions that nothing holds. */
#include <engset/link.h>
#include <string.h>
#include "proc/call/call.h"
#include "upgrade/command/commands.h"
#include "upgrade/command/transition.h"
#include "upgrade/load/holders.h"
#include "upgrade/load/setup.h"
#include "upgrade/trial/alarm.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/state.h"
#include "upgrade/switch/changeover.h"

enum { LISTED_MAX = 20, ROUNDS = 5, ROUND_MS = 20, ANSWER_MS = 1000 };
enum { AUTOMATIC_ANSWER_MS = 100 }; /* short: a fall-back may become due meanwhile */

static const char *const hold_texts[] = {
    [ESI_HOLD_RUNS] = "runs its code",
    [ESI_HOLD_DESTRUCTOR] = "has one of its destructors, or one for its data",
    [ESI_HOLD_LOG] = "is one of its log handlers",
    [ESI_HOLD_POINTS] = "has a pointer to its code or data",
    [ESI_HOLD_CONTRACT] = "has a conversation by one of its contracts",
    [ESI_HOLD_BLOCKING] = "runs one of its functions for es_blocking()",
    [ESI_HOLD_UNKNOWN] = "has not replied yet",
};

static bool purge_is_in_use(const struct esi_version *version)
{
    return version == esi_version_current || strcmp(version->name, esi_release_good()) == 0;
}

static void purge_log_unloaded(const char *name, const char *obstacle)
{
    if (obstacle)
        esi_release_log("version %s is no longer used, but stays in memory: %s", name, obstacle);
    else
        esi_release_log("version %s is unloaded", name);
}

static es_err purge_unload(struct esi_version *version, bool may_unmap)
{
    const char *obstacle;
    version->may_unmap = may_unmap;
    if (may_unmap)
        esi_setup_release(version->setup);
    es_err error = esi_version_unload(version, &obstacle);
    if (error == ES_OK && may_unmap)
        purge_log_unloaded(version->name, obstacle);
    else if (error == ES_OK)
        esi_release_log("version %s is retired: its code and variables stay in memory until a purge",
                        version->name);
    return error;
}

static enum esi_holders_scope purge_scope(struct esi_setup_runs setup)
{
    return esi_setup_has_survivor(setup) ? ESI_HOLDERS_WITH_SETUP : ESI_HOLDERS_ALL;
}

/* ---- by command ---- */

struct purge {
    bool kills, lists;
    int64_t count, unknown, pointing;
};

static bool is_supervisor(es_pid pid)
{
    /* relaxed: the process set the flag before it answered the search. */
    return atomic_load_explicit(&esi_process_slot(pid.id)->flags, memory_order_relaxed) & ESI_FLAG_DECIDES;
}

static bool purge_found(es_pid pid, enum esi_hold hold, void *context)
{
    struct purge *p = context;
    char process[96] = "something";
    /* A supervisor that only has a child specification of the version is spared: its children would end with
     * it. */
    const bool kills = p->kills && !es_pid_is_none(pid) && hold != ESI_HOLD_UNKNOWN &&
                       (hold == ESI_HOLD_RUNS || !is_supervisor(pid));
    if (!es_pid_is_none(pid))
        esi_print_whom(process, sizeof process, es_lend(pid));
    if (kills || p->lists) {
        p->count++;
        if (p->count <= LISTED_MAX)
            esi_release_reply("  %s %s%s", process, hold_texts[hold], kills ? ": killed" : "");
    }
    if (kills)
        esi_release_kill(pid);
    p->unknown += hold == ESI_HOLD_UNKNOWN;
    p->pointing += hold == ESI_HOLD_POINTS;
    return true;
}

static es_err purge_check_stranded(const char *name, struct esi_span span)
{
    char process[96];
    const es_pid pid = esi_holders_find_stranded(span);
    if (es_pid_is_none(pid))
        return ES_OK;
    esi_print_whom(process, sizeof process, es_lend(pid));
    esi_release_reply("  %s could not be ended (E0121), and its thread may still run its code", process);
    return es_fail(ES_EBUSY, "version %s stays loaded until that call returns, or until upgrade --restart",
                   name);
}

static const char *purge_advice(const struct purge *p, int64_t holders)
{
    if (p->unknown == holders)
        return ". Nothing is unloaded while a process is blocked or computes, but that prevents no upgrade";
    if (p->kills)
        return " that were not terminated";
    if (p->pointing == holders)
        return ", which only point to it. That costs its memory, but prevents no upgrade";
    return "; --kill terminates the processes among them";
}

/* A process that is starting or ending needs a moment, so there are several rounds. The last round lists the
 * holders. */
static es_err purge_check_holders(const char *name, struct esi_span span, struct esi_setup_runs setup,
                                  bool kills)
{
    struct purge p = {.kills = kills};
    int64_t holders = 0;
    for (int round = 1; !p.lists; round++) {
        p.lists = round == ROUNDS || (!kills && holders > p.unknown);
        p.unknown = 0;
        p.pointing = 0;
        holders = esi_holders_find(span, purge_scope(setup), ANSWER_MS, purge_found, &p);
        if (holders == 0)
            break;
        if (!p.lists && (kills || holders == p.unknown))
            es_sleep(ROUND_MS);
    }
    if (p.count > LISTED_MAX)
        esi_release_reply("  and %lld more", (long long)(p.count - LISTED_MAX));
    if (holders == 0)
        return purge_check_stranded(name, span);
    return es_fail(ES_EBUSY, "version %s stays loaded: it has %lld holders%s", name, (long long)holders,
                   purge_advice(&p, holders));
}

static es_err purge_loaded(struct esi_version *version, bool kills)
{
    const es_err error = purge_check_holders(version->name, esi_version_span(version), version->setup, kills);
    if (error != ES_OK)
        return error;
    return purge_unload(version, true);
}

/* A thread or a callback may have brought processes into the code of a retired version again. */
static es_err purge_retired(struct esi_retired *retired, bool kills)
{
    char name[ESI_VERSION_BYTES];
    const char *obstacle;
    memcpy(name, retired->name, sizeof name);
    es_err error = purge_check_holders(name, retired->objects.span, retired->setup, kills);
    if (error != ES_OK)
        return error;
    esi_setup_release(retired->setup);
    error = esi_version_unload_retired(retired, &obstacle);
    if (error == ES_OK)
        purge_log_unloaded(name, obstacle);
    return error;
}

static bool purge_selects(const struct esi_release_request *request, const char *name)
{
    return !request->command.version || strcmp(request->version, name) == 0;
}

static bool purge_selects_loaded(const struct esi_release_request *request, const struct esi_version *version)
{
    if (!version->end || version->is_builtin || purge_is_in_use(version))
        return false;
    return purge_selects(request, version->name);
}

static void purge_warn_of_setup(const char *name, struct esi_setup_runs setup)
{
    if (esi_setup_may_have_hooks(setup))
        esi_release_log("warning: the .setup of version %s has run after that of version %s. A hook that it "
                        "has given to a library will point to unloaded code: restart the node if it has, "
                        "unless a .setup of the current version has replaced that hook since",
                        name, esi_version_current->name);
}

/* Sends all warnings before anything is unloaded: such a hook may crash the node. Returns the number of the
 * versions that the request selects. */
static int purge_warn(const struct esi_release_request *request)
{
    int count = 0;
    for (const struct esi_version *v = esi_versions; v < esi_versions + ESI_VERSIONS; v++) {
        if (!purge_selects_loaded(request, v))
            continue;
        purge_warn_of_setup(v->name, v->setup);
        count++;
    }
    for (const struct esi_retired *r = esi_retired_newest(); r; r = r->older) {
        if (!purge_selects(request, r->name))
            continue;
        purge_warn_of_setup(r->name, r->setup);
        count++;
    }
    if (count > 0)
        esi_release_reply("you guarantee that no thread, signal handler, library or malloc() block refers to "
                          "what is purged");
    return count;
}

es_err esi_command_purge(const struct esi_release_request *request)
{
    const struct esi_version *named = esi_version_named(request->version);
    es_err error = esi_changeover_settle(ANSWER_MS);
    if (error != ES_OK)
        return error;
    if (named && purge_is_in_use(named))
        return es_fail(ES_EINVAL, "version %s is the %s one", named->name,
                       named == esi_version_current ? "current" : "known good");
    if (named && named->is_builtin)
        return es_fail(ES_EINVAL, "version %s is in the executable, which cannot be unloaded", named->name);
    const int count = purge_warn(request);
    for (struct esi_version *v = esi_versions; v < esi_versions + ESI_VERSIONS; v++) {
        if (!purge_selects_loaded(request, v))
            continue;
        es_err result = purge_loaded(v, request->command.kill);
        error = result == ES_OK ? error : result;
    }
    for (struct esi_retired *r = esi_retired_newest(), *older; r; r = older) {
        older = r->older;
        es_err result = purge_selects(request, r->name) ? purge_retired(r, request->command.kill) : ES_OK;
        error = result == ES_OK ? error : result;
        if (result == ES_EBUSY && esi_holders_have_silent()) /* hundreds more might each wait for it */
            break;
    }
    if (count == 0 && request->command.version)
        return es_fail(ES_ENOTFOUND, "version %s is not loaded", request->version);
    if (count == 0)
        esi_release_reply("no old version is loaded");
    return error;
}

/* ---- automatic retirement ---- */

static bool purge_stop_at_first(es_pid pid, enum esi_hold hold, void *context)
{
    (void)pid, (void)hold, (void)context;
    return false;
}

/* A rollback may need the conversions of the versions in between. */
static bool purge_is_needed_for_rollback(const struct esi_version *version)
{
    return version->is_on_a_route && esi_version_is_on_trial();
}

static bool purge_finds_holder(const struct esi_version *version, enum esi_holders_scope scope)
{
    return esi_holders_find(esi_version_span(version), scope, AUTOMATIC_ANSWER_MS, purge_stop_at_first,
                            NULL) > 0;
}

/* The version has no ordinary holder. */
static bool purge_may_unmap(const struct esi_version *version)
{
    const struct esi_span span = esi_version_span(version);
    if (!esi_release_options.auto_purge || esi_setup_may_have_hooks(version->setup))
        return false;
    if (esi_setup_has_survivor(version->setup) && purge_finds_holder(version, ESI_HOLDERS_WITH_SETUP))
        return false;
    return es_pid_is_none(esi_holders_find_stranded(span));
}

static bool purge_is_old(const struct esi_version *version)
{
    if (!version->end || !version->may_retire || version->is_builtin)
        return false;
    return !purge_is_in_use(version) && !purge_is_needed_for_rollback(version);
}

/* Retires or unloads an old version. False: it has a holder, or a process cannot be searched. */
static bool purge_try(struct esi_version *version)
{
    if (esi_holders_have_silent() || purge_finds_holder(version, ESI_HOLDERS_ALL))
        return false;
    return purge_unload(version, purge_may_unmap(version)) == ES_OK;
}

/* As purge_try(), for a version that is in the way of a command. It is retired unless something runs it. After a
 * failure the load reports the obstacle. */
static void purge_make_way(struct esi_version *version)
{
    if (purge_try(version))
        return;
    if (!purge_finds_holder(version, ESI_HOLDERS_OF_CODE))
        purge_unload(version, false);
}

static bool keeps_dry_runs;

void esi_purge_keep_dry_runs(bool keeps)
{
    keeps_dry_runs = keeps && !esi_release_options.auto_purge;
}

bool esi_purge_unused(void)
{
    bool is_done = true;
    if (esi_changeover_settle(0) != ES_OK)
        return false;
    for (struct esi_version *v = esi_versions; v < esi_versions + ESI_VERSIONS; v++) {
        const bool is_kept = keeps_dry_runs && !v->has_run;
        if (purge_is_old(v) && !is_kept)
            is_done &= purge_try(v);
    }
    return is_done;
}

void esi_purge_changed_dry_runs(void)
{
    struct esi_version *same;
    for (struct esi_version *v = esi_versions; v < esi_versions + ESI_VERSIONS; v++) {
        if (v->has_run || !purge_is_old(v))
            continue;
        const bool has_changed = esi_version_load(&esi_release_options, v->name, true, &same) != ES_OK;
        if (has_changed && esi_changeover_settle(0) == ES_OK)
            purge_make_way(v);
    }
}

static int purge_count_loaded(void)
{
    int loaded = 0;
    for (int i = 0; i < ESI_VERSIONS; i++)
        loaded += esi_versions[i].end != 0;
    return loaded;
}

/* While slots are plentiful, a version that may be pointed to stays loaded: it can be unloaded automatically when the
 * pointers are gone, and crashes in its code count against it. A process with long callbacks may still be late from
 * the last change. The command waits for it only if it would otherwise fail. */
void esi_purge_free_slots(const char *wanted)
{
    const int loaded = purge_count_loaded();
    if (loaded <= ESI_VERSIONS / 2)
        return;
    if (esi_changeover_settle(loaded == ESI_VERSIONS ? ESI_CHANGE_VERSION_MS : 0) != ES_OK)
        return;
    for (struct esi_version *v = esi_versions; v < esi_versions + ESI_VERSIONS; v++) {
        const bool is_reused = !v->has_run && strcmp(v->name, wanted) == 0;
        if (purge_is_old(v) && !is_reused)
            purge_make_way(v);
    }
}
