/* options.c - proves the options of a context, the information about a connection, and reads that end early. Both
 * ends of each connection are in this program. */
#include <time.h>
#include "ends.h"
#include "tls/buffer.h"
#include "tls/context.h"

/* What the server of the last connection saw. */
static struct {
    es_pid pid;
    es_err error;
    char detail[512];
    es_tls_info info;
    void (*script)(es_tls *tls);
} server;

static void serves(es_term argument)
{
    es_pid parent;
    int fd = -1;
    int64_t context = 0;
    es_tls *tls;
    EXPECT(es_match(argument, ES_TUPLE(&parent, &fd, &context)) && got(go_on));
    server.error = es_tls_accept(fd, context, soon(), &tls);
    snprintf(server.detail, sizeof server.detail, "%s", es_last_detail());
    EXPECT(server.error != ES_OK || es_tls_info_get(tls, &server.info) == ES_OK);
    void (*script)(es_tls *) = server.script;
    es_send(parent, shaken);
    if (tls && script)
        script(tls);
    else if (tls)
        waits();
}

static es_tls *client;

/* Connects `client` to a new server, which then runs `script`. Returns when both have their result. */
static es_err shake(int64_t as_server, int64_t as_client, const char *host, void (*script)(es_tls *tls))
{
    int pair[2];
    EXPECT(es_stream_pair(pair) == ES_OK);
    server.script = script;
    server.pid = es_spawn(serves, ES_TUPLE(es_self(), pair[0], as_server));
    EXPECT(es_fd_give(pair[0], server.pid) == ES_OK);
    es_send(server.pid, go_on);
    es_err error = es_tls_connect(pair[1], host, as_client, soon(), &client);
    EXPECT(got(shaken));
    return error;
}

static bool starts_script(void (*script)(es_tls *tls))
{
    return EXPECT(shake(server_as("server"), a_client(), "localhost", script) == ES_OK);
}

/* ---------------------------------------------------------------- certificates */

static time_t expires_s;

static void write_identity(const char *name, const char *subject, const char *hosts, long from_days,
                           long to_days, const struct authority *by)
{
    struct authority one = certify(subject, hosts, from_days, to_days, by);
    write_pem(name, &one, NULL);
    forget_authority(&one);
}

static void write_time(const char *name, ASN1_TIME *(*field)(const X509 *), time_t time_s,
                       const struct authority *by)
{
    struct authority one = certify(name, "DNS:localhost", -1, 30, by);
    ASN1_TIME_set(field(one.certificate), time_s);
    X509_sign(one.certificate, by->key, EVP_sha256());
    write_pem(name, &one, NULL);
    forget_authority(&one);
}

/* One file with the key, the certificate, and that of an authority between it and `ca`. */
static void write_chain(const struct authority *ca)
{
    struct authority middle = certify("middle", NULL, -1, 30, NULL);
    X509_set_issuer_name(middle.certificate, X509_get_subject_name(ca->certificate));
    X509_sign(middle.certificate, ca->key, EVP_sha256());
    struct authority leaf = certify("leaf", "DNS:localhost", -1, 30, &middle);
    FILE *file = fopen(in_folder("chain.pem"), "we");
    PEM_write_X509(file, leaf.certificate);
    PEM_write_X509(file, middle.certificate);
    PEM_write_PrivateKey(file, leaf.key, NULL, NULL, 0, NULL, NULL);
    fclose(file);
    forget_authority(&leaf);
    forget_authority(&middle);
}

static int make_identities(void **state)
{
    char hashed[32];
    (void)state;
    snprintf(folder, sizeof folder, "/tmp/engset-tls-XXXXXX");
    if (!mkdtemp(folder))
        return -1;
    struct authority ca = certify("CA", NULL, -40, 40, NULL);
    write_pem("ca", &ca, NULL);
    snprintf(hashed, sizeof hashed, "%08lx.0", X509_subject_name_hash(ca.certificate));
    expires_s = time(NULL) + 1000000;
    write_time("server", X509_getm_notAfter, expires_s, &ca);
    write_time("expired", X509_getm_notAfter, 1000000000, &ca);
    write_time("early", X509_getm_notBefore, 4000000000, &ca);
    write_identity("client", "Zo\xc3\xab", NULL, -1, 30, &ca);
    write_identity("numbers", "numbers", "IP:127.0.0.1,IP:::1", -1, 30, &ca);
    write_identity("partial", "partial", "DNS:w*.example.org", -1, 30, &ca);
    write_identity("self", "self", "DNS:localhost", -1, 30, NULL);
    write_chain(&ca);
    struct authority namesake = certify("CA", NULL, -40, 40, NULL);
    write_identity("forged", "forged", "DNS:localhost", -1, 30, &namesake);
    forget_authority(&namesake);
    forget_authority(&ca);
    return symlink("ca.pem", in_folder(hashed));
}

REAL_STORY(a_certificate_out_of_its_time_is_refused_with_that_time, 1, "")
{
    EXPECT(shake(server_as("expired"), a_client(), "localhost", NULL) == ES_EAUTH);
    EXPECT(detail_has("expired at 2001-09-09 01:46 UTC"));
    EXPECT(shake(server_as("early"), a_client(), "localhost", NULL) == ES_EAUTH);
    EXPECT(detail_has("not valid before 2096-10-02 07:06 UTC"));
}

REAL_STORY(an_address_is_checked_and_not_sent_as_a_name, 1, "")
{
    int64_t numbers = server_as("numbers"), context = a_client();
    EXPECT(shake(numbers, context, "::1", NULL) == ES_OK && !server.info.host[0]);
    EXPECT(shake(numbers, context, "127.0.0.1", NULL) == ES_OK && !server.info.host[0]);
    EXPECT(shake(numbers, context, "::2", NULL) == ES_EAUTH && detail_has("for an address, and not for ::2"));
}

REAL_STORY(a_part_of_a_name_is_no_wildcard_and_a_certificate_cannot_vouch_for_itself, 1, "")
{
    EXPECT(shake(server_as("partial"), a_client(), "www.example.org", NULL) == ES_EAUTH &&
           detail_has("wrong host"));
    EXPECT(shake(server_as("self"), a_client(), "localhost", NULL) == ES_EAUTH &&
           detail_has("unknown authority (CN=self)"));
}

REAL_STORY(a_certificate_that_its_authority_did_not_sign_is_refused, 1, "")
{
    EXPECT(shake(server_as("forged"), a_client(), "localhost", NULL) == ES_EAUTH);
    EXPECT(detail_has("does not hold") && detail_has("signature"));
}

REAL_STORY(one_file_may_hold_the_certificate_its_chain_and_its_key, 1, "")
{
    es_tls_info info = {.expires_s = 0};
    int64_t chain = es_tls_server_context(&(es_tls_options){.certificate_file = in_folder("chain.pem")});
    EXPECT(shake(chain, a_client(), "localhost", NULL) == ES_OK && es_tls_info_get(client, &info) == ES_OK);
    EXPECT(strcmp(info.subject, "CN=leaf") == 0 && strcmp(info.issuer, "CN=middle") == 0);
    EXPECT(shake(chain, client_with((es_tls_options){.ca_file = in_folder("self.pem")}), "localhost", NULL) ==
           ES_EAUTH);
    EXPECT(detail_has("unknown authority (CN=CA)"));
}

REAL_STORY(a_directory_of_authorities_counts_alone_and_beside_a_file, 1, "")
{
    int64_t known = server_as("server"),
            both = client_with((es_tls_options){.ca_file = in_folder("self.pem"), .ca_directory = folder});
    EXPECT(shake(known, es_tls_client_context(&(es_tls_options){.ca_directory = folder}), "localhost",
                 NULL) == ES_OK);
    EXPECT(shake(known, both, "localhost", NULL) == ES_OK &&
           shake(server_as("self"), both, "localhost", NULL) == ES_OK);
}

REAL_STORY(a_server_that_checks_its_clients_needs_an_authority_and_learns_their_names, 1, "")
{
    es_tls_options rules = {.certificate_file = in_folder("chain.pem"), .verify = ES_TLS_VERIFY_PEER};
    EXPECT(es_tls_server_context(&rules) == ES_EINVAL && detail_has("ca_file"));
    rules.ca_directory = folder;
    int64_t context = es_tls_server_context(&rules);
    EXPECT(shake(context,
                 client_with((es_tls_options){.certificate_file = in_folder("client.pem"),
                                              .key_file = in_folder("client.key")}),
                 "localhost.", NULL) == ES_OK);
    EXPECT(server.error == ES_OK && server.info.is_verified &&
           strcmp(server.info.subject, "CN=Zo\xc3\xab") == 0);
    EXPECT(strcmp(server.info.host, "localhost") == 0);
    shake(context, a_client(), "localhost", NULL);
    EXPECT(server.error == ES_EAUTH && strstr(server.detail, "has no certificate"));
}

REAL_STORY(a_server_that_names_an_authority_checks_its_clients_unless_it_says_otherwise, 1, "")
{
    const int64_t known = client_with(
        (es_tls_options){.certificate_file = in_folder("client.pem"), .key_file = in_folder("client.key")});
    for (int is_directory = 0; is_directory < 2; is_directory++) {
        es_tls_options rules = {.ca_file = is_directory ? NULL : in_folder("ca.pem"),
                                .ca_directory = is_directory ? folder : NULL};
        const int64_t checking = server_with("server", rules);
        rules.verify = ES_TLS_VERIFY_NONE;
        const int64_t trusting = server_with("server", rules);
        shake(checking, a_client(), "localhost", NULL);
        EXPECT(server.error == ES_EAUTH);
        shake(checking, known, "localhost", NULL);
        EXPECT(server.error == ES_OK && server.info.is_verified);
        shake(trusting, a_client(), "localhost", NULL);
        EXPECT(server.error == ES_OK);
    }
}

REAL_STORY(what_a_connection_does_not_have_is_empty_in_its_information, 1, "")
{
    es_tls_info info = {.expires_s = 0};
    int64_t context = server_with("server", (es_tls_options){.alpn = "h2"});
    EXPECT(shake(context, a_client(), "localhost", NULL) == ES_OK && server.error == ES_OK);
    EXPECT(!server.info.subject[0] && !server.info.issuer[0] && !server.info.alpn[0]);
    EXPECT(!server.info.is_verified && server.info.expires_s == 0);
    EXPECT(es_tls_info_get(client, &info) == ES_OK && info.expires_s == expires_s);
}

/* ---------------------------------------------------------------- versions and protocols */

static int64_t with_version_at_most(int version, int64_t number)
{
    struct esi_tls_context *context = esi_tls_context_ref(number);
    SSL_CTX_set_max_proto_version(context->ssl, version);
    esi_tls_context_unref(context);
    return number;
}

REAL_STORY(version_1_2_is_taken_unless_the_options_ask_for_more, 1, "")
{
    int64_t old =
        with_version_at_most(TLS1_2_VERSION, client_with((es_tls_options){.min_version = ES_TLS_1_2}));
    EXPECT(shake(server_with("server", (es_tls_options){.min_version = ES_TLS_1_2}), old, "localhost",
                 NULL) == ES_OK);
    EXPECT(strcmp(server.info.version, "TLSv1.2") == 0);
    EXPECT(shake(server_with("server", (es_tls_options){.min_version = ES_TLS_1_3}), old, "localhost",
                 NULL) == ES_EPROTO);
    EXPECT(detail_has("min_version") && server.error == ES_EPROTO && strstr(server.detail, "min_version"));

    struct esi_tls_context *usual = esi_tls_context_ref(a_client());
    EXPECT(SSL_CTX_get_min_proto_version(usual->ssl) >= TLS1_2_VERSION);
    EXPECT(SSL_CTX_get_options(usual->ssl) & SSL_OP_NO_RENEGOTIATION);
    EXPECT(SSL_CTX_get_options(usual->ssl) & SSL_OP_NO_TICKET);
    esi_tls_context_unref(usual);
}

REAL_STORY(with_version_1_2_a_client_without_a_certificate_is_refused_in_the_handshake, 1, "")
{
    int64_t strict =
        server_with("server", (es_tls_options){.ca_file = in_folder("ca.pem"), .verify = ES_TLS_VERIFY_PEER});
    EXPECT(shake(strict, with_version_at_most(TLS1_2_VERSION, a_client()), "localhost", NULL) == ES_EPROTO);
    EXPECT(detail_has("wants a certificate of us") && server.error == ES_EAUTH);
}

REAL_STORY(a_server_without_protocols_chooses_none_and_a_long_name_is_cut, 1, "")
{
    char long_name[65] = "";
    memset(long_name, 'p', sizeof long_name - 1);
    int64_t offers = client_with((es_tls_options){.alpn = long_name});
    EXPECT(shake(server_as("server"), offers, "localhost", NULL) == ES_OK && !server.info.alpn[0]);
    EXPECT(shake(server_with("server", (es_tls_options){.alpn = long_name}), offers, "localhost", NULL) ==
           ES_OK);
    EXPECT(strcmp(server.info.alpn, long_name + 1) == 0);
    EXPECT(shake(server_with("server", (es_tls_options){.alpn = "p"}), offers, "localhost", NULL) ==
           ES_EPROTO);
    EXPECT(strstr(server.detail, "none of our protocols") != NULL);
}

REAL_STORY(an_option_just_beyond_its_range_is_refused, 1, "")
{
    char text[1025] = "";
    es_tls_options options = {.verify = ES_TLS_VERIFY_NONE, .alpn = text};
    int pair[2];
    memset(text, 'p', 255);
    int64_t context = es_tls_client_context(&options);
    EXPECT(context > 0 && es_stream_pair(pair) == ES_OK);
    EXPECT(es_tls_connect(pair[0], text, context, 0, &client) == ES_ETIMEOUT);
    text[255] = 'p';
    EXPECT(es_tls_connect(pair[1], text, context, 0, &client) == ES_EINVAL &&
           es_close(pair[1]) == ES_ENOTFOUND);
    EXPECT(es_tls_client_context(&options) == ES_EINVAL);
    text[100] = ',';
    EXPECT(es_tls_client_context(&options) == ES_EINVAL);
    EXPECT(es_tls_client_context(&(es_tls_options){.alpn = "a,,b"}) == ES_EINVAL);
    EXPECT(es_tls_client_context(&(es_tls_options){.verify = ES_TLS_VERIFY_NONE + 1}) == ES_EINVAL);
    EXPECT(es_tls_client_context(&(es_tls_options){.min_version = ES_TLS_1_2 - 1}) == ES_EINVAL);

    memset(text, 'p', 1024);
    EXPECT(es_tls_node_join("", NULL, &(es_tls_options){.ca_file = "a"}) == ES_EINVAL &&
           detail_has("are needed"));
    EXPECT(es_tls_node_join("", NULL, &(es_tls_options){.certificate_file = "a"}) == ES_EINVAL &&
           detail_has("are needed"));
    EXPECT(es_tls_node_join("", NULL,
                            &(es_tls_options){.ca_file = "a", .certificate_file = "b", .key_file = text}) ==
           ES_EINVAL);
    EXPECT(detail_has("1,023"));
}

REAL_STORY(a_context_that_is_closed_leaves_the_older_and_the_newer_one, 1, "")
{
    int64_t older = server_as("server"), middle = a_client(), newer = a_client();
    EXPECT(es_tls_context_close(middle) == ES_OK && es_tls_context_close(ES_TLS_SYSTEM) == ES_ENOTFOUND);
    EXPECT(shake(older, newer, "localhost", NULL) == ES_OK);
    EXPECT(shake(older, middle, "localhost", NULL) == ES_ECLOSED && detail_has("the context is closed"));
}

REAL_STORY(a_datagram_socket_is_no_stream, 1, "")
{
    es_address at;
    EXPECT(es_tls_connect(open_any(&at), "localhost", a_client(), 0, &client) == ES_EINVAL &&
           detail_has("is no stream"));
}

/* ---------------------------------------------------------------- reads that end early */

static void writes_twice_and_closes(es_tls *tls)
{
    EXPECT(es_tls_write(tls, "abc", 3, soon()) == 3 && got(go_on));
    EXPECT(es_tls_write(tls, "de", 2, soon()) == 2 && es_tls_write(tls, "", 0, soon()) == 0);
    EXPECT(es_tls_write(tls, "fgh", 3, soon()) == 3 && es_tls_close(&tls, soon()) == ES_OK);
}

REAL_STORY(a_read_that_wants_more_than_comes_tells_how_much_there_was, 1, "")
{
    char buffer[8];
    if (!starts_script(writes_twice_and_closes))
        return;
    EXPECT(es_tls_read(client, buffer, 1, soon()) == 1);
    EXPECT(es_tls_read_exactly(client, buffer, 8, 0) == ES_ETIMEOUT && detail_has("2 of 8 bytes were read"));
    es_send(server.pid, go_on);
    EXPECT(es_tls_read_exactly(client, buffer, 4, soon()) == 4 && memcmp(buffer, "defg", 4) == 0);
    EXPECT(es_tls_read_exactly(client, buffer, 8, soon()) == ES_ECLOSED &&
           detail_has("1 of 8 bytes were read"));
    EXPECT(buffer[0] == 'h' && es_tls_read_exactly(client, buffer, 8, soon()) == 0);
    EXPECT(es_tls_write(client, "late", 4, soon()) == 4 && es_tls_close(&client, soon()) == ES_OK);
    wait_for_end(server.pid);
}

static void writes_and_ends(es_tls *tls)
{
    EXPECT(es_tls_write(tls, "abc", 3, soon()) == 3);
}

REAL_STORY(data_before_an_end_that_was_not_said_is_read_also_after_the_deadline, 1, "")
{
    char buffer[8];
    es_tls_info info;
    if (!starts_script(writes_and_ends))
        return;
    wait_for_end(server.pid);
    EXPECT(es_tls_read(client, buffer, 1, 0) == 1);
    EXPECT(es_tls_read_exactly(client, buffer, 8, 0) == ES_ETRUNCATED && detail_has("2 of 8 bytes"));
    EXPECT(es_tls_info_get(client, &info) == ES_OK);
}

static void reads_the_end(es_tls *tls)
{
    char byte;
    es_tls_info info;
    EXPECT(got(go_on) && es_tls_read(tls, &byte, 1, soon()) == 0);
    EXPECT(es_tls_info_get(client, &info) == ES_EINVAL);
}

REAL_STORY(a_close_that_does_not_wait_still_says_the_end, 1, "")
{
    if (!starts_script(reads_the_end))
        return;
    int fd = es_tls_fd(client);
    EXPECT(es_tls_close(&client, 0) == ES_ETIMEOUT && !client && es_close(fd) == ES_ENOTFOUND);
    es_send(server.pid, go_on);
    wait_for_end(server.pid);
}

static void uses_the_client(es_tls *tls)
{
    char byte;
    es_tls_info info;
    (void)tls;
    EXPECT(got(go_on) && es_tls_info_get(client, &info) == ES_EINVAL);
    EXPECT(es_tls_write(client, "x", 1, 0) == ES_EINVAL &&
           es_tls_read_exactly(client, &byte, 1, 0) == ES_EINVAL);
}

REAL_STORY(another_process_can_neither_write_nor_ask_about_a_connection, 1, "")
{
    if (!starts_script(uses_the_client))
        return;
    es_send(server.pid, go_on);
    wait_for_end(server.pid);
}

/* ---------------------------------------------------------------- the buffer */

TEST(test_a_buffer_keeps_its_bytes_when_it_moves_or_grows)
{
    struct esi_tls_buffer buffer = {0};
    size_t put = 0, taken = 0;
    for (size_t more = 1000; more < 10000; more += 777) {
        assert_true(esi_tls_buffer_room(&buffer, more));
        assert_true(buffer.size - buffer.end >= more);
        for (size_t i = 0; i < more; i++)
            buffer.bytes[buffer.end++] = byte_at(put++);
        esi_tls_buffer_trim(&buffer, 0);
        assert_int_equal(buffer.end - buffer.start, put - taken);
        for (size_t i = 0; i < more / 2; i++)
            assert_true((char)buffer.bytes[buffer.start++] == byte_at(taken++));
    }
    buffer.start = buffer.end;
    esi_tls_buffer_trim(&buffer, 0);
    assert_null(buffer.bytes);
}

int main(void)
{
    setenv("TZ", "EST5", 1); /* the times of certificates do not depend on it */
    return run_all_tests(make_identities, remove_certificates);
}
