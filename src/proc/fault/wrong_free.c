/* proc/fault/wrong_free.c - recognises the SIGABRT by which glibc's free() refuses memory of the runtime.
 *
 * Two words are looked for in the frames of libc. The address of glibc's message, which it has passed to
 * writev(), shows which check has failed, and so that no lock is held. The address of the supposed mapping
 * tells memory of the process from a damaged chunk of malloc(), which fails the same check. The argument of
 * free() itself is lost. But glibc has computed this address for munmap(), and its variadic function for
 * messages stores the registers that may hold arguments. */
#include "proc/fault/wrong_free.h"

#include <string.h>
#include "backtrace/module.h"
#include "proc/mailbox/message.h"
#include "proc/process/process.h"

enum { CHUNK_HEAD_BYTES = 2 * sizeof(size_t) };

static struct esi_libc_set free_code;

void esi_wrong_free_start(void)
{
    if (free_code.count == 0)
        esi_libc_set_add(&free_code, (const char *const[]){"free", NULL}, true);
}

/* Erases `value` in `words`, so that a later abort on the same stack does not find it. False: it is not
 * there. */
static bool wrong_free_erase(struct esi_stack_span words, uintptr_t value)
{
    bool is_found = false;
    for (uintptr_t at = words.low, word; esi_stack_read(words, at, &word); at += sizeof word) {
        if (word == value) {
            *(uintptr_t *)at = 0;
            is_found = true;
        }
    }
    return is_found;
}

static bool wrong_free_erase_message(const struct esi_libc_call *call)
{
    static const char message[] = "munmap_chunk(): invalid pointer";
    const struct esi_module *libc = esi_module_of(call->places[0]);
    for (uintptr_t at = call->words.low, word; libc && esi_stack_read(call->words, at, &word);
         at += sizeof word) {
        if (esi_module_holds(libc, word) && esi_module_holds(libc, word + sizeof message - 1) &&
            memcmp((const void *)word, message, sizeof message) == 0)
            return wrong_free_erase(call->words, word);
    }
    return false;
}

bool esi_wrong_free_find(const struct esi_process *p, const struct esi_libc_call *call)
{
    if (!esi_libc_set_holds(&free_code, call->places[call->count - 1]) || !wrong_free_erase_message(call))
        return false;
    /* If the heap is damaged after all, the list may not end. */
    int64_t left = p->memory_bytes / (int64_t)sizeof(struct esi_message);
    for (struct esi_list *it = p->memory.prev; it != &p->memory && left-- > 0; it = it->prev) {
        const struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        /* glibc reads `size_bytes` as the chunk's offset in the mapping; since 2.43 without its lowest bit. */
        uintptr_t mapping = (uintptr_t)block->words - CHUNK_HEAD_BYTES - block->size_bytes;
        if (wrong_free_erase(call->words, mapping) ||
            (block->size_bytes % 2 && wrong_free_erase(call->words, mapping + 1)))
            return true;
    }
    return false;
}
