/* trap.c - makes the use of an object that was given away or freed fault, with ES_POISON=1. */
#include "proc/mailbox/trap.h"

#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Old pages are kept for a while, so that their addresses are not used again. */
enum { KEPT_MOST = 4096 };

static struct {
    pthread_mutex_t lock; /* guards the rest */
    struct kept {
        uintptr_t low, high, place; /* high 0: free */
    } all[KEPT_MOST];
    size_t next;
} kept = {.lock = PTHREAD_MUTEX_INITIALIZER};

static uintptr_t page_bytes(void)
{
    return (uintptr_t)getpagesize();
}

/* The header is at the end of the first page, and the payload begins with the second one. */
static uintptr_t low_of(const struct esi_message *block)
{
    return (uintptr_t)block->words - page_bytes();
}

static size_t length_of(size_t payload_bytes)
{
    return (payload_bytes + 2 * page_bytes() - 1) / page_bytes() * page_bytes();
}

static size_t payload_of(const struct esi_message *block)
{
    return block->size_bytes - sizeof *block;
}

struct esi_message *esi_trap_new(size_t payload_bytes)
{
    void *pages =
        mmap(NULL, length_of(payload_bytes), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (pages == MAP_FAILED)
        return NULL;
    struct esi_message *block = esi_message_of((const void *)((uintptr_t)pages + page_bytes()));
    block->state = ESI_BLOCK_SENT;
    block->size_bytes = sizeof *block + payload_bytes;
    block->is_trapped = true;
    return block;
}

static void give_back(const struct kept *old)
{
    (void)munmap((void *)old->low, old->high - old->low); /* cannot fail for a whole mapping */
}

/* From now on a touch of the payload is a fault. The header stays readable, so that a second gift is
 * noticed. */
static void keep(struct esi_message *block, uintptr_t place)
{
    uintptr_t low = low_of(block), high = low + length_of(payload_of(block));
    /* Without protection a late use is not found, as without ES_POISON. */
    (void)mprotect(block->words, high - low - page_bytes(), PROT_NONE);
    pthread_mutex_lock(&kept.lock);
    struct kept *oldest = &kept.all[kept.next++ % KEPT_MOST];
    if (oldest->high)
        give_back(oldest);
    *oldest = (struct kept){low, high, place};
    pthread_mutex_unlock(&kept.lock);
}

struct esi_message *esi_trap_give(struct esi_message *block, uintptr_t place)
{
    struct esi_message *next = esi_trap_new(payload_of(block));
    if (!next)
        return NULL;
    next->type = block->type;
    next->is_typed = block->is_typed;
    memcpy(next->words, block->words, payload_of(block));
    keep(block, place);
    return next;
}

void esi_trap_free(struct esi_message *block)
{
    esi_block_become(block, ESI_BLOCK_FREED);
    keep(block, 0);
}

bool esi_trap_find(uintptr_t address, uintptr_t *place)
{
    bool is_found = false;
    pthread_mutex_lock(&kept.lock);
    for (size_t i = 0; i < KEPT_MOST && !is_found; i++) {
        is_found = address >= kept.all[i].low && address < kept.all[i].high;
        *place = kept.all[i].place;
    }
    pthread_mutex_unlock(&kept.lock);
    return is_found;
}

void esi_trap_empty(void)
{
    pthread_mutex_lock(&kept.lock);
    for (size_t i = 0; i < KEPT_MOST; i++)
        if (kept.all[i].high)
            give_back(&kept.all[i]);
    memset(kept.all, 0, sizeof kept.all);
    pthread_mutex_unlock(&kept.lock);
}
