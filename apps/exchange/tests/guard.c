/* exchange/tests/guard.c - which telephones may register and call: digests, nonces, guesses, and the file
 * of passwords. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "case.h"

#include "guard.h"
#include "sip.h"
#include "story.h"

static char path[64];
static struct guard guard;
static struct passwords passwords;

/* ---- digests ---- */

/* The example of RFC 7616, section 3.9.1. */
TEST(a_digest_is_that_of_the_standard)
{
    struct digest_answer a = {.nonce = "7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v",
                              .uri = "/dir/index.html",
                              .cnonce = "f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ",
                              .count = "00000001",
                              .qop = "auth"};
    a.algorithm = DIGEST_MD5;
    strcpy(a.response, "8ca523f5e9506fed4657c9700eebdbec");
    assert_true(digest_is_right(&a, "GET", "3d78807defe7de2157e2b0b6573a855f"));
    assert_false(digest_is_right(&a, "PUT", "3d78807defe7de2157e2b0b6573a855f"));
    a.algorithm = DIGEST_SHA256;
    strcpy(a.response, "753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1");
    assert_true(
        digest_is_right(&a, "GET", "7987c64c30e25f1b74be53f966b49b90f2808aa92faf9a00262392d7b4794232"));
}

/* ---- a telephone that answers challenges ---- */

static void start_guard(void)
{
    EXPECT(guard_init(&guard) && guard_read_passwords(&guard, path) == NULL);
}

static struct guard_decision say(const char *method, const char *user, const char *authorization, uint32_t ip,
                                 int64_t now_ms)
{
    const struct guard_request request = {method, user, authorization, ip};
    return guard_decide(&guard, &request, now_ms);
}

/* An Authorization header, as a telephone makes it for that nonce. */
static const char *answer(enum digest_algorithm algorithm, const char *user, const char *password,
                          const char *method, const char *nonce)
{
    static char header[900];
    char of_password[DIGEST_TEXT_MAX];
    struct digest_answer a = {
        .algorithm = algorithm, .uri = "sip:office", .cnonce = "c1", .count = "00000001", .qop = "auth"};
    snprintf(a.nonce, sizeof a.nonce, "%s", nonce);
    EXPECT(digest_of_password(algorithm, user, password, of_password));
    EXPECT(digest_response(&a, method, of_password, a.response));
    snprintf(header, sizeof header,
             "Digest username=\"%s\", realm=\"exchange\", nonce=\"%s\", uri=\"sip:office\", response=\"%s\", "
             "cnonce=\"c1\", nc=00000001, qop=auth, algorithm=%s",
             user, nonce, a.response, digest_name(algorithm));
    return header;
}

static int make_file(void **state)
{
    static char folder[] = "/tmp/exchange-guard-XXXXXX";
    (void)state;
    if (!path[0] && !mkdtemp(folder))
        return 1;
    snprintf(path, sizeof path, "%s/passwords", folder);
    return passwords_set(path, "anna", "secret") || passwords_set(path, "bob", "other") ||
           passwords_read(path, &passwords);
}

static int remove_file(void **state)
{
    (void)state;
    passwords_free(&passwords);
    return unlink(path);
}

FIXTURE(make_file, remove_file)

REAL_STORY(a_telephone_that_knows_the_password_is_admitted_with_either_digest, 1, "")
{
    char lines[600];
    start_guard();
    for (int a = 0; a < DIGEST_ALGORITHMS; a++) {
        struct guard_decision d = say("REGISTER", "anna", "", 7, 1000);
        EXPECT(d.verdict == GUARD_ASKS);
        EXPECT(guard_challenge(&d, true, lines, sizeof lines) > 0);
        EXPECT(strstr(lines, d.nonce));
        EXPECT(strstr(lines, digest_name((enum digest_algorithm)a)));
        const char *header = answer((enum digest_algorithm)a, "anna", "secret", "REGISTER", d.nonce);
        EXPECT(say("REGISTER", "anna", header, 7, 2000).verdict == GUARD_ADMITS);
        EXPECT(say("INVITE", "anna", header, 7, 2000).verdict == GUARD_ASKS); /* made for a REGISTER */
        es_table_clear(guard.guessers);
        EXPECT(say("REGISTER", "bob", header, 7, 2000).verdict == GUARD_FORBIDS);
    }
}

FIXTURE(NULL, NULL)

TEST(a_telephone_that_gives_up_at_sha256_is_not_offered_it)
{
    char lines[600];
    const struct guard_decision d = {.nonce = "1"};
    assert_false(guard_may_offer_sha256("baresip v1.0.0 (x86_64/linux)"));
    assert_false(guard_may_offer_sha256("baresip v3.11.0 (x86_64/Linux)"));
    assert_true(guard_may_offer_sha256("baresip v3.12.0 (x86_64/Linux)"));
    assert_true(guard_may_offer_sha256("baresip v10.0.0"));
    assert_true(guard_may_offer_sha256("Twinkle/1.10.3"));
    assert_true(guard_may_offer_sha256(""));
    assert_true(guard_challenge(&d, false, lines, sizeof lines) > 0);
    assert_true(strstr(lines, "MD5") && !strstr(lines, "SHA"));
}

FIXTURE(make_file, remove_file)

REAL_STORY(a_nonce_is_good_for_some_minutes_at_one_address, 1, "")
{
    start_guard();
    struct guard_decision d = say("REGISTER", "anna", "", 7, 1000);
    const char *header = answer(DIGEST_MD5, "anna", "secret", "REGISTER", d.nonce);
    EXPECT(say("REGISTER", "anna", header, 7, 1000 + GUARD_NONCE_S * 1000).verdict == GUARD_ADMITS);
    struct guard_decision late = say("REGISTER", "anna", header, 7, 2000 + GUARD_NONCE_S * 1000);
    EXPECT(late.verdict == GUARD_ASKS && late.is_stale && late.guesses == 0);
    struct guard_decision elsewhere = say("REGISTER", "anna", header, 8, 1000);
    EXPECT(elsewhere.verdict == GUARD_ASKS && elsewhere.is_stale && elsewhere.guesses == 0);
    guard.secret[0]++;
    EXPECT(say("REGISTER", "anna", header, 7, 1000).is_stale);
}

REAL_STORY(an_address_that_guesses_waits_longer_and_longer_and_no_other_does, 1, "")
{
    int64_t now_ms = 1000, wait_ms = 0;
    int heard = 0;
    start_guard();
    char nonce[GUARD_NONCE_MAX];
    strcpy(nonce, say("REGISTER", "anna", "", 7, now_ms).nonce);
    const char *wrong = answer(DIGEST_MD5, "anna", "guess", "REGISTER", nonce);
    for (; now_ms < 61000; now_ms += 10) {
        struct guard_decision d = say("REGISTER", "anna", wrong, 7, now_ms);
        if (d.verdict == GUARD_IGNORES)
            continue;
        EXPECT(d.verdict == GUARD_ASKS && !d.is_stale && d.guesses == (uint32_t)++heard);
        EXPECT(d.wait_ms >= wait_ms && d.wait_ms <= GUARD_LONGEST_WAIT_MS);
        wait_ms = d.wait_ms;
    }
    EXPECT(heard == 7); /* 6,000 guesses in a minute */
    const char *right = answer(DIGEST_MD5, "anna", "secret", "REGISTER", nonce);
    EXPECT(say("REGISTER", "anna", right, 7, now_ms).verdict == GUARD_IGNORES);
    strcpy(nonce, say("REGISTER", "anna", "", 8, now_ms).nonce);
    right = answer(DIGEST_MD5, "anna", "secret", "REGISTER", nonce);
    EXPECT(say("REGISTER", "anna", right, 8, now_ms).verdict == GUARD_ADMITS);
    strcpy(nonce, say("REGISTER", "bob", "", 7, now_ms).nonce);
    right = answer(DIGEST_MD5, "bob", "other", "REGISTER", nonce);
    EXPECT(say("REGISTER", "bob", right, 7, now_ms).verdict == GUARD_ADMITS);
    strcpy(nonce, say("REGISTER", "anna", "", 7, now_ms + 30000).nonce);
    right = answer(DIGEST_MD5, "anna", "secret", "REGISTER", nonce);
    EXPECT(say("REGISTER", "anna", right, 7, now_ms + 30000).verdict == GUARD_ADMITS);
}

REAL_STORY(a_header_that_is_no_answer_is_asked_again, 1, "")
{
    static const char *const headers[] = {"",
                                          "Digest",
                                          "Basic YW5uYTpzZWNyZXQ=",
                                          "Digest username=\"anna",
                                          "Digest username=\"anna\", realm=\"other\"",
                                          "Digest username=\"anna\", realm=\"exchange\", nonce=\"0\", "
                                          "uri=\"x\", response=\"\", algorithm=SHA-512-256",
                                          "Digest username=\"anna\", realm=\"exchange\", "
                                          "nonce=\"ffffffffffffffffffff\", uri=\"x\", response=\"1\""};
    char *longest = malloc(70000);
    start_guard();
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++) {
        struct guard_decision d = say("REGISTER", "anna", headers[i], 7, 1000);
        EXPECT(d.verdict == GUARD_ASKS && d.guesses == 0);
    }
    memset(longest, 'a', 69999);
    memcpy(longest, "Digest username=\"", 17);
    longest[69999] = '\0';
    EXPECT(say("REGISTER", "anna", longest, 7, 1000).verdict == GUARD_ASKS);
    free(longest);
}

/* Answers a challenge with the password of `account`. */
static struct guard_decision log_in(const char *method, const char *user, const char *account,
                                    const char *password, int64_t now_ms)
{
    const struct guard_decision challenge = say(method, user, "", 7, now_ms);
    return say(method, user, answer(DIGEST_MD5, account, password, method, challenge.nonce), 7, now_ms);
}

REAL_STORY(a_hidden_number_may_call_with_a_right_password_but_not_register, 1, "")
{
    start_guard();
    const struct guard_decision d = log_in("INVITE", "anonymous", "anna", "secret", 0);
    EXPECT(d.verdict == GUARD_ADMITS && strcmp(d.account, "anna") == 0);
    EXPECT(log_in("MESSAGE", "Anonymous", "anna", "secret", 0).verdict == GUARD_ADMITS);
    EXPECT(log_in("REGISTER", "anonymous", "anna", "secret", 0).verdict == GUARD_FORBIDS);
    EXPECT(log_in("INVITE", "anonymous", "anna", "guess", 0).verdict == GUARD_ASKS);
    EXPECT(log_in("INVITE", "anonymous", "anonymous", "", 0).verdict == GUARD_ASKS);
}

REAL_STORY(guessers_are_bounded_and_new_ones_do_not_end_a_long_wait, 1, "")
{
    char user[16];
    start_guard();
    EXPECT(log_in("INVITE", "anna", "anna", "guess", 0).guesses == 1);
    EXPECT(log_in("INVITE", "anna", "anna", "guess", 1000).guesses == 2);
    for (int i = 0; i < 2 * GUARD_GUESSERS_MAX; i++) {
        snprintf(user, sizeof user, "u%d", i);
        EXPECT(log_in("INVITE", user, user, "guess", 1000).guesses == 1);
    }
    EXPECT(es_table_size(guard.guessers) == GUARD_GUESSERS_MAX);
    EXPECT(log_in("INVITE", user, user, "guess", 1000).verdict == GUARD_IGNORES);
    EXPECT(log_in("INVITE", "anna", "anna", "guess", 1999).verdict == GUARD_IGNORES);
    EXPECT(log_in("INVITE", "anna", "anna", "guess", 2000 + GUARD_FORGETS_MS).guesses == 1);
}

REAL_STORY(a_new_file_replaces_all_users_and_a_refused_one_none, 1, "")
{
    start_guard();
    EXPECT(unlink(path) == 0 && guard_read_passwords(&guard, path) != NULL);
    EXPECT(log_in("INVITE", "anna", "anna", "secret", 0).verdict == GUARD_ADMITS);
    EXPECT(passwords_set(path, "carl", "third") == NULL && guard_read_passwords(&guard, path) == NULL);
    EXPECT(log_in("INVITE", "carl", "carl", "third", 0).verdict == GUARD_ADMITS);
    EXPECT(log_in("INVITE", "anna", "anna", "secret", 0).verdict == GUARD_ASKS);
}

/* ---- the file ---- */

TEST(the_file_holds_no_password_and_only_its_owner_can_read_it)
{
    struct stat is;
    char bytes[4096] = "";
    FILE *file = fopen(path, "r");
    assert_true(fread(bytes, 1, sizeof bytes - 1, file) > 0);
    fclose(file);
    assert_null(strstr(bytes, "secret"));
    assert_non_null(strstr(bytes, "anna a6b25793e6c938785f35362f426d26fb039b35d298bed657c477b14d8ef5c60a "
                                  "cedcb87a7045ad202cdc650747f88ac0\n"));
    assert_int_equal(stat(path, &is), 0);
    assert_int_equal(is.st_mode & 0777, 0600);
}

TEST(a_file_that_others_can_read_is_refused_and_what_to_do_is_said)
{
    struct passwords read;
    for (int mode = 0601; mode <= 0677; mode++) {
        assert_int_equal(chmod(path, (mode_t)mode), 0);
        const char *what = passwords_read(path, &read);
        assert_true(what && strstr(what, "chmod 600") && read.count == 0);
    }
}

TEST(a_new_password_takes_the_old_ones_place_and_a_damaged_line_is_named)
{
    struct passwords read;
    assert_null(passwords_set(path, "anna", "new"));
    assert_null(passwords_set(path, "a b:%", "x"));
    assert_null(passwords_read(path, &read));
    assert_int_equal(read.count, 3);
    assert_string_not_equal(read.all[0].digests[DIGEST_MD5], passwords.all[0].digests[DIGEST_MD5]);
    assert_string_equal(read.all[2].user, "a b:%");
    passwords_free(&read);
    assert_non_null(passwords_set(path, "", "x"));
    assert_non_null(passwords_set(path, "anna", ""));
    FILE *file = fopen(path, "a");
    fputs("# for people\n\ncarl 1234\n", file);
    fclose(file);
    const char *what = passwords_read(path, &read);
    assert_true(what && strstr(what, "line 7"));
    assert_non_null(passwords_set(path, "dora", "x")); /* refused: a new file would lose line 7 */
}

#define ANNA \
    "anna a6b25793e6c938785f35362f426d26fb039b35d298bed657c477b14d8ef5c60a cedcb87a7045ad202cdc650747f88ac0"

static void write_file(const char *bytes)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(bytes, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

/* Every later version reads these files, too. */
TEST(a_file_of_version_1_is_read_whatever_editor_saved_it)
{
    static const char *const files[] = {
        "exchange-passwords 1\n" ANNA "\n",
        "exchange-passwords 1 \r\n" ANNA "\t\r\n  \r\n",
        "\xef\xbb\xbf"
        "exchange-passwords 1\r\n\r\n" ANNA,
    };
    struct passwords read;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        write_file(files[i]);
        assert_null(passwords_read(path, &read));
        assert_int_equal(read.count, 1);
        assert_string_equal(read.all[0].digests[DIGEST_MD5], passwords.all[0].digests[DIGEST_MD5]);
        passwords_free(&read);
    }
    write_file("exchange-passwords 1\r" ANNA "\r"); /* one line, in which no user may be overlooked */
    assert_non_null(passwords_read(path, &read));
}

TEST(comments_and_the_owner_stay_when_a_user_is_added)
{
    char bytes[4096] = "";
    struct stat is;
    write_file("exchange-passwords 1\n# reception\n" ANNA "\n\n# the workshop");
    const uid_t owner = chown(path, 65534, (gid_t)-1) == 0 ? 65534 : geteuid(); /* root may */
    assert_null(passwords_set(path, "bob", "other"));
    assert_null(passwords_set(path, "anna", "secret"));
    FILE *file = fopen(path, "r");
    assert_true(fread(bytes, 1, sizeof bytes - 1, file) > 0);
    fclose(file);
    assert_ptr_equal(strstr(bytes, "exchange-passwords 1\n# reception\n" ANNA "\n\n# the workshop\nbob "),
                     bytes);
    assert_int_equal(stat(path, &is), 0);
    assert_int_equal(is.st_uid, owner);
    assert_int_equal(is.st_mode & 0777, 0600);
}

int main(void)
{
    const int failed = run_all_tests(NULL, NULL);
    if (path[0]) {
        *strrchr(path, '/') = '\0';
        rmdir(path);
    }
    return failed;
}
