/* base/shadow.h - what the runtime tells the library of a guarded build (src/guarded), and asks of it.
 *
 * That library keeps the shadow: a byte for each eight bytes of memory, which says whether they may be used. It
 * fills the table before the program's constructors run. In a plain build all entries are 0. */
#ifndef BASE_SHADOW_H
#define BASE_SHADOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "base/list.h"

/* A call that the program has made. */
struct esi_call_site {
    uint64_t process; /* the id of its pid; 0: a thread outside the runtime */
    uintptr_t pcs[2]; /* return addresses, innermost first; 0: unknown */
};

/* An error that a check has found, in the words of its report. */
struct esi_violation {
    const char *error, *hint;
    char access[64], object[192];
    struct esi_violation_event {
        const char *name; /* "allocated", "freed"; NULL: there is no such event */
        struct esi_call_site site;
        uintptr_t callee; /* the function that was called, if a tail call may hide its caller; or 0 */
    } events[2];
};

enum esi_block_kind {
    ESI_KIND_MALLOC,
    ESI_KIND_RUNTIME, /* of the pool */
    ESI_KIND_OWNED,   /* of es_alloc() or es_new(): the program must not touch the message's header */
    ESI_KIND_GIVEN,   /* es_give() has copied it */
};
enum { ESI_OWNED_HEADER_BYTES = 64, ESI_SHADOW_CACHES = 64 };

enum { ESI_KNOWN_CALLS = 7 }; /* a prime, since calls may be aligned */

/* A process with .owns_allocations. The runtime makes it, and guarded/owner.h keeps the lists. */
struct esi_allocations {
    struct esi_list blocks, streams, flushed; /* oldest first. The last has the kind ESI_OWNED_FLUSHED */
    uint64_t process;
    /* Only the process uses the rest. */
    int64_t admitted_bytes; /* it may allocate these before its memory limit is checked again */
    bool is_suspended;      /* in ES_UNOWNED */
    bool is_opening;        /* in a call of libc whose result it will own: each new block gets links */
    bool is_called_back; /* the running call comes from a callback of a library, which may keep the result */
    bool has_grace;      /* it has exceeded its memory limit in such a callback */
    bool excepts_descriptors; /* .except_descriptors */
    bool owns_in_callbacks;   /* .owns_in_callbacks */
    bool releases_nothing;    /* at its exit: a stream without an owner may use anything */
    /* Return addresses of calls that are the program's own. To decode one takes half the time of a malloc(). */
    uintptr_t known_calls[ESI_KNOWN_CALLS];
    struct esi_call_site
        left_site; /* of a block from a callback that its exit has left; zeros: there is none */
};

enum esi_owned_kind {
    ESI_OWNED_NOTHING,
    ESI_OWNED_BLOCK,
    ESI_OWNED_FILE,
    ESI_OWNED_DIRECTORY,
    /* The process does not own these, although they are on its lists. */
    ESI_OWNED_COUNTED, /* a block that only counts for its memory limit */
    ESI_OWNED_COOKIE,  /* an open stream of fopencookie() */
    ESI_OWNED_FLUSHED, /* a FILE from a library's callback: an orderly exit flushes it, and leaves it open */
};

/* What becomes of a new block without an owner: proc/process/malloc_use.h. */
enum esi_malloc_verdict {
    ESI_MALLOC_UNCOUNTED,
    ESI_MALLOC_COUNTED,
    ESI_MALLOC_FATAL, /* it is counted, and exceeds the memory limit: the process may free it, and exit */
};

enum esi_collection {
    ESI_COLLECTION_NOT_DUE,
    ESI_COLLECTION_DUE,     /* only one caller gets this for each search */
    ESI_COLLECTION_OVERDUE, /* twice as much has been released */
    ESI_COLLECTION_BEHIND,  /* so much has been released while one runs that the next is due */
};

/* Any thread may call these. */
struct esi_shadow {
    bool is_on;
    uintptr_t checks_start, checks_end; /* the library's own section of checks: proc/libc/check.h */
    bool (*has_guarded_code)(void);
    /* Returns only if the program may access the range. */
    void (*check)(uintptr_t address, size_t bytes, bool is_write);
    /* Says what became of the block at `address`. False: there is none. */
    bool (*describe)(uintptr_t address, struct esi_violation *out);
    /* The frames on a stack are gone. release() also gives the pages of its shadow back. */
    void (*clear)(uintptr_t low, uintptr_t high);
    void (*release)(uintptr_t low, uintptr_t high);
    bool (*has_coroutines)(void); /* has guarded code called makecontext()? */
    /* Returns the lowest descriptor from `fd` on that the process has opened, and that is not known to be closed or
     * to have another user; or -1. */
    int (*next_opened)(uint64_t process, int fd);
    /* Allocates a block of ESI_KIND_RUNTIME, for free(). */
    void *(*alloc)(size_t bytes, bool is_zeroed);
    /* The same, and its free(), faster. Only one thread at a time passes the same `cache`, which is less than
     * ESI_SHADOW_CACHES. `frame` is the caller's __builtin_frame_address(0). */
    void *(*alloc_cached)(unsigned cache, size_t bytes, const void *frame);
    void (*free_cached)(unsigned cache, void *block, const void *frame);
    void (*set_kind)(void *block, enum esi_block_kind kind);
    /* For memory that the program never sees: it needs no red zones. */
    void *(*alloc_unchecked)(size_t bytes);
    void (*free_unchecked)(void *block);
    /* Only its process passes `owner`. disown() gives up what is at any address, and returns what that was.
     * leave_streams() gives up those of ESI_OWNED_FLUSHED, outside the runtime.
     * take_stream() then gives up a stream, those of fopencookie() first, and returns it, or NULL. release_blocks()
     * releases up to `count`; false: none is left. */
    bool (*owns)(const struct esi_allocations *owner, const void *address);
    enum esi_owned_kind (*disown)(struct esi_allocations *owner, void *address);
    void (*leave_streams)(struct esi_allocations *owner, bool flushes);
    void *(*take_stream)(struct esi_allocations *owner, enum esi_owned_kind *kind);
    bool (*release_blocks)(struct esi_allocations *owner, int count);
    /* collect_released() finds the released blocks whose memory can be used again, if that is due. It takes time in
     * proportion to the heap, and calls `must_stop` often. Outside the runtime. */
    enum esi_collection (*check_released)(void);
    void (*collect_released)(bool (*must_stop)(void));
};

extern struct esi_shadow esi_shadow __attribute__((visibility("hidden")));

static inline bool esi_shadow_is_on(void)
{
    return __builtin_expect(esi_shadow.is_on, 0);
}

#endif
