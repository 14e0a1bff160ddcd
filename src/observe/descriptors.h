/* observe/descriptors.h - counts the open descriptors of this OS process. */
#ifndef OBSERVE_DESCRIPTORS_H
#define OBSERVE_DESCRIPTORS_H

#include <stdint.h>

/* -1: unknown. */
int64_t esi_descriptors_count(void);

#endif
