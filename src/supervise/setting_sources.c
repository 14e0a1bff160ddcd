/* setting_sources.c - reads settings from the environment, the command line, files of settings and files of
 * secrets. The application controller keeps them, so they outlast an upgrade. No message shows a value. */
#include "supervise/setting_sources.h"

#include <engset/build.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/assert.h"
#include "base/text.h"
#include "base/text_file.h"
#include "behaviour/part.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "supervise/application.h"
#include "supervise/setting_syntax.h"
#include "term/parse.h"

ES_ATOMS(config_file, secret_file, setting_warning, setting_note, setting_error);

struct reader {
    const char *source;      /* begins each message: an option, a variable or a path */
    const char *form;        /* of the option's value */
    const char *application; /* whose .env is in `defaults`; NULL: none */
    es_term defaults;        /* a map, or none */
    es_pid client;           /* gets the messages, and nothing is set; ES_NO_PID: the program starts */
    es_builder *values;      /* of a reading; NULL: it is not needed */
    /* A list of what was read: {config_file, Path}, {secret_file, Source, Name, Key, Path}, or the key and the entry of a value
     * from elsewhere. NULL: it is not needed, or a file is being read. */
    es_builder *steps;
};

/* NAME.KEY, and the text that is given for it. */
struct assignment {
    const char *application;
    es_atom key;
    const char *text;
};

/* ---- messages ---- */

/* Fails with es_last_detail(). */
static ES_NORETURN void reader_exit(const struct reader *r, const char *what)
{
    if (es_pid_is_none(r->client))
        esi_program_fail(what);
    es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE(setting_error, what, es_last_detail())));
}

/* Not through the logger: the cause of a failed start goes to stderr too, and must stand after its warnings. */
static __attribute__((format(printf, 2, 3))) void reader_warn(const struct reader *r, const char *format, ...)
{
    char raw[512], bytes[1024];
    struct esi_text line;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(raw, sizeof raw, format, arguments);
    va_end(arguments);
    esi_assert(r->source);
    esi_text_init(&line, bytes, sizeof bytes);
    esi_text_printable(&line, r->source, strlen(r->source));
    esi_text_str(&line, ": ");
    esi_text_printable(&line, raw, strlen(raw));
    if (es_pid_is_none(r->client))
        fprintf(stderr, "engset: %s\n", bytes);
    else
        es_must(es_send(r->client, ES_TUPLE(setting_warning, es_self(), bytes)));
}

/* Fails with es_last_detail(), and names the setting. */
static ES_NORETURN void reader_fail(const struct reader *r, const struct assignment *a)
{
    char what[512];
    snprintf(what, sizeof what, "%s: %s.%s", r->source, a->application, es_atom_text(a->key));
    reader_exit(r, what);
}

/* ---- keys ---- */

/* The result is lent until the next call. A wrong .env counts as empty: the controller reports it. */
static es_term reader_get_defaults(struct reader *r, const char *application)
{
    if (r->application && strcmp(r->application, application) == 0)
        return r->defaults;
    const es_application *about = esi_application_find(application);
    es_drop(r->defaults);
    r->application = application;
    if (!about || !about->env || es_parse_term(about->env, &r->defaults) != ES_OK)
        r->defaults = es_none();
    return r->defaults;
}

static es_term reader_get_default(struct reader *r, const struct assignment *a)
{
    const es_term defaults = reader_get_defaults(r, a->application);
    return es_is_none(defaults) ? es_none() : es_map_get(defaults, es_from_atom(a->key));
}

static bool reader_has_default(struct reader *r, const struct assignment *a)
{
    return !es_is_none(reader_get_default(r, a));
}

/* A key need not be in .env, so only one that is nearly there is suspect. */
static void reader_warn_if_misspelt(struct reader *r, const struct assignment *a)
{
    const char *typed = es_atom_text(a->key);
    es_term key, value;
    es_atom known;
    if (reader_has_default(r, a) || es_is_none(r->defaults))
        return;
    for (size_t i = 0; es_map_at(r->defaults, i, &key, &value); i++)
        if (es_get_atom(key, &known) && esi_setting_is_misspelt(typed, es_atom_text(known))) {
            reader_warn(r, "%s.%s has no default: did you mean %s.%s?", a->application, typed, a->application,
                        es_atom_text(known));
            return;
        }
}

/* `entry` is as for esi_applications_stage(). */
static void reader_record(const struct reader *r, const struct assignment *a, es_literal entry)
{
    es_atom name;
    if (!r->values)
        return;
    es_must(es_atom_make(a->application, strlen(a->application), &name));
    es_build(r->values, ES_TUPLE(name, a->key));
    es_build(r->values, es_lend(entry));
    if (r->steps)
        es_build(r->steps, ES_TUPLE(ES_TUPLE(name, a->key), es_lend(entry)));
}

/* Records that a file is read. Returns what the caller puts back into r->steps afterwards. */
static es_builder *reader_begin_file(struct reader *r, es_literal step)
{
    es_builder *steps = r->steps;
    if (steps)
        es_build(steps, es_lend(step));
    r->steps = NULL;
    return steps;
}

static es_err reader_store(const struct reader *r, const struct assignment *a, es_term value)
{
    if (es_pid_is_none(r->client))
        return esi_application_set_env(a->application, a->key, value);
    if (!esi_application_find(a->application))
        return es_fail(ES_ENOTFOUND, "the program has no application %s", a->application);
    return ES_OK;
}

static void reader_set(struct reader *r, const struct assignment *a, es_term value)
{
    if (reader_store(r, a, value) != ES_OK)
        reader_exit(r, r->source);
    reader_record(r, a, ES_TUPLE(value, es_am_undefined, false));
    reader_warn_if_misspelt(r, a);
}

/* ---- values ---- */

/* Frees the term of `result`, for which the parser has returned `error`. The caller owns the copy in `*out`. */
static es_err settings_keep(es_err error, struct esi_parse_result *result, es_term *out)
{
    *out = es_none();
    if (error != ES_OK)
        return es_fail(error, "error[%s]: term, line %zu, column %zu: %s", result->code, result->line,
                       result->column, result->expected);
    if (!es_is_none(result->term))
        error = esi_keep_try(result->term, out);
    esi_enter();
    esi_parse_free(result);
    esi_leave();
    return error == ES_OK ? ES_OK : es_fail(error, "%s", es_strerror(error));
}

/* As es_parse_term(), by the rules of esi_parse_settings(). */
static es_err settings_parse(const char *text, size_t length, es_term *out)
{
    struct esi_parse_result result;
    esi_enter();
    const es_err error = esi_parse_settings(text, length, &result);
    esi_leave();
    return settings_keep(error, &result, out);
}

/* Returns the term in a->text, which the caller owns. es_none(): es_last_detail() says why there is none. */
static es_term value_parse(const struct reader *r, const struct assignment *a)
{
    es_term value;
    const es_err error = settings_parse(a->text, strlen(a->text), &value);
    if (error == ES_ENOMEM)
        reader_fail(r, a);
    if (error == ES_OK && es_is_none(value))
        es_fail(ES_ESYNTAX, "expected a term or a string");
    return value;
}

/* Sets the term in a->text, or else that text as a binary. */
static void value_set(struct reader *r, const struct assignment *a)
{
    const bool must_be_term = esi_setting_must_be_term(a->text);
    const bool would_be_cut = strchr(a->text, '%') && !must_be_term; /* as if a comment began there */
    const es_term value = would_be_cut ? es_none() : value_parse(r, a);
    if (es_is_none(value) && must_be_term)
        reader_fail(r, a);
    if (es_is_none(value)) {
        reader_set(r, a, es_lend(ES_T(a->text)));
        return;
    }
    reader_set(r, a, value);
    es_drop(value);
}

/* Returns NULL for a variable that is empty, or has only the CR of a file with CRLF. */
static const char *variable_get(const char *name)
{
    const char *text = secure_getenv(name);
    return text && esi_setting_line_length(text) > 0 ? text : NULL;
}

/* An atom often stands for a missing value. A string cannot be told from a list of small integers. */
static bool default_may_be_string(es_term value)
{
    if (es_is_none(value) || es_is_atom(value))
        return true;
    for (uint8_t character; es_match(value, ES_CONS(&character, &value));) {
        if (character < ' ')
            return false;
    }
    return es_is_nil(value);
}

/* The variable is a malformed term, or a string such as a password. Its default tells which. */
static void variable_check_malformed(struct reader *r, const struct assignment *a, es_term by_default)
{
    es_bin bytes;
    if (default_may_be_string(by_default))
        reader_warn(r, "%s.%s: the value is not a term, so it is read as a string (%s)", a->application,
                    es_atom_text(a->key), es_last_detail());
    else if (!es_get_bin(by_default, &bytes))
        reader_fail(r, a);
}

/* Some editors write a no-break space. */
static bool text_ends_in_blank(es_bin text)
{
    esi_assert(text.size > 0);
    const uint8_t *last = text.data + text.size - 1;
    const bool is_no_break_space = text.size > 1 && last[-1] == 0xc2 && *last == 0xa0;
    return *last == ' ' || *last == '\t' || is_no_break_space;
}

/* These characters stay in a string, since they may be part of a secret. `line` is a->text without its line ends. */
static void variable_warn_of_end(const struct reader *r, const struct assignment *a, es_bin line,
                                 bool is_term)
{
    const char last = a->text[strlen(a->text) - 1];
    const char *key = es_atom_text(a->key);
    if (last == '\r' && !is_term)
        reader_warn(r, "%s.%s: the value ends in a carriage return: save its file with LF line ends",
                    a->application, key);
    else if (last == '\n')
        reader_warn(r,
                    "%s.%s: the value ends in a line feed, which may count as part of it: if that is a "
                    "mistake, write the value with printf instead of echo",
                    a->application, key);
    else if (text_ends_in_blank(line))
        reader_warn(
            r,
            "%s.%s: the value ends in a blank, which may count as part of it: remove it if it is a mistake",
            a->application, key);
}

/* As value_set(), but the text is kept too. It loses neither a full stop at its end nor what follows a %. */
static void value_set_from_variable(struct reader *r, const struct assignment *a)
{
    esi_assert(a->text[0]); /* an empty variable sets nothing */
    const es_term by_default = reader_get_default(r, a);
    const char last = a->text[strlen(a->text) - 1];
    const bool must_be_term = esi_setting_must_be_term(a->text);
    const bool would_be_cut = strchr(a->text, '%') || last == '.';
    es_term value = would_be_cut && !must_be_term ? es_none() : value_parse(r, a);
    const bool is_malformed = es_is_none(value) && must_be_term;
    if (is_malformed)
        variable_check_malformed(r, a, by_default);
    const es_bin text = es_bytes(a->text, esi_setting_line_length(a->text));
    variable_warn_of_end(r, a, text, !es_is_none(value));
    if (es_is_none(value))
        value = es_keep(a->text);
    if (esi_application_set_variable(a->application, a->key, value, text, is_malformed) != ES_OK)
        reader_exit(r, r->source);
    reader_record(r, a, ES_TUPLE(value, text, is_malformed));
    es_drop(value);
    reader_warn_if_misspelt(r, a);
}

/* ---- files ---- */

/* Reads a file, also a pipe, and adds a zero byte. It stops when it has more than ESI_SETTINGS_BYTES_MAX. */
static char *file_read_whole(FILE *file, size_t *length)
{
    size_t room = 4096;
    char *text = es_alloc(room);
    for (*length = 0; (*length += fread(text + *length, 1, room - 1 - *length, file)) == room - 1 &&
                      *length <= ESI_SETTINGS_BYTES_MAX;) {
        char *larger = es_alloc(2 * room);
        memcpy(larger, text, *length);
        es_free(text);
        text = larger;
        room *= 2;
    }
    esi_assert(*length < room);
    text[*length] = '\0';
    return text;
}

static es_err file_fail(const char *path)
{
    char reason[128];
    return es_fail(ES_EOS, "%s cannot be read: %s", path, strerror_r(*es_errno(), reason, sizeof reason));
}

/* A pipe is empty if its writer has failed, or if the OS process before a restart has read it. */
static es_err file_check_length(FILE *file, size_t length)
{
    struct stat about;
    if (length > ESI_SETTINGS_BYTES_MAX)
        return es_fail(ES_ELIMIT, "it has more than 16 MiB: keep large data in files of their own");
    if (length == 0 && fstat(fileno(file), &about) == 0 && S_ISFIFO(about.st_mode))
        return es_fail(ES_EINVAL, "the pipe is empty: check its writer, or use a file");
    return ES_OK;
}

/* The caller owns `*out` until es_free(). NULL: there is an error. Only the detail of ES_EOS names the path. */
static es_err file_read(const struct reader *r, const char *path, size_t *length, char **out)
{
    struct stat about;
    *out = NULL;
    if (!es_pid_is_none(r->client) && stat(path, &about) == 0 && !S_ISREG(about.st_mode))
        return es_fail(ES_EOS, "%s cannot be read again, because it is a pipe or a device: use a file", path);
    FILE *file = fopen(path, "re");
    if (!file)
        return file_fail(path);
    char *text = file_read_whole(file, length);
    const es_err error = ferror(file) ? file_fail(path) : file_check_length(file, *length);
    (void)fclose(file); /* opened for reading only: nothing to lose */
    if (error == ES_OK)
        *out = text;
    else
        es_free(text);
    return error;
}

/* The blank stays, since it may be part of the secret. */
static void secret_warn_of_blank(const struct reader *r, const struct assignment *a, es_bin secret)
{
    if (text_ends_in_blank(secret))
        reader_warn(
            r,
            "%s.%s: %s has whitespace after the secret, which counts as part of it: remove it if it is "
            "a mistake",
            a->application, es_atom_text(a->key), a->text);
}

/* a->text is the path. */
static void secret_set(struct reader *r, const struct assignment *a)
{
    size_t length = 0;
    char *bytes;
    es_bin secret;
    if (file_read(r, a->text, &length, &bytes) != ES_OK || !bytes)
        reader_fail(r, a);
    const char *reason = esi_setting_find_secret(es_bytes(bytes, length), &secret);
    es_err error = reason ? es_fail(ES_EINVAL, "%s %s", a->text, reason) : ES_OK;
    if (error == ES_OK && es_pid_is_none(r->client))
        error = esi_application_set_secret(a->application, a->key, secret);
    if (error == ES_OK) {
        es_builder *steps =
            reader_begin_file(r, ES_TUPLE(secret_file, r->source, a->application, a->key, a->text));
        reader_record(r, a, ES_TUPLE(secret, es_am_undefined, true));
        r->steps = steps;
        secret_warn_of_blank(r, a, secret);
    }
    explicit_bzero(bytes, length);
    es_free(bytes);
    if (error != ES_OK)
        reader_fail(r, a);
    reader_warn_if_misspelt(r, a);
}

/* ---- --config ---- */

/* Refuses a text with a zero byte: the parser would stop there and ignore the rest. */
static void config_refuse_zeros(const struct reader *r, const char *text, size_t length)
{
    size_t line = 1, end = strlen(text);
    esi_assert(end <= length);
    if (end == length)
        return;
    for (size_t i = 0; i < end; i++)
        line += text[i] == '\n';
    es_fail(ES_ESYNTAX, "line %zu: there is a zero byte: this is UTF-16, or no text; save it as UTF-8", line);
    reader_exit(r, r->source);
}

/* Returns the term of the file, which the caller owns. A file must have one: a failed export leaves it empty,
 * and the node would run with the defaults. */
static es_term config_parse(const struct reader *r)
{
    size_t length = 0;
    char *text;
    es_term all;
    struct esi_parse_result result;
    es_err error = file_read(r, r->source, &length, &text);
    if (!text)
        reader_exit(r, error == ES_EOS ? "--config" : r->source);
    config_refuse_zeros(r, text, length);
    const struct esi_text_file file = esi_text_file_read(text, length);
    esi_enter();
    error = esi_parse_config(file.text, file.size, &result);
    esi_leave();
    if (settings_keep(error, &result, &all) != ES_OK)
        reader_exit(r, r->source);
    if (result.line)
        reader_warn(r, "line %zu: ${...} is not expanded: use --set-env to read a variable", result.line);
    if (es_is_none(all)) {
        es_fail(ES_EINVAL, "the file is empty, or has only comments: %s",
                strstr(text, "%{") ? "a map begins with #{, not with Elixir's %{"
                                   : "restore it, or write #{} for no settings");
        reader_exit(r, r->source);
    }
    es_free(text);
    return all;
}

static ES_NORETURN void config_refuse(const struct reader *r, const char *expected, es_term found)
{
    char shown[120];
    es_print(shown, sizeof shown - 3, found);
    char *rest = strpbrk(shown, ",\"'<"); /* a text may have a password */
    if (rest)
        memcpy(rest, "...", sizeof "...");
    es_fail(ES_ESYNTAX, "expected %s, found %s", expected, shown);
    reader_exit(r, r->source);
}

static es_atom config_get_atom(const struct reader *r, const char *expected, es_term found)
{
    char shown[120];
    es_atom atom;
    if (es_get_atom(found, &atom))
        return atom;
    esi_setting_print(shown, sizeof shown, found);
    if (*shown != '"')
        config_refuse(r, expected, found);
    es_fail(ES_ESYNTAX, "expected %s, found %s: remove the quotes", expected, shown);
    reader_exit(r, r->source);
}

static const char *config_get_application(const struct reader *r, es_term name)
{
    return es_atom_text(config_get_atom(r, "an application's name", name));
}

static es_atom config_get_key(const struct reader *r, es_term key)
{
    return config_get_atom(r, "a key, which is an atom", key);
}

/* Reads #{Name => #{Key => Value}}. */
static void config_read_map(struct reader *r, es_term all)
{
    es_term name, settings, key, value;
    for (size_t i = 0; es_map_at(all, i, &name, &settings); i++) {
        const char *application = config_get_application(r, name);
        if (!es_is_map(settings))
            config_refuse(r, "its settings, #{Key => Value}", settings);
        for (size_t j = 0; es_map_at(settings, j, &key, &value); j++)
            reader_set(r, &(struct assignment){application, config_get_key(r, key), NULL}, value);
    }
}

static bool config_is_pair_list(es_term list)
{
    es_term pair;
    while (es_get_cons(list, &pair, &list))
        if (es_tuple_size(pair) != 2)
            return false;
    return es_is_nil(list);
}

static int config_compare_atoms(const void *a, const void *b)
{
    const es_atom *left = a, *right = b;
    return (left->w > right->w) - (left->w < right->w);
}

/* Erlang refuses a key that comes twice, and so does the parser of a map. */
static void config_refuse_duplicates(const struct reader *r, const char *application, es_term pairs)
{
    es_atom *keys = es_alloc(((size_t)es_list_length(pairs) + 1) * sizeof *keys);
    size_t count = 0;
    for (es_term pair; es_get_cons(pairs, &pair, &pairs);)
        keys[count++] = config_get_key(r, es_tuple_get(pair, 0));
    qsort(keys, count, sizeof *keys, config_compare_atoms);
    for (size_t i = 1; i < count; i++)
        if (es_atom_equal(keys[i - 1], keys[i])) {
            es_fail(ES_ESYNTAX, "it is set twice");
            reader_fail(r, &(struct assignment){application, keys[i], NULL});
        }
    es_free(keys);
}

/* Reads {Name, [{Key, Value}]}. A sys.config also has settings for OTP's own applications. */
static void config_read_entry(struct reader *r, es_term entry)
{
    es_term pairs = es_tuple_get(entry, 1), pair;
    if (es_tuple_size(entry) != 2 || !config_is_pair_list(pairs))
        config_refuse(r, "{Application, [{Key, Value}]}", entry);
    const char *application = config_get_application(r, es_tuple_get(entry, 0));
    if (!esi_application_find(application)) {
        reader_warn(r, "the program has no application %s, and ignores its settings", application);
        return;
    }
    config_refuse_duplicates(r, application, pairs);
    while (es_get_cons(pairs, &pair, &pairs))
        reader_set(r, &(struct assignment){application, config_get_key(r, es_tuple_get(pair, 0)), NULL},
                   es_tuple_get(pair, 1));
}

/* Returns the path of a file that r->source includes, which the caller owns. As in OTP, the name may lack
 * ".config", and the directory of the including file comes before the working directory. */
static char *config_find_included(const struct reader *r, const char *name)
{
    static const char extension[] = ".config";
    const char *dot = strrchr(name, '.'), *slash = strrchr(r->source, '/');
    const char *added = dot && strcmp(dot, extension) == 0 ? "" : extension;
    const int directory_length = slash && *name != '/' ? (int)(slash + 1 - r->source) : 0;
    const size_t size = (size_t)directory_length + strlen(name) + sizeof extension;
    char *path = es_alloc(size);
    snprintf(path, size, "%.*s%s%s", directory_length, r->source, name, added);
    if (access(path, F_OK) != 0)
        snprintf(path, size, "%s%s", name, added);
    return path;
}

/* A stray string may be a URI with a password. */
static ES_NORETURN void config_reject_include(const struct reader *r, es_term name, const char *cause)
{
    char shown[120];
    esi_setting_print(shown, sizeof shown, name);
    es_fail(ES_EINVAL, "%s cannot be included: %s", shown, cause);
    reader_exit(r, r->source);
}

static void config_read_file(struct reader *r, const char *path, bool is_included)
{
    r->source = path;
    const es_term all = config_parse(r);
    if (es_is_map(all))
        config_read_map(r, all);
    else if (es_list_length(all) < 0)
        config_refuse(r, "#{Application => #{Key => Value}}, or the list of a sys.config", all);
    for (es_term rest = all, entry; es_get_cons(rest, &entry, &rest);) {
        char *name = es_list_length(entry) > 0 ? esi_setting_new_text(entry) : NULL;
        if (!name) {
            config_read_entry(r, entry);
            continue;
        }
        if (is_included)
            config_reject_include(r, entry, "only the file of --config may include others");
        char *included = config_find_included(r, name);
        if (access(included, F_OK) != 0)
            config_reject_include(
                r, entry, "there is no such .config file beside this one or in the working directory");
        config_read_file(r, included, true);
        r->source = path;
        es_free(included);
        es_free(name);
    }
    es_drop(all);
}

static void config_read(struct reader *r, const char *path)
{
    es_builder *steps = reader_begin_file(r, ES_TUPLE(config_file, path));
    config_read_file(r, path, false);
    r->steps = steps;
}

/* ---- the command line ---- */

static ES_NORETURN void assignment_refuse(const struct reader *r, const char *text)
{
    const int shown = (int)strcspn(text, ":"); /* the rest of a URI may have a password */
    es_fail(ES_ESYNTAX, "'%.*s%s' is not %s", shown, text, text[shown] ? "..." : "", r->form);
    reader_exit(r, r->source);
}

/* Reads the NAME or KEY of `text` that is from `at` to below `end`. It is an atom as in a file, but needs no
 * quotes. */
static es_atom assignment_read_name(const struct reader *r, const char *text, const char *at, const char *end)
{
    es_term term;
    es_atom name;
    esi_assert(at <= end);
    while (at < end && (unsigned char)*at <= ' ')
        at++;
    while (at < end && (unsigned char)end[-1] <= ' ')
        end--;
    const size_t length = (size_t)(end - at);
    if (length == 0)
        assignment_refuse(r, text);
    if (!memchr(at, '%', length) && settings_parse(at, length, &term) == ES_OK && es_get_atom(term, &name))
        return name;
    if (es_atom_make(at, length, &name) != ES_OK) {
        es_fail(ES_EINVAL, "'%.40s': NAME and KEY must be atoms of at most 255 characters in UTF-8", text);
        reader_exit(r, r->source);
    }
    return name;
}

/* Reads NAME.KEY=TEXT. */
static struct assignment assignment_read(const struct reader *r, const char *text)
{
    const char *dot = strchr(text, '.'), *equals = dot ? strchr(dot, '=') : NULL;
    if (!equals)
        assignment_refuse(r, text);
    const es_atom name = assignment_read_name(r, text, text, dot);
    return (struct assignment){es_atom_text(name), assignment_read_name(r, text, dot + 1, equals),
                               equals + 1};
}

static void option_set(struct reader *r, const char *text)
{
    const struct assignment a = assignment_read(r, text);
    value_set(r, &a);
}

static void option_set_env(struct reader *r, const char *text)
{
    struct assignment a = assignment_read(r, text);
    const char *name = a.text;
    if (!*name || name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_")]) {
        es_fail(ES_EINVAL, "expected the name of a variable, without $");
        reader_fail(r, &a);
    }
    a.text = variable_get(name);
    if (!a.text) {
        es_fail(ES_EINVAL, "the variable %s is not set, or is empty: give it a value, or remove the option",
                name);
        reader_fail(r, &a);
    }
    value_set_from_variable(r, &a);
}

static void option_set_secret(struct reader *r, const char *text)
{
    const struct assignment a = assignment_read(r, text);
    secret_set(r, &a);
}

static ES_NORETURN void option_reject(struct reader *r, const char *argument)
{
    char what[64];
    const int shown = (int)strcspn(argument, "=:"); /* the rest may have a password */
    snprintf(what, sizeof what, "unknown argument '%.*s%s'", shown < 32 ? shown : 32, argument,
             shown > 32 || argument[shown] ? "..." : "");
    es_fail(ES_EINVAL, "use --config FILE, --set NAME.KEY=TERM, --set-env NAME.KEY=VARIABLE or --set-secret "
                       "NAME.KEY=FILE");
    reader_exit(r, what);
}

/* Reads `argument` if it is an option of the library. Returns how many arguments it has used. */
static int option_read(struct reader *r, const char *argument, const char *next)
{
    static const struct {
        const char *name, *form;
        void (*read)(struct reader *r, const char *value);
    } options[] = {
        {"--set", "NAME.KEY=TERM", option_set},
        {"--set-env", "NAME.KEY=VARIABLE", option_set_env},
        {"--set-secret", "NAME.KEY=FILE", option_set_secret},
        {"--config", "a file", config_read},
    };
    const size_t length = strcspn(argument, "=");
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (length != strlen(options[i].name) || strncmp(argument, options[i].name, length) != 0)
            continue;
        const char *value = argument[length] ? argument + length + 1 : next;
        r->source = options[i].name;
        r->form = options[i].form;
        if (!value || !*value) {
            es_fail(ES_EINVAL, "%s is missing after it", r->form);
            reader_exit(r, r->source);
        }
        options[i].read(r, value);
        return argument[length] ? 1 : 2;
    }
    return 0;
}

/* ---- .reads_environment ---- */

/* For a service `shop`, Kubernetes sets SHOP_SERVICE_HOST, SHOP_SERVICE_PORT*, SHOP_PORT=tcp://... and
 * SHOP_PORT_80_TCP* in each pod. */
static bool variable_is_of_kubernetes(const char *name, const char *value)
{
    char host[ESI_VARIABLE_BYTES + sizeof "_SERVICE_HOST"];
    if (!secure_getenv("KUBERNETES_SERVICE_HOST"))
        return false;
    for (const char *at = strchr(name, '_'); at; at = strchr(at + 1, '_')) {
        unsigned char digit;
        const bool is_service = strcmp(at, "_SERVICE_HOST") == 0 || strstr(at, "_SERVICE_PORT") == at;
        const bool is_address = strcmp(at, "_PORT") == 0 && strstr(value, "://");
        const bool is_port = sscanf(at, "_PORT_%c", &digit) == 1 && digit >= '0' && digit <= '9';
        snprintf(host, sizeof host, "%.*s_SERVICE_HOST", (int)(at - name), name);
        if ((is_service || is_address || is_port) && secure_getenv(host))
            return true;
    }
    return false;
}

static es_atom variable_make_key(const struct reader *r, const char *key, size_t length)
{
    es_atom atom;
    if (es_atom_make(key, length, &atom) != ES_OK)
        reader_exit(r, r->source);
    return atom;
}

/* r->source is the name of the variable. */
static void variable_read(struct reader *r, const char *application, const char *key)
{
    static const char suffix[] = "_file";
    char plain[ESI_VARIABLE_BYTES];
    const char *value = variable_get(r->source);
    if (!value || variable_is_of_kubernetes(r->source, value))
        return;
    const size_t length = strlen(key);
    struct assignment a = {application, variable_make_key(r, key, length), value};
    const bool has_suffix = length > strlen(suffix) && strcmp(key + length - strlen(suffix), suffix) == 0;
    if (!has_suffix || reader_has_default(r, &a)) {
        value_set_from_variable(r, &a);
        return;
    }
    a.key = variable_make_key(r, key, length - strlen(suffix));
    snprintf(plain, sizeof plain, "%.*s", (int)(strlen(r->source) - strlen(suffix)), r->source);
    const char *other = variable_get(plain);
    if (other && !variable_is_of_kubernetes(plain, other)) {
        es_fail(ES_EINVAL, "%s sets it too: remove one of the two, or make it empty", plain);
        reader_fail(r, &a);
    }
    secret_set(r, &a);
}

static void environment_read(struct reader *r, const char *application)
{
    char name[ESI_VARIABLE_BYTES], key[ESI_VARIABLE_BYTES];
    r->source = name;
    for (char **entry = environ; entry && *entry; entry++)
        if (esi_setting_variable_key(*entry, application, name, key))
            variable_read(r, application, key);
    r->source = NULL;
}

/* A queue of applications, in which each stands once. */
struct need {
    const es_application *application;
    struct need *next;
};

static void need_add(struct need **list, const es_application *application)
{
    while (*list && (*list)->application != application)
        list = &(*list)->next;
    if (*list || !application)
        return;
    *list = es_alloc(sizeof **list);
    **list = (struct need){application, NULL};
}

static void environment_read_with_needs(struct reader *r, const es_application *application)
{
    struct need first = {application, NULL}, *all = &first;
    for (const struct need *at = all; at; at = at->next) {
        if (at->application->reads_environment)
            environment_read(r, at->application->name);
        for (const char *const *name = at->application->needs; name && *name; name++)
            need_add(&all, esi_application_find(*name));
    }
    for (struct need *at = first.next, *next; at; at = next) {
        next = at->next;
        es_free(at);
    }
}

/* ---- all sources ---- */

/* {Steps, Reading} of the start, from esi_keep_outside(); w 0: there are none. Written before any
 * application starts. */
static es_term at_start;

static es_term builder_finish(es_builder *builder)
{
    es_build_end(builder);
    return es_builder_finish(builder);
}

static void reader_keep_start(struct reader *r)
{
    const es_term steps = builder_finish(r->steps), reading = builder_finish(r->values);
    es_must(esi_keep_outside(es_lend(ES_TUPLE(steps, reading)), &at_start));
    es_drop(steps);
    es_drop(reading);
}

void esi_settings_read(const es_application *application, es_args args, bool takes_all)
{
    struct reader r = {.defaults = es_none()};
    if (esi_version_hooks) {
        es_build_list(r.steps = es_builder_new());
        es_build_map(r.values = es_builder_new());
    }
    environment_read_with_needs(&r, application);
    for (int i = 1; i < args.count;) {
        const int used = option_read(&r, args.values[i], i + 1 < args.count ? args.values[i + 1] : NULL);
        if (used == 0 && takes_all)
            option_reject(&r, args.values[i]);
        i += used ?: 1;
    }
    es_drop(r.defaults);
    if (r.steps)
        reader_keep_start(&r);
}

es_term esi_settings_of_start(void)
{
    return at_start.w ? es_tuple_get(at_start, 1) : es_none();
}

/* Reads the file of a step. Returns its values, which the caller owns; es_none(): the step has no file. Its strings stay
 * until the process exits. */
static es_term step_read_file(struct reader *r, es_term step)
{
    es_term source, name, path;
    es_atom key;
    const bool is_config = es_match(step, ES_TUPLE(config_file, &path));
    if (!is_config && !es_match(step, ES_TUPLE(secret_file, &source, &name, &key, &path)))
        return es_none();
    es_build_map(r->values = es_builder_new());
    if (is_config) {
        config_read(r, esi_setting_new_text(path));
    } else {
        r->source = esi_setting_new_text(source);
        secret_set(r, &(struct assignment){esi_setting_new_text(name), key, esi_setting_new_text(path)});
    }
    return builder_finish(r->values);
}

static void map_add_all(es_builder *map, es_term more)
{
    es_term key, value;
    for (size_t i = 0; es_map_at(more, i, &key, &value); i++) {
        es_build(map, key);
        es_build(map, value);
    }
}

/* Tells the client of each key for which an edit may not have the effect that the user expects. The maps are readings:
 * of the files, of the other sources, and of both. */
static void overrides_report(es_pid client, es_term files, es_term fixed, es_term all)
{
    es_term key, entry;
    es_bin text;
    for (size_t i = 0; es_map_at(fixed, i, &key, &entry); i++) {
        const bool is_variable = es_get_bin(es_tuple_get(entry, 1), &text);
        const bool is_in_file = !es_is_none(es_map_get(files, key));
        const bool is_in_effect = es_equal(es_map_get(all, key), entry);
        const char *remark = NULL;
        if (is_variable && !is_in_effect)
            remark = "a file overrides the environment";
        else if (is_variable && is_in_file)
            remark = "the environment overrides the files, and is read only at a start";
        else if (is_variable)
            remark = "it comes from the environment, which is read only at a start";
        else if (is_in_effect && is_in_file)
            remark = "--set overrides the files";
        if (remark)
            es_must(es_send(client, ES_TUPLE(setting_note, es_self(), key, remark)));
    }
}

es_term esi_settings_read_again(es_pid client)
{
    struct reader r = {.defaults = es_none(), .client = client};
    es_builder *files = es_builder_new(), *fixed = es_builder_new(), *all = es_builder_new();
    es_build_map(files);
    es_build_map(fixed);
    es_build_map(all);
    bool has_file = false;
    for (es_term steps = at_start.w ? es_tuple_get(at_start, 0) : es_nil(), step;
         es_get_cons(steps, &step, &steps);) {
        es_term values = step_read_file(&r, step);
        const bool is_file = !es_is_none(values);
        if (!is_file)
            values = es_keep(ES_MAP(es_tuple_get(step, 0), es_tuple_get(step, 1)));
        map_add_all(is_file ? files : fixed, values);
        map_add_all(all, values);
        es_drop(values);
        has_file |= is_file;
    }
    if (!has_file) {
        es_fail(ES_EINVAL, "the node was started without --config and without a secret file");
        reader_exit(&r, "there is nothing to read");
    }
    const es_term reading = builder_finish(all);
    overrides_report(client, builder_finish(files), builder_finish(fixed), reading);
    return reading;
}

static void settings_forget(void)
{
    if (at_start.w)
        esi_drop_outside(at_start);
    at_start = (es_term){0};
}

__attribute__((constructor(150))) static void settings_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = settings_forget};
    esi_node_hooks_add(&hooks);
}
