/* os.c - proves src/platform/os.c: the functions of os.h that are more than one system call. */
#include <stdint.h>
#include "case.h"

#include <errno.h>
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>
#include "platform/module_address.h"
#include "platform/os.h"

/* The caller would read beyond the end of a list that is cut off. */
static void expect_refused(void)
{
    FILE *full = fopen("/dev/full", "we");
    assert_non_null(full);
    assert_int_equal(setvbuf(full, NULL, _IONBF, 0), 0);
    errno = 0;
    assert_int_equal(esi_os_names("/", full), -1);
    assert_int_not_equal(errno, 0);
    fclose(full);
}

TEST(test_names_that_cannot_be_written_are_an_error)
{
    expect_refused();
    esi_platform_sim_start(1);
    expect_refused();
    esi_platform_sim_stop();
}

TEST(test_an_address_is_found_again_by_its_module_and_its_offset)
{
    static char module[ESI_MODULE_NAME_MOST];
    uint64_t offset;
    const void *addresses[] = {module, dlsym(RTLD_DEFAULT, "_cmocka_run_group_tests")};
    for (int i = 0; i < 2; i++) {
        assert_true(esi_module_address_of(addresses[i], module, &offset));
        assert_true(i == 0 ? module[0] == '\0' : strstr(module, "libcmocka") != NULL);
        assert_ptr_equal(esi_module_address_find(module, offset), addresses[i]);
    }
    assert_false(esi_module_address_of(&offset, module, &offset));
    assert_null(esi_module_address_find("libnone.so", 1));
}

TEST(test_each_closed_standard_descriptor_leads_to_dev_null_and_errno_stays)
{
    for (int fd = 0; fd <= 2; fd++) {
        int saved = fcntl(fd, F_DUPFD_CLOEXEC, 3);
        close(fd);
        errno = EPIPE;
        esi_os_keep_standard();
        int error = errno, flags = fcntl(fd, F_GETFL);
        if (saved >= 0) {
            dup2(saved, fd);
            close(saved);
        }
        assert_int_equal(error, EPIPE);
        assert_true(flags >= 0 && (flags & O_ACCMODE) == O_RDWR);
    }
}
