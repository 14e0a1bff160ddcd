/* crash_end.c - a fault that cannot be contained ends the node at once, with a dump. The node does not
 * hang, and leaves no lock of libc locked. */
#include <malloc.h>
#include "as_written.h"
#include "last_run.h"
#include "platform/sanitize.h"
#include "proc/fault/fault.h"

/* ---- faults in libc ---- */

/* The check before the call reads no argument behind a conversion that ISO C does not have. */
static void print_a_bad_string(void)
{
    const char *volatile bad = (const char *)(uintptr_t)1;
    printf("%C %s\n", L'a', bad);
}

static UNCHECKED void damage_a_size(void)
{
    char *volatile block = malloc(100);
    volatile size_t *size = (volatile size_t *)(uintptr_t)(block - sizeof(size_t));
    *size = 0x4242424242424241;
    free(block);
}

/* glibc says the same as about memory of es_alloc(), and the process has such memory. */
static UNCHECKED void damage_a_size_beside_owned_memory(void)
{
    void *owned = es_alloc(100);
    char *volatile block = malloc(100);
    *(volatile size_t *)(uintptr_t)(block - sizeof(size_t)) = ESI_BLOCK_OWNED;
    free(block);
    es_free(owned);
}

static UNCHECKED void damage_a_free_list(void)
{
    enum { COUNT = 64 };
    char *volatile blocks[COUNT];
    for (int i = 0; i < COUNT; i++)
        blocks[i] = malloc(2000);
    for (int i = 0; i < COUNT; i += 2)
        free(blocks[i]);
    for (int i = 0; i < COUNT; i += 2)
        for (size_t word = 0; word < 4; word++)
            ((volatile uintptr_t *)(uintptr_t)blocks[i])[word] = 0x10;
    for (int i = 0; i < COUNT; i++)
        blocks[i] = malloc(3000 + (size_t)i);
    malloc_trim(0);
    for (int i = 0; i < COUNT; i++)
        blocks[i] = malloc(2000);
}

CASE(a_fault_inside_printf_or_malloc_ends_the_node_at_once, 1, "CRH-05")
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizers' printf and malloc are others");
    end_by(print_a_bad_string);
    assert_node_ended_by(SIGSEGV, "rule: rule 7");
    end_by(damage_a_size);
    assert_node_ended_by(SIGABRT, "rule: rule 3");
    end_by(damage_a_size_beside_owned_memory);
    assert_node_ended_by(SIGABRT, "rule: rule 3");
    end_by(damage_a_free_list);
    assert_true(WIFSIGNALED(outcome.status) && WTERMSIG(outcome.status) != SIGALRM);
    assert_true(outcome.has_dump);
}

/* ---- faults in the runtime ---- */

static void send_what_is_no_term(void)
{
    es_send(es_self(), ES_TUPLE(es_self(), (es_term){0x1230}));
}

CASE(a_fault_in_the_runtime_ends_the_node, 1, "CRH-06 CRH-15")
{
    end_by(send_what_is_no_term);
    assert_node_ended_by(SIGSEGV, "rule: rule 2");
    assert_has(outcome.dump, "process: <0.");
    assert_has(outcome.dump, "label crasher function 0x");
    assert_has(outcome.dump, "in_runtime: 1\n");
    assert_has(outcome.dump, "frame: 0x");
    assert_has(outcome.dump, "worker: 0\n");
}

/* ---- a second fault ---- */

static UNCHECKED void read_null(void)
{
    volatile int *volatile nothing = NULL;
    (void)*nothing;
}

static void fault_in_the_handler(void)
{
    esi_fault_test_hook = read_null;
    read_null();
}

CASE(a_fault_while_a_fault_is_handled_ends_the_node, 1, "CRH-07")
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer lets no second signal in");
    end_by(fault_in_the_handler);
    assert_node_ended_by(SIGSEGV, "rule: rule 2");
}

/* ---- the dump ---- */

ES_ATOMS(storekeeper, colour);

static void keep_a_store(void)
{
    if (es_register(storekeeper, es_self()) != ES_OK)
        return;
    for (int i = 0; i < 8; i++)
        es_send(es_self(), ES_TUPLE(colour, i, "red\033[31m"));
    es_receive {
        es_case(ES_TUPLE(colour, 7, ES_ANY))
            send_what_is_no_term();
    }
}

CASE(a_dump_names_process_and_last_messages, 1, "CRH-15")
{
    end_by(keep_a_store);
    assert_node_ended_by(SIGSEGV, "rule: rule 2");
    assert_has(outcome.dump, "name storekeeper");
    assert_has(outcome.dump, "messages: 7\n");
    assert_has(outcome.dump, "message: {colour,0,<<\"red");
    assert_has(outcome.dump, "message: {colour,4,");
    assert_null(strstr(outcome.dump, "message: {colour,5,"));
    assert_null(strchr(outcome.dump, '\033'));
    assert_true(strlen(outcome.dump) < (1 << 20));
}

/* ---- a fault in a thread that is no process ---- */

static void *run_thread(void *unused)
{
    read_null();
    return unused;
}

static void fault_in_a_thread(void)
{
    pthread_t thread;
    pthread_create(&thread, NULL, run_thread, NULL);
    pthread_join(thread, NULL);
}

static void test_a_fault_in_a_thread_that_is_no_process_ends_the_node(void **state)
{
    (void)state;
    end_by(fault_in_a_thread);
    assert_node_ended_by(SIGSEGV, "rule: rule 2");
    assert_has(outcome.dump, "process: none\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fault_inside_printf_or_malloc_ends_the_node_at_once),
        cmocka_unit_test(a_fault_in_the_runtime_ends_the_node),
        cmocka_unit_test(a_fault_while_a_fault_is_handled_ends_the_node),
        cmocka_unit_test(a_dump_names_process_and_last_messages),
        cmocka_unit_test(test_a_fault_in_a_thread_that_is_no_process_ends_the_node),
    };
    return cmocka_run_group_tests(tests, make_folder, remove_folder);
}
