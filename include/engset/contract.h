/* engset/contract.h - conversations whose rules the C compiler checks.
 *
 * A contract specifies which messages two processes exchange, in which order:
 *
 *     contract tcp {
 *         in  Connect(u32 ip, u16 port);              // from the client to the server
 *         out OK();
 *         out CouldNot(i32 error);
 *         state Ready      { Connect? -> ConnResult; }
 *         state ConnResult { OK! -> end;  CouldNot! -> Ready; }
 *     }
 *
 * `engset contract tcp.contract` writes tcp.h and tcp.c. Each state of each side is a type of its own there,
 * and each function takes the current state and returns the next one:
 *
 *     tcp_server_Ready_RECV(s, m)
 *         ES_ON(Connect, c)  s = tcp_server_ConnResult_send_CouldNot(c, 1);
 *         ES_ON(PEER_GONE)   return;
 *     ES_ON_END
 *
 * A message that is not allowed in a state, a message that is not handled, and a send whose result is ignored
 * do not compile. What the compiler cannot see is checked when the program runs: the process then exits with
 * {protocol, Contract, State, Expected, Got}. See docs/start/install.md.
 *
 * A file that is compiled with -DES_STRICT_CONTRACTS gets more errors: for a field that is not in the
 * handler's message, for a pointer instead of a number and the reverse, and for NULL as a callback. For that,
 * the name of a message that begins with a capital and has fields is a macro once its header is included. The
 * file can use it only as `m.Name`, within ES_ON(Name).
 *
 * Programs use ES_ON() and ES_ON_END; the rest is for the files that `engset contract` writes. C only. */
#ifndef ENGSET_CONTRACT_H
#define ENGSET_CONTRACT_H
#ifndef __cplusplus

#include <engset/chan.h>
#include <engset/struct.h>

/* ------------------------ handlers */

/* Between NAME_RECV(state, message), or another macro of the generated header, and ES_ON_END: what to do with
 * the message `name`. `next` becomes a variable with the next state; it is left out if the conversation is
 * over after this message. PEER_GONE: the other side has closed its end, has exited, or cannot be reached. A
 * message without a handler causes the error "label 'es_on_…' used but not defined"; with …_and_next the
 * handler must take the next state. A handler for a message that cannot arrive is an unused label, which is
 * an error, too. */
#define ES_ON(...) ESI_ON_PICK(__VA_ARGS__, ESI_ON_NEXT, ESI_ON_LAST, ~)(__VA_ARGS__)
#define ES_ON_END   \
    goto es_on_end; \
    }               \
    es_on_end:;     \
    }               \
    }

#define ESI_ON_PICK(a, b, c, ...) c
#define ESI_ON_LAST(name) \
    goto es_on_end;       \
    }                     \
    es_on_##name:;        \
    {
#define ESI_ON_NEXT(name, next)  \
    ESI_ON_LAST(name##_and_next) \
    __typeof__(es_next_##name) next = es_next_##name;

/* `m.Name` becomes `m.es_fields_of_Name[es_only_in_ES_ON_Name]`. The pasting keeps the name from
 * expanding. */
#ifdef ES_STRICT_CONTRACTS
#pragma GCC diagnostic error "-Wint-conversion"
#pragma GCC diagnostic error "-Wnonnull"
#undef ES_ON
#define ES_ON(...) ESI_ON_PICK(__VA_ARGS__, ESI_ON_STRICT_NEXT, ESI_ON_STRICT_LAST, ~)(_##__VA_ARGS__)
#define ESI_ON_STRICT(label, constant) \
    goto es_on_end;                    \
    }                                  \
    label:;                            \
    {                                  \
        enum { constant };
#define ESI_ON_STRICT_LAST(name) ESI_ON_STRICT(es_on##name, es_only_in_ES_ON##name)
#define ESI_ON_STRICT_NEXT(name, next)                            \
    ESI_ON_STRICT(es_on##name##_and_next, es_only_in_ES_ON##name) \
    __typeof__(es_next##name) next = es_next##name;
#endif

/* ESI_FRESH: the function returns a state that must be used. ESI_STEP: it also takes its first argument. A
 * state is never NULL, but with returns_nonnull gcc 12's analyser reports `while (s)` as a leak. */
#if defined(__clang__)
#define ESI_FRESH __attribute__((warn_unused_result, ownership_returns(malloc)))
#else
#define ESI_FRESH __attribute__((warn_unused_result))
#endif
#define ESI_STEP ESI_FRESH ESI_TAKES(1)

/* Returns the reason for the caller's last PEER_GONE: the exit reason of the other side, or `normal` if it
 * has closed its end. The caller owns it until es_drop(). Process only. */
ES_API es_term es_peer_reason(void);

/* gcc follows a variable whose address no function gets: NAME_new() writes to its own ones. */
#define ESI_TALK_NEW(function, client_type, server_type, client, server) \
    do {                                                                 \
        client_type *esi_client;                                         \
        server_type *esi_server;                                         \
        (function)(&esi_client, &esi_server);                            \
        *(client) = esi_client;                                          \
        *(server) = esi_server;                                          \
    } while (0)

/* ------------------------ a contract, as a table */

enum { ESI_CLIENT, ESI_SERVER };

/* What a field of a message is, besides the kinds of engset/struct.h. */
enum {
    ESI_FIELD_TERM = 64, /* es_term: copied; the receiver owns the copy until es_drop() */
    ESI_FIELD_BYTES,     /* es_term, a binary that the sender owns: moved */
    ESI_FIELD_OBJECT,    /* a pointer to a struct of es_new(): moved. type: struct es_struct_descriptor */
    ESI_FIELD_ENDPOINT,  /* the end of another conversation: moved. type: struct es_contract_place */
    ESI_FIELD_STRUCT,    /* one or more structs. type: struct es_struct_descriptor */
    /* The type of the following kinds is a struct es_contract_type. */
    ESI_FIELD_ENUM,   /* a uint32_t below `count`; `values` has the atoms */
    ESI_FIELD_RECORD, /* a struct with `count` fields, which may have these kinds */
    ESI_FIELD_FIXED,  /* `count` elements; fields[0] is the first */
    ESI_FIELD_BOUNDED /* a uint32_t up to `count`, and so many elements; fields[0] is the first */
};

/* One argument of a message. */
struct es_contract_field {
    const char *name;
    uint32_t offset, size; /* in the struct of the message, which follows the number */
    uint32_t kind;
    const void *type; /* see above; else NULL */
};

/* An enumeration, a bounded array, or a type that contains one. */
struct es_contract_type {
    const char *name;
    uint32_t count;
    const struct es_contract_field *fields;
    const char *const *values;
};

/* One message. */
struct es_contract_message {
    const char *name;
    const struct es_contract_field *fields;
    uint16_t field_count;
    uint16_t level;   /* the first level of the contract that has the message */
    uint8_t sender;   /* ESI_CLIENT or ESI_SERVER */
    bool is_optional; /* a peer that does not know it drops it */
    bool has_moved;   /* a field is TERM, BYTES, OBJECT or ENDPOINT */
    uint32_t size;    /* of its struct; 0: no fields */
};

enum { ESI_CONTRACT_END = 0xffff };

/* A message that may be received or sent in a state, and the next state. */
struct es_contract_step {
    uint16_t message; /* its number in the contract */
    uint16_t next;    /* the number of a state of the same side, or ESI_CONTRACT_END */
    bool is_ignored;  /* a late message that lost a race: it is dropped, and the wait continues */
};

/* The name, offset and size of a field, for the tables. The designator keeps -Wextra silent about the members
 * that a row leaves at 0. */
#define ESI_PLACE(type, field) .name = #field, offsetof(type, field), sizeof(((type *)0)->field)

/* A state as one side sees it. */
struct es_contract_state {
    const char *name;
    const struct es_contract_step *steps;
    uint16_t step_count;
    uint16_t timeout_next; /* this state, or ESI_CONTRACT_END */
    int64_t timeout_ms;    /* 0: none */
};

/* A contract has one level for itself and one for each contract that it extends, the oldest first. */
struct es_contract_level {
    const char *name;
    uint32_t version;
    uint64_t hash; /* of everything that the level declares, and of the levels before it */
};

/* A contract. */
struct es_contract {
    const char *name;
    const struct es_contract_message *messages;
    const struct es_contract_state *states[2]; /* of the client and of the server; the first is number 0 */
    const struct es_contract_level *levels;
    uint16_t message_count, state_count[2], level_count;
    uint32_t room[2]; /* how many messages to the client, and to the server, may wait */
    uint32_t size[2]; /* sizeof the struct with any message to the client, and to the server */
    ESI_RESERVED(64);
};

/* A state of one side of a contract. */
struct es_contract_place {
    const struct es_contract *contract;
    uint16_t side, state;
};

/* ------------------------ what the generated functions call */

/* All functions: process only. A message is a struct that begins with its number, a uint32_t, and has the
 * fields after it, at an offset of 8. An endpoint is a value that only these functions dereference. Each step
 * returns a new one and invalidates the old one. */

/* Creates a conversation; both ends belong to the caller. */
ES_API void esi_talk_new(const struct es_contract *contract, void **client, void **server);

/* The same, with both ends in the state of this number. */
ES_API void esi_talk_new_in(const struct es_contract *contract, uint16_t state, void **client, void **server);

/* Returns `endpoint` if its contract is `contract` or extends it, and otherwise NULL. */
ES_API void *esi_talk_narrow(void *endpoint, const struct es_contract *contract);

/* Logs that the string `argument` does not fit into `size_bytes`, and terminates the caller with badarg. */
ES_API ES_NORETURN void esi_contract_too_long(const char *argument, size_t length, size_t size_bytes);

/* Does the same if an enumeration or a bounded array in `message`, of this number, is out of its range. */
ES_API void esi_contract_check_ranges(const struct es_contract *contract, unsigned number,
                                      const void *message);

/* Sends `message`, of the type `sent`, by the step `taken` of the state. Returns the next endpoint; NULL: the
 * conversation is over. Waits only at the bound of a stream. Does not report whether the other side is gone:
 * the next receive does. */
ES_API ESI_OFTEN void *esi_talk_post(void *endpoint, const struct es_contract_place *place,
                                     const struct es_contract_step *taken,
                                     const struct es_contract_message *sent, void *message);

/* The same by the number of the step. Inline, so that the compiler reads the tables. */
static inline __attribute__((always_inline)) void *
esi_talk_send(void *endpoint, const struct es_contract_place *place, unsigned step, void *message)
{
    const struct es_contract_step *taken = &place->contract->states[place->side][place->state].steps[step];
    return esi_talk_post(endpoint, place, taken, &place->contract->messages[taken->message], message);
}

enum { ESI_TALK_GONE = 0x10000, ESI_TALK_TIMEOUT, ESI_TALK_NOTHING };

/* Receives into `*message` and returns the number of the step; `*next` is the next endpoint, or NULL.
 *   ESI_TALK_GONE     PEER_GONE; `*next` is NULL
 *   ESI_TALK_TIMEOUT  the contract's timeout has expired
 *   ESI_TALK_NOTHING  `timeout_ms` has expired; `*next` is in the same state */
ES_API ESI_OFTEN unsigned esi_talk_recv(void *endpoint, const struct es_contract_place *place, void *message,
                                        void **next, int64_t timeout_ms);

/* Returns whether the other side knows the message of this step. A message that it does not know is not sent:
 * by esi_talk_send() it is dropped, if it is optional, and otherwise terminates the caller with
 * {protocol, …}. */
ES_API bool esi_talk_knows(const void *endpoint, const struct es_contract_place *place, unsigned step);

/* Begins a conversation with the server `to`, which accepts it by esi_talk_accept(). `to` is a term:
 * es_lend() of a pid, of a local name, or of ES_TUPLE(name, node). Returns the client's end, or NULL with
 * es_last_error(): as es_try_call(); ES_EPROTO: they have no version of the contract in common, or the server
 * rejects the client. */
ES_API void *esi_talk_connect(const struct es_contract *contract, es_term to, int64_t timeout_ms);

/* Accepts the call `request` of a client, and replies to it. Returns the server's end; NULL: the request is
 * not such a call or is for another contract, and gets no reply; or there is no common version, and the
 * client gets an error. */
ES_API void *esi_talk_accept(const struct es_contract *contract, es_term from, es_term request);

/* Returns whether `request` is the call of a client whose contract has the name of `contract`, or extends one
 * of that name. */
ES_API bool esi_talk_is_requested(const struct es_contract *contract, es_term request);

/* Returns whether the other side has closed its end, or exited. A sender in a stream has no receive that
 * would report this. */
ES_API bool esi_talk_is_peer_gone(const void *endpoint);

/* Ends the conversation in any state. The other side gets PEER_GONE. NULL has no effect. */
ES_API void esi_talk_close(void *endpoint);

/* ------------------------ what is moved */

/* Returns `moved`, a state or an object that a message takes. The call tells the compilers that the caller's
 * pointer is no longer valid: gcc follows only one argument of a function. Any thread. */
ES_API void *esi_given(void *moved) ESI_TAKES(1);

/* Evaluates the arguments of a message that is not sent. */
static inline void esi_not_sent(int nothing, ...)
{
    (void)nothing;
}

/* For gcc: `function` takes an object of es_new() as its argument number `n`, as es_give() does. */
#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ >= 11
/* clang-format off */
#define ESI_TAKES_OBJECT(function, n)                                                            \
    _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic ignored \"-Wredundant-decls\"")       \
    extern __typeof__(esi_new) esi_new __attribute__((malloc(function, n)));                     \
    extern __typeof__(es_chan_give) es_chan_give __attribute__((malloc(function, n)));           \
    extern __typeof__(es_chan_give_wait) es_chan_give_wait __attribute__((malloc(function, n))); \
    _Pragma("GCC diagnostic pop")
/* clang-format on */
ESI_TAKES_OBJECT(esi_given, 1)
#else
#define ESI_TAKES_OBJECT(function, n)
#endif

/* Begins the block that ES_ON_END ends; the arguments are its labels. -Wpedantic must not warn about
 * __label__. After a _Pragma, gcc would report a missing label there, and not at the program's line. */
#if defined(__clang__)
#define ESI_RECV(...)                                                                   \
    {                                                                                   \
        _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic ignored \"-Wpedantic\"") \
        {                                                                               \
            __label__ __VA_ARGS__, es_on_end;                                           \
            _Pragma("GCC diagnostic pop")
#else
#if __INCLUDE_LEVEL__ > 0
#pragma GCC system_header
#endif
#define ESI_RECV(...) \
    {                 \
        {             \
            __label__ __VA_ARGS__, es_on_end;
#endif

#endif
#endif
