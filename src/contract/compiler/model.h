/* contract/compiler/model.h - the syntax tree of a file of contracts, which the passes annotate.
 *
 * The parser fills in the words; resolve.c resolves them and adds what a contract inherits; projection.c makes the
 * view of each side. A state and a message have their number as in engset/contract.h. */
#ifndef CONTRACT_COMPILER_MODEL_H
#define CONTRACT_COMPILER_MODEL_H

#include "contract/compiler/arena.h"
#include "contract/compiler/diagnostic.h"

enum { ESI_NAME_BYTES = 64 };
enum { ESI_SIDE_CLIENT, ESI_SIDE_SERVER };
enum { ESI_END = 0xffff };                               /* the number of `end` */
enum { ESI_STATES_MAX = 1000, ESI_MESSAGES_MAX = 1000 }; /* of a contract */

/* The hash of a contract includes these numbers, so they must not change. */
enum esi_type_kind {
    ESI_TYPE_PLAIN,  /* a number, bool, atom or pid: see `plain` */
    ESI_TYPE_STRING, /* char[count] */
    ESI_TYPE_BYTES,  /* uint8_t[count] */
    ESI_TYPE_TERM,
    ESI_TYPE_MOVED_BYTES,
    ESI_TYPE_RECORD, /* a struct of the file */
    ESI_TYPE_OBJECT, /* a struct of es_new() */
    ESI_TYPE_ENDPOINT,
    ESI_TYPE_ENUM,
    ESI_TYPE_BOUNDED /* up to `bound` values of the type `element` */
};

struct esi_plain {
    const char *name, *c_name, *kind; /* in the contract, in C, and in engset/struct.h */
    uint32_t size;
};

struct esi_type {
    enum esi_type_kind kind;
    const struct esi_plain *plain;
    uint32_t count;        /* of an array; 0 for any other */
    struct esi_word name;  /* the type, or the contract of an endpoint */
    struct esi_word state; /* of an endpoint */
    int side;              /* of an endpoint */
    struct esi_record *record;
    struct esi_object *object;
    struct esi_contract *contract;
    uint16_t state_number;
    struct esi_enum *enumeration;
    struct esi_type *element;
    uint32_t bound;
    const char *c_name;                  /* of a bounded array */
    const struct esi_contract **derived; /* contracts whose endpoints a send takes in place of this one */
    unsigned derived_count;
};

/* An enum. Its name in C has the same prefix as that of a struct. */
struct esi_enum {
    struct esi_word name, *values;
    const char *prefix;
    unsigned value_count;
    uint64_t hash; /* of the values */
    bool is_used;
};

struct esi_field {
    struct esi_word name;
    struct esi_type type;
};

/* A struct. Its name in C begins with that of the first contract in its file. */
struct esi_record {
    struct esi_word name;
    const char *prefix;
    struct esi_field *fields;
    unsigned field_count;
    bool is_used;
    bool has_range;  /* a field is an enumeration or a bounded array */
    bool is_element; /* of a bounded array */
};

struct esi_object {
    struct esi_word name, header;
    struct esi_word tag; /* a field in which an interface writes the number of a cast; text is NULL: none */
    bool is_used;
};

/* A message of a contract, or a call or a cast of an interface. */
struct esi_message {
    struct esi_word name;
    struct esi_field *fields, *results; /* only a call has results */
    unsigned field_count, result_count;
    int sender;
    unsigned level;
    bool is_optional, is_used, is_call;
};

struct esi_step {
    struct esi_word name, next_name;
    int sender;
    uint16_t message, next;
    uint32_t bound;  /* of a stream; 0 for any other */
    bool is_chained; /* the parser has named its next state */
};

/* `winner` goes on, and `loser`, which crossed it, is dropped. */
struct esi_race {
    struct esi_word both[2], winner_name, loser_name;
    int senders[2];
    uint16_t winner, loser;
};

struct esi_state {
    struct esi_word name;
    struct esi_step *steps;
    struct esi_race *races;
    unsigned step_count, race_count, level;
    bool is_forever;
    bool is_start;                         /* a conversation can begin here, as in the first state */
    bool is_moved;                         /* a message of the file moves an endpoint in this state */
    struct esi_word timeout, timeout_name; /* timeout.text is NULL if there is none */
    int64_t timeout_ms;
    uint16_t timeout_next;
};

/* A step as one side sees it. `is_late`: the message can have won a race against the one that led here. */
struct esi_side_step {
    uint16_t message, next;
    bool is_sent, is_ignored, is_late;
};

struct esi_side_state {
    struct esi_side_step *steps;
    unsigned step_count;
    bool has_timeout, may_send, may_receive;
    bool fits_base; /* code that knows only the base of the contract can go on from here */
};

/* A contract or an interface. An interface has messages, but no states. */
struct esi_contract {
    struct esi_word name, base_name;
    struct esi_contract *base;
    uint32_t version;
    bool is_interface, is_forever, is_resolved, is_explored;
    struct esi_message **messages;
    struct esi_state **states;
    unsigned message_count, state_count;
    unsigned level; /* how many contracts it extends, directly or indirectly */
    uint64_t hash;
    struct esi_side_state *sides[2]; /* one for each state */
    uint32_t capacity[2];            /* for messages to the client, and to the server */
    uint32_t bound[2];               /* of the streams to the client, and to the server; 0: there is none */
};

struct esi_import {
    struct esi_word path;
    struct esi_file *file; /* NULL: it could not be read */
};

struct esi_file {
    struct esi_source source;
    struct esi_import *imports;
    struct esi_record **records;
    struct esi_record **base_records; /* of other files, in messages that contracts here have from a base */
    struct esi_object **objects;
    struct esi_enum **enums;
    const struct esi_type **bounded; /* one for each name in C */
    unsigned enum_count, bounded_count;
    struct esi_contract **contracts;
    unsigned import_count, record_count, base_record_count, object_count, contract_count;
    bool is_reading, is_broken;
};

/* Returns whether the type is or contains an enum or a bounded array. Its C type then has invalid values. */
static inline bool esi_has_range(const struct esi_type *type)
{
    return type->enumeration || type->element || (type->record && type->record->has_range);
}

/* Returns the step that `message` makes in a state as `side` sees it, or NULL. */
struct esi_side_step *esi_side_step_of(const struct esi_side_state *state, unsigned message);

#endif
