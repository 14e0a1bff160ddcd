/* table_lock.pml - the lock of a shard (src/table/shard.h): three schedulers read and write as they like. A writer is
 * alone, and no scheduler waits for ever. The first and the last one share a bit.
 *
 * BUG=1  a reader checks its bit before it announces the shard
 * BUG=2  a writer clears the bits after it has waited
 * BUG=3  a reader waits for the lock while it announces the shard
 * BUG=4  a writer ignores its own bit, although another scheduler shares it */
#ifndef BUG
#define BUG 0
#endif
#define N   3
#define BIT(k) (1 << (k % 2))
#define OWN BIT(_pid)

bool lock, announces[N], writing;
byte readers, reading;

inline take() { atomic { !lock -> lock = true } }

active [N] proctype scheduler()
{
    byte seen, i;
    do
    :: true ->
#if BUG == 1
        seen = readers & OWN; announces[_pid] = true;
#else
        announces[_pid] = true; seen = readers & OWN;
#endif
        if
        :: !seen ->
            announces[_pid] = (BUG == 3);
            take(); readers = readers | OWN; announces[_pid] = true; lock = false
        :: else -> seen = 0
        fi;
        reading++; assert(!writing); reading--;
        announces[_pid] = false
    :: take();
        if
        :: readers && (readers != OWN || (BUG != 4 && _pid != 1)) ->
            atomic { seen = readers; readers = (BUG == 2 -> readers : 0) };
            for (i : 0 .. N - 1) { !(seen & BIT(i)) || !announces[i] };
            atomic { readers = 0; seen = 0; i = 0 }
        :: else
        fi;
        writing = true; assert(reading == 0); writing = false;
        lock = false
    od
}
