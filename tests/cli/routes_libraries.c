/* routes_libraries.c - routes that use shared libraries as docs/crashes/libraries.md says, for test_routes.py.
 *
 * With ?forever a route repeats its work until the time limit terminates it. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <archive.h>
#include <archive_entry.h>
#include <assert.h>
#include <glib.h>
#include <locale.h>
#include <malloc.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <pcre2.h>

/* json-c's header clashes with jansson's. */
struct json_object *json_tokener_parse(const char *text);
size_t json_object_array_length(const struct json_object *array);
int json_object_put(struct json_object *object);

#define OWN(handle, destructor)     es_must(es_own(handle, (void (*)(void *))(void (*)(void))destructor))
#define RELEASE(handle, destructor) (es_disown(handle), destructor(handle))

static _Atomic(long) hook_count;

/* These are no tail calls. */
static void *hook_malloc(size_t bytes, const char *file, int line)
{
    void *block = malloc(bytes);
    hook_count++;
    return block;
}

static void *hook_realloc(void *old, size_t bytes, const char *file, int line)
{
    void *block = realloc(old, bytes);
    hook_count++;
    return block;
}

static void hook_free(void *block, const char *file, int line)
{
    free(block);
}

__attribute__((constructor)) static void hooks_set(void)
{
    CRYPTO_set_mem_functions(hook_malloc, hook_realloc, hook_free);
}

static void use_openssl(void)
{
    unsigned char digest[EVP_MAX_MD_SIZE];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    OWN(context, EVP_MD_CTX_free);
    EVP_DigestInit_ex(context, EVP_sha256(), NULL);
    EVP_DigestUpdate(context, "abc", 3);
    EVP_DigestFinal_ex(context, digest, NULL);
    assert(digest[0] == 0xba && hook_count > 0);
    RELEASE(context, EVP_MD_CTX_free);
}

static void use_glib(void)
{
    GHashTable *table = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    OWN(table, g_hash_table_unref);
    for (int i = 0; i < 200; i++)
        g_hash_table_add(table, g_strdup_printf("key%d", i));
    assert(g_hash_table_contains(table, "key7") && g_regex_match_simple("^key\\d+$", "key7", 0, 0));
    RELEASE(table, g_hash_table_unref);
}

static void use_pcre2(void)
{
    int error;
    size_t offset;
    pcre2_code *code =
        pcre2_compile((PCRE2_SPTR) "(\\w+)@(\\w+)", PCRE2_ZERO_TERMINATED, 0, &error, &offset, NULL);
    OWN(code, pcre2_code_free);
    pcre2_jit_compile(code, PCRE2_JIT_COMPLETE);
    pcre2_match_data *match = pcre2_match_data_create_from_pattern(code, NULL);
    OWN(match, pcre2_match_data_free);
    assert(pcre2_match(code, (PCRE2_SPTR) "to a@b", PCRE2_ZERO_TERMINATED, 0, 0, match, NULL) == 3);
    RELEASE(match, pcre2_match_data_free);
    RELEASE(code, pcre2_code_free);
}

static void use_json_c(void)
{
    assert(uselocale(NULL) == LC_GLOBAL_LOCALE);
    struct json_object *array = json_tokener_parse("[{\"a\": 1.5}, {\"b\": [\"text\", null]}, 3]");
    OWN(array, json_object_put);
    assert(json_object_array_length(array) == 3);
    RELEASE(array, json_object_put);
}

/* The destructor must not write to a buffer in a frame that is gone. */
static void archive_abandon(void *archive)
{
    archive_write_fail(archive);
    archive_write_free(archive);
}

static void use_libarchive(void)
{
    enum { BYTES = 20000 };
    char *data = calloc(2, BYTES);
    size_t *used = calloc(1, sizeof *used);
    struct archive *archive = archive_write_new();
    OWN(archive, archive_abandon);
    struct archive_entry *entry = archive_entry_new();
    OWN(entry, archive_entry_free);
    archive_write_add_filter_gzip(archive);
    archive_write_set_format_pax(archive);
    archive_write_open_memory(archive, data + BYTES, BYTES, used);
    archive_entry_set_pathname(entry, "file");
    archive_entry_set_size(entry, BYTES);
    archive_entry_set_mode(entry, S_IFREG | 0600);
    archive_write_header(archive, entry);
    archive_write_data(archive, data, BYTES);
    archive_write_close(archive);
    assert(*used > 0 && data[BYTES] == 0x1f);
    RELEASE(entry, archive_entry_free);
    RELEASE(archive, archive_write_free);
    free(used);
    free(data);
}

static void library_get(es_http *request)
{
    static const struct {
        const char *name;
        void (*use)(void);
    } libraries[] = {
        {"openssl", use_openssl},       {"glib", use_glib}, {"pcre2", use_pcre2}, {"json-c", use_json_c},
        {"libarchive", use_libarchive},
    };
    size_t i = 0;
    while (strcmp(libraries[i].name, es_http_param(request, "name")) != 0)
        i++;
    const bool is_endless = es_http_query(request, "forever");
    do
        libraries[i].use();
    while (is_endless);
    es_http_respond(request, 204, NULL, "");
    return;
}

/* In KiB. Resident memory varies more, with the stacks of spare threads. */
static void heap_get(es_http *request)
{
    const struct mallinfo2 heap = mallinfo2();
    api_reply(request, 200, (heap.uordblks + heap.hblkhd) >> 10);
}
