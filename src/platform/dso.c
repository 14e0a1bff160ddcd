/* platform/dso.c - walks the loader's list of modules, and reads their program headers. */
#include "platform/dso.h"

#include <string.h>
#include <sys/param.h>

struct search {
    esi_dso_test *test;
    void *context;
    struct esi_dso *out;
    bool has_begun;
};

static void dso_measure(struct esi_dso *dso)
{
    dso->start = UINTPTR_MAX;
    for (int i = 0; i < dso->segment_count; i++) {
        const ElfW(Phdr) *segment = &dso->segments[i];
        if (segment->p_type != PT_LOAD)
            continue;
        dso->start = MIN(dso->start, dso->base + segment->p_vaddr);
        dso->end = MAX(dso->end, dso->base + segment->p_vaddr + segment->p_memsz);
    }
}

static int dso_visit(struct dl_phdr_info *info, size_t size, void *argument)
{
    struct search *search = argument;
    const char *slash = strrchr(info->dlpi_name, '/');
    struct esi_dso dso = {
        .path = info->dlpi_name,
        .name = slash ? slash + 1 : info->dlpi_name,
        .is_executable = !search->has_begun,
        .base = info->dlpi_addr,
        .segments = info->dlpi_phdr,
        .segment_count = info->dlpi_phnum,
        .load_count = info->dlpi_adds,
        .unload_count = info->dlpi_subs,
    };
    (void)size;
    search->has_begun = true;
    dso_measure(&dso);
    if (!search->test(&dso, search->context))
        return 0;
    if (search->out)
        *search->out = dso;
    return 1;
}

bool esi_dso_find(esi_dso_test *test, void *context, struct esi_dso *out)
{
    return dl_iterate_phdr(dso_visit, &(struct search){.test = test, .context = context, .out = out}) != 0;
}

static bool dso_has_address(const struct esi_dso *dso, void *address)
{
    return esi_dso_holds(dso, address);
}

bool esi_dso_at(const void *address, struct esi_dso *out)
{
    return esi_dso_find(dso_has_address, (void *)(uintptr_t)address, out);
}

static bool dso_is_executable(const struct esi_dso *dso, void *unused)
{
    (void)unused;
    return dso->is_executable;
}

struct esi_dso esi_dso_executable(void)
{
    struct esi_dso executable = {0};
    esi_dso_find(dso_is_executable, NULL, &executable);
    return executable;
}

const ElfW(Phdr) * esi_dso_segment(const struct esi_dso *dso, uint32_t type, uintptr_t address)
{
    for (int i = 0; i < dso->segment_count; i++) {
        const ElfW(Phdr) *segment = &dso->segments[i];
        if (segment->p_type == type && address - dso->base - segment->p_vaddr < segment->p_memsz)
            return segment;
    }
    return NULL;
}

uintptr_t esi_dso_dynamic(const struct esi_dso *dso, int64_t tag)
{
    for (int i = 0; i < dso->segment_count; i++) {
        if (dso->segments[i].p_type != PT_DYNAMIC)
            continue;
        const ElfW(Dyn) *entry = (const void *)(dso->base + dso->segments[i].p_vaddr);
        for (; entry->d_tag != DT_NULL; entry++) {
            if (entry->d_tag == tag)
                return entry->d_un.d_val;
        }
    }
    return 0;
}
