/* origin.pml - one entry of backtrace/origin.c is used for several modules in turn, while two readers search.
 *
 * Module N lies at the address N. Its load may fail, and then the loader never takes its lock.
 * Proved: I2, I3 and I4 of origin.h.
 * BUG=1  esi_origin_free() does not wait for the readers
 * BUG=2  esi_origin_detach() does not wait for the readers
 * BUG=3  esi_origin_retired_at() does not compare the generation
 * BUG=4  `loading` is cleared before `end` is set */
#ifndef BUG
#define BUG 0
#endif
#define MODULES 3

byte start, limit, generation; /* `limit` is the field `end` */
bool loading, is_retired, has_descriptor;
bool is_locked, is_listed, is_renamed; /* the loader's lock, list and name */
bool is_read;                          /* a reader uses the plain fields */
bool was_retired[MODULES + 1];

active proctype Writer()
{
    byte module = MODULES;
    do
    :: module == 0 -> break
    :: else ->
        assert(!is_read);
        has_descriptor = true;
        loading = true;
        if
        :: skip
        :: atomic { !is_locked -> is_listed = true; is_renamed = false };
            start = module;
            loading = BUG != 4;
            limit = module + 1;
            loading = false;
            is_renamed = true;
            (!is_locked || BUG == 2);
            has_descriptor = false;
            atomic { is_retired = true; was_retired[module] = true };
            atomic { !is_locked -> is_listed = false }
        fi;
        loading = false;
        limit = 0;
        is_retired = false;
        generation++;
        (!is_locked || BUG == 1);
        assert(!is_read);
        module--
    od
}

active proctype Find()
{
    bool has_new_name, is_found;
    is_locked = true;
    has_new_name = is_renamed;
    is_read = loading;
    is_found = is_read && !has_new_name;
    if
    :: atomic { !is_found && limit -> is_read = true }; is_found = has_descriptor || has_new_name
    :: else
    fi;
    assert(is_found || !is_listed);
    is_read = false;
    is_locked = false
}

active proctype RetiredAt()
{
    byte address = 2, seen;
    bool is_found;
    seen = generation;
    is_found = is_retired;
    is_found = is_found && address < limit;
    is_found = is_found && address >= start;
    is_found = is_found && (seen == generation || BUG == 3);
    assert(!is_found || was_retired[address])
}
