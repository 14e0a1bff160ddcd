/* struct.c - converts struct messages to tuples and back. */
#include "term/struct.h"

#include <pthread.h>
#include <string.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "term/build.h"
#include "term/tag.h"

#define none_pid es_am_none
ES_ATOMS(neg_infinity, nan_);

static const uint8_t element_sizes[] = {[ESI_FIELD_I8] = 1,
                                        [ESI_FIELD_I16] = 2,
                                        [ESI_FIELD_I32] = 4,
                                        [ESI_FIELD_I64] = 8,
                                        [ESI_FIELD_U8] = 1,
                                        [ESI_FIELD_U16] = 2,
                                        [ESI_FIELD_U32] = 4,
                                        [ESI_FIELD_U64] = 8,
                                        [ESI_FIELD_CHAR] = 1,
                                        [ESI_FIELD_BOOL] = 1,
                                        [ESI_FIELD_FLOAT] = 4,
                                        [ESI_FIELD_DOUBLE] = 8,
                                        [ESI_FIELD_ATOM] = 8,
                                        [ESI_FIELD_PID] = sizeof(es_pid),
                                        [ESI_FIELD_REF] = sizeof(es_ref),
                                        [ESI_FIELD_ANY] = sizeof(es_term)};

/* The kind and the size of one element of an array, or of a field that is no array. */
static unsigned field_kind(const struct es_struct_field *field)
{
    return field->kind & (ESI_FIELD_ARRAY - 1);
}

size_t esi_field_stride(const struct es_struct_field *field)
{
    return field->type ? field->type->size : element_sizes[field_kind(field)];
}

/* ---- permanent copies of descriptors ----
 *
 * Each module has a variable of ES_STRUCT(), descriptor->atom. It is 0 until the type is first used, and then
 * has the address of the library's copy. In the copy itself it is the atom of the name. Equal descriptors
 * share one copy. ES_TRANSIENT() and ES_ENUM() make no difference between them, so a copy has neither. */

struct kept {
    struct esi_kept_struct head;
    es_atom atom;
    struct kept *next;
    struct es_struct_field fields[]; /* followed by the names */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct kept *all; /* guarded by the lock */

static size_t names_bytes(const struct es_struct_descriptor *type)
{
    size_t bytes = strlen(type->name) + 1;
    for (uint32_t i = 0; i < type->field_count; i++)
        bytes += strlen(type->fields[i].name) + 1;
    return bytes;
}

/* Returns NULL if there is no memory. The nested structs have their copies already. */
static struct kept *copy(const struct es_struct_descriptor *type, es_atom atom)
{
    size_t fields_bytes = type->field_count * sizeof *type->fields;
    struct kept *kept = esi_alloc(sizeof *kept + fields_bytes + names_bytes(type));
    if (!kept)
        return NULL;
    char *names = (char *)kept->fields + fields_bytes;
    kept->head = (struct esi_kept_struct){*type, false};
    kept->head.type.name = names;
    names = stpcpy(names, type->name) + 1;
    for (uint32_t i = 0; i < type->field_count; i++) {
        kept->fields[i] = type->fields[i];
        kept->fields[i].name = names;
        kept->fields[i].is_transient = false;
        kept->fields[i].enumerators = NULL;
        const struct es_struct_descriptor *nested = type->fields[i].type;
        kept->fields[i].type = nested = nested ? esi_struct_kept(nested) : NULL;
        kept->head.has_terms |=
            nested ? esi_struct_has_terms(nested) : field_kind(&type->fields[i]) == ESI_FIELD_ANY;
        names = stpcpy(names, type->fields[i].name) + 1;
    }
    kept->head.type.fields = kept->fields;
    kept->head.type.atom = &kept->atom;
    kept->atom = atom;
    return kept;
}

static bool says_the_same(const struct es_struct_descriptor *a, const struct es_struct_descriptor *b);

es_err esi_struct_keep(const struct es_struct_descriptor *type, const struct es_struct_descriptor **out)
{
    es_atom atom;
    es_err err = es_atom_make(type->name, strlen(type->name), &atom);
    for (uint32_t i = 0; i < type->field_count && err == ES_OK; i++)
        if (type->fields[i].type)
            err = esi_struct_atom(type->fields[i].type, &(es_atom){0});
    if (err != ES_OK)
        return err;
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct kept *kept = all;
    while (kept && !says_the_same(&kept->head.type, type))
        kept = kept->next;
    if (!kept && (kept = copy(type, atom))) {
        kept->next = all;
        all = kept;
    }
    /* release: pairs with the acquire in esi_struct_kept(). Another thread that writes here writes the same
     * word. */
    if (kept)
        __atomic_store_n(&type->atom->w, (uint64_t)(uintptr_t)&kept->head.type, __ATOMIC_RELEASE);
    esi_uninterrupted_unlock(&lock, before);
    *out = kept ? &kept->head.type : NULL;
    return kept ? ES_OK : ES_ENOMEM;
}

es_err esi_struct_atom(const struct es_struct_descriptor *type, es_atom *out)
{
    const struct es_struct_descriptor *kept = esi_struct_kept(type);
    es_err err = kept ? ES_OK : esi_struct_keep(type, &kept);
    if (err == ES_OK)
        *out = *kept->atom;
    return err;
}

bool esi_struct_is_same(const struct es_struct_descriptor *a, const struct es_struct_descriptor *b)
{
    const struct es_struct_descriptor *kept_a = esi_struct_kept(a), *kept_b = esi_struct_kept(b);
    return kept_a && kept_b ? kept_a == kept_b : says_the_same(a, b);
}

static bool says_the_same(const struct es_struct_descriptor *a, const struct es_struct_descriptor *b)
{
    if (a->size != b->size || a->field_count != b->field_count || strcmp(a->name, b->name) != 0)
        return false;
    for (uint32_t i = 0; i < a->field_count; i++) {
        const struct es_struct_field *x = &a->fields[i], *y = &b->fields[i];
        if (x->offset != y->offset || x->size != y->size || x->kind != y->kind ||
            strcmp(x->name, y->name) != 0 || (x->type && !says_the_same(x->type, y->type)))
            return false;
    }
    return true;
}

uint32_t esi_struct_tag(const struct es_struct_descriptor *type)
{
    es_atom atom;
    return esi_struct_atom(type, &atom) == ES_OK ? esi_tuple_tag(1 + (uint64_t)type->field_count, atom)
                                                 : ESI_TAG_OTHER;
}

static bool is_bytes(const struct es_struct_field *field)
{
    return field->kind == ESI_FIELD_CHAR + ESI_FIELD_ARRAY || field->kind == ESI_FIELD_U8 + ESI_FIELD_ARRAY;
}

static const uint8_t *struct_place(const void *object, const struct es_struct_field *field)
{
    return (const uint8_t *)object + field->offset;
}

static size_t bytes_in(const struct es_struct_field *field, const uint8_t *at)
{
    return field->kind == ESI_FIELD_U8 + ESI_FIELD_ARRAY ? field->size
                                                         : strnlen((const char *)at, field->size);
}

es_err esi_struct_each_term(const struct es_struct_descriptor *type, void *object,
                            es_err (*visit)(es_term *term, void *context), void *context)
{
    es_err err = ES_OK;
    for (uint32_t i = 0; i < type->field_count; i++) {
        const struct es_struct_field *field = &type->fields[i];
        if (!field->type && field_kind(field) != ESI_FIELD_ANY)
            continue;
        for (size_t offset = 0; offset < field->size && err == ES_OK; offset += esi_field_stride(field)) {
            void *at = (uint8_t *)object + field->offset + offset;
            if (field->type)
                err = esi_struct_each_term(field->type, at, visit, context);
            else if (!es_is_none(*(es_term *)at) && !esi_term_is_word(*(es_term *)at))
                err = visit(at, context);
        }
    }
    return err;
}

/* ---- to a tuple ---- */

static int64_t read_signed(unsigned kind, const uint8_t *at)
{
    int16_t two;
    int32_t four;
    int64_t eight;
    switch (kind) {
    case ESI_FIELD_I8:
        return (int8_t)*at;
    case ESI_FIELD_I16:
        memcpy(&two, at, sizeof two);
        return two;
    case ESI_FIELD_I32:
        memcpy(&four, at, sizeof four);
        return four;
    default:
        memcpy(&eight, at, sizeof eight);
        return eight;
    }
}

static uint64_t read_unsigned(unsigned kind, const uint8_t *at)
{
    uint16_t two;
    uint32_t four;
    uint64_t eight;
    switch (kind) {
    case ESI_FIELD_U8:
        return *at;
    case ESI_FIELD_U16:
        memcpy(&two, at, sizeof two);
        return two;
    case ESI_FIELD_U32:
        memcpy(&four, at, sizeof four);
        return four;
    default:
        memcpy(&eight, at, sizeof eight);
        return eight;
    }
}

int64_t esi_field_integer(const struct es_struct_field *field, const void *element)
{
    const unsigned kind = field_kind(field);
    if (kind == ESI_FIELD_CHAR)
        return *(const char *)element;
    if (kind == ESI_FIELD_BOOL)
        return *(const uint8_t *)element;
    return kind <= ESI_FIELD_I64 ? read_signed(kind, element) : (int64_t)read_unsigned(kind, element);
}

static double read_double(unsigned kind, const uint8_t *at)
{
    float four;
    double eight;
    if (kind == ESI_FIELD_FLOAT) {
        memcpy(&four, at, sizeof four);
        return four;
    }
    memcpy(&eight, at, sizeof eight);
    return eight;
}

static es_term struct_put_pid(uint64_t **to, const uint8_t *at)
{
    es_pid pid;
    memcpy(&pid, at, sizeof pid);
    return es_pid_is_none(pid) ? es_from_atom(none_pid) : esi_put_pid(to, pid);
}

/* A field that was never set may have the tag of a pointer. */
static es_term struct_put_atom(const uint8_t *at)
{
    es_atom atom;
    memcpy(&atom, at, sizeof atom);
    return es_from_atom(esi_tag(atom.w) == ESI_TAG_ATOM ? atom : es_am_undefined);
}

static es_term struct_put_ref(uint64_t **to, const uint8_t *at)
{
    es_ref ref;
    memcpy(&ref, at, sizeof ref);
    return ref.id == 0 && ref.node == 0 ? es_from_atom(es_am_undefined) : esi_put_ref(to, ref);
}

static es_term struct_get_term(const uint8_t *at)
{
    es_term term;
    memcpy(&term, at, sizeof term);
    return es_is_none(term) ? es_from_atom(es_am_undefined) : term;
}

/* Erlang has no infinite float and no NaN: atoms stand for them. */
static es_term struct_put_double(uint64_t **to, double value)
{
    if (__builtin_isfinite(value))
        return esi_put_double(to, value);
    return es_from_atom(__builtin_isnan(value) ? nan_ : value > 0 ? es_am_infinity : neg_infinity);
}

static es_term put_element(uint64_t **to, unsigned kind, const uint8_t *at)
{
    switch (kind) {
    case ESI_FIELD_I8:
    case ESI_FIELD_I16:
    case ESI_FIELD_I32:
    case ESI_FIELD_I64:
        return esi_put_int64(to, read_signed(kind, at));
    case ESI_FIELD_CHAR:
        return esi_put_int64(to, *(const char *)at);
    case ESI_FIELD_BOOL:
        return esi_bool_term(*at != 0);
    case ESI_FIELD_FLOAT:
    case ESI_FIELD_DOUBLE:
        return struct_put_double(to, read_double(kind, at));
    case ESI_FIELD_ATOM:
        return struct_put_atom(at);
    case ESI_FIELD_PID:
        return struct_put_pid(to, at);
    case ESI_FIELD_REF:
        return struct_put_ref(to, at);
    default:
        return esi_put_uint64(to, read_unsigned(kind, at));
    }
}

static size_t words_add(size_t a, size_t b)
{
    return a > SIZE_MAX - b ? SIZE_MAX : a + b;
}

static size_t element_words(const struct es_struct_field *field, const uint8_t *at)
{
    uint64_t scratch[ESI_REF_WORDS], *end = scratch;
    size_t words;
    if (field->type)
        return esi_struct_measure(field->type, at);
    if (field_kind(field) == ESI_FIELD_ANY)
        return esi_term_measure(struct_get_term(at), &words) == ES_OK ? words : SIZE_MAX;
    put_element(&end, field_kind(field), at);
    return (size_t)(end - scratch);
}

size_t esi_field_measure(const struct es_struct_field *field, const void *object)
{
    const uint8_t *at = struct_place(object, field);
    size_t words = 0;
    if (is_bytes(field))
        return esi_bits_words(8 * (uint64_t)bytes_in(field, at));
    if (field->kind < ESI_FIELD_ARRAY)
        return element_words(field, at);
    for (size_t offset = 0; offset < field->size; offset += esi_field_stride(field))
        words = words_add(words_add(words, 2), element_words(field, at + offset));
    return words;
}

size_t esi_struct_measure(const struct es_struct_descriptor *type, const void *object)
{
    size_t words = 2 + (size_t)type->field_count;
    for (uint32_t i = 0; i < type->field_count; i++)
        words = words_add(words, esi_field_measure(&type->fields[i], object));
    return words;
}

static es_term element_to_term(uint64_t **to, const struct es_struct_field *field, const uint8_t *at,
                               struct esi_offheap **chain)
{
    if (field_kind(field) < ESI_FIELD_ANY)
        return put_element(to, field_kind(field), at);
    uint64_t *const start = *to;
    const size_t words = element_words(field, at);
    if (words == SIZE_MAX)
        return es_none();
    *to += words;
    return field->type ? esi_struct_to_term(field->type, at, start, chain)
                       : esi_term_copy(struct_get_term(at), start, chain);
}

static es_term put_list(uint64_t **to, const struct es_struct_field *field, const uint8_t *at,
                        struct esi_offheap **chain)
{
    const size_t stride = esi_field_stride(field);
    es_term list = es_nil();
    for (size_t left = field->size; left > 0; left -= stride) {
        es_term element = element_to_term(to, field, at + left - stride, chain);
        if (es_is_none(element))
            return element;
        list = esi_put_cons(to, element, list);
    }
    return list;
}

es_term esi_field_to_term(const struct es_struct_field *field, const void *object, uint64_t **to,
                          struct esi_offheap **chain)
{
    const uint8_t *at = struct_place(object, field);
    if (is_bytes(field))
        return esi_put_bits(to, at, 8 * (uint64_t)bytes_in(field, at), chain);
    return field->kind < ESI_FIELD_ARRAY ? element_to_term(to, field, at, chain)
                                         : put_list(to, field, at, chain);
}

es_term esi_struct_to_term(const struct es_struct_descriptor *type, const void *object, uint64_t *to,
                           struct esi_offheap **chain)
{
    struct esi_offheap *const before = *chain;
    uint64_t *elements;
    es_term tuple;
    es_atom name;
    if (esi_struct_atom(type, &name) != ES_OK)
        return es_none();
    tuple = esi_put_tuple(&to, 1 + (uint64_t)type->field_count, &elements);
    elements[0] = name.w;
    for (uint32_t i = 0; i < type->field_count; i++) {
        es_term term = esi_field_to_term(&type->fields[i], object, &to, chain);
        if (es_is_none(term))
            goto release;
        elements[1 + i] = term.w;
    }
    return tuple;
release:
    while (*chain != before) {
        struct esi_offheap *box = *chain;
        *chain = box->next;
        esi_shared_unref(box->shared);
    }
    return es_none();
}

/* ---- from a tuple ---- */

static es_err take_signed(es_term term, unsigned kind, uint8_t *at)
{
    int64_t value;
    unsigned bits = 8u * element_sizes[kind];
    if (!es_get_int64(term, &value))
        return es_is_integer(term) ? ES_ERANGE : ES_EINVAL;
    if (bits < 64 && (value < -((int64_t)1 << (bits - 1)) || value >= (int64_t)1 << (bits - 1)))
        return ES_ERANGE;
    switch (bits) {
    case 8:
        memcpy(at, &(int8_t){(int8_t)value}, 1);
        break;
    case 16:
        memcpy(at, &(int16_t){(int16_t)value}, 2);
        break;
    case 32:
        memcpy(at, &(int32_t){(int32_t)value}, 4);
        break;
    default:
        memcpy(at, &value, 8);
    }
    return ES_OK;
}

static es_err take_unsigned(es_term term, unsigned kind, uint8_t *at)
{
    uint64_t value;
    unsigned bits = 8u * element_sizes[kind];
    if (!es_get_uint64(term, &value))
        return es_is_integer(term) ? ES_ERANGE : ES_EINVAL;
    if (bits < 64 && value >> bits != 0)
        return ES_ERANGE;
    switch (bits) {
    case 8:
        memcpy(at, &(uint8_t){(uint8_t)value}, 1);
        break;
    case 16:
        memcpy(at, &(uint16_t){(uint16_t)value}, 2);
        break;
    case 32:
        memcpy(at, &(uint32_t){(uint32_t)value}, 4);
        break;
    default:
        memcpy(at, &value, 8);
    }
    return ES_OK;
}

/* A char is signed on some machines and unsigned on others. */
static es_err take_char(es_term term, uint8_t *at)
{
    return (char)-1 < 0 ? take_signed(term, ESI_FIELD_I8, at) : take_unsigned(term, ESI_FIELD_U8, at);
}

/* Reads the atom of an infinite float or a NaN. */
static bool takes_float_atom(es_term term, double *out)
{
    if (!es_is(term, es_am_infinity) && !es_is(term, neg_infinity) && !es_is(term, nan_))
        return false;
    *out = es_is(term, nan_)           ? __builtin_nan("")
           : es_is(term, neg_infinity) ? -__builtin_inf()
                                       : __builtin_inf();
    return true;
}

static es_err struct_take_double(es_term term, unsigned kind, uint8_t *at)
{
    double value;
    int64_t whole;
    float narrow;
    if (!es_get_double(term, &value) && !takes_float_atom(term, &value)) {
        if (!es_is_integer(term))
            return ES_EINVAL;
        if (!es_get_int64(term, &whole) || whole < -((int64_t)1 << 53) || whole > (int64_t)1 << 53)
            return ES_ERANGE;
        value = (double)whole;
    }
    if (kind == ESI_FIELD_DOUBLE) {
        memcpy(at, &value, sizeof value);
        return ES_OK;
    }
    if (__builtin_isfinite(value) && (value > (double)__FLT_MAX__ || value < -(double)__FLT_MAX__))
        return ES_ERANGE;
    narrow = (float)value;
    memcpy(at, &narrow, sizeof narrow);
    return ES_OK;
}

static es_err take_pid(es_term term, uint8_t *at)
{
    es_pid pid = {0, 0, 0};
    if (!es_get_pid(term, &pid) && !es_is(term, none_pid))
        return ES_EINVAL;
    memcpy(at, &pid, sizeof pid);
    return ES_OK;
}

static es_err take_bool(es_term term, uint8_t *at)
{
    bool value;
    if (!es_get_bool(term, &value))
        return ES_EINVAL;
    memcpy(at, &value, sizeof value);
    return ES_OK;
}

static es_err struct_take_ref(es_term term, uint8_t *at)
{
    es_ref ref = {0};
    if (!es_get_ref(term, &ref) && !es_is(term, es_am_undefined))
        return ES_EINVAL;
    memcpy(at, &ref, sizeof ref);
    return ES_OK;
}

static es_err take_element(es_term term, const struct es_struct_field *field, uint8_t *at)
{
    const unsigned kind = field_kind(field);
    switch (kind) {
    case ESI_FIELD_I8:
    case ESI_FIELD_I16:
    case ESI_FIELD_I32:
    case ESI_FIELD_I64:
        return take_signed(term, kind, at);
    case ESI_FIELD_CHAR:
        return take_char(term, at);
    case ESI_FIELD_BOOL:
        return take_bool(term, at);
    case ESI_FIELD_FLOAT:
    case ESI_FIELD_DOUBLE:
        return struct_take_double(term, kind, at);
    case ESI_FIELD_ATOM:
        if (!es_is_atom(term))
            return ES_EINVAL;
        memcpy(at, &term.w, sizeof term.w);
        return ES_OK;
    case ESI_FIELD_PID:
        return take_pid(term, at);
    case ESI_FIELD_REF:
        return struct_take_ref(term, at);
    case ESI_FIELD_ANY:
        memcpy(at, &term, sizeof term);
        return ES_OK;
    case ESI_FIELD_NESTED:
        return esi_struct_from_term(field->type, term, at);
    default:
        return take_unsigned(term, kind, at);
    }
}

static es_err take_bytes(es_term term, const struct es_struct_field *field, uint8_t *at)
{
    bool is_text = field->kind == ESI_FIELD_CHAR + ESI_FIELD_ARRAY;
    es_bin bin;
    if (!es_get_bin(term, &bin))
        return ES_EINVAL;
    if (bin.size + is_text > field->size)
        return ES_ERANGE;
    if (is_text && bin.size > 0 && memchr(bin.data, '\0', bin.size) != NULL)
        return ES_EINVAL;
    if (bin.size > 0)
        memcpy(at, bin.data, bin.size);
    memset(at + bin.size, 0, field->size - bin.size);
    return ES_OK;
}

static es_err take_list(es_term term, const struct es_struct_field *field, uint8_t *at)
{
    es_term head;
    for (size_t offset = 0; offset < field->size; offset += esi_field_stride(field)) {
        es_err err;
        if (!es_get_cons(term, &head, &term))
            return es_is_nil(term) ? ES_ERANGE : ES_EINVAL;
        err = take_element(head, field, at + offset);
        if (err != ES_OK)
            return err;
    }
    if (es_is_nil(term))
        return ES_OK;
    return es_is_list(term) ? ES_ERANGE : ES_EINVAL;
}

es_err esi_field_from_term(const struct es_struct_field *field, es_term term, void *object)
{
    uint8_t *at = (uint8_t *)object + field->offset;
    if (is_bytes(field))
        return take_bytes(term, field, at);
    return field->kind < ESI_FIELD_ARRAY ? take_element(term, field, at) : take_list(term, field, at);
}

es_err esi_struct_from_term(const struct es_struct_descriptor *type, es_term term, void *object)
{
    es_atom name;
    es_err err = esi_struct_atom(type, &name);
    if (err != ES_OK)
        return err;
    if (es_tuple_size(term) != 1 + (size_t)type->field_count || !es_is(es_tuple_get(term, 0), name))
        return ES_EINVAL;
    memset(object, 0, type->size);
    for (uint32_t i = 0; i < type->field_count; i++) {
        err = esi_field_from_term(&type->fields[i], es_tuple_get(term, 1 + i), object);
        if (err != ES_OK)
            return err;
    }
    return ES_OK;
}
