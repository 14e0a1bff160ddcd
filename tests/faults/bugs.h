/* bugs.h - ordinary bugs of C, each a function with a name, and a neighbour that they must not harm. */
#ifndef FAULTS_BUGS_H
#define FAULTS_BUGS_H

#include <stdio.h>
#include <engset.h>

enum bug_flags {
    BUG_REPEATS = 1 /* it ends its process, and leaks and locks nothing */
};

struct bug {
    const char *name;
    void (*run)(void);
    unsigned flags;
};

/* The linker collects them. */
extern const struct bug bugs_start[] __asm__("__start_bugs");
extern const struct bug bugs_end[] __asm__("__stop_bugs");

extern FILE *output, *input;        /* /dev/null, and a file with some lines */
extern char *neighbours_block;      /* of malloc(); the neighbour's data follows it */
extern char *neighbours_late_block; /* from the last neighbour_works() */
extern es_pid neighbour;

/* Opens the files, and starts the neighbour. */
void neighbour_start(void);

/* The neighbour allocates, opens a descriptor, and calls strtok() and localtime(). */
void neighbour_works(void);

/* Is its data whole? */
bool neighbour_is_whole(void);

/* Returns when another thread has had the locks of stdio, of all arenas of malloc() and of the time zone. */
void locks_take(void);

/* library.c: a shared library that knows nothing of Engset. */
int library_read(const int *address);
void library_assert(int condition);
void library_abort(void);
void library_exit(int status);
int library_recurse(int depth);
void library_call_unlocked(void (*callback)(void));
void library_call_locked(void (*callback)(void));

/* stand_in.c: another one, which has the soname of an audited library. */
int stand_in_read(const int *address);
void stand_in_measure(const char *text);
void stand_in_call(void (*callback)(void));

#endif
