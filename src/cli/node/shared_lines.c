/* shared_lines.c - a set of the lines of plans, by their hashes. */
#include "cli/node/shared_lines.h"

#include <stdint.h>
#include <string.h>
#include "base/fnv.h"

enum { SLOTS = 8192, LINES_MAX = SLOTS / 2 }; /* further lines are printed each time */

static uint64_t hashes[SLOTS]; /* 0: the slot is free */
static int count;

static uint64_t line_hash(const char *node, const char *line)
{
    const char *owner = strstr(line, "  state ") ? node : "";
    return esi_fnv_add(esi_fnv(owner, strlen(owner)), line, strlen(line)) ?: 1;
}

/* Returns the slot that has the hash, or else the free one for it. */
static uint64_t *hashes_find(uint64_t hash)
{
    size_t index = hash % SLOTS;
    while (hashes[index] && hashes[index] != hash)
        index = (index + 1) % SLOTS;
    return &hashes[index];
}

bool esi_shared_lines_has(const char *node, const char *line)
{
    return *hashes_find(line_hash(node, line)) != 0;
}

bool esi_shared_lines_add(const char *node, const char *line)
{
    const bool is_of_plan = *line == ' ' || strncmp(line, "plan: ", strlen("plan: ")) == 0;
    if (!is_of_plan)
        return true;
    if (esi_shared_lines_has(node, line))
        return false;
    if (count < LINES_MAX) {
        *hashes_find(line_hash(node, line)) = line_hash(node, line);
        count++;
    }
    return true;
}
