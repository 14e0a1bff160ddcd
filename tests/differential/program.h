/* program.h - a generated program, and the record of one run of it.
 *
 * A program is a list of steps. A task, which is a thread or a process, makes the call of a step. A call
 * that waits is pending, and other tasks make the next steps. Most calls act on one end of a channel:
 * channel c has the ends 2c and 2c + 1. If data go one way only, the even end reads or accepts. */
#ifndef TESTS_DIFFERENTIAL_PROGRAM_H
#define TESTS_DIFFERENTIAL_PROGRAM_H

#include <stdatomic.h>
#include <stdbool.h>
#include <sys/socket.h>

enum { STEPS_MAX = 48, TASKS = 8, CHANNELS = 4, ENDS = 2 * CHANNELS, NONE = -1 };
enum { SMALL_BYTES = 24, PIPE_BYTES = 8192, SEND_BUFFER_BYTES = 65536, LONG_BYTES = 400000 };
enum { SHORT_MS = 1, LONG_MS = 3600000 }; /* the first timeout always expires, the second never */
enum { FIRST_FD = 200 }; /* so high that no other file gets the number of a closed end by chance */

enum shape { PAIR, UNCONNECTED, LISTENER, PIPE, FIFO, FIFO_WITHOUT_WRITER, EVENTFD, TIMERFD };
enum form { FORM_PLAIN, FORM_VECTOR, FORM_FLAGS, FORM_ADDRESS, FORM_MESSAGE, FORM_DESCRIPTOR, FORMS };
enum lock { LOCK_PLAIN, LOCK_RECURSIVE, LOCK_READ_WRITE, LOCKS };

/* clang-format off */
enum action {
    READ, WRITE, WRITE_LONG, FILL, DRAIN, ACCEPT, CONNECT, EXPIRE, POLL, SELECT, EPOLL,
    CONFIGURE, SHUTDOWN, SHUTDOWN_CLOSE, CLOSE, RESET, SLEEP, LOCK, ACTIONS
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
    int form;       /* enum form, enum lock, or `how` of shutdown(2) */
    int flags;      /* of a message, a poll or a file */
    int size_bytes;
    int timeout_ms;
    int due_after;       /* the step after which the call must return, or NONE */
    bool ignores_events; /* the events of this poll depend on a race */
};

struct outcome {
    int returned_after; /* a step, or NONE */
    int result, error;
    unsigned hash; /* of all else that the call has given */
    int changed_stack_words;
};

struct record {
    int step_count;
    struct outcome outcomes[STEPS_MAX];
    int status_flags[ENDS];
};

/* The driver shares this memory with both runs. */
struct program {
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

extern const struct action_row actions[ACTIONS];
extern struct program *program;
extern struct end ends[ENDS];
extern atomic_int lock_contenders; /* tasks of a LOCK step that have not ended */

/* Returns the result of a call that must succeed, or ends the OS process. */
#define MUST(call) result_require((call), #call)
int result_require(long result, const char *call);

void generate_setup(void);
bool generate_step(int index, int task); /* false: the program ends here */
void channel_open(int index);
bool channel_is_in_transit(int index); /* TCP has not yet delivered all that an end has sent */
struct outcome call_run(const struct step *step);
long sleepers_count_switches(void); /* of all other threads, or NONE if one is awake */
int lock_run(const struct step *step);

/* Plays the program, and ends the OS process. `has_step` may generate the step that it is asked for. */
_Noreturn void conductor_run(struct record *record, bool (*has_step)(int index, int task));
_Noreturn void conductor_replay(void);
void conductor_serve(int task); /* the task makes the step that it was woken for */

/* threads.c and processes.c each define these. */
void task_wake(int task);
bool task_is_runnable(int task); /* it waits for a scheduler */
void task_spawn(void *(*function)(void *), void *argument);
void task_use_runtime(bool spawns); /* many calls that need not wait */

#endif
