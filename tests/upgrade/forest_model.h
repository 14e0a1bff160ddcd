/* tests/upgrade/forest_model.h - generates the versions of fixtures/forest.c, and compares what two nodes look like. */
#ifndef TESTS_UPGRADE_FOREST_MODEL_H
#define TESTS_UPGRADE_FOREST_MODEL_H

#include "release.h"
#include "expect.h"
#include "fixtures/forest.h"
#include "proc/process/process.h"

/* ---- the generator ---- */

static uint64_t random_state;

static int pick(int count)
{
    random_state = random_state * 6364136223846793005U + 1442695040888963407U;
    return (int)(random_state >> 33) % count;
}

enum { EDITS = 14 };

static void item_swap_strings(char *a, char *b, size_t size)
{
    char kept[32];
    memcpy(kept, a, size);
    memmove(a, b, size);
    memcpy(b, kept, size);
}

static void version_edit(struct forest_version *v, int number, int edit)
{
    struct forest_item *item = &v->items[number];
    const int other = 1 + pick(ITEMS - 1), position = v->order[other];
    switch (edit) {
    case 0:
        item->is_present = !item->is_present;
        break;
    case 1:
        item->parent = pick(number < SUPERVISORS ? number : SUPERVISORS);
        break;
    case 2:
        v->order[other] = v->order[number];
        v->order[number] = position;
        break;
    case 3:
        snprintf(item->id, sizeof item->id, "%c%d", 'a' + pick(2), number);
        break;
    case 4:
        item_swap_strings(item->name, v->items[other].name, sizeof item->name);
        break;
    case 5:
        item_swap_strings(item->via, v->items[other].via, sizeof item->via);
        break;
    case 6:
        snprintf(item->args, sizeof item->args, "{%d, %d}", number, pick(3));
        break;
    case 7:
        item->is_machine = pick(2);
        break;
    case 8:
        v->items[pick(SUPERVISORS)].strategy = (es_strategy)pick(3);
        break;
    case 9:
        item->restart = pick(4) ? ES_PERMANENT : ES_TRANSIENT;
        break;
    case 10:
        item->message_limit = pick(3) * 100000;
        break;
    case 11:
        item->memory_limit_bytes = pick(3) << 26;
        break;
    case 12:
        item->stack_size_bytes = pick(3) << 19;
        break;
    default:
        item->heartbeat_ms = pick(2) * 60000;
    }
}

/* Walks the tree in the order of the start. */
static void version_choose_peers(struct forest_version *v, int parent, int *last_named)
{
    for (int i = 1; i < ITEMS; i++) {
        const int number = v->order[i];
        struct forest_item *item = &v->items[number];
        if (!item->is_present || item->parent != parent)
            continue;
        item->peer = *last_named;
        item->calls_peer = pick(4) == 0;
        item->init_ms = pick(2) * 5;
        if (number < SUPERVISORS)
            version_choose_peers(v, number, last_named);
        else if (*item->name)
            *last_named = number;
    }
}

static void forest_generate(unsigned long seed)
{
    struct forest_version *versions = forest()->versions;
    memset(forest(), 0, sizeof *forest());
    random_state = seed;
    for (int i = 1; i < ITEMS; i++) {
        versions->order[i] = i;
        versions->items[i].is_present = pick(3) > 0;
        if (pick(4) > 0)
            snprintf(versions->items[i].name, sizeof versions->items[i].name, "n%d", i);
        if (pick(3) == 0)
            snprintf(versions->items[i].via, sizeof versions->items[i].via, "{keys, %d}", i);
    }
    for (int i = 1; i < ITEMS; i++) {
        for (int edit = 1; edit < EDITS; edit++)
            version_edit(versions, i, edit);
    }
    versions[1] = versions[0];
    const bool only_adds = pick(4) == 0;
    for (int left = 1 + pick(10); left > 0; left--) {
        const int number = 1 + pick(ITEMS - 1);
        if (only_adds)
            versions[1].items[number].is_present = true;
        else
            version_edit(&versions[1], number, pick(EDITS));
    }
    for (int i = 0; i < 2; i++) {
        snprintf(versions[i].env, sizeof versions[i].env, "#{key_%d => %d, in_init => %d}", i + 1,
                 1 + pick(9), only_adds || pick(3));
        version_choose_peers(&versions[i], 0, &(int){0});
    }
}

/* ---- what a node looks like ---- */

enum { BEHAVIOUR, ARGS, IN_INIT, CONFIGURED, MISSED, NAME, VIA, MESSAGES, MEMORY, STACK, RESTART, FACTS };

static const char *const fact_names[FACTS] = {
    ".behaviour", ".args",          "forest.in_init",      "configured",        "missed",  ".name",
    ".via",       ".message_limit", ".memory_limit_bytes", ".stack_size_bytes", ".restart"};

struct picture {
    int count;
    struct {
        char path[48];
        es_pid pid;
        int64_t facts[FACTS];
    } rows[ITEMS];
};

static void picture_add_children(struct picture *picture, es_pid supervisor, const char *path)
{
    es_term list = es_nil();
    es_atom id, type, restart;
    es_pid pid;
    EXPECT_INT(es_which_children(supervisor, &list), ES_OK);
    while (picture->count < ITEMS && es_match(list, ES_CONS(ES_TUPLE(&id, &pid, &type, ES_ANY), &list))) {
        __typeof__(&picture->rows[0]) row = &picture->rows[picture->count++];
        int64_t *facts = row->facts;
        snprintf(row->path, sizeof row->path, "%.36s/%.8s", path, es_atom_text(id));
        row->pid = pid;
        if (es_atom_equal(type, es_am_supervisor))
            picture_add_children(picture, pid, row->path);
        else
            EXPECT(ANSWERS(pid, 0,
                           ES_TUPLE(&facts[BEHAVIOUR], &facts[ARGS], &facts[IN_INIT], &facts[CONFIGURED],
                                    &facts[MISSED])));
        const struct esi_process *p = esi_process_slot(pid.id);
        facts[NAME] = (int64_t)p->name;
        facts[MESSAGES] = p->flags & ESI_FLAG_LIMITED ? p->message_limit : 0;
        facts[MEMORY] = p->extra ? (int64_t)p->extra->memory_limit_bytes : 0;
        facts[STACK] = p->extra ? p->extra->stack_size_bytes : 0;
        for (int key = 1; key < ITEMS; key++)
            facts[VIA] |= (int64_t)es_pid_equal(es_registry_whereis(named("keys"), key), pid) << key;
        if (EXPECT(ANSWERS(supervisor, ES_TUPLE(named("get_childspec"), id),
                           ES_TUPLE(es_am_ok, ES_MAP(es_am_restart, &restart)))))
            facts[RESTART] = (int64_t)restart.w;
    }
    EXPECT(es_is_nil(list)); /* each child runs */
}

static struct picture picture_take(void)
{
    struct picture picture = {0};
    picture_add_children(&picture, es_whereis(root), "root");
    return picture;
}

static inline struct picture picture_of_fresh_start(void)
{
    EXPECT_INT(es_application_stop("forest", ES_INFINITY), ES_OK);
    EXPECT_INT(es_application_start("forest", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
    return picture_take();
}

static bool output_has_line(const char *output, const char *sign, const char *path, const char *word)
{
    char start[80];
    snprintf(start, sizeof start, "%s %s:", sign, path);
    for (const char *line = output; (line = strstr(line, start)); line++) {
        if (memmem(line, strcspn(line, "\n"), word, strlen(word)))
            return true;
    }
    return false;
}

/* With `plan` a fact may differ if that says so. */
static void picture_expect(const struct picture *seen, const struct picture *fresh, const char *plan,
                           bool may_miss)
{
    EXPECT_INT(seen->count, fresh->count);
    for (int i = 0; i < seen->count && i < fresh->count; i++) {
        const char *path = seen->rows[i].path;
        EXPECT(strcmp(path, fresh->rows[i].path) == 0);
        for (int fact = 0; fact < FACTS; fact++) {
            const bool is_told =
                plan && output_has_line(plan, fact == IN_INIT ? "note:" : "!", path, fact_names[fact]);
            if (!is_told && !(fact == MISSED && may_miss) &&
                !EXPECT_INT(seen->rows[i].facts[fact], fresh->rows[i].facts[fact]))
                fprintf(stderr, "%s has another %s after:\n%s", path, fact_names[fact], command_output);
        }
    }
}

#endif
