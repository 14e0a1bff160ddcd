/* inspect/proc_files.h - reads files of /proc, also when the node has no descriptor left. */
#ifndef INSPECT_PROC_FILES_H
#define INSPECT_PROC_FILES_H

/* Calls `reader`. If that leaves EMFILE in errno and the caller is a thread outside the runtime, calls it once
 * more, on a thread with a descriptor table of its own. So `reader` may use only descriptors that it opens. */
void esi_proc_files_read(void (*reader)(void *context), void *context);

#endif
