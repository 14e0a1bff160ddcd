/* guarded/descriptors.h - finds a second close(): a process closes a number that it has closed before, and that
 * another process has opened since.
 *
 * That is correct if the other one has handed the descriptor over. So each sign of that ends the suspicion, and so
 * does all that is not known. Any thread may call these functions, with any number. */
#ifndef GUARDED_DESCRIPTORS_H
#define GUARDED_DESCRIPTORS_H

#include "guarded/runtime.h"

/* The calling process has opened `fd`, or is about to close it. `pc` is the return address of that call. */
void esi_descriptor_opened(int64_t fd, uintptr_t pc);
void esi_descriptor_closing(int fd, uintptr_t pc);

/* Returns only if the calling process may close `fd`. Call from: a check. */
void esi_descriptor_check_close(int fd);

/* The calling process reads, writes or sets up `fd`, and so has got it. */
void esi_descriptor_used(int fd);

/* As `next_opened` of base/shadow.h. */
int esi_descriptor_next_opened(uint64_t process, int fd);

/* The calling process passes on data in which each of its descriptors may be. */
void esi_descriptors_may_pass(void);

/* The calling process passes on these bytes. A few of them may be a descriptor. Call from: a check. */
void esi_descriptors_may_be_in(uintptr_t address, size_t bytes);

/* Call from: the first thread, before others exist. */
void esi_descriptors_start(void);

#endif
