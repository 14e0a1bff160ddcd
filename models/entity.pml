/* entity.pml - the stored state of one entity (entity/store/writer.h, engset/store.h): two holders and a database.
 *
 * The lease passes from the first holder to the second at any moment, and a holder may pause between any two
 * steps. A commit or a raise of the fence reaches the database at any later time, or never, and its answer may
 * be lost. The state is a set of values; a write adds one. A client repeats a write after "not done".
 * A write may also delete the row. Its version is then 0, and the set goes on as the history that a write must know.
 *
 * Proved: no answered write is lost, none is applied twice, and a read returns a state that was the stored one
 * during that read. The first two also hold if the clock of the first holder stops.
 * BUG=1  a new holder loads before it raises the fence
 * BUG=2  the lease is not checked after a raise
 * BUG=3  a commit checks the fence, but does not lock it
 * BUG=4  a write does not name the version that it replaces
 * BUG=5  after an unknown outcome the entity loads without a new fence
 * BUG=6  an unknown outcome is reported as "not done"
 * BUG=7  a read is answered without a check of the lease
 * BUG=8  a read does not wait for the pending write
 * BUG=9  a write is answered before its commit
 * BUG=10 the fence comes from the holder's clock, not from the stored number
 * BUG=11 the version of a new row is 1
 * BUG=12 a write of an absent row is repeated after another node has raised the fence */
#ifndef BUG
#define BUG 0
#endif
#define COMMITS 3
#define RAISES  3

mtype = { sent, checked, written, fenced, replaced };
typedef commit { mtype phase; byte fence, version, state; bool deletes };

byte stored_fence, stored_version, stored_state;
commit commits[COMMITS];
byte commit_count, raise_count, late_raises;
byte answered, to_repeat; /* sets of values */
bit lease;
bool clock_stops;

#define IS_HELD (lease == me || clock_stops)
#define MINE    commits[slot]

#define FIRST_VERSION(fence) (BUG == 11 -> 1 : fence * (COMMITS + 1) + 1)
#define NEXT_VERSION(c)      (commits[c].deletes -> 0 : (commits[c].version -> commits[c].version + 1 : FIRST_VERSION(commits[c].fence)))

/* A commit that is written keeps the new version for its answer. */
inline finish(c, result)
{
    commits[c].phase = result; commits[c].version = (result == written -> stored_version : 0);
    commits[c].fence = 0; commits[c].state = 0; commits[c].deletes = false
}

inline apply(c)
{
    d_step {
        commits[c].phase == sent || commits[c].phase == checked ->
        if
        :: commits[c].phase == sent && commits[c].fence != stored_fence -> finish(c, fenced)
        :: else ->
            if
            :: BUG == 3 && commits[c].phase == sent -> commits[c].phase = checked
            :: BUG != 4 && commits[c].version != stored_version -> finish(c, replaced)
            :: else ->
                assert((commits[c].state & stored_state) == stored_state);
                stored_state = commits[c].state; stored_version = NEXT_VERSION(c); finish(c, written)
            fi
        fi
    }
}

inline load() { state = stored_state; version = stored_version; is_loaded = true; is_same_run = true }
inline unload() { state = 0; version = 0; is_loaded = false; is_same_run = false; deletes = false; value = 0; slot = 0 }
inline answer() { answered = answered | value; assert((stored_state & answered) == answered) }

proctype holder(bit me)
{
    byte fence, raised, state, version, value, slot; /* value: of the pending write; 0: none */
    byte last_fence;
    bool is_loaded, must_send, deletes;
    bool is_same_run; /* the fences since the load are consecutive */
end_waiting:
    lease >= me;
end:
    do
    :: atomic {
           !fence && !raised && raise_count < RAISES -> raise_count++;
           if
           :: stored_fence = (BUG == 10 -> 1 : stored_fence + 1); raised = stored_fence
           :: late_raises++
           fi
       }
    :: d_step {
           raised && (IS_HELD || BUG == 2) -> is_same_run = is_same_run && raised == last_fence + 1;
           fence = raised; last_fence = raised; raised = 0
       }
    /* The write of another key was refused for its fence. */
    :: d_step { clock_stops && is_loaded && !value && raise_count < RAISES -> fence = 0 }
    :: d_step { !is_loaded && (fence || BUG == 1) -> load() }
    :: d_step { is_loaded && (!value || BUG == 8) && (IS_HELD || BUG == 7) -> assert(clock_stops || state == stored_state) }
    :: atomic {
           is_loaded && fence && (!value || must_send) && commit_count < COMMITS && (version || is_same_run || BUG == 12) ->
           if
           :: !value ->
               value = (to_repeat -> to_repeat : 1 << commit_count); to_repeat = 0;
               assert(!(state & value));
               state = state | value;
               if
               :: version -> deletes = true
               :: skip
               fi
           :: else
           fi;
           must_send = false; slot = commit_count; commit_count++;
           MINE.phase = sent; MINE.fence = fence; MINE.version = version; MINE.state = state; MINE.deletes = deletes
       }
    :: d_step { value && (MINE.phase == written || BUG == 9) -> answer(); version = MINE.version; deletes = false; value = 0; slot = 0 }
    /* The writer raises the fence, and sends the row again. */
    :: d_step { value && !must_send && MINE.phase == fenced -> fence = 0; must_send = true }
    :: d_step { value && (must_send || MINE.phase == replaced) -> to_repeat = value; must_send = false; unload() }
    /* The outcome is unknown. */
    :: d_step {
           value && !must_send ->
           fence = (BUG == 5 -> fence : 0); to_repeat = (BUG == 6 -> value : to_repeat); unload()
       }
    od
}

init {
    atomic {
        if
        :: clock_stops = true
        :: skip
        fi;
        if
        :: stored_version = 1
        :: skip
        fi;
        run holder(0); run holder(1)
    }
end:
    do
    :: d_step { !lease -> lease = 1 }
    :: d_step { late_raises -> late_raises--; stored_fence++ }
    :: apply(0)
    :: apply(1)
    :: apply(2)
    od
}
