/* guarded/deepbind.h - binds a module that is loaded with RTLD_DEEPBIND to this library's allocator. */
#ifndef GUARDED_DEEPBIND_H
#define GUARDED_DEEPBIND_H

/* Affects the modules that are initialised after this call. Call from: the first thread, before others exist. */
void esi_deepbind_start(void);

#endif
