/* sandbox_libraries.c - proves that zlib, libpng and SQLite work in a confined child, on data in memory. */
#include <engset.h>
#include <png.h>
#include <sqlite3.h>
#include <sys/syscall.h>
#include <zlib.h>
#include "story.h"

ES_ATOMS(libraries, zlib, png, sqlite);

enum { SIDE = 256, BYTES = SIDE * SIDE };

static uint8_t plain[BYTES], packed[2 * BYTES], unpacked[BYTES];

static bool zlib_works(void)
{
    uLongf packed_size = sizeof packed, size = sizeof unpacked;
    return compress(packed, &packed_size, plain, BYTES) == Z_OK &&
           uncompress(unpacked, &size, packed, packed_size) == Z_OK && memcmp(plain, unpacked, BYTES) == 0;
}

static bool png_works(void)
{
    png_image out = {.version = PNG_IMAGE_VERSION, .width = SIDE, .height = SIDE, .format = PNG_FORMAT_GRAY};
    png_image in = {.version = PNG_IMAGE_VERSION};
    png_alloc_size_t size = sizeof packed;
    return png_image_write_to_memory(&out, packed, &size, 0, plain, 0, NULL) &&
           png_image_begin_read_from_memory(&in, packed, size) &&
           png_image_finish_read(&in, NULL, unpacked, 0, NULL) && memcmp(plain, unpacked, BYTES) == 0;
}

static int take_sum(void *out, int count, char **values, char **names)
{
    (void)count, (void)names;
    *(long *)out = strtol(values[0], NULL, 10);
    return 0;
}

static bool sqlite_works(void)
{
    static const char statements[] =
        "create table t(n, r, d);"
        "with recursive c(n) as (select 1 union all select n + 1 from c where n < 1000) "
        "insert into t select n, random(), datetime('now', 'localtime') from c;"
        "create index i on t(r); select sum(n) from t;";
    static const char large_sort[] = "PRAGMA temp_store = MEMORY;"
                                     "CREATE TABLE large AS WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL "
                                     "SELECT n + 1 FROM r WHERE n < 60000)"
                                     " SELECT randomblob(100) AS b FROM r; CREATE INDEX by_b ON large(b);";
    sqlite3 *database = NULL;
    long sum = 0;
    const bool is_done = sqlite3_open(":memory:", &database) == SQLITE_OK &&
                         sqlite3_exec(database, large_sort, NULL, NULL, NULL) == SQLITE_OK &&
                         sqlite3_exec(database, statements, take_sum, &sum, NULL) == SQLITE_OK;
    return sqlite3_close(database) == SQLITE_OK && is_done && sum == 500500;
}

static es_answer libraries_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    for (int i = 0; i < BYTES; i++)
        plain[i] = (uint8_t)(i % 251);
    memset(unpacked, 0, sizeof unpacked);
    const bool works = es_is(request, zlib)  ? zlib_works()
                       : es_is(request, png) ? png_works()
                                             : sqlite_works();
    return es_reply(works);
}
ES_SERVER(libraries_server, int, .call = libraries_call);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "libraries",
                                 ES_START(libraries_server, .name = "libraries"),
                                 .isolated = true,
                                 .isolation = {.memory_bytes = ESI_ASAN || ESI_TSAN ? 0 : 256 << 20,
                                               .confined = true}}));

REAL_STORY(zlib_libpng_and_sqlite_work_in_a_confined_child, 1, "")
{
    const es_atom requests[] = {zlib, png, sqlite};
    es_start_link(&root, es_nil());
    for (int i = 0; i < 3; i++) {
        bool works = false;
        es_ask(libraries, requests[i], STORY_PATIENCE_MS, &works);
        if (!EXPECT(works))
            print_message("%s fails\n", es_atom_text(requests[i]));
    }
}

int main(void)
{
    if (syscall(SYS_landlock_create_ruleset, NULL, 0, 1 /* the version */) < 1) {
        puts("skipped: this kernel has no landlock");
        return 77;
    }
    return run_all_tests(NULL, NULL);
}
