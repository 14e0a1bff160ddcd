/* tests/upgrade/limits.c - the limits of a release's files, of struct messages between versions, and of a
 * trial. No node runs. */
#include <fcntl.h>
#include "release.h"
#include "upgrade/convert/struct_message.h"
#include "upgrade/release/record.h"
#include "upgrade/restart/successor.h"
#include "upgrade/trial/verdict.h"

#define HASH             "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define DETAIL_HAS(text) assert_non_null(strstr(es_last_detail(), (text)))

static char text[2 * ESI_RECORD_BYTES];
#define ADD(...) snprintf(text + strlen(text), sizeof text - strlen(text), __VA_ARGS__)

static const char *name_of_length(int length)
{
    static char name[300];
    snprintf(name, sizeof name, "%0*d", length, 1);
    return name;
}

/* ---- struct messages ---- */

static int lines_logged;

static void count_line(int level, const char *line, size_t length)
{
    (void)level, (void)line, (void)length;
    lines_logged++;
}

static _Alignas(8) char converted[16];

/* Converts a struct of one field to `converted`. */
static bool converts(uint32_t to_kind, uint32_t to_size, uint32_t from_kind, uint32_t from_size,
                     const void *from)
{
    const struct es_struct_field a = {"x", 0, to_size, to_kind, NULL, false, false, NULL, {0}},
                                 b = {"x", 0, from_size, from_kind, NULL, false, false, NULL, {0}};
    const struct es_struct_descriptor to_type = {"s", to_size, 1, &a, NULL},
                                      from_type = {"s", from_size, 1, &b, NULL};
    memset(converted, 0, sizeof converted);
    return esi_struct_message_convert(&to_type, converted, &from_type, from);
}

TEST(test_an_integer_is_converted_exactly_if_it_fits)
{
    static const struct {
        uint32_t kind, size;
        __int128 least, most;
    } kinds[] = {{ESI_FIELD_I8, 1, INT8_MIN, INT8_MAX},    {ESI_FIELD_I16, 2, INT16_MIN, INT16_MAX},
                 {ESI_FIELD_I32, 4, INT32_MIN, INT32_MAX}, {ESI_FIELD_I64, 8, INT64_MIN, INT64_MAX},
                 {ESI_FIELD_U8, 1, 0, UINT8_MAX},          {ESI_FIELD_U16, 2, 0, UINT16_MAX},
                 {ESI_FIELD_U32, 4, 0, UINT32_MAX},        {ESI_FIELD_U64, 8, 0, UINT64_MAX}};
    for (int to = 0; to < 8; to++)
        for (int from = 0; from < 8; from++) {
            const __int128 values[] = {kinds[to].least - 1, kinds[to].least,   kinds[to].most,
                                       kinds[to].most + 1,  kinds[from].least, kinds[from].most};
            for (int i = 0; i < 6; i++) {
                const bool fits = values[i] >= kinds[to].least && values[i] <= kinds[to].most;
                if (values[i] < kinds[from].least || values[i] > kinds[from].most)
                    continue;
                assert_int_equal(
                    converts(kinds[to].kind, kinds[to].size, kinds[from].kind, kinds[from].size, &values[i]),
                    fits);
                assert_true(!fits || memcmp(converted, &values[i], kinds[to].size) == 0);
                assert_int_equal(converted[kinds[to].size], 0);
            }
        }
}

TEST(test_a_text_that_gets_a_shorter_array_keeps_its_zero)
{
    const uint32_t kind = ESI_FIELD_CHAR + ESI_FIELD_ARRAY;
    assert_true(converts(kind, 4, kind, 8, (char[8]){"abc"}));
    assert_string_equal(converted, "abc");
    assert_false(converts(kind, 4, kind, 8, (char[8]){"abcd"}));
    assert_true(converts(kind, 4, kind, 4, "abcd") && converts(kind, 8, kind, 4, "abcdefgh"));
    assert_string_equal(converted, "abcd");
}

TEST(test_only_zeros_are_cut_off_an_array_and_no_field_changes_its_kind)
{
    const uint32_t kind = ESI_FIELD_U8 + ESI_FIELD_ARRAY;
    assert_true(converts(kind, 2, kind, 4, "ab\0"));
    assert_string_equal(converted, "ab");
    assert_false(converts(kind, 2, kind, 4, "abc") || converts(kind, 2, kind, 4, "ab\0d"));
    assert_false(converts(ESI_FIELD_FLOAT, 4, ESI_FIELD_I32, 4, &(int32_t){0}));
    assert_false(converts(ESI_FIELD_U8, 1, ESI_FIELD_BOOL, 1, &(bool){false}));
}

TEST(test_a_struct_that_does_not_match_is_logged_once)
{
    static const struct es_struct_field a = {"x", 0, 4, ESI_FIELD_FLOAT, NULL, false, false, NULL, {0}},
                                        b = {"x", 0, 4, ESI_FIELD_I32, NULL, false, false, NULL, {0}};
    static const struct es_struct_descriptor one = {"s", 4, 1, &a, NULL}, other = {"s", 4, 1, &b, NULL};
    esi_log_set_sink(count_line);
    for (int i = 0; i < 3; i++)
        assert_false(esi_struct_message_convert(&one, converted, &other, "abc"));
    assert_int_equal(lines_logged, 1);
    assert_false(esi_struct_message_convert(&other, converted, &one, "abc"));
    assert_int_equal(lines_logged, 2);
    esi_log_set_sink(quiet_line);
}

/* ---- the list of files ---- */

static struct esi_files files;

static es_err parse_sums(const char *sums)
{
    return esi_files_parse(sums, strlen(sums), &files);
}

TEST(test_the_digest_is_right_at_the_ends_of_a_block)
{
    char hash[ESI_HASH_DIGITS + 1];
    memset(text, 'a', 64);
    esi_sha256(text, 1, hash);
    assert_string_equal(hash, "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb");
    esi_sha256(text, 55, hash);
    assert_string_equal(hash, "9f4390f8d30c2dd92ec9f095b65e2b9ae9b0a925a5258e241c9f1e910f734318");
    esi_sha256(text, 63, hash);
    assert_string_equal(hash, "7d3e74a05d7db15bce4ad9ec0658ea98e3f06eeecf16b4c6fff2da457ddc2f34");
    esi_sha256(text, 64, hash);
    assert_string_equal(hash, "ffe054fe7ae0cb6dc65c3af9b61d5209f439851db43d0ba5997337df154668eb");
}

TEST(test_a_version_has_47_letters_digits_and_four_signs)
{
    const char *const wrong[] = {"", ".a", "-a", "_a", "+a", "a/b", "a b", "a@b", name_of_length(48)};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(esi_version_name_is_valid(wrong[i]));
    assert_true(esi_version_name_is_valid("Zz09._+-") && esi_version_name_is_valid(name_of_length(47)));
}

TEST(test_a_version_has_16_files_with_names_of_95_bytes)
{
    text[0] = '\0';
    for (int i = 0; i < 16; i++)
        ADD(HASH "  %s\n", name_of_length(80 + i));
    assert_int_equal(parse_sums(text), ES_OK);
    assert_int_equal(files.count, 16);
    assert_string_equal(files.all[15].name, name_of_length(95));
    assert_int_equal(files.all[15].fd, -1);
    ADD(HASH "  more\n");
    assert_int_equal(parse_sums(text), ES_ELIMIT);
    snprintf(text, sizeof text, HASH "  %s", name_of_length(96));
    assert_int_equal(parse_sums(text), ES_ESYNTAX);
}

TEST(test_a_wrong_line_of_the_list_is_reported_by_its_number)
{
    static const char *const lines[] = {
        HASH,
        HASH " *",
        HASH "0 a",
        HASH "  ./",
        HASH "  a b",
        HASH "\ta",
        "g3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855  a",
        "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b85g  a"};
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        snprintf(text, sizeof text, "#\n\n%s\n", lines[i]);
        assert_int_equal(parse_sums(text), ES_ESYNTAX);
        DETAIL_HAS("line 3:");
    }
    assert_int_equal(esi_files_parse(HASH "  a\0b", ESI_HASH_DIGITS + 5, &files), ES_ESYNTAX);
    assert_int_equal(parse_sums(HASH " a"), ES_OK);
    assert_int_equal(parse_sums(HASH "  ./a"), ES_OK);
}

TEST(test_the_hash_of_a_version_depends_on_each_of_its_files)
{
    char first[ESI_HASH_DIGITS + 1];
    snprintf(text, sizeof text, HASH "  a\n" HASH "  b\n");
    assert_int_equal(parse_sums(text), ES_OK);
    memcpy(first, files.hash, sizeof first);
    for (char *digit = text + ESI_HASH_DIGITS - 1; digit < text + strlen(text);
         digit += ESI_HASH_DIGITS + 4) {
        *digit = '0';
        assert_int_equal(parse_sums(text), ES_OK);
        assert_string_not_equal(files.hash, first);
        *digit = '5';
    }
}

/* ---- the folder ---- */

static int set_up(void **state)
{
    (void)state;
    be_quiet();
    umask(022);
    return !mkdtemp(strcpy(folder, "/tmp/engset-edges-XXXXXX"));
}

static int tear_down(void **state)
{
    (void)state;
    remove_all(folder);
    return 0;
}

static void write_file(const char *version, const char *name, const char *content)
{
    (void)mkdir(path_in(version, ""), 0755);
    FILE *file = fopen(path_in(version, name), "w");
    assert_true(file && fputs(content, file) >= 0 && fclose(file) == 0);
}

static int count_descriptors(void)
{
    int count = 0;
    for (int fd = 0; fd < 64; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

/* Opens the version v, closes it, and expects that no descriptor stays open. */
static es_err open_and_close(void)
{
    const int before = count_descriptors();
    const es_err error = esi_files_open(folder, "v", false, &files);
    if (error == ES_OK)
        esi_files_close(&files);
    assert_int_equal(count_descriptors(), before);
    return error;
}

#define SUMS_OF_ABC "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad  a\n"

TEST(test_the_highest_version_is_a_folder_with_a_list_in_the_order_of_numbers)
{
    static const char *const falling[] = {"1.10", "1.9", "1.2"};
    char name[ESI_VERSION_BYTES];
    for (int i = 0; i < 3; i++)
        write_file(falling[i], "SHA256SUMS", "");
    write_file("1.11", "other", "");
    write_file("_2", "SHA256SUMS", "");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(esi_folder_highest(folder, i ? falling[i - 1] : NULL, name), ES_OK);
        assert_string_equal(name, falling[i]);
    }
    const int before = count_descriptors();
    assert_int_equal(esi_folder_highest(folder, "1.2", name), ES_ENOTFOUND);
    assert_int_equal(count_descriptors(), before);
    assert_int_equal(esi_folder_highest(path_in("1.11", "other"), NULL, name), ES_ENOTFOUND);
}

TEST(test_a_copy_cannot_be_changed_and_no_program_gets_it)
{
    write_file("v", "a", "abc");
    write_file("v", "SHA256SUMS", SUMS_OF_ABC);
    assert_int_equal(chmod(path_in("v", "a"), 0664), 0); /* its group may write it */
    assert_int_equal(esi_files_open(folder, "v", false, &files), ES_OK);
    const int fd = files.all[0].fd;
    assert_true(pwrite(fd, "x", 1, 0) < 0 && ftruncate(fd, 2) < 0 && ftruncate(fd, 4) < 0);
    assert_true(fcntl(fd, F_GETFD) & FD_CLOEXEC);
    esi_files_close(&files);
    assert_int_equal(files.all[0].fd, -1);
}

TEST(test_a_file_that_is_refused_leaves_no_descriptor_open)
{
    write_file("v", "a", "abc");
    write_file("v", "SHA256SUMS", SUMS_OF_ABC HASH "  b\n");
    assert_int_equal(open_and_close(), ES_ENOTFOUND);
    assert_int_equal(mkfifo(path_in("v", "b"), 0600), 0);
    assert_int_equal(open_and_close(), ES_ENOTFOUND);
    DETAIL_HAS("v/b is not a regular file");
    assert_int_equal(remove(path_in("v", "b")), 0);
    write_file("v", "b", "");
    assert_int_equal(open_and_close(), ES_EINVAL);
    assert_int_equal(truncate(path_in("v", "b"), 1), 0);
    assert_int_equal(open_and_close(), ES_EAUTH);
    assert_int_equal(truncate(path_in("v", "b"), (1 << 30) + 1), 0); /* the file is sparse */
    assert_int_equal(open_and_close(), ES_ELIMIT);
    assert_int_equal(remove(path_in("v", "b")), 0);
    assert_int_equal(symlink("b", path_in("v", "b")), 0);
    assert_int_equal(open_and_close(), ES_EOS);
}

TEST(test_the_list_has_8192_bytes)
{
    write_file("v", "a", "abc");
    for (int size = 8192; size <= 8193; size++) {
        snprintf(text, sizeof text, "%-*s", size, SUMS_OF_ABC);
        write_file("v", "SHA256SUMS", text);
        assert_int_equal(open_and_close(), size == 8192 ? ES_OK : ES_ELIMIT);
    }
}

/* ---- the record ---- */

static struct esi_record record;

static es_err parse(const char *lines)
{
    char whole[600];
    return esi_record_parse(whole, (size_t)snprintf(whole, sizeof whole, "engset-release 1\n%s", lines),
                            &record);
}

static const char *printed(void)
{
    const size_t length = esi_record_print(&record, text);
    assert_int_equal(length, strlen(text));
    return strchr(text, '\n') + 1;
}

TEST(test_a_later_line_about_a_version_replaces_an_earlier_one)
{
    assert_int_equal(
        parse("good 1\ngood 2\ngood 3\ngood 1\nrefused 2 a\nrefused 4 b\nrefused 5 c\nrefused 2 d\ngood 4"),
        ES_OK);
    assert_string_equal(printed(), "good 3\ngood 1\ngood 4\nrefused 5 c\nrefused 2 d\n");
    assert_null(esi_record_good(&record, 3));
    esi_record_promote(&record, esi_record_good(&record, 2));
    esi_record_forget(&record, record.refused[0].version);
    assert_string_equal(printed(), "good 1\ngood 4\ngood 3\nrefused 2 d\n");
}

TEST(test_the_record_keeps_8_good_and_64_refused_versions_of_any_length)
{
    char reason[300];
    snprintf(reason, sizeof reason, "%s", name_of_length(299));
    assert_int_equal(parse(""), ES_OK);
    for (int i = 0; i < 9 + 65; i++) {
        snprintf(text, sizeof text, "%047d", i);
        if (i < 9)
            esi_record_promote(&record, text);
        else
            esi_record_refuse(&record, text, reason);
    }
    assert_int_equal(esi_record_parse(text, esi_record_print(&record, text), &record), ES_OK);
    assert_true(record.good_count == 8 && record.refused_count == 64);
    assert_int_equal(atoi(esi_record_good(&record, 7)), 1);
    assert_int_equal(atoi(record.refused[0].version), 10);
    assert_int_equal(strlen(record.refused[63].reason), ESI_REFUSAL_BYTES - 1);
}

TEST(test_a_line_of_another_form_damages_the_record)
{
    static const char *const lines[] = {"good",  "good 1 2", "refused",
                                        "bad 1", "Good 1",   "good\t1 2\r\ngood \x7f"};
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        assert_int_equal(parse(lines[i]), ES_ESYNTAX);
        DETAIL_HAS("line 2 is neither");
    }
    assert_int_equal(parse("good \x7f"), ES_ESYNTAX);
    DETAIL_HAS("line 2 has the byte 0x7f");
    snprintf(text, sizeof text, "refused 1 %s", name_of_length(254));
    assert_int_equal(parse(text), ES_ESYNTAX);
    assert_int_equal(esi_record_parse("engset-release 1\ngood 1\0x", 25, &record), ES_ESYNTAX);
    assert_int_equal(esi_record_parse("\xef\xbb\xbf", 3, &record), ES_ESYNTAX);
    DETAIL_HAS("line 1 is not");
}

static bool check_crashes(const char *lines, const char *crashes)
{
    assert_int_equal(parse(lines), ES_OK);
    return esi_record_check_crashes(&record, crashes, strlen(crashes), SIZE_MAX, 1000);
}

TEST(test_crashes_refuse_no_earlier_good_version_and_change_no_cause)
{
    assert_false(check_crashes("good 1\ngood 2\nrefused 3 why", "1 999\n1 999\n1 999\n3 999\n../4 999\n"));
    assert_string_equal(printed(), "good 1\ngood 2\nrefused 3 why\n");
    assert_false(check_crashes("", "1 999\n"));
    assert_true(check_crashes("good 1", "1 999\n1 999\n1 999\n2 1\n3 1"));
    assert_true(record.good_count == 1 && record.refused_count == 2);
}

/* ---- the trial ---- */

TEST(test_ten_times_the_rate_of_crashes_is_too_often)
{
    const int64_t s = 1000000000;
    assert_true(
        esi_verdict_crashes_too_often((struct esi_crashes){5, s}, (struct esi_crashes){1, 2 * s + 1}));
    assert_false(
        esi_verdict_crashes_too_often((struct esi_crashes){5, s}, (struct esi_crashes){1, 2 * s - 1}));
    assert_false(esi_verdict_crashes_too_often((struct esi_crashes){19, 2 * s}, (struct esi_crashes){1, 0}));
    assert_true(esi_verdict_crashes_too_often((struct esi_crashes){21, 2 * s}, (struct esi_crashes){1, 0}));
}

/* ---- what outlives a version or an OS process ---- */

TEST(test_each_name_has_its_own_persistent_memory)
{
    char *a = esi_persistent("a", 3), *ab = esi_persistent("ab", 3);
    assert_true(a && ab && a != ab && (uintptr_t)a % 16 == 0 && esi_persistent("empty", 0));
    assert_memory_equal(a, "\0\0", 3);
    memset(a, 'x', 3);
    assert_true(esi_persistent("a", 3) == a && esi_persistent("ab", 3) == ab);
    assert_true(!esi_persistent("a", 4) && es_last_error() == ES_EINVAL);
    DETAIL_HAS("a has 3 bytes, not 4");
    assert_true(!esi_persistent("large", SIZE_MAX) && es_last_error() == ES_ENOMEM);
}

static const char *passed_on(void)
{
    posix_spawn_file_actions_t actions;
    assert_int_equal(posix_spawn_file_actions_init(&actions), 0);
    assert_true(esi_successor_describe("2", 9, "n", &actions, text));
    assert_int_equal(posix_spawn_file_actions_destroy(&actions), 0);
    return text + strlen("ES_SUCCESSOR=2 9 n");
}

TEST(test_the_reused_number_of_a_closed_descriptor_is_not_passed_on)
{
    int closed[2], unrelated[2];
    assert_int_equal(pipe(closed), 0);
    assert_int_equal(pipe(unrelated), 0);
    assert_int_equal(es_release_pass_fd("a", closed[0]), ES_OK);
    assert_int_equal(dup2(unrelated[0], closed[0]), closed[0]);
    assert_string_equal(passed_on(), "");
    assert_int_equal(es_release_pass_fd("a", -1), ES_OK);
    for (int i = 0; i < 2; i++) {
        close(closed[i]);
        close(unrelated[i]);
    }
}

TEST(test_a_descriptor_to_pass_on_is_replaced_and_taken_back_by_its_name)
{
    assert_true(es_release_pass_fd("a", 3) == ES_OK && es_release_pass_fd("Z_9", 4) == ES_OK);
    assert_true(es_release_pass_fd("Z_9", 0) == ES_OK && es_release_pass_fd("a", -1) == ES_OK);
    assert_string_equal(passed_on(), " Z_9=0");
    assert_int_equal(es_release_pass_fd("Z_9", -1), ES_OK);
    assert_string_equal(passed_on(), "");
}

TEST(test_sixteen_descriptors_with_names_of_31_bytes_are_passed_on)
{
    const char *const wrong[] = {"", "a=b", "a b", name_of_length(32)};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(es_release_pass_fd(wrong[i], 3), ES_EINVAL);
    for (int length = 31; length >= 15; length--)
        assert_int_equal(es_release_pass_fd(name_of_length(length), 3), length > 15 ? ES_OK : ES_ELIMIT);
    assert_int_equal(es_release_pass_fd(name_of_length(31), 4), ES_OK);
    assert_non_null(strstr(passed_on(), " 0000000000000000000000000000001=4"));
    for (int length = 31; length > 15; length--)
        assert_int_equal(es_release_pass_fd(name_of_length(length), -1), ES_OK);
}

static es_join_options joined;

static es_err note_join(const char *node, const es_join_options *options)
{
    (void)node;
    joined = *options;
    return ES_OK;
}

TEST(test_a_node_that_drains_is_hidden_and_leaves_its_port_to_the_new_one)
{
    const es_release_options options = {.join = &(es_join_options){.port = 9, .cookie_file = "f"},
                                        .join_by = note_join};
    assert_true(esi_release_join(&options, "n", false) == ES_OK && !joined.hidden && joined.port == 9);
    assert_true(esi_release_join(&options, "n", true) == ES_OK && joined.hidden && joined.port == 0);
    assert_string_equal(joined.cookie_file, "f");
}

int main(void)
{
    return run_all_tests(set_up, tear_down);
}
