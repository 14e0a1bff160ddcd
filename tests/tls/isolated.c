/* isolated.c - proves that an isolated child has no copy of the private key of its node. */
#include <engset.h>
#include <engset/tls.h>
#include <fcntl.h>
#include <openssl/core_names.h>
#include "certificates.h"
#include "story.h"
#include "mapper_port.h"
#include "procfs.h"

ES_ATOMS(worker_);

enum { PART_BYTES = 24, MASK = 0x55, REGION_MOST = 64 << 20, FORMS = 3 };

/* A part of the key as a number in memory, as DER and as PEM. It is masked, or the search would find the
 * question. */
struct forms {
    uint8_t of[FORMS][PART_BYTES];
};

static void read_forms(struct forms *out)
{
    uint8_t number[32];
    char line[80];
    BIGNUM *secret = NULL;
    FILE *file = fopen(in_folder("server.key"), "r");
    EVP_PKEY *key = PEM_read_PrivateKey(file, NULL, NULL, NULL);
    EXPECT(EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_PRIV_KEY, &secret) == 1);
    EXPECT(BN_bn2nativepad(secret, number, sizeof number) > 0);
    memcpy(out->of[0], number, PART_BYTES);
    EXPECT(BN_bn2binpad(secret, number, sizeof number) > 0);
    memcpy(out->of[1], number, PART_BYTES);
    EXPECT(fseek(file, 0, SEEK_SET) == 0);
    for (int i = 0; i < 3; i++) /* the third line begins within the secret number */
        EXPECT(fgets(line, sizeof line, file) != NULL);
    memcpy(out->of[2], line, PART_BYTES);
    for (int form = 0; form < FORMS; form++)
        for (int i = 0; i < PART_BYTES; i++)
            out->of[form][i] ^= MASK;
    explicit_bzero(number, sizeof number);
    BN_clear_free(secret);
    EVP_PKEY_free(key);
    (void)fclose(file);
}

static int64_t times_in(const uint8_t *bytes, size_t size, const uint8_t masked[PART_BYTES])
{
    int64_t count = 0;
    const uint8_t *end = bytes + size - PART_BYTES;
    for (const uint8_t *at = bytes; at < end && (at = memchr(at, masked[0] ^ MASK, (size_t)(end - at)));
         at++) {
        int i = 0;
        while (i < PART_BYTES && (at[i] ^ MASK) == masked[i])
            i++;
        count += i == PART_BYTES;
    }
    return count;
}

/* Searches the pages of this OS process that it has written to. */
static int64_t times_in_memory(const struct forms *forms)
{
    static uint8_t copy[1 << 16];
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    int64_t count = 0;
    const int memory = open("/proc/self/mem", O_RDONLY), pages = open("/proc/self/pagemap", O_RDONLY);
    FILE *maps = procfs_open(0, "maps");
    for (struct procfs_mapping m; procfs_next_mapping(maps, &m);) {
        if (!m.is_writable || m.to - m.from > REGION_MOST)
            continue;
        for (uintptr_t at = m.from; at < m.to; at += page) {
            uint64_t entry = 0;
            if (pread(pages, &entry, sizeof entry, (off_t)(at / page * sizeof entry)) != sizeof entry ||
                !(entry >> 62) || pread(memory, copy, page, (off_t)at) != (ssize_t)page)
                continue;
            for (int form = 0; form < FORMS; form++)
                count += times_in(copy, page, forms->of[form]);
        }
    }
    close(memory);
    close(pages);
    return count;
}

static es_answer worker_call(int *self, es_term request, es_from from)
{
    es_bin forms;
    (void)self, (void)from;
    return es_get_bin(request, &forms) ? es_reply(times_in_memory((const void *)forms.data))
                                       : es_unknown(request);
}
ES_SERVER(worker, int, .call = worker_call);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "worker", ES_START(worker, .name = "worker"), .isolated = true}));

REAL_STORY(an_isolated_child_of_an_encrypting_node_has_no_key, 1, "")
{
    struct forms forms;
    int64_t count = -1;
    const es_tls_options tls = {.ca_file = in_folder("ca.pem"),
                                .certificate_file = in_folder("server.pem"),
                                .key_file = in_folder("server.key")};
    read_forms(&forms);
    EXPECT(es_tls_node_join("isolating@localhost", &(es_join_options){.cookie = "secret"}, &tls) == ES_OK);
    EXPECT(es_tls_server_context(&tls) > 0); /* holds the key, as each connection does */
    EXPECT(times_in_memory(&forms) > 0);
    es_start_link(&root, es_nil());
    es_ask(worker_, es_bytes(&forms, sizeof forms), ES_INFINITY, &count);
    EXPECT(count == 0);
    EXPECT(es_node_leave(STORY_PATIENCE_MS) == ES_OK);
}

int main(void)
{
    choose_mapper_port();
    return run_all_tests(make_certificates, remove_certificates);
}
