/* program.h - a generated program, and the record of one run of it.
 *
 * A program is a list of steps. A task, which is a thread or a process, makes the call of a step. A call
 * that waits is pending, and other tasks make the next steps. Most calls act on one end of a channel:
 * channel c has the ends 2c and 2c + 1. If data go one way only, the even end reads or accepts.
 * The actions from SLEEP on use no end. Any call may be made inside wrappers, such as a library's callback. */
#ifndef TESTS_DIFFERENTIAL_PROGRAM_H
#define TESTS_DIFFERENTIAL_PROGRAM_H

#include <limits.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/socket.h>

enum { STEPS_MAX = 48, TASKS = 10, CHANNELS = 4, ENDS = 2 * CHANNELS, NONE = -1 };
enum { SEMAPHORES = 2, NESTING_MAX = 3 };
enum { SMALL_BYTES = 24, PIPE_BYTES = 8192, SEND_BUFFER_BYTES = 65536, LONG_BYTES = 400000 };
enum { SHORT_MS = 1, LONG_MS = 3600000 }; /* the first timeout always expires, the second never */
enum { FIRST_FD = 200 }; /* so high that no other file gets the number of a closed end by chance */

enum shape { PAIR, UNCONNECTED, LISTENER, PIPE, FIFO, FIFO_WITHOUT_WRITER, EVENTFD, TIMERFD };
enum form { FORM_PLAIN, FORM_VECTOR, FORM_FLAGS, FORM_ADDRESS, FORM_MESSAGE, FORM_DESCRIPTOR, FORMS };
enum lock { LOCK_PLAIN, LOCK_RECURSIVE, LOCK_READ_WRITE, LOCKS };
enum yield { YIELD_SENDS, YIELD_SPAWNS, YIELD_SLEEPS, YIELDS };

/* clang-format off */
enum action {
    READ, WRITE, WRITE_LONG, FILL, DRAIN, ACCEPT, CONNECT, EXPIRE, POLL, SELECT, EPOLL,
    CONFIGURE, SHUTDOWN, SHUTDOWN_CLOSE, CLOSE, RESET,
    SLEEP, ACQUIRE, SEM_WAIT, SEM_POST, RECEIVE, SEND, YIELD, LOCK, ACTIONS
};

enum wrapper {
    IN_STATELESS, IN_GLOBAL_DYNAMIC, IN_LOCAL_DYNAMIC, IN_KEY, IN_SELF, IN_INITIAL_EXEC, IN_TLSDESC,
    LIBRARIES, /* the wrappers above are callbacks of library.c */
    IN_PIN = LIBRARIES, IN_BLOCKING, IN_MUTEX, IN_FLOCK, WRAPPERS
};
/* clang-format on */

struct channel {
    const char *name; /* valid in the driver only */
    enum shape shape;
    int family, type; /* 0 unless it has sockets */
    int low_water_bytes;
};

struct step {
    enum action action;
    int task, end;
    int second_end; /* a poll also waits for input there */
    int form;       /* enum form, lock, yield or wrapper; `how` of shutdown(2); a semaphore; a task */
    int flags;      /* of a message, a poll or a file */
    int size_bytes;
    int timeout_ms;
    int due_after;       /* the step after which the call must return, or NONE */
    bool ignores_events; /* the events of this poll depend on a race */
    bool has_intruder;   /* a helper tries to overwrite the task's thread state */
    int wrapper_count;
    enum wrapper wrappers[NESTING_MAX]; /* the outermost first */
};

struct outcome {
    int returned_after; /* a step, or NONE */
    int result, error;
    unsigned hash; /* of all else that the call has given */
    int changed_stack_words;
    int failed_wrappers; /* a bit for each one that has lost its value, or has not got its lock */
};

struct record {
    int step_count;
    struct outcome outcomes[STEPS_MAX];
    int status_flags[ENDS];
};

/* The driver shares this memory with both runs. */
struct program {
    char driver_path[PATH_MAX -
                     NAME_MAX]; /* the paths of the other executables and of the libraries begin with it */
    unsigned seed;
    int schedulers;
    bool spreads, keeps_errno;
    struct channel channels[CHANNELS];
    struct step steps[STEPS_MAX];
    struct record reference, replay;
};

struct end {
    int fd;         /* NONE once it is closed */
    int owed_bytes; /* what FILL or WRITE_LONG of the peer has left for DRAIN */
    struct sockaddr_storage address;
    socklen_t address_size;
};

struct call;
struct action_row {
    const char *name;
    long (*run)(struct call *call);
    int percent; /* how often the generator considers it */
};

/* Stores `value` in the library's state, and calls `callback` unless it is NULL. False: the value is lost. */
typedef bool library_function(int value, void (*callback)(void *), void *argument);

extern const struct action_row actions[ACTIONS];
extern const char *const wrapper_names[WRAPPERS];
extern struct program *program;
extern struct end ends[ENDS];
extern sem_t semaphores[SEMAPHORES];
extern atomic_int helper_count; /* threads or processes that a step has spawned, and that have not ended */
extern _Thread_local volatile int program_cell; /* local-exec */

/* Returns the result of a call that must succeed, or ends the OS process. */
#define MUST(call) result_require((call), #call)
int result_require(long result, const char *call);

/* Not 0, which a new thread-local variable has. */
static inline int step_number(const struct step *step)
{
    return (int)(step - program->steps) + 1;
}

void generate_setup(void);
bool generate_step(int index, int task); /* false: the program ends here */
void channel_open(int index);
bool channel_is_in_transit(int index); /* TCP has not yet delivered all that an end has sent */
struct outcome call_run(const struct step *step);
long sleepers_count_switches(void); /* of all other threads, or NONE if one is awake */
int lock_run(const struct step *step);

void wrappers_setup(void);
void wrappers_load(const struct step *step); /* its libraries */
struct outcome wrappers_run(const struct step *step);
int wrappers_acquire(const struct step *step); /* waits for the lock of a wrapper, and releases it */

/* Plays the program, and ends the OS process. `has_step` may generate the step that it is asked for. */
_Noreturn void conductor_run(struct record *record, bool (*has_step)(int index, int task));
_Noreturn void conductor_replay(void);
void conductor_serve(int task); /* the task makes the step that it was woken for */

/* threads.c and processes.c each define these. */
void task_wake(int task);
bool task_is_runnable(int task); /* it waits for a scheduler */
void task_spawn(void *(*function)(void *), void *argument);
void task_receive(int task);     /* waits for the next task_wake() */
void task_yield(enum yield how); /* only YIELD_SLEEPS has to wait; the others use up a time slice */
bool task_keep_thread(enum wrapper how, bool (*function)(void *), void *argument); /* returns its result */

#endif
