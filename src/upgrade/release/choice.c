/* choice.c - orders the versions in which a node may start. */
#include "upgrade/release/choice.h"

#include <string.h>
#include "base/assert.h"

bool esi_version_names_have(const struct esi_version_names *names, const char *name)
{
    for (int i = 0; i < names->count; i++) {
        if (strcmp(names->all[i], name) == 0)
            return true;
    }
    return false;
}

/* After three attempts that did not end, the count rises at each start of the node, and its parity chooses the version.
 * The choice holds for all nodes of one es_release_run(), or a failure of the older version would lead back to this one. */
static bool version_is_skipped(const struct esi_start_facts *facts, const char *name)
{
    const int64_t count = esi_attempts_get(facts->attempts, ESI_ATTEMPT_START, name);
    const bool is_turn_of_older = count >= ESI_LOOP_COUNT && (count - ESI_LOOP_COUNT) % 2 == 0;
    return is_turn_of_older || esi_version_names_have(facts->skipped, name);
}

/* The oldest good version is never skipped. */
static int choice_count_skipped(const struct esi_start_facts *facts)
{
    const struct esi_record *record = facts->record;
    int count = 0;
    while (count + 1 < record->good_count && version_is_skipped(facts, esi_record_good(record, count)))
        count++;
    return count;
}

enum named { NAMED_ADDS_NOTHING, NAMED_IS_NEW, NAMED_IS_LAST_RESORT };

/* A script may pass the same --version at each start, long after later versions have replaced it. So the named version
 * comes before the earlier good ones only if the record does not list it, and it is higher than the known good one. */
static enum named choice_rank_named(const struct esi_start_facts *facts)
{
    const struct esi_record *record = facts->record;
    if (!facts->named || facts->has_failed_start || esi_record_was_good(record, facts->named))
        return NAMED_ADDS_NOTHING;
    if (esi_record_refusal(record, facts->named))
        return NAMED_IS_LAST_RESORT;
    return strverscmp(facts->named, esi_record_good(record, 0)) > 0 ? NAMED_IS_NEW : NAMED_IS_LAST_RESORT;
}

static void choice_add(struct esi_start_choice *choice, const char *name, bool is_earlier_good)
{
    esi_assert((size_t)choice->count < sizeof choice->candidates / sizeof *choice->candidates);
    choice->candidates[choice->count++] = (struct esi_start_candidate){name, is_earlier_good};
}

/* Adds the good versions from `first` up to `end`, as esi_record_good() counts them. */
static void choice_add_good(struct esi_start_choice *choice, const struct esi_record *record, int first,
                            int end)
{
    for (int back = first; back < end; back++)
        choice_add(choice, esi_record_good(record, back), back > 0);
}

struct esi_start_choice esi_choose_start(const struct esi_start_facts *facts)
{
    const struct esi_record *record = facts->record;
    esi_assert(record->good_count > 0);
    const enum named named = choice_rank_named(facts);
    struct esi_start_choice choice = {.skipped_count = choice_count_skipped(facts)};
    /* If versions are skipped, the good ones from here on come first. */
    const int preferred = choice.skipped_count > 0 ? choice.skipped_count : record->good_count;
    choice_add_good(&choice, record, preferred, record->good_count);
    choice_add_good(&choice, record, 0, 1);
    if (named == NAMED_IS_NEW)
        choice_add(&choice, facts->named, false);
    choice_add_good(&choice, record, 1, preferred);
    if (facts->crashed_good)
        choice_add(&choice, facts->crashed_good, false);
    if (named == NAMED_IS_LAST_RESORT)
        choice_add(&choice, facts->named, false);
    return choice;
}
