/* supervise/setting_syntax.h - decides what the texts mean in which users give settings. The functions have no
 * effects. Any thread. */
#ifndef SUPERVISE_SETTING_SYNTAX_H
#define SUPERVISE_SETTING_SYNTAX_H

#include <engset/term.h>

enum { ESI_VARIABLE_BYTES = 256 };

/* Returns true if `value` begins as a list, tuple, map, binary, comment or quoted text does. If such a value is
 * no term, the user has made an error. Any other is then a text, and so is an IPv6 address in brackets. */
bool esi_setting_must_be_term(const char *value);

/* Returns the length of `value` without the line ends at its end. */
size_t esi_setting_line_length(const char *value);

/* Returns true if `value`, which is a term, is a string in double quotes. */
bool esi_setting_is_quoted(es_bin value);

/* Reads true, false, yes, no, on, off, 1 or 0, in any case. False: `value` is none of these. */
bool esi_setting_get_switch(es_bin value, bool *out);

/* Returns true if `typed` differs from `key` by one typing error, by its case, or by the lack of "_ms". A digit
 * is no typing error: port2 is another key than port. */
bool esi_setting_is_misspelt(const char *typed, const char *key);

/* `entry` is NAME=VALUE, from the environment. If NAME is the name of `application` in capitals, `_` and a key,
 * returns true, and writes NAME to `name` and the key in small letters to `key`. */
bool esi_setting_variable_key(const char *entry, const char *application,
                              char name[static ESI_VARIABLE_BYTES], char key[static ESI_VARIABLE_BYTES]);

/* Finds the secret in the bytes of a file: all but a byte order mark, and the line ends at the end. Returns
 * NULL, or else why the file has no secret. */
const char *esi_setting_find_secret(es_bin bytes, es_bin *out);

#endif
