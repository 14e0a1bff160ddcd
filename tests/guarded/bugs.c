/* bugs.c - bugs that a guarded build finds, one a line. The text is a pattern for the report, whose lines are joined
 * by " | ". The report must name the line. */
#include <alloca.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>
#include <wchar.h>
#include "cases.h"

#define BUG(name, pattern, ...) CASE(name, __VA_ARGS__)

static char global[10];
static const char long_text[] = "a text of more than ten bytes";

static APART char *block(size_t size)
{
    return hide(malloc(size)); /* allocated */
}

/* Returns a new block whose memory has held a valid pointer. */
static void *recycled(void)
{
    for (int i = 0; i < 100000; i++) {
        char **pointer = (char **)block(sizeof *pointer);
        *pointer = global;
        free(hide(pointer));
    }
    return block(sizeof(char *));
}

static APART void release(char *memory)
{
    free(memory); /* freed */
}

static APART char *freed(size_t size)
{
    char *memory = memset(block(size), 0, size);
    release(hide(memory));
    sink = 0;
    return memory;
}

static APART char *unterminated(void)
{
    return memset(block(10), '1', 10);
}

/* Only the frame pointer, which strdup() saves, leads to its caller. The second call finds the frames in the cache. */
static APART char *duplicate(void)
{
    hide(alloca(ten));
    return hide(strdup(hide("abc")));
}

static APART es_bin lent(void)
{
    es_bin bytes = {0};
    es_send(es_self(), ES_TUPLE(done, "some text"));
    es_receive {
        es_case(ES_TUPLE(done, &bytes)) {
        }
    }
    return bytes;
}

/* Afterwards each new block of this size has been through the quarantine. */
static APART void churn(size_t size)
{
    for (int i = 0; i < 5000; i++)
        es_free(es_alloc(size));
}

static APART es_term dropped(void)
{
    es_term term = es_keep(ES_TUPLE(done, 1));
    es_drop(term);
    return term;
}

static APART parcel *given(void)
{
    parcel *memory = es_new(parcel);
    es_give(neighbour, hide(memory)); /* given */
    return memory;
}

static APART es_bin shared_and_released(void)
{
    static char bytes[100000];
    es_term term = es_keep(es_bytes(bytes, sizeof bytes)), copy = es_keep(term);
    es_bin kept;
    es_match(term, &kept);
    es_drop(term);
    sink = kept.data[0]; /* the copy holds them */
    es_drop(copy);
    return kept;
}

static APART es_bin large_and_released(void)
{
    static char bytes[1000000];
    es_term term = es_keep(es_bytes(bytes, sizeof bytes));
    es_bin kept;
    es_match(term, &kept);
    es_drop(term);
    return kept;
}

/* Frees `count` blocks of `other_size` after the one that it returns. */
static APART char *freed_before(size_t size, int count, size_t other_size)
{
    char *memory = freed(size);
    for (int i = 0; i < count; i++)
        free(hide(malloc(other_size)));
    return memory;
}

/* Messages have a quarantine of their own. */
static APART char *freed_before_messages(void)
{
    char *memory = freed(10);
    for (int i = 0; i < 50000; i++)
        dropped();
    return memory;
}

static APART int closed_and_opened(void)
{
    int fd = LOWEST(dup(STDERR_FILENO));
    close(fd); /* closed */
    es_ask(neighbour, opens, ES_INFINITY, done);
    return fd;
}

static APART int zeros(void)
{
    return open("/dev/zero", O_RDWR);
}

static APART FILE *text_stream(void)
{
    return fmemopen((void *)long_text, sizeof long_text, "r");
}

/* clang-format off */
#define LOCAL char local[10]; char *at = hide(local)
BUG(write_behind, "heap buffer overflow.*write of 1 byte.*0 bytes past the end of a block of malloc.., 10 bytes.*ALLOCATED", block(10)[ten] = 1)
BUG(write_behind_in_es_blocking, "heap buffer overflow.*write of 1 byte.*0 bytes past the end", ES_BLOCKING { block(10)[ten] = 1; })
BUG(read_before, "heap buffer overflow.*read of 1 byte.*10 bytes before a block.*ALLOCATED", sink = *(block(10) - ten))
BUG(write_across_the_end, "write of 4 bytes.*0 bytes past the end", *(int *)(block(10) + 8) = 1)
BUG(write_to_empty_block, "0 bytes past the end of a block of malloc.., 0 bytes", *block(0) = 1)
BUG(write_behind_large, "past the end of a block of malloc.., 10000000 bytes", block(10000000)[1000000 * ten] = 1)
BUG(write_behind_aligned, "past the end of a block of malloc.., 64 bytes", ((char *)hide(aligned_alloc(256, 64)))[64] = 1)
BUG(write_behind_shrunk, "past the end of a block of malloc.., 990 bytes", ((char *)hide(realloc(block(1000), 990)))[990] = 1)
BUG(write_behind_strdup, "past the end of a block.*allocated by process <[0-9.]+>.* at write_behind_strdup", ((char *)hide(strdup(hide("abc"))))[4] = 1)
BUG(write_behind_second_strdup, "allocated by process <[0-9.]+>[^|]* at duplicate[^|]*called by write_behind_second_strdup", free(duplicate()); duplicate()[4] = 1)
BUG(write_behind_es_alloc, "0 bytes past the end of a block of es_alloc.. or es_new.., 10 bytes", ((char *)hide(es_alloc(10)))[ten] = 1)
BUG(write_before_es_new, "1 byte before a block of es_alloc.. or es_new..", ((char *)hide(es_new(parcel)))[-1] = 1)
BUG(write_before_received, "1 byte before a block of es_alloc.. or es_new..", es_give(es_self(), es_new(parcel)); es_receive { es_case_struct(parcel, taken) ((char *)hide(taken))[-1] = 1; })
BUG(write_behind_local, "stack buffer overflow.*0 bytes past the end of the local variable `local`, 10 bytes", LOCAL; at[ten] = 1)
BUG(write_before_local, "1 byte before the local variable `local`", LOCAL; at[-1] = 1)
BUG(write_behind_alloca, "stack buffer overflow.*past the end of an array of variable length", ((char *)hide(alloca(ten)))[ten] = 1)
BUG(write_behind_global, "global buffer overflow.*past the end of the global variable `global`, 10 bytes", ((char *)hide(global))[ten] = 1)
BUG(index_in_struct, "index 10 . object an array of the type 'int .4.'|an index outside its array", struct { int a[4], b[20]; } s; s.a[ten] = 1; hide(&s))
BUG(read_after_free, "use after free.*1 byte inside a block.*ALLOCATED.*FREED", sink = freed(10)[one])
BUG(pointer_that_was_never_set, "sig(segv|bus)", sink = **(char **)recycled())
BUG(read_after_free_of_large, "use after free.*FREED", sink = freed(1000000)[900000])
BUG(read_after_free_of_more_than_the_quarantine, "use after free.*FREED", char *memory = aligned_alloc(2 << 20, 64); release(hide(memory)); sink = *memory)
BUG(read_after_large_blocks, "use after free.*FREED", sink = *freed_before(10, 12, 1000000))
BUG(read_of_large_after_small_blocks, "use after free.*FREED", sink = *freed_before(1000000, 1000, 4000))
BUG(read_of_large_after_large_blocks, "use after free.*FREED", sink = *freed_before(1000000, 7, 1000000))
BUG(read_of_large_after_large_messages, "use after free.*FREED", char *memory = freed(1000000); for (int i = 0; i < 12; i++) es_free(es_alloc(1000000)); sink = *memory)
BUG(read_of_a_large_binary_after_others, "use after free.*a block of malloc", es_bin bytes = large_and_released(); for (int i = 0; i < 5; i++) large_and_released(); sink = bytes.data[0])
BUG(read_after_messages, "use after free.*FREED", sink = *freed_before_messages())
BUG(read_after_realloc, "use after free", char *old = block(10); hide(realloc(hide(old), 20)); sink = *old)
BUG(read_after_es_free, "use after free.*es_alloc", char *memory = es_alloc(10); es_free(hide(memory)); sink = *memory)
BUG(read_after_es_free_of_a_reused_block, "use after free.*allocated by process <[0-9.]+>.* at read_after.*freed by process", churn(10); char *memory = es_alloc(10); es_free(hide(memory)); sink = *memory)
BUG(write_behind_a_reused_block, "0 bytes past the end of a block of es_alloc.. or es_new.., 9 bytes", churn(16); ((char *)hide(es_alloc(9)))[9] = 1)
BUG(read_after_receive, "use after free.*a message.*freed by process <[0-9.]+>.* at lent.*only lent", sink = *lent().data)
BUG(compare_after_receive, "use after free", sink = memcmp(lent().data, "some text", 9) == 0)
BUG(send_after_receive, "use after free", es_send(neighbour, ES_TUPLE(done, lent())))
BUG(send_after_drop, "use after free.*at dropped", es_send(neighbour, dropped()))
BUG(read_after_last_holder, "use after free", sink = shared_and_released().data[0])
BUG(write_after_give, "use after es_give.*GIVEN", given()->fd = 1)
BUG(bind_behind, "heap buffer overflow.*write of 8", sink = es_match(es_lend(1), (int64_t *)block(4)))
BUG(free_twice, "double free.*ALLOCATED.*FREED", free(freed(10)))
BUG(realloc_after_free, "double free.*realloc", hide(realloc(freed(10), 20)))
BUG(free_inside, "invalid free.*16 bytes inside a block", free(block(100) + 16 * one))
BUG(free_local, "invalid free.*a local variable", LOCAL; free(at))
BUG(free_global, "invalid free.*`global`", free(hide(global)))
BUG(free_wild, "invalid free.*not a block", free(hide((void *)0x4141414141414140)))
BUG(free_owned, "invalid free.*use es_free", free(hide(es_alloc(10))))
BUG(owned_freed_twice, "double_free.*allocated.*freed", void *memory = es_alloc(10); es_free(hide(memory)); es_free(memory))
BUG(owned_freed_after_give, "use_after_give.*GIVEN", es_free(given()))
BUG(by_memcpy, "write of 11 bytes", memcpy(block(10), long_text, ten + 1))
BUG(by_memmove_from, "read of 11 bytes", memmove(block(20), block(10), ten + 1))
BUG(by_memset, "write of 11 bytes", LOCAL; memset(at, 0, ten + 1))
BUG(by_negative_size, "impossible size", memset(block(10), 0, ten - 11))
BUG(by_strcpy, "write of 30 bytes", strcpy(block(10), hide(long_text)))
BUG(by_strncpy, "write of 11 bytes", strncpy(block(10), hide("a"), ten + 1))
BUG(by_strcat, "heap buffer overflow", strcat(strcpy(block(10), "12345"), hide("67890")))
BUG(by_strlen, "heap buffer overflow.*read", sink = strlen(unterminated()))
BUG(by_strchr, "heap buffer overflow.*read", hide(strchr(unterminated(), 'x' + (int)one)))
BUG(by_strcmp, "use after free", sink = strcmp(freed(10), hide("a")))
BUG(by_wcscpy, "write of 12 bytes", wcscpy((wchar_t *)block(10), hide(L"ab")))
BUG(by_sprintf, "write of 11 bytes", sink = sprintf(block(10), "%10zu", ten))
BUG(by_snprintf, "write of 11 bytes", sink = snprintf(block(10), 10 * ten, "%10zu", ten))
BUG(by_printf, "use after free", fprintf(stderr, "<%s>", freed(10)))
BUG(by_sscanf, "heap buffer overflow", int n; sink = sscanf(hide("1 1234567890"), "%d %s", &n, block(10)))
BUG(by_sscanf_number, "write of 8 bytes", sink = sscanf(hide("1"), hide("%ld"), block(4)))
BUG(by_fscanf, "stack buffer overflow", LOCAL; sink = fscanf(text_stream(), "%[^\n]", at))
BUG(by_fgets, "write of 20 bytes", hide(fgets(block(10), 2 * ten, text_stream())))
BUG(by_fread, "write of 20 bytes", sink = fread(block(10), 2, ten, text_stream()))
BUG(by_fwrite, "read of 20 bytes", sink = fwrite(block(10), 2, ten, stderr))
BUG(by_fclose, "use after free", FILE *file = text_stream(); fclose(hide(file)); fclose(file))
BUG(by_read, "write of 11 bytes", sink = read(zeros(), block(10), ten + 1))
BUG(by_write, "use after free", sink = write(zeros(), freed(10), ten))
BUG(by_readv, "write of 11 bytes", sink = readv(zeros(), &(struct iovec){block(10), 11}, 1))
BUG(by_es_read, "write of 11 bytes", sink = es_read(zeros(), block(10), ten + 1, ES_INFINITY))
BUG(by_es_write, "read of 11 bytes", sink = es_write(zeros(), block(10), ten + 1, ES_INFINITY))
BUG(by_es_print, "write of 20 bytes", es_print(block(10), 2 * ten, es_lend(long_text)))
BUG(close_twice, "second close.*CLOSED.*OPENED", close(closed_and_opened()))
/* clang-format on */
