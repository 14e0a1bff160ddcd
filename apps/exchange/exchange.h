/* exchange/exchange.h - the processes of the exchange, and what they say to each other.
 *
 *   telephones ==UDP==> listener --> router --> call ==UDP==> telephones
 *
 * All that goes from the listener to a call is a parcel.
 *
 * Who starts whom, and what goes with whom, is in tree.c. Everybody is found by name, and may be gone just
 * now: what is sent to him meanwhile is lost, as a datagram may be, and SIP repeats it; who must have an
 * answer asks again (exchange_ask()).
 *
 * What a SIP message means is in dialog.h; nothing here looks into one. */
#ifndef EXCHANGE_EXCHANGE_H
#define EXCHANGE_EXCHANGE_H

#include <engset.h>
#include <string.h>
#include "dialog.h"

/* What every process may look at. Filled by the root before it starts the others, never written after: so it
 * may be shared. */
struct exchange {
    int fd;                     /* the socket; calls, router and registrar send through it */
    struct sip_address address; /* where it is bound */
    struct leg_times times;
    uint16_t uas_port; /* where those are who are not registered; 0: nowhere */
    bool is_quiet;     /* no screen */
    char log[256];     /* the journal's file, "": stderr */
    int64_t started_ns;
    uint64_t secret; /* a random number that nobody outside knows */
    es_atom node;    /* the node's name at the start; w 0: none. See handover.h */
};
extern const struct exchange *exchange;

/* ---- what they say ---- */

/* What goes from process to process: a SIP message, and what it is about. Made by parcel_new(), which takes
 * as much memory as the message needs; so there are three types of one shape. It is given on by es_give() or by a
 * function of talks.contract, and taken by parcel_in(). */
#define PARCEL_OF(bytes)                                                               \
    {                                                                                  \
        int64_t arrived_ns; /* when the datagram came */                               \
        uint32_t what;      /* what it means: see talks.contract */                    \
        uint32_t room;      /* for the message */                                      \
        bool is_stray;      /* the call with its Call-ID has no use for it */          \
        uint8_t padding[7];                                                            \
        uint8_t message[bytes]; /* as a term one binary; words would be a long list */ \
    }
#define PARCEL_FIELDS arrived_ns, what, room, is_stray, padding, message
typedef struct parcel PARCEL_OF(3968) parcel;
typedef struct large_parcel PARCEL_OF(16000) large_parcel;
typedef struct huge_parcel PARCEL_OF(160000) huge_parcel;
_Static_assert(offsetof(parcel, message) % 8 == 0, "a struct sip_message lies there");
ES_STRUCT(parcel, PARCEL_FIELDS);
ES_STRUCT(large_parcel, PARCEL_FIELDS);
ES_STRUCT(huge_parcel, PARCEL_FIELDS);

/* Where the telephones of a number are. The registrar answers {lookup, User} with the bytes before
 * `user`; a number that is not registered has none. A call rings all of them, in this order. */
enum { BINDINGS_MAX = 8 };
struct bindings {
    uint32_t count;
    struct {
        struct sip_address address; /* where datagrams go: the Contact's, or that of who registered it */
        char uri[SIP_URI_MAX];      /* the Contact's, which stands in the request line */
    } all[BINDINGS_MAX];
    char user[SIP_USER_MAX];
};

/* ---- who they are ---- */

enum { RESTARTS_MAX = 100, RESTART_PERIOD_S = 10 }; /* the restart intensity of the supervisors */

extern const es_behaviour exchange_root, calls_supervisor, farewells_supervisor;
extern const es_behaviour keeper_server; /* writes the store: see keeper.h */
extern const es_behaviour
    journal_server;                     /* writes {Ns, What, Details...}, a line each; see exchange_note() */
extern const es_behaviour board_server; /* counts what it is told, and shows it each second */
extern const es_behaviour registrar_server, router_server, listener_server;
extern const es_behaviour call_server, recovery_server;

/* No new calls; the others are hung up, and their telephones get some time to acknowledge. The board prints
 * its summary. */
void exchange_close(void);

/* Kills the processes that have outlived a killed root, and waits for them, since they may use the socket. Call
 * from: the application master, whose exit closes it. */
void exchange_kill_rest(void);

/* ---- what each version defines (version_1.c, version_2.c) ---- */

/* Finds the telephones that ring for `invite`. Call it in the call's process. */
void exchange_find_callee(const struct sip_message *invite, struct bindings *out);

/* ---- what they have in common (common.c) ---- */

/* Returns a result of es_persistent_typed(). For a constructor: it ends the OS process if that is NULL. */
void *exchange_require(void *persistent);

/* The registry of all calls (calls.h). */
extern es_atom exchange_calls;

/* The table of keeper.h. */
extern es_atom exchange_store;

/* The group of the calls whose telephones are not all released. The list is the caller's until es_free(), and its length
 * goes to `*count`. Only the count is for any thread. */
es_err exchange_calls_join(void);
void exchange_calls_leave(void);
int64_t exchange_calls_count(void);
es_pid *exchange_calls_list(int64_t *count);

/* es_now_ns() in milliseconds. */
int64_t exchange_now_ms(void);

/* Sends a datagram; what cannot be sent at once is lost, as datagrams are. Process only. */
void exchange_send(struct sip_address to, const char *bytes, size_t length);

/* Answers a request that belongs to no call. `contact` may be NULL, `expires_s` < 0. Process only. */
void exchange_answer(const struct sip_message *request, uint16_t status, const char *contact,
                     int32_t expires_s);

/* The same with more to say: `reason` instead of the status' own phrase, and `lines`, whole header lines;
 * both may be NULL. Process only. */
void exchange_answer_with(const struct sip_message *request, uint16_t status, const char *reason,
                          const char *lines);

/* As es_give() to who has that name; nobody: it is lost. */
void exchange_give(es_atom to, void *memory);

/* As es_call() to a registered name. If the server is absent or ends meanwhile, its replacement is asked.
 * The caller ends if there is none for some seconds. */
es_term exchange_ask_term(es_atom server, es_term request);
#define exchange_ask(server, ...) exchange_ask_term((server), es_lend(ES_T(__VA_ARGS__)))

/* Reads in the store where `user` is (registrar_server.c). Process only. */
void exchange_lookup(const char *user, struct bindings *out);

/* Has the journal write {Now, x...}. When this returns it is written, whatever becomes of the journal. */
#define exchange_note(...) es_drop(exchange_ask(exchange_journal, ES_TUPLE(es_now_ns(), __VA_ARGS__)))
extern es_atom exchange_journal;

/* The list of the parent of `pid` and those above it, as far as they live. The caller owns it. */
es_term exchange_ancestors(es_pid pid);

/* A parcel with room for a message of `size` bytes; NULL: there is no such message. */
parcel *parcel_new(size_t size);

/* The parcel that a process was sent, from now on its own; NULL: it is something else. */
parcel *parcel_in(es_term content);

/* The message in a parcel, lent. */
static inline struct sip_message *parcel_message(const parcel *p)
{
    return (struct sip_message *)(uintptr_t)(const void *)p->message;
}

#endif
