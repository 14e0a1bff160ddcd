/* parallelism.c - Savina's parallelism benchmarks: how fast are pipelines, networks and trees of processes? */
#include "savina.h"
#include <stdlib.h>

ES_ATOMS(stop, may_grow, grow, grown, traverse);

enum { VALUE_LIMIT = 65536 };

/* -------------------------------------------------------------- Radix Sort */

enum { BITS = 60 };

/* Passes on the values without its bit at once, and the others at the end. */
static void radix_stage(es_term argument)
{
    es_pid next;
    int64_t bit, size, held_count = 0;
    expect(es_match(argument, ES_TUPLE(&next, &bit, &size)));
    int64_t *held = malloc((size_t)size * sizeof *held);
    expect(held);
    for (int64_t i = 0; i < size; i++) {
        const int64_t value = receive_integer();
        if (value >> bit & 1)
            held[held_count++] = value;
        else
            es_send(next, value);
    }
    for (int64_t i = 0; i < held_count; i++)
        es_send(next, held[i]);
    free(held);
}

static void radix_validator(es_term argument)
{
    es_pid parent;
    int64_t size, sum = 0;
    expect(es_match(argument, ES_TUPLE(&parent, &size)));
    for (int64_t i = 0, last = 0; i < size; i++) {
        const int64_t value = receive_integer();
        expect(value >= last);
        last = value;
        sum += value;
    }
    es_send(parent, sum);
}

static void radix_run(int64_t size)
{
    uint32_t state = 1;
    int64_t sum = 0;
    es_pid next = es_spawn(radix_validator, ES_TUPLE(es_self(), size));
    for (int bit = BITS - 1; bit >= 0; bit--)
        next = es_spawn(radix_stage, ES_TUPLE(next, bit, size));
    for (int64_t i = 0; i < size; i++) {
        const int64_t value = random_below(&state, VALUE_LIMIT);
        es_send(next, value);
        sum += value;
    }
    expect(receive_integer() == sum);
}

double savina_radix(int64_t count)
{
    return repeat(radix_run, 100000, count);
}

/* ------------------------------------------------------------ Bitonic Sort */

struct item {
    int64_t position, value;
};

static struct item item_receive(void)
{
    struct item item = {0};
    es_receive
        es_case(ES_TUPLE(&item.position, &item.value)) {
        }
    return item;
}

/* Blocks of `block` positions are sorted upwards and downwards in turn. */
static void comparator(es_term argument)
{
    es_pid next;
    int64_t block;
    expect(es_match(argument, ES_TUPLE(&next, &block)));
    const struct item low = item_receive(), high = item_receive();
    const bool swaps = (low.value > high.value) == ((low.position & block) == 0);
    es_send(next, ES_TUPLE(low.position, swaps ? high.value : low.value));
    es_send(next, ES_TUPLE(high.position, swaps ? low.value : high.value));
}

/* Passes on `size` items in the order of their positions. */
static void joiner(es_term argument)
{
    es_pid next;
    int64_t size;
    expect(es_match(argument, ES_TUPLE(&next, &size)));
    struct {
        struct item item;
        bool is_here;
    } *slots = es_alloc((size_t)size * sizeof *slots);
    for (int64_t sent = 0; sent < size;) {
        const struct item item = item_receive();
        slots[item.position % size].item = item;
        slots[item.position % size].is_here = true;
        for (; sent < size && slots[sent].is_here; sent++)
            es_send(next, ES_TUPLE(slots[sent].item.position, slots[sent].item.value));
    }
    es_free(slots);
}

/* Deals `size` items out to its branches, `run` in a row to each. A step of the network has a branch for each
 * run. A branch for more than two items is a splitter with runs of 1, which pairs its two halves. */
static void splitter(es_term argument)
{
    es_pid next;
    int64_t block, size, run;
    expect(es_match(argument, ES_TUPLE(&next, &block, &size, &run)));
    const es_pid join = es_spawn(joiner, ES_TUPLE(next, size));
    const int64_t count = size / (run > 2 ? run : 2);
    es_pid *branches = es_alloc((size_t)count * sizeof *branches);
    for (int64_t i = 0; i < count; i++)
        branches[i] = run > 2 ? es_spawn(splitter, ES_TUPLE(join, block, run, 1))
                              : es_spawn(comparator, ES_TUPLE(join, block));
    for (int64_t i = 0; i < size; i++) {
        const struct item item = item_receive();
        es_send(branches[i / run % count], ES_TUPLE(item.position, item.value));
    }
    es_free(branches);
}

static void bitonic_run(int64_t size)
{
    uint32_t state = 1;
    int64_t sum = 0;
    es_pid next = es_self();
    for (int64_t block = size; block >= 2; block /= 2)
        for (int64_t run = 2; run <= block; run *= 2)
            next = es_spawn(splitter, ES_TUPLE(next, block, size, run));
    for (int64_t i = 0; i < size; i++) {
        const int64_t value = random_below(&state, VALUE_LIMIT);
        es_send(next, ES_TUPLE(i, value));
        sum += value;
    }
    for (int64_t i = 0, last = 0; i < size; i++) {
        const int64_t value = item_receive().value;
        expect(value >= last);
        last = value;
        sum -= value;
    }
    expect(sum == 0);
}

double savina_bitonic(int64_t count)
{
    return repeat(bitonic_run, 4096, count);
}

/* --------------------------------------------------- Sieve of Eratosthenes */

enum { FILTER_PRIMES = 1000 };

static bool has_divisor(int64_t number, const int64_t *primes, int count)
{
    for (int i = 0; i < count; i++)
        if (number % primes[i] == 0)
            return true;
    return false;
}

static void filter(es_term argument)
{
    es_pid next = ES_NO_PID, from;
    int64_t primes[FILTER_PRIMES], number, found;
    expect(es_match(argument, &primes[0]));
    for (int count = 1;;) {
        es_receive {
            es_case(&number) {
            }
            es_case(ES_TUPLE(stop, &from, &found)) {
                if (es_pid_is_none(next))
                    es_send(from, found + count);
                else
                    es_send(next, ES_TUPLE(stop, from, found + count));
                return;
            }
        }
        if (has_divisor(number, primes, count))
            continue;
        if (count < FILTER_PRIMES)
            primes[count++] = number;
        else if (es_pid_is_none(next))
            next = es_spawn(filter, number);
        else
            es_send(next, number);
    }
}

static void sieve_run(int64_t limit)
{
    const es_pid first = es_spawn(filter, 2);
    for (int64_t number = 3; number < limit; number += 2)
        es_send(first, number);
    es_send(first, ES_TUPLE(stop, es_self(), 0));
    expect(receive_integer() == 9592);
}

double savina_sieve(int64_t count)
{
    return repeat(sieve_run, 100000, count);
}

/* ----------------------------------------------- Unbalanced Cobwebbed Tree */

enum { CHILDREN = 10 };

/* Answers `traverse` with the size of its subtree. */
static void tree_node(es_term argument)
{
    es_pid root, parent, children[CHILDREN];
    expect(es_match(argument, ES_TUPLE(&root, &parent)));
    es_send(root, ES_TUPLE(may_grow, es_self()));
    for (int count = 0;;)
        es_receive {
            es_case(grow) {
                es_send(parent, grown);
                for (; count < CHILDREN; count++)
                    children[count] = es_spawn(tree_node, ES_TUPLE(root, es_self()));
            }
            es_case(grown) {
            }
            es_case(traverse) {
                for (int i = 0; i < count; i++)
                    es_send(children[i], traverse);
                es_send(parent, 1 + receive_sum(count));
                return;
            }
        }
}

/* The top node grows, and every other one with a chance of a half, until the tree is full. */
static void tree_run(int64_t size_max)
{
    uint32_t state = 1;
    int64_t size = 1;
    es_pid from;
    const es_pid top = es_spawn(tree_node, ES_TUPLE(es_self(), es_self()));
    for (int64_t asked = 0; asked < size;)
        es_receive {
            es_case(ES_TUPLE(may_grow, &from)) {
                asked++;
                if ((random_below(&state, 2) == 0 || size == 1) && size + CHILDREN <= size_max) {
                    es_send(from, grow);
                    size += CHILDREN;
                }
            }
            es_case(grown) {
            }
        }
    es_send(top, traverse);
    expect(receive_integer() == size_max - CHILDREN + 1);
}

double savina_tree(int64_t count)
{
    return repeat(tree_run, 200000, count);
}
