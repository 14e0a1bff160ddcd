/* behaviour/closed.h - tells which static data is gone because dlclose() unmapped its module.
 *
 * Behaviours, event handlers and applications are static data of the program's modules, and the runtime keeps
 * pointers to them. Code that keeps such a pointer for longer than a call stores the stamp with it, and calls
 * esi_closed_since() before it uses the pointer. */
#ifndef BEHAVIOUR_CLOSED_H
#define BEHAVIOUR_CLOSED_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Grows each time a module is closed. Call from: any thread. */
uint64_t esi_closed_stamp(void);

/* True: the module that held `data` has been closed since `stamp`. Another module may be at that address now.
 * Call from: any thread. */
bool esi_closed_since(const void *data, uint64_t stamp);

/* A singly linked list of such data. The entries of a module that is closed are taken out, while they are still
 * mapped. That happens in any thread, which may hold the loader's lock. */
struct esi_closed_list {
    pthread_mutex_t *lock; /* guards the links; taken by esi_uninterrupted_lock() */
    void *first;           /* the address of the pointer to the first entry */
    size_t link_offset;    /* in an entry, of the pointer to the next one */
    struct esi_closed_list *next;
};

/* Registers a list. Call from a constructor of the library. */
void esi_closed_keep_clean(struct esi_closed_list *list);

/* Takes the entries of a module out of these lists. Alone, that is for a module that stays mapped: pointers to it
 * remain usable, and its processes continue. Call from: any thread. */
void esi_closed_lists_forget(uintptr_t start, uintptr_t end);

#endif
