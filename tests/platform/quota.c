/* tests/platform/quota.c - the CPU quota of control groups, read from a folder with the kernel's layout. */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "case.h"
#include "platform/quota.h"
#include "remove_all.h"

static char mount[32], groups[64];

static int make_mount(void **state)
{
    (void)state;
    snprintf(mount, sizeof mount, "/tmp/engset-quota-XXXXXX");
    if (!mkdtemp(mount))
        return -1;
    snprintf(groups, sizeof groups, "%s/self", mount);
    return 0;
}

static int remove_mount(void **state)
{
    (void)state;
    return remove_all(mount);
}

/* Writes a file below the mount, and makes its folders. */
static void write_file(const char *name, const char *text)
{
    char path[256];
    snprintf(path, sizeof path, "%s/%s", mount, name);
    for (char *slash = strchr(path + strlen(mount) + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static int cores(void)
{
    return esi_quota_cores(&(struct esi_quota_source){groups, mount});
}

FIXTURE(make_mount, remove_mount)

TEST(test_version_2_gives_its_quota_rounded_up)
{
    write_file("self", "0::/\n");
    assert_int_equal(cores(), 0);
    write_file("cpu.max", "max 100000\n");
    assert_int_equal(cores(), 0);
    write_file("cpu.max", "50000 100000\n");
    assert_int_equal(cores(), 1);
    write_file("cpu.max", "250000 100000\n");
    assert_int_equal(cores(), 3);
    write_file("cpu.max", "400000 100000\n");
    assert_int_equal(cores(), 4);
}

TEST(test_a_group_above_limits_too)
{
    write_file("self", "0::/machine/service\n");
    write_file("machine/service/cpu.max", "800000 100000\n");
    write_file("machine/cpu.max", "200000 100000\n");
    assert_int_equal(cores(), 2);
}

TEST(test_version_1_gives_its_quota_also_beside_version_2)
{
    write_file("self", "4:memory:/a\n3:cpu,cpuacct:/a\n2:cpuset:/a\n0::/\n");
    write_file("cpu/a/cpu.cfs_quota_us", "-1\n");
    write_file("cpu/a/cpu.cfs_period_us", "100000\n");
    assert_int_equal(cores(), 0);
    write_file("cpu/a/cpu.cfs_quota_us", "150000\n");
    assert_int_equal(cores(), 2);
}

/* A container sees the host's path, while the mount shows its own group. */
TEST(test_a_path_that_is_not_visible_leaves_the_mount)
{
    write_file("self", "3:cpu:/docker/1234\n");
    write_file("cpu/cpu.cfs_quota_us", "100000\n");
    write_file("cpu/cpu.cfs_period_us", "100000\n");
    assert_int_equal(cores(), 1);
}

TEST(test_odd_files_mean_no_quota)
{
    const char *odd[] = {"", "\n", "0 0\n", "100000\n", "x y\n", "-5 100000\n", "100000 -1\n"};
    write_file("self", "0::/\nnonsense\n\n:\n::\n");
    for (size_t i = 0; i < sizeof odd / sizeof *odd; i++) {
        write_file("cpu.max", odd[i]);
        assert_int_equal(cores(), 0);
    }
    assert_int_equal(esi_quota_cores(&(struct esi_quota_source){"/nowhere", mount}), 0);
}

TEST(test_the_least_part_of_a_core_counts_as_a_core)
{
    static const struct {
        const char *text;
        int cores;
    } rows[] = {{"1000 1000000\n", 1},  {"1 1000000\n", 1},     {"100000 100000\n", 1},
                {"100001 100000\n", 2}, {"120000 100000\n", 2}, {"120000 20000\n", 6}};
    write_file("self", "0::/\n");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        write_file("cpu.max", rows[i].text);
        assert_int_equal(cores(), rows[i].cores);
    }
}

TEST(test_the_smallest_quota_counts_wherever_it_stands)
{
    write_file("a/b/cpu.max", "200000 100000\n");
    write_file("a/cpu.max", "max 100000\n");
    write_file("cpu.max", "500000 100000\n");
    write_file("cpu/c/cpu.cfs_quota_us", "150000\n");
    write_file("cpu/c/cpu.cfs_period_us", "50000\n");
    write_file("self", "0::/a/b\n1:cpu:/c\n");
    assert_int_equal(cores(), 2);
    write_file("self", "1:cpu:/c\n0::/a/b");
    assert_int_equal(cores(), 2);
    write_file("self", "0::/a\n1:cpuacct,cpu:/c\n2:memory:/\n");
    assert_int_equal(cores(), 3);
    write_file("self", "0::/a\n1:cpuset:/c\n2:cpuacct:/c\n");
    assert_int_equal(cores(), 5);
}

TEST(test_no_folder_above_the_mount_is_read)
{
    char inner[64];
    snprintf(inner, sizeof inner, "%s/inner", mount);
    write_file("self", "0::/a\n");
    write_file("cpu.max", "100000 100000\n");
    assert_int_equal(esi_quota_cores(&(struct esi_quota_source){groups, inner}), 0);
}

TEST(test_the_group_with_the_fewest_threads_left_counts)
{
    const struct esi_quota_source source = {groups, mount};
    write_file("self", "0::/a/b\n");
    write_file("a/b/pids.max", "max\n");
    assert_int_equal(esi_quota_pids_left(&source), -1);
    write_file("a/b/pids.max", "1000\n");
    write_file("a/b/pids.current", "10\n");
    assert_int_equal(esi_quota_pids_left(&source), 990);
    write_file("a/pids.max", "2000\n");
    write_file("a/pids.current", "1900\n");
    assert_int_equal(esi_quota_pids_left(&source), 100);
    write_file("a/pids.current", "2100\n");
    assert_int_equal(esi_quota_pids_left(&source), 0);
}

static void expect_figures(int64_t used_bytes, int64_t limit_bytes)
{
    const struct esi_quota_memory memory = esi_quota_memory(&(struct esi_quota_source){groups, mount});
    assert_int_equal(memory.used_bytes, used_bytes);
    assert_int_equal(memory.limit_bytes, limit_bytes);
}

TEST(test_the_group_with_the_least_memory_left_counts_without_its_cache)
{
    write_file("self", "0::/a\n");
    write_file("a/memory.max", "max\n");
    write_file("a/memory.current", "900\n");
    expect_figures(0, 0);
    write_file("a/memory.max", "1000\n");
    write_file("a/memory.stat",
               "file 600\nshmem 300\ninactive_file 200\nactive_file 100\nslab_reclaimable 50\n");
    expect_figures(550, 1000);
    write_file("memory.max", "5000\n");
    write_file("memory.current", "4000\n");
    expect_figures(550, 1000);
    write_file("memory.current", "4900\n");
    expect_figures(4900, 5000);
}

TEST(test_version_1_gives_its_memory_without_the_cache_of_all_its_groups)
{
    write_file("self", "4:memory:/docker/1234\n0::/\n");
    write_file("memory/memory.limit_in_bytes", "9223372036854771712\n");
    write_file("memory/memory.usage_in_bytes", "900\n");
    write_file("memory/memory.stat", "active_file 1\ntotal_inactive_file 200\ntotal_active_file 100\n");
    expect_figures(0, 0);
    write_file("memory/memory.limit_in_bytes", "1000\n");
    expect_figures(600, 1000);
}
