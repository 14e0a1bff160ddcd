/* tests/surroundings/saved.c - settings that editors on other systems have saved: they mean the same as
 * the plain file, or a message names the line. */
#include <engset/application.h>
#include <engset/server.h>
#include "story.h"
#include "os_process.h"

ES_ATOMS(speaker, greeting);

static void says_its_greeting(void)
{
    char text[64] = "nothing";
    es_term value;
    if (es_application_env("speaker", greeting, &value) == ES_OK)
        es_print(text, sizeof text, value);
    fprintf(stderr, "%s\n", text);
}

static es_err speaks(es_term args, es_started *out)
{
    (void)args;
    out->pid = es_spawn_link(says_its_greeting);
    return ES_OK;
}
ES_APPLICATION(speaker, .start = speaks);

/* Runs the program with `text` as its settings. `said` receives its output, without the file's name. */
static void run_with(const char *text, size_t size, char *said, size_t room)
{
    char path[] = "/tmp/engset-settings-XXXXXX";
    int file = mkstemp(path);
    assert_int_equal(write(file, text, size), size);
    close(file);
    const pid_t program = os_process_capture(said, room);
    if (program == 0) {
        setenv("ES_LOG_LEVEL", "none", 1);
        _exit(es_application_run(&speaker_application, (es_args){3, (char *[]){"speaker", "--config", path}},
                                 &(es_options){.schedulers = 1}));
    }
    os_process_wait(program);
    unlink(path);
    char *name = strstr(said, path);
    if (name)
        memmove(name, name + strlen(path), strlen(name + strlen(path)) + 1);
}

#define SETTINGS "#{speaker =>\n  #{greeting => \"gr\xc3\xbc\xc3\x9f dich\"}}\n"
#define BOM      "\xef\xbb\xbf"

TEST(test_settings_are_the_same_however_they_are_saved)
{
    static const char *const files[] = {
        BOM SETTINGS,
        "#{speaker =>\r\n  #{greeting => \"gr\xc3\xbc\xc3\x9f dich\"}}\r\n",
        BOM "%% greetings\r\n\r\n#{speaker =>\r\n  #{greeting => \"gr\xc3\xbc\xc3\x9f dich\"}}.",
        "#{speaker =>\n\t#{greeting => \"gr\xc3\xbc\xc3\x9f dich\"}}",
        "\n\n" SETTINGS "\n\n",
        "#{speaker\xc2\xa0=>\n\xc2\xa0 #{greeting => \"gr\xc3\xbc\xc3\x9f dich\"\xc2\xa0}}\n",
    };
    char plain[500], said[500];
    run_with(SETTINGS, strlen(SETTINGS), plain, sizeof plain);
    assert_non_null(strstr(plain, "[103,114,252,223,")); /* a string prints as the list of its characters */
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        run_with(files[i], strlen(files[i]), said, sizeof said);
        assert_string_equal(said, plain);
    }
}

TEST(test_settings_may_be_longer_than_a_megabyte)
{
    enum { COMMENT = 1 << 20 };
    char plain[500], said[500];
    char *text = malloc(COMMENT + sizeof SETTINGS);
    assert_non_null(text);
    memset(text, '%', COMMENT - 1);
    text[COMMENT - 1] = '\n';
    memcpy(text + COMMENT, SETTINGS, sizeof SETTINGS);
    run_with(SETTINGS, strlen(SETTINGS), plain, sizeof plain);
    run_with(text, strlen(text), said, sizeof said);
    assert_string_equal(said, plain);
    free(text);
}

TEST(test_settings_in_another_encoding_are_refused_with_the_line)
{
    static const struct {
        const char *text, *message;
        size_t size;
    } files[] = {
#define FILE_IS(text_, message_) {text_, "engset: : " message_ "\n", sizeof text_ - 1}
        FILE_IS("\xff\xfe#\0{\0}\0\n\0",
                "line 1: there is a zero byte: this is UTF-16, or no text; save it as UTF-8"),
        FILE_IS("\0#\0{\0}\0\n",
                "line 1: there is a zero byte: this is UTF-16, or no text; save it as UTF-8"),
        FILE_IS(SETTINGS "\0more",
                "line 3: there is a zero byte: this is UTF-16, or no text; save it as UTF-8"),
        FILE_IS("#{speaker =>\r\n  #{greeting => \"gr\xfc\xdf\"}}",
                "error[E0701]: term, line 2, column 20: expected UTF-8"),
    };
    char said[500];
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        run_with(files[i].text, files[i].size, said, sizeof said);
        assert_string_equal(said, files[i].message);
    }
}
