/* pem.c - certificates and keys that editors on other systems have saved: the library reads them, or a
 * message gives the reason. */
#include "ends.h"

static size_t mark_it(const char *text, size_t size, char *out)
{
    memcpy(out, "\xef\xbb\xbf", 3);
    memcpy(out + 3, text, size);
    return size + 3;
}

static size_t end_lines_as_windows(const char *text, size_t size, char *out)
{
    size_t length = 0;
    for (size_t i = 0; i < size; i++) {
        if (text[i] == '\n')
            out[length++] = '\r';
        out[length++] = text[i];
    }
    return length;
}

static size_t mark_and_end_as_windows(const char *text, size_t size, char *out)
{
    memcpy(out, "\xef\xbb\xbf", 3);
    return end_lines_as_windows(text, size, out + 3) + 3;
}

static size_t leave_last_line_open(const char *text, size_t size, char *out)
{
    memcpy(out, text, size);
    return size - 1;
}

static size_t write_utf16(const char *text, size_t size, char *out)
{
    memcpy(out, "\xff\xfe", 2);
    for (size_t i = 0; i < size; i++) {
        out[2 * i + 2] = text[i];
        out[2 * i + 3] = 0;
    }
    return 2 * size + 2;
}

static size_t write_der(const char *text, size_t size, char *out)
{
    BIO *bio = BIO_new_mem_buf(text, (int)size);
    char *name = NULL, *header = NULL;
    unsigned char *bytes = NULL;
    long length = 0;
    assert_int_equal(PEM_read_bio(bio, &name, &header, &bytes, &length), 1);
    memcpy(out, bytes, (size_t)length);
    OPENSSL_free(name);
    OPENSSL_free(header);
    OPENSSL_free(bytes);
    BIO_free(bio);
    return (size_t)length;
}

static size_t write_nothing(const char *text, size_t size, char *out)
{
    (void)text, (void)size, (void)out;
    return 0;
}

static size_t write_words(const char *text, size_t size, char *out)
{
    (void)text, (void)size;
    return (size_t)sprintf(out, "no certificate\n");
}

static const struct {
    const char *name;
    size_t (*write)(const char *text, size_t size, char *out);
    bool is_readable;
} forms[] = {
    {"marked", mark_it, true},
    {"windows", end_lines_as_windows, true},
    {"notepad", mark_and_end_as_windows, true},
    {"open", leave_last_line_open, true},
    {"utf16", write_utf16, false},
    {"der", write_der, false},
    {"empty", write_nothing, false},
    {"words", write_words, false},
};

/* Writes a copy of the file NAME in the given form, as FORM-NAME. */
static void write_form(size_t form, const char *name)
{
    static char text[10000], other[2 * sizeof text + 8];
    char path[64];
    FILE *file = fopen(in_folder(name), "re");
    size_t size = fread(text, 1, sizeof text, file);
    fclose(file);
    snprintf(path, sizeof path, "%s-%s", forms[form].name, name);
    file = fopen(in_folder(path), "we");
    fwrite(other, 1, forms[form].write(text, size, other), file);
    fclose(file);
}

static int make_forms(void **state)
{
    if (make_certificates(state) != 0)
        return -1;
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        write_form(i, "server.pem");
        write_form(i, "server.key");
        write_form(i, "ca.pem");
    }
    return 0;
}

static const char *in_form(const char *form, const char *name)
{
    char path[64];
    snprintf(path, sizeof path, "%s-%s", form, name);
    return in_folder(path);
}

static void talks(int64_t server, int64_t client)
{
    es_address at;
    es_tls *tls;
    int listener = listen_any(&at);
    es_pid pid = echo_server(listener, server, 5000);
    if (EXPECT(es_tls_connect((int)es_connect(&at, in_ms(5000)), "localhost", client, in_ms(5000), &tls) ==
               ES_OK))
        EXPECT(shaken_by(pid) == ES_OK && es_tls_close(&tls, in_ms(5000)) == ES_OK);
    EXPECT(es_close(listener) == ES_OK);
    wait_for_end(pid);
}

REAL_STORY(certificates_and_keys_are_read_however_they_are_saved, 1, "")
{
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        const char *form = forms[i].name;
        if (!forms[i].is_readable)
            continue;
        int before = descriptors_open();
        int64_t server = es_tls_server_context(&(es_tls_options){
            .certificate_file = in_form(form, "server.pem"), .key_file = in_form(form, "server.key")});
        int64_t client = es_tls_client_context(&(es_tls_options){.ca_file = in_form(form, "ca.pem")});
        if (!EXPECT(server > 0 && client > 0))
            fprintf(stderr, "%s: %s\n", form, es_last_detail());
        EXPECT(descriptors_open() == before);
        talks(server, client);
    }
}

static bool is_refused(es_tls_options options, const char *words)
{
    return es_tls_server_context(&options) == ES_EOS && detail_has(words);
}

REAL_STORY(what_is_no_pem_is_refused_by_its_form, 1, "")
{
    es_tls_options server = {.certificate_file = in_form("utf16", "server.pem"),
                             .key_file = in_folder("server.key")};
    EXPECT(is_refused(server, "utf16-server.pem: it is UTF-16, or no text: save it as UTF-8"));
    server.certificate_file = in_form("der", "server.pem");
    EXPECT(is_refused(server, "der-server.pem: it is DER or PKCS #12"));
    server.certificate_file = in_form("empty", "server.pem");
    EXPECT(is_refused(server, "empty-server.pem: it is empty"));
    server.certificate_file = in_form("words", "server.pem");
    EXPECT(is_refused(server, "words-server.pem: there is no certificate in it (PEM)"));
    server.certificate_file = in_folder("server.pem");
    server.key_file = in_form("der", "server.key");
    EXPECT(is_refused(server, "key_file ") && detail_has("der-server.key: it is DER or PKCS #12"));
    server.key_file = in_folder("server.key");
    server.ca_file = in_form("utf16", "ca.pem");
    server.verify = ES_TLS_VERIFY_PEER;
    EXPECT(is_refused(server, "ca_file ") && detail_has("utf16-ca.pem: it is UTF-16"));
}

int main(void)
{
    return run_all_tests(make_forms, remove_certificates);
}
