/* marks.pml - the chain of src/entity/outbox/marks.c between two databases, with the keepers of two nodes.
 *
 * One database commits a cause. Then keeper 0 advances the chain, and the other database commits the effect. A backup of
 * the first database is taken at any moment before the cause. A counter stands for the random numbers.
 *
 * Proved: that backup matches no state with the effect. Without a restore no keeper finds a mismatch.
 * BUG=1  two steps are enough
 * BUG=2  a mark is replaced without a comparison
 * BUG=3  two readings are a mismatch without being confirmed */
#ifndef BUG
#define BUG 0
#endif
#define STEPS (BUG == 1 -> 2 : 3)

/* A mark has the copied number in its upper half. */
#define HALF                       32
#define CONTINUES(later, earlier)  ((later) / HALF == (earlier) % HALF)
#define MATCHES(a, b)              (CONTINUES(a, b) || CONTINUES(b, a))
#define IS_TURN_OF(s)              (CONTINUES(seen[!(s)], seen[s]) && (!CONTINUES(seen[s], seen[!(s)]) || (s) == 0))
#define HAS_ADVANCED               (changes[0] >= 2 && changes[1] >= 2 || changes[0] + changes[1] >= STEPS && MATCHES(seen[0], seen[1]))

short marks[2], backup;
byte counter;
bit cause_at;
bool has_effect;

proctype keeper(bit own; byte rounds)
{
    short seen[2];
    byte changes[2], unchanged;
    bit side;
    do
    :: rounds > 0 ->
        d_step { rounds--; changes[0] = 0; changes[1] = 0; unchanged = 0; seen[!own] = marks[!own] };
        d_step { seen[own] = marks[own]; side = (IS_TURN_OF(own) -> own : !own) };
        do
        :: HAS_ADVANCED -> break
        :: d_step {
               !HAS_ADVANCED -> assert(MATCHES(seen[0], seen[1]) || unchanged < (BUG == 3 -> 0 : 2));
               if
               :: IS_TURN_OF(side) && (marks[side] == seen[side] || BUG == 2) ->
                   counter++; marks[side] = seen[!side] % HALF * HALF + counter
               :: else
               fi;
               unchanged = (marks[side] == seen[side] -> unchanged + 1 : 0);
               changes[side] = changes[side] + (unchanged == 0);
               seen[side] = marks[side]; side = !side
           }
        od
    :: else -> break
    od;
    has_effect = has_effect || own == 0
}

init {
    run keeper(1, 2);
    if
    :: cause_at = 0
    :: cause_at = 1
    fi;
    backup = marks[cause_at];
    run keeper(0, 1);
    has_effect;
    assert(!MATCHES(backup, marks[!cause_at]))
}
