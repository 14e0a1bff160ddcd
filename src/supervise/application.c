/* application.c - the functions that programs call for applications, and the main process of a program that
 * is an application. */
#include "supervise/application.h"

#include <engset/link.h>
#include <engset/receive.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include "base/last_message.h"
#include "base/text.h"
#include "behaviour/retry.h"
#include "proc/node/hooks.h"
#include "proc/node/node.h"
#include "proc/process/memory.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/parse.h"

ES_ATOMS(already_loaded, env, set_env, runs, stop_all, start_up, of, not_running, give_up, node_ends,
         start_failed, master_of, renew);

/* ------------------------------------------------------------ requests to the controller */

static es_atom application_atom_of(const char *name)
{
    es_atom atom;
    if (es_atom_make(name, strlen(name), &atom) != ES_OK)
        es_exit(es_am_system_limit);
    return atom;
}

static bool is_no_process(void)
{
    return es_pid_is_none(es_self());
}

static es_err application_refuse(void)
{
    return es_fail(ES_ENOPROC, "application: only a process may ask this");
}

static es_err application_ask(es_literal request, int64_t timeout_ms, es_term *answer)
{
    return es_try_call(esi_application_controller(), es_lend(request), timeout_ms, answer);
}

/* Converts the controller's answer to an error, and stores the reason in `*why`. {error, Why} is the
 * controller's own refusal. {start_failed, Why} has a reason from the application, which may have any
 * form. */
static es_err verdict(const char *name, es_term answer, es_term *why)
{
    es_term reason;
    es_err error = ES_OK;
    bool is_start = es_match(answer, ES_TUPLE(start_failed, &reason));
    if (is_start || es_match(answer, ES_TUPLE(es_am_error, &reason))) {
        char text[ESI_DETAIL_BYTES];
        bool is_there = es_match(reason, ES_TUPLE(es_am_already_started, ES_ANY)) ||
                        es_match(reason, ES_TUPLE(already_loaded, ES_ANY)) ||
                        es_match(reason, ES_TUPLE(es_am_running, ES_ANY));
        bool is_missing = es_match(reason, ES_TUPLE(es_am_not_found, ES_ANY)) ||
                          es_match(reason, ES_TUPLE(es_am_not_started, ES_ANY)) || es_is(reason, not_running);
        bool is_bad = es_match(reason, ES_TUPLE(env, ES_ANY, ES_ANY));
        es_print(text, sizeof text, reason);
        bool is_short = es_is(reason, es_am_system_limit);
        error = is_short     ? ES_ENOMEM
                : is_start   ? ES_ECLOSED
                : is_there   ? ES_EEXIST
                : is_missing ? ES_ENOTFOUND
                : is_bad     ? ES_ESYNTAX
                             : ES_ECLOSED;
        es_fail(error, "application %s: %s", name, text);
        if (why)
            *why = es_keep(reason);
    }
    es_drop(answer);
    return error;
}

es_err es_application_start(const char *name, es_start_type type, int64_t timeout_ms, es_term *why)
{
    es_term answer = es_none();
    if (why)
        *why = es_none();
    if (is_no_process())
        return application_refuse();
    es_err error =
        application_ask(ES_TUPLE(es_am_start, application_atom_of(name), (int)type), timeout_ms, &answer);
    if (error == ES_ETIMEOUT) {
        es_term over = es_none();
        if (application_ask(ES_TUPLE(give_up, application_atom_of(name)), ES_INFINITY, &over) == ES_OK)
            es_drop(over);
        return es_fail(error, "application %s: it is not up in time, and was given up", name);
    }
    return error == ES_OK ? verdict(name, answer, why) : error;
}

es_err es_application_stop(const char *name, int64_t timeout_ms)
{
    es_term answer = es_none();
    if (is_no_process())
        return application_refuse();
    es_err error = application_ask(ES_TUPLE(es_am_stop, application_atom_of(name)), timeout_ms, &answer);
    return error == ES_OK ? verdict(name, answer, NULL) : error;
}

es_err es_application_stop_all(int64_t timeout_ms)
{
    es_term answer = es_none();
    if (is_no_process())
        return application_refuse();
    es_err error = application_ask(ES_T(stop_all), timeout_ms, &answer);
    if (error == ES_OK)
        es_drop(answer);
    return error;
}

bool es_application_runs(const char *name)
{
    es_term answer = es_none();
    return !is_no_process() &&
           application_ask(ES_TUPLE(runs, application_atom_of(name)), ES_INFINITY, &answer) == ES_OK &&
           es_is(answer, es_am_true);
}

es_atom es_application_of(es_pid pid)
{
    es_info info;
    es_atom name = {0};
    es_term answer = es_none();
    if (is_no_process() || !es_process_info(pid, &info) ||
        application_ask(ES_TUPLE(of, info.group_leader), ES_INFINITY, &answer) != ES_OK ||
        es_is(answer, es_am_undefined))
        return (es_atom){0};
    (void)es_get_atom(answer, &name);
    return name;
}

es_pid esi_application_master_of(es_atom name)
{
    es_pid master = ES_NO_PID;
    ESI_RETRY(es_try_ask(esi_application_controller(), ES_TUPLE(master_of, name), ES_INFINITY, &master));
    return master;
}

void esi_applications_renew(void)
{
    es_term answer = es_none();
    ESI_RETRY(application_ask(ES_T(renew), ES_INFINITY, &answer));
    es_drop(answer);
}

/* ------------------------------------------------------------ settings */

es_err es_application_env(const char *name, es_atom key, es_term *out)
{
    es_term answer = es_none(), value;
    if (is_no_process())
        return application_refuse();
    es_err error = application_ask(ES_TUPLE(env, application_atom_of(name), key), ES_INFINITY, &answer);
    if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_ok, &value)))
        *out = es_keep(value);
    else if (error == ES_OK)
        error = es_fail(ES_ENOTFOUND, "application %s: it has no setting '%s'", name, es_atom_text(key));
    es_drop(answer);
    return error;
}

es_err esi_application_set_env(const char *name, es_atom key, es_term value)
{
    es_term answer = es_none();
    if (is_no_process())
        return application_refuse();
    es_err error =
        application_ask(ES_TUPLE(set_env, application_atom_of(name), key, value), ES_INFINITY, &answer);
    return error == ES_OK ? verdict(name, answer, NULL) : error;
}

static es_err ask_plainly(es_atom what, const char *name)
{
    es_term answer = es_none();
    if (is_no_process())
        return application_refuse();
    es_err error = application_ask(ES_TUPLE(what, application_atom_of(name)), ES_INFINITY, &answer);
    return error == ES_OK ? verdict(name, answer, NULL) : error;
}

es_err es_application_load(const char *name)
{
    return ask_plainly(es_am_load, name);
}

es_err es_application_unload(const char *name)
{
    return ask_plainly(es_am_unload, name);
}

/* ------------------------------------------------------------ start with all needs */

enum { DEEPEST = 64 };

/* The state of a depth-first search. `path` holds the applications whose needs are being started. */
struct order {
    const char *path[DEEPEST];
    int depth;
    es_term started; /* a list, the latest first */
    es_start_type type;
    int64_t timeout_ms;
};

static es_err circle(const struct order *o, const char *name)
{
    char text[200] = "";
    size_t at = 0;
    int from = 0;
    while (strcmp(o->path[from], name) != 0)
        from++;
    for (int i = from; i < o->depth && at < sizeof text; i++)
        at += (size_t)snprintf(text + at, sizeof text - at, "%s needs ", o->path[i]);
    return es_fail(ES_EDEADLK, "application: %s%s", text, name);
}

static bool is_on_path(const struct order *o, const char *name)
{
    for (int i = 0; i < o->depth; i++)
        if (strcmp(o->path[i], name) == 0)
            return true;
    return false;
}

static es_err ensure(struct order *o, const char *name);

static es_err ensure_needs(struct order *o, const es_application *a)
{
    es_err error = ES_OK;
    o->path[o->depth++] = a->name;
    for (const char *const *need = a->needs; need && *need && error == ES_OK; need++)
        error = ensure(o, *need);
    o->depth--;
    return error;
}

static es_err ensure(struct order *o, const char *name)
{
    if (is_on_path(o, name))
        return circle(o, name);
    if (o->depth == DEEPEST)
        return es_fail(ES_ELIMIT, "application %s: more than %d need each other in a row", name, DEEPEST);
    if (es_application_runs(name))
        return ES_OK;
    const es_application *a = esi_application_find(name);
    if (!a)
        return es_fail(ES_ENOTFOUND, "application: none of the program's is called '%s'", name);
    es_err error = ensure_needs(o, a);
    if (error == ES_OK)
        error = es_application_start(name, o->type, o->timeout_ms, NULL);
    if (error == ES_EEXIST) /* another process started it first */
        return ES_OK;
    if (error == ES_OK) {
        es_term before = o->started;
        o->started = es_keep(ES_CONS(application_atom_of(name), before));
        es_drop(before);
    }
    return error;
}

static es_term reversed(es_term list)
{
    es_term back = es_nil(), rest = list, head;
    while (es_match(rest, ES_CONS(&head, &rest))) {
        es_term before = back;
        back = es_keep(ES_CONS(head, before));
        es_drop(before);
    }
    es_drop(list);
    return back;
}

/* Stops the applications in the order of the list, the latest first. The caller saves the text of the first
 * error before. */
static void take_back(es_term started)
{
    es_term rest = started;
    es_atom name;
    while (es_match(rest, ES_CONS(&name, &rest)))
        es_application_stop(es_atom_text(name), ES_INFINITY);
}

es_err es_application_ensure_started(const char *name, es_start_type type, int64_t timeout_ms,
                                     es_term *started)
{
    struct order o = {.started = es_nil(), .type = type, .timeout_ms = timeout_ms};
    if (is_no_process())
        return application_refuse();
    es_err error = ensure(&o, name);
    if (error != ES_OK) {
        char detail[256];
        snprintf(detail, sizeof detail, "%s", es_last_detail());
        take_back(o.started);
        es_fail(error, "%s", detail);
    }
    if (error == ES_OK && started)
        *started = reversed(o.started);
    else
        es_drop(o.started);
    return error;
}

/* ------------------------------------------------------------ a program that is an application */

enum { FAILED = 1 };

static void say_why(const char *what)
{
    char bytes[1024];
    struct esi_text line;
    esi_text_init(&line, bytes, sizeof bytes);
    esi_text_printable(&line, what, strlen(what));
    esi_text_str(&line, ": ");
    const char *detail = es_last_detail();
    esi_text_printable(&line, detail, strlen(detail));
    esi_last_printf("engset: %s\n", bytes);
}

static char program_failure[512];

const char *esi_program_failure(void)
{
    return *program_failure ? program_failure : NULL;
}

static ES_NORETURN void application_leave(const char *what)
{
    snprintf(program_failure, sizeof program_failure, "%s: %s", what, es_last_detail());
    say_why(what);
    es_exit(es_am_error);
}

/* As es_parse_term(), by the rules of esi_parse_settings(). */
static es_err settings_parse(const char *text, size_t length, es_term *out)
{
    struct esi_parse_result result;
    *out = es_none();
    esi_enter();
    es_err error = esi_parse_settings(text, length, &result);
    esi_leave();
    if (error != ES_OK)
        return es_fail(error, "error[%s]: term, line %zu, column %zu: %s", result.code, result.line,
                       result.column, result.expected);
    if (!es_is_none(result.term))
        error = esi_keep_try(result.term, out);
    esi_enter();
    esi_parse_free(&result);
    esi_leave();
    return error == ES_OK ? ES_OK : es_fail(error, "%s", es_strerror(error));
}

static ES_NORETURN void settings_refuse_form(const char *text)
{
    const int shown = (int)strcspn(text, ":"); /* the rest of a URI may have a password */
    es_fail(ES_ESYNTAX, "'%.*s%s' is not NAME.KEY=TERM", shown, text, text[shown] ? "..." : "");
    application_leave("--set");
}

/* Reads the NAME or KEY of `text` that is from `at` to below `end`. It is an atom as in a file, but needs no
 * quotes. */
static es_atom settings_read_name(const char *text, const char *at, const char *end)
{
    es_term term;
    es_atom name;
    while (at < end && (unsigned char)*at <= ' ')
        at++;
    while (at < end && (unsigned char)end[-1] <= ' ')
        end--;
    const size_t length = (size_t)(end - at);
    if (length == 0)
        settings_refuse_form(text);
    if (!memchr(at, '%', length) && settings_parse(at, length, &term) == ES_OK && es_get_atom(term, &name))
        return name;
    if (es_atom_make(at, length, &name) != ES_OK) {
        es_fail(ES_EINVAL, "'%.40s': NAME and KEY are atoms, of at most 255 characters in UTF-8", text);
        application_leave("--set");
    }
    return name;
}

/* Reads NAME.KEY=TERM. */
static void set_one(const char *text)
{
    const char *dot = strchr(text, '.'), *is = dot ? strchr(dot, '=') : NULL;
    es_term value;
    if (!is)
        settings_refuse_form(text);
    const es_atom name = settings_read_name(text, text, dot), key = settings_read_name(text, dot + 1, is);
    es_err error = settings_parse(is + 1, strlen(is + 1), &value);
    if (error == ES_OK && es_is_none(value))
        error = es_fail(ES_ESYNTAX, "expected a term after '%s'", text);
    if (error != ES_OK || esi_application_set_env(es_atom_text(name), key, value) != ES_OK)
        application_leave("--set");
    es_drop(value);
}

/* Reads a file, also a pipe, and adds a zero byte. It stops when it has more than ESI_SETTINGS_BYTES_MAX. */
static char *read_whole(FILE *file, size_t *length)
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
    text[*length] = '\0';
    return text;
}

static ES_NORETURN void cannot_read(const char *path)
{
    char why[128];
    es_fail(ES_EOS, "%s cannot be read: %s", path, strerror_r(*es_errno(), why, sizeof why));
    application_leave("--config");
}

/* Refuses a text with a zero byte: the parser would stop there and ignore the rest. */
static void refuse_zeros(const char *path, const char *text, size_t length)
{
    size_t line = 1, end = strlen(text);
    if (end == length)
        return;
    for (size_t i = 0; i < end; i++)
        line += text[i] == '\n';
    es_fail(ES_ESYNTAX, "line %zu: there is a zero byte: this is UTF-16, or no text; save it as UTF-8", line);
    application_leave(path);
}

/* A pipe is empty if its writer has failed, or if the OS process before a restart has read it. */
static void settings_check_length(const char *path, FILE *file, size_t length)
{
    struct stat about;
    if (length > ESI_SETTINGS_BYTES_MAX)
        es_fail(ES_ELIMIT, "it has more than 16 MiB: keep large data in files of their own");
    else if (length == 0 && fstat(fileno(file), &about) == 0 && S_ISFIFO(about.st_mode))
        es_fail(ES_EINVAL, "the pipe is empty: check its writer, or use a file");
    else
        return;
    application_leave(path);
}

/* Reads the file and removes the byte order mark that some editors write. */
static char *contents_of(const char *path)
{
    static const char mark[] = "\xef\xbb\xbf";
    size_t length;
    FILE *file = fopen(path, "re");
    if (!file)
        cannot_read(path);
    char *text = read_whole(file, &length);
    if (ferror(file))
        cannot_read(path);
    settings_check_length(path, file, length);
    (void)fclose(file); /* opened for reading only: nothing to lose */
    if (length == 0)    /* a failed export leaves such a file */
        fprintf(stderr, "engset: %s: the file is empty, and changes no setting\n", path);
    refuse_zeros(path, text, length);
    if (strncmp(text, mark, strlen(mark)) == 0)
        memmove(text, text + strlen(mark), length + 1 - strlen(mark));
    return text;
}

static ES_NORETURN void expected(const char *path, const char *what, es_term found)
{
    char shown[120];
    es_print(shown, sizeof shown - 3, found);
    char *rest = strpbrk(shown, ",\"'<"); /* a text may have a password */
    if (rest)
        memcpy(rest, "...", sizeof "...");
    es_fail(ES_ESYNTAX, "expected %s, found %s", what, shown);
    application_leave(path);
}

/* Reads #{Key => Value}. */
static void read_settings(const char *path, es_term name, es_term settings)
{
    es_term key, value;
    es_atom name_atom, key_atom;
    if (!es_get_atom(name, &name_atom))
        expected(path, "an application's name", name);
    if (!es_is_map(settings))
        expected(path, "its settings, #{Key => Value}", settings);
    for (size_t i = 0; es_map_at(settings, i, &key, &value); i++) {
        if (!es_get_atom(key, &key_atom))
            expected(path, "a key, which is an atom", key);
        if (esi_application_set_env(es_atom_text(name_atom), key_atom, value) != ES_OK)
            application_leave(path);
    }
}

/* Reads #{Name => #{Key => Value}}. */
static void read_config(const char *path)
{
    char *text = contents_of(path);
    es_term all, name, settings;
    if (settings_parse(text, strlen(text), &all) != ES_OK)
        application_leave(path);
    es_free(text);
    if (es_is_none(all))
        return;
    if (!es_is_map(all))
        expected(path, "#{Application => #{Key => Value}}", all);
    for (size_t i = 0; es_map_at(all, i, &name, &settings); i++)
        read_settings(path, name, settings);
    es_drop(all);
}

/* Reads `argument` if it is an option of the library. Others are the program's. True: it has used `next`. */
static bool read_argument(const char *argument, const char *next)
{
    const bool is_set = strncmp(argument, "--set", strlen("--set")) == 0;
    const char *option = is_set ? "--set" : "--config";
    const size_t length = strcspn(argument, "=");
    if (length != strlen(option) || strncmp(argument, option, length) != 0)
        return false;
    const char *value = argument[length] ? argument + length + 1 : next;
    if (!value || !*value) {
        es_fail(ES_EINVAL, is_set ? "NAME.KEY=TERM is missing behind it" : "a file is missing behind it");
        application_leave(option);
    }
    if (is_set)
        set_one(value);
    else
        read_config(value);
    return !argument[length];
}

static void read_arguments(es_args args)
{
    for (int i = 1; i < args.count; i++)
        i += read_argument(args.values[i], i + 1 < args.count ? args.values[i + 1] : NULL);
}

/* Starts the application and its needs in a process of its own. Meanwhile the first process can receive the
 * request to end. */
static void application_start_program(struct esi_program *program)
{
    const es_application *a = program->application;
    es_start_type type = a->type ? a->type : ES_START_PERMANENT;
    if (es_application_ensure_started(a->name, type, ES_INFINITY, NULL) == ES_OK)
        return;
    say_why(a->name);
    es_exit(ES_TUPLE(es_am_shutdown, es_am_error));
}

/* Waits until the node is to end, and returns the exit status. */
static int64_t application_wait_for_the_end(es_ref controller, es_ref start)
{
    int64_t status = 0;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(node_ends, &status))
                return status;
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, es_am_shutdown)) /* SIGTERM */
                return 0;
            es_case(ES_TUPLE(es_am_DOWN, start, ES_ANY, ES_ANY, es_am_normal)) { /* all applications run */
            }
            /* the starter has printed the reason */
            es_case(ES_TUPLE(es_am_DOWN, start, ES_ANY, ES_ANY, ES_ANY))
                es_exit(es_am_error);
            es_case(ES_TUPLE(es_am_DOWN, controller, ES_ANY, ES_ANY, ES_ANY)) {
                esi_last_printf("engset: the application controller ended, and the node with it\n");
                es_exit(es_am_error);
            }
        }
}

/* Ends the process that starts the applications. After this it sends no more requests to the controller. */
static void end_starter(es_pid starter)
{
    es_ref monitor = es_monitor(starter);
    ESI_RETRY(es_send_exit(starter, es_am_kill));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

void esi_program_main(void *argument)
{
    struct esi_program *program = argument;
    es_ref start;
    *program_failure = '\0';
    es_trap_exit(true);
    es_pid controller = esi_application_controller();
    es_ref watch = es_monitor(controller);
    ESI_RETRY(es_cast(controller, ES_TUPLE(start_up, es_self())));
    read_arguments(program->args);
    es_pid starter = esi_spawn_unmarked(ES_WITH(.monitor = &start), application_start_program, program);
    if (es_pid_is_none(starter))
        application_leave(program->application->name);
    int64_t status = application_wait_for_the_end(watch, start);
    end_starter(starter);
    if (es_application_stop_all(esi_application_stop_ms()) != ES_OK)
        esi_last_printf("engset: the applications did not stop in time; the rest is ended\n");
    if (status)
        es_exit(es_am_error);
}

int es_application_run(const es_application *application, es_args args, const es_options *options)
{
    struct esi_program program = {application, args};
    return esi_run_to_the_end(esi_program_main, &program, options);
}
