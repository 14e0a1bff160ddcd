/* code/persistent.h - lists the memory of es_persistent(). */
#ifndef CODE_PERSISTENT_H
#define CODE_PERSISTENT_H

/* Calls `found` with each name, without a lock held. Any thread. */
void esi_persistent_each(void (*found)(const char *name, void *context), void *context);

#endif
