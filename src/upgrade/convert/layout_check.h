/* upgrade/convert/layout_check.h - compares the types of two versions by their debug information.
 * Call from: the release handler.
 *
 * The library's macros define a pointer esi_type_KEY for each type that an upgrade must compare. The program
 * engset-types (cli/types/) finds these, and prints a report with lines "KEY KIND TEXT":
 *
 *   KIND                      TEXT
 *   same                      none. The newer version can read what the older one has written
 *   differs                   the member and its change
 *   warning, unchecked, old   a note for the operator
 *   added                     a field that only the newer version has, so that a way back drops it
 *   described                 none. Only the newer version has debug information for the key
 *   older, newer              the hash of the type of persistent memory in that version
 *   copy                      the offset of a field in the older and the newer version, and its size; in bits
 *
 * A key without `same` or `differs` is not checked. The key copyable_NAME shows whether ES_CONVERT_FIELDS() could
 * convert a state. The line "both absent CAUSE" says that the program cannot run here. The keys `older` and `newer`
 * stand for a whole version:
 *
 *   described                 none. The version has debug information
 *   static                    an extent of a static variable: its address and size in hexadecimal, its name, its file */
#ifndef UPGRADE_CONVERT_LAYOUT_CHECK_H
#define UPGRADE_CONVERT_LAYOUT_CHECK_H

#include "upgrade/load/version.h"

enum { ESI_LAYOUT_TEXT_BYTES = 256 };

/* Gets the report on two loaded versions, which is valid until the next call. The last reports are kept, so
 * the way back seldom starts a program. After an error the report is empty. ES_EINVAL: engset-types has
 * failed. ES_ENOMEM, ES_EOS. */
es_err esi_layout_report(const struct esi_version *older, const struct esi_version *newer, const char **out);

/* Finds the next line of `kind` for `key`, copies its text, and moves `*report` past it. A key that ends with
 * '*' stands for all keys with that prefix; the text then begins with the rest of the key. False: there is
 * none. */
bool esi_layout_next(const char **report, const char *key, const char *kind,
                     char text[static ESI_LAYOUT_TEXT_BYTES]);

static inline bool esi_layout_find(const char *report, const char *key, const char *kind,
                                   char text[static ESI_LAYOUT_TEXT_BYTES])
{
    return esi_layout_next(&report, key, kind, text);
}

static inline bool esi_layout_has_verdict(const char *report, const char *key)
{
    char text[ESI_LAYOUT_TEXT_BYTES];
    return esi_layout_find(report, key, "same", text) || esi_layout_find(report, key, "differs", text);
}

#endif
