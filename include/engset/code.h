/* engset/code.h - what a program declares so that its code can be replaced while it runs.
 *
 * A shared object with an ES_APPLICATION() that has a .version is a *module*. engset/release.h loads versions
 * of it side by side, and makes one of them the current one. Then:
 *
 *   servers, state machines, event handlers,   switch versions between messages. ES_CONVERT() converts a
 *   supervisors, pools                         state whose type has changed. A supervisor's init runs again
 *   other processes                            keep running their old code until they call es_become()
 *   functions of ES_EXPORT()                   are those of the current version
 *   static variables                           belong to one version: see es_persistent_typed()
 *
 * Source: Erlang's code loading; OTP release handling. */
#ifndef ENGSET_CODE_H
#define ENGSET_CODE_H

#include <engset/behaviour.h>

ES_BEGIN_DECLS

ES_API void *esi_persistent(const char *name, size_t size_bytes) __asm__("es_persistent");

/* Returns the T under `name`, an identifier: the same memory in each version of a module, zeroed at the first
 * call, and valid until the OS process exits. A module uses it for data that an executable would keep in
 * static variables. It must not hold a pointer into a module. No lock protects it. An upgrade checks T as it
 * checks a state, and is rejected if T has changed.
 *
 *     struct totals *totals = es_persistent_typed(totals, struct totals);
 *
 * NULL: there is no memory, or the name exists with a different size. Any thread, also in a constructor.
 * Source: persistent_term. */
#define es_persistent_typed(name, T)                       \
    __extension__({                                        \
        ESI_TYPE_MARKER(persistent_##name, T);             \
        (__typeof__(T) *)esi_persistent(#name, sizeof(T)); \
    })

/* A conversion as a node reads it from a module that is not loaded. Its size leaves no gaps in the
 * section. */
#define ESI_CONVERSIONS_SECTION "engset_conversions"
struct esi_conversion {
    uint32_t kind, old_bytes, new_bytes;
    char older[48], behaviour[196];
};

ES_END_DECLS

#include <engset/strict.h>

/* ------------------------ the state of a behaviour */

/* Declares how the state of `behaviour`, a server, state machine or event handler, is converted from the
 * version `version`, in which it has the type `Old`. Write it after the behaviour, in the same file.
 *
 *     static es_err from_v1(counter *new, const counter_v1 *old, es_term extra) { … return ES_OK; }
 *     ES_CONVERT(counter_server, "1", counter_v1, from_v1);
 *
 * `new` is zeroed, and `extra` is the term that was passed to the upgrade. The function runs in the
 * behaviour's process. It may allocate and free memory and terms of that process, and must have no other
 * effect: an upgrade may call it several times, and then drop the result. The module's free() and realloc()
 * keep the old memory until the upgrade is committed. Memory from malloc() in a dropped result is leaked.
 * Functions of other libraries, such as fclose(), cannot be undone. If the function returns an error or
 * crashes, all processes continue with their old code and their old state.
 *
 * An upgrade that skips versions uses the conversions of those in between, from the release directory.
 * Without a conversion the two types must have the same name and the same layout, which the node reads from
 * the debug information; then the callback code_change runs, under the same rules. The stored state of an
 * entity has only code_change, so an upgrade that adds a conversion for one is rejected. */
#define ES_CONVERT(behaviour, version, Old, function)                                                       \
    ESI_CONVERSION(ESI_COUNTER, ESI_PART_FROM, behaviour, version, Old, function, esi_state_of_##behaviour, \
                   Old)

/* Declares the conversion for a rollback to `version`:
 * es_err function(Old *old, const counter *now, es_term extra). An upgrade that could not be rolled back is
 * rejected. */
#define ES_CONVERT_BACK(behaviour, version, Old, function)                             \
    ESI_CONVERSION(ESI_COUNTER, ESI_PART_BACK, behaviour, version, Old, function, Old, \
                   esi_state_of_##behaviour)

/* Declares both directions, for a state that has gained, lost or reordered fields since `version`:
 *
 *     ES_CONVERT_FIELDS(counter_server, "1");
 *
 * Each field is copied to the field of the same name, also within nested structs, and the other fields are 0.
 * The upgrade is rejected if a field keeps its name and changes its type, or points to a type that has
 * changed. Both versions need debug information, or else .state. As with ES_CONVERT(), the state gets a new
 * address, so it must not have the head of a doubly linked list, or a pointer into itself. No library may
 * keep its address as the argument of a callback: pass the library a block from es_alloc(). An ES_CONVERT()
 * or ES_CONVERT_BACK() for the same version replaces one direction. */
#define ES_CONVERT_FIELDS(behaviour, version) ESI_FIELDS_CONVERSION(ESI_COUNTER, behaviour, version)

#define ESI_FIELDS_CONVERSION(...) ESI_FIELDS_CONVERSION_(__VA_ARGS__)
#define ESI_FIELDS_CONVERSION_(number, behaviour, version)                                              \
    ESI_TYPE_MARKER(fields##number##_##behaviour, esi_state_of_##behaviour);                            \
    ESI_CONVERSION_PART(number, ESI_PART_FROM, behaviour, version, fields##number##_##behaviour, 0, 0); \
    ESI_CONVERSION_PART(back##number, ESI_PART_BACK, behaviour, version, fields##number##_##behaviour, 0, 0)

#define ESI_CONVERSION(...) ESI_CONVERSION_(__VA_ARGS__)
#define ESI_CONVERSION_(number, kind, behaviour, version, Old, function, To, From)                     \
    static es_err esi_convert_##number(void *to, const void *from, es_term extra)                      \
    {                                                                                                  \
        ESI_STATIC_ASSERT(ESI_HAS_TYPE(&function, __typeof__(es_err(*)(To *, const From *, es_term))), \
                          #function " must be es_err (" #To " *, const " #From " *, es_term)");        \
        return function((To *)to, (const From *)from, extra);                                          \
    }                                                                                                  \
    ESI_TYPE_MARKER(declared##number##_##behaviour, Old);                                              \
    ESI_CONVERSION_PART(number, kind, behaviour, version, declared##number##_##behaviour, sizeof(Old), \
                        esi_convert_##number)

/* The string `text` if it is a literal, and else "". In C++ it must be a literal. */
#ifdef __cplusplus
#define ESI_IF_LITERAL(text) text
#else
#define ESI_IF_LITERAL(text) __builtin_choose_expr(__builtin_constant_p(text), text, "")
#endif

/* The part points into the section, so that the linker keeps that. */
#define ESI_CONVERSION_PART(id, kind_, name_, version_, key, old_bytes, function)                  \
    __extension__ static const struct esi_conversion esi_listed_##id                               \
        __attribute__((section(ESI_CONVERSIONS_SECTION))) = {                                      \
            (kind_), (old_bytes), sizeof(esi_state_of_##name_), ESI_IF_LITERAL(version_), #name_}; \
    static ESI_PART(esi_conversion_##id, .kind = (kind_), .name = esi_listed_##id.behaviour,       \
                    .state_name = #key, .state_bytes = (old_bytes), .version = (version_),         \
                    .convert = (function)) ESI_SEMICOLON

/* ------------------------ other processes */

/* Lets es_current() find `function` by its name. Write it at file scope; each name must be unique in its
 * module. */
#define ES_FUNCTION(function)                                                                   \
    extern struct esi_part function##_has_no_ES_FUNCTION __attribute__((visibility("hidden"))); \
    ESI_PART(function##_has_no_ES_FUNCTION, .kind = ESI_PART_FUNCTION, .name = #function,       \
             .what = (const void *)(uintptr_t)function)                                         \
    ESI_SEMICOLON

/* Returns the function of the same name in the current version of the caller's module; `function` itself if
 * that version has none. Both must have the same type. Call the result, or spawn it, before the next wait.
 * Any thread. Source: Erlang's ?MODULE:function(…). */
#define es_current(function)                                                                        \
    __extension__({                                                                                 \
        extern struct esi_part function##_has_no_ES_FUNCTION __attribute__((visibility("hidden"))); \
        (__typeof__(&function))(uintptr_t)esi_part_current(&function##_has_no_ES_FUNCTION);         \
    })

/* Discards the call stack of the calling process, and continues with `function`, as if the process had been
 * spawned with it. The arguments are those of es_spawn(). This is how a process that is not a behaviour
 * switches versions:
 *
 *     es_case(upgrade) es_become(es_current(loop), count);
 *
 * The es_defer() functions run. The process keeps its pid, name, links, monitors, mailbox and memory.
 * Messages that es_receive blocks have taken are freed, and so is the term of the last es_become(). If memory
 * runs out, the process exits with system_limit; a behaviour's process exits with {badarg, become}. Process
 * only (elsewhere it terminates the OS process with a message). Source: a tail call in Erlang. */
#define es_become(...) ESI_BECOME(__VA_ARGS__)

#endif
