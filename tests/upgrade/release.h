/* tests/upgrade/release.h - a release folder with the versions of `shop`, for stories.
 *
 *     RELEASE_STORY(an_upgrade_converts_the_state, "REL-04") { ... }
 *
 * plays the story on a real node and in simulated worlds, each time with a new folder, in which version 1
 * runs. The node unloads old versions, so that a pointer which the runtime keeps into one is a fault. */
#ifndef TESTS_UPGRADE_RELEASE_H
#define TESTS_UPGRADE_RELEASE_H

#include <sys/stat.h>
#include "quiet.h"
#include "fixtures/shop.h"
#include "story.h"
#include "upgrade/convert/find_losses.h"
#include "upgrade/load/sha256.h"
#include "remove_all.h"
#include "procfs.h"

static char folder[64];
static es_release_options release;
static const char *usual_losses;   /* that each upgrade accepts */
static char command_output[16384]; /* by the last command, with its error */

static inline const char *path_in(const char *version, const char *name)
{
    static char path[256];
    snprintf(path, sizeof path, "%s/%s/%s", folder, version, name);
    return path;
}

/* Returns the hash of `bytes`, which are the module `built` with `size` bytes. Each world has the same
 * modules, and with a sanitizer a hash takes longer than most stories. */
static inline const char *hash_of(const char *built, const char *bytes, size_t size)
{
    static struct {
        char built[64], hash[ESI_HASH_DIGITS + 1];
        size_t size;
    } known[32];
    size_t i = 0;
    while (i < 31 && known[i].size && (known[i].size != size || strcmp(known[i].built, built) != 0))
        i++;
    if (known[i].size != size || strcmp(known[i].built, built) != 0)
        esi_sha256(bytes, size, known[i].hash);
    known[i].size = size;
    snprintf(known[i].built, sizeof known[i].built, "%s", built);
    return known[i].hash;
}

/* Copies a module of the build to a version, with `more` zeros at its end, and adds it to the list there. */
static inline void put_longer(const char *version, const char *name, const char *built, size_t more)
{
    static char bytes[8 << 20];
    char from[512];
    snprintf(from, sizeof from, "%s/%s", MODULES, built);
    (void)mkdir(path_in(version, ""), 0755);
    FILE *in = fopen(from, "r"), *out = fopen(path_in(version, name), "w"),
         *sums = fopen(path_in(version, "SHA256SUMS"), "a");
    if (!in || !out || !sums)
        abort();
    const size_t size = fread(bytes, 1, sizeof bytes - more, in) + more;
    memset(bytes + size - more, 0, more);
    const char *hash = hash_of(built, bytes, size);
    if (fwrite(bytes, 1, size, out) != size || fprintf(sums, "%s  %s\n", hash, name) < 0 || fclose(in) ||
        fclose(out) || fclose(sums))
        abort();
}

static inline void put(const char *version, const char *name, const char *built)
{
    put_longer(version, name, built, 0);
}

static inline void folder_make_empty(void)
{
    snprintf(folder, sizeof folder, "/tmp/engset-release-XXXXXX");
    umask(022);
    esi_losses_assume_comparable = true;
    usual_losses = NULL;
    assert_non_null(mkdtemp(folder));
    release =
        (es_release_options){.folder = folder, .version = "1", .trial_ms = ES_INFINITY, .auto_purge = true};
}

static inline void folder_make(void)
{
    folder_make_empty();
    put("1", "shop.so", "shop_1.so");
    put("2", "shop.so", "shop_2.so");
    put("3", "shop.so", "shop_3.so");
    memset(shop_switches(), 0, sizeof(struct shop_switches));
    usual_losses = "root_supervisor/early root_supervisor/late root_supervisor/till shop";
}

static inline bool opens(void)
{
    return EXPECT(es_release_open(&release) == ES_OK) &&
           EXPECT(es_application_start("shop", ES_START_TEMPORARY, ES_INFINITY, NULL) == ES_OK);
}

static inline void note_line(const char *line, void *unused)
{
    (void)unused;
    snprintf(command_output + strlen(command_output), sizeof command_output - strlen(command_output), "%s\n",
             line);
}

static inline es_err give(es_release_command command)
{
    command_output[0] = '\0';
    command.say = note_line;
    if (!command.accepted_losses && !command.restart)
        command.accepted_losses = usual_losses;
    const es_err error = es_release_do(&command);
    note_line(error == ES_OK ? "" : es_last_detail(), NULL);
    return error;
}

/* After a rejection for losses, repeats the command once with the names that the rejection has printed. */
static inline es_err give_accepting(es_release_command command)
{
    static const char option[] = "add: --accept-loss ";
    char names[1024] = "";
    const es_err error = give(command);
    for (const char *at = command_output; error == ES_EINVAL && (at = strstr(at, option));) {
        const size_t length = strlen(names);
        at += strlen(option);
        snprintf(names + length, sizeof names - length, "%.*s ", (int)strcspn(at, "\n"), at);
    }
    command.accepted_losses = names;
    return *names ? give(command) : error;
}

#define DO(verb_, ...)                give((es_release_command){.verb = ES_RELEASE_##verb_, __VA_ARGS__})
#define UPGRADE(...)                  DO(UPGRADE, .version = __VA_ARGS__)
#define PRINTS(text)                  (strstr(command_output, (text)) != NULL)
#define RUNS(version)                 (strcmp(es_atom_text(es_release_version()), (version)) == 0)
#define ANSWERS(to, request, pattern) (es_try_ask(to, request, STORY_PATIENCE_MS, pattern) == ES_OK)

/* Waits until the condition holds. */
#define SOON(condition)                                                                       \
    __extension__({                                                                           \
        bool esi_holds = false;                                                               \
        for (int esi_i = 0; esi_i < STORY_PATIENCE_MS && !(esi_holds = (condition)); esi_i++) \
            es_sleep(1);                                                                      \
        esi_holds;                                                                            \
    })

static inline es_atom named(const char *text)
{
    es_atom atom = es_am_undefined;
    (void)!es_atom_make(text, strlen(text), &atom);
    return atom;
}

/* Is that version of the shop in memory? */
static inline bool is_mapped(const char *version)
{
    char name[64];
    bool is_there = false;
    snprintf(name, sizeof name, "shop.so@%s", version);
    FILE *maps = procfs_open(0, "maps");
    for (struct procfs_mapping m; procfs_next_mapping(maps, &m);) {
        const char *found = strstr(m.line, name);
        is_there |= found && strchr(" \n", found[strlen(name)]);
    }
    return is_there;
}

/* Waits until that version has left the memory. Reading the mappings takes too long for each millisecond. */
static inline bool is_unmapped_soon(const char *version)
{
    enum { STEP_MS = 10 };
    for (int waited_ms = 0; waited_ms < STORY_PATIENCE_MS; waited_ms += STEP_MS) {
        if (!is_mapped(version))
            return true;
        es_sleep(STEP_MS);
    }
    return false;
}

static void (*release_body)(void);

static inline void release_first(void)
{
    if (opens())
        release_body();
}

static inline void play_release_real(void (*body)(void))
{
    release_body = body;
    folder_make();
    play_real(release_first);
    remove_all(folder);
}

static inline void play_release_simulated(void (*body)(void))
{
    release_body = body;
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or((ESI_TSAN ? 1 : 3)); seed++) {
        folder_make();
        (void)story_trace(release_first, seed);
        remove_all(folder);
    }
}

static inline void play_release(void (*body)(void))
{
    play_release_real(body);
    play_release_simulated(body);
}

#define RELEASE_STORY(name, ids)           STORY_WITH(name, 1, ids, play_release)
#define REAL_RELEASE_STORY(name, ids)      STORY_WITH(name, 1, ids, play_release_real)
#define SIMULATED_RELEASE_STORY(name, ids) STORY_WITH(name, 1, ids, play_release_simulated)

#endif
