/* features.cpp - what the macros do only in C++, and what docs/crashes/cxx.md promises. It is C++20. */
#include <engset.h>
#include <cstdio>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#define CHECK(...) ((__VA_ARGS__) ? (void)0 : fail(#__VA_ARGS__, __LINE__))

ES_ATOMS(ping, add, workers, names);

namespace
{
constexpr int PATIENCE_MS = 60000;
int failures;

void fail(const char *condition, int line)
{
    std::printf("features.cpp:%d: %s\n", line, condition);
    failures++;
}

bool receives(auto &&pattern)
{
    es_receive {
        es_case(std::move(pattern))
            return true;
        es_after(PATIENCE_MS)
            break;
    }
    return false;
}

void containers_of_bytes_are_binaries()
{
    using namespace std::literals;
    const std::vector<uint8_t> bytes = {1, 0, 2};
    const std::string long_text(5000, 'x');
    es_send(es_self(), ES_TUPLE("a\0b"s, "view!"sv.substr(0, 4), bytes, std::string(), long_text + "y"));
    CHECK(receives(ES_TUPLE(es_bytes("a\0b", 3), "view", es_bytes("\1\0\2", 3), "", long_text + "y")));
    es_send(es_self(), ES_BINARY(std::to_string(12), ES_SIZED(8, "abc"s)));
    CHECK(receives("12\3abc"));
}

void a_literal_lasts_through_its_statement()
{
    for (int n = 0; n < 2; n++) {
        es_send(es_self(), n ? ES_LIST(ES_MAP(add, 1.5 * n), INT64_MAX) : ES_NIL);
        CHECK(n ? receives(ES_LIST(ES_MAP(add, 1.5), INT64_MAX)) : receives(ES_LIST()));
    }
}

void a_process_gets_each_kind_of_argument()
{
    static es_pid parent;
    parent = es_self();
    es_spawn([] { es_send(parent, ping); });
    CHECK(receives(ping));
    es_spawn([](es_term x) { es_send(parent, x); }, std::string(100, 'x'));
    CHECK(receives(std::string(100, 'x')));
    es_spawn([](es_term x) { es_send(parent, x); }, 2.5);
    CHECK(receives(2.5));
    es_spawn(
        +[](const es_pid *to) { es_send(*to, 7); }, &parent);
    CHECK(receives(7));
    es_spawn([] { es_become([](es_term x) { es_send(parent, x); }, ES_TUPLE(add, 0.5)); });
    CHECK(receives(ES_TUPLE(add, 0.5)));
}

class Counter
{
  public:
    static es_answer call(Counter *self, es_term request, es_from)
    {
        int n;
        return es_match(request, ES_TUPLE(add, &n)) ? es_reply(self->total += n) : es_unknown(request);
    }

  private:
    int64_t total;
};

ES_SERVER(counter, Counter, .call = Counter::call);
ES_POOL(counters, .worker = &counter, .size = 1);

void servers_pools_and_tasks_reply()
{
    int total = 0;
    es_pid pid;
    CHECK(es_start_via(ES_VIA(names, std::string("one")), nullptr, &counter, ES_NIL, &pid, nullptr) == ES_OK);
    es_ask(ES_VIA(names, "one"), ES_TUPLE(add, 2), PATIENCE_MS, &total);
    CHECK(es_try_ask(pid, ES_TUPLE(add, 3), PATIENCE_MS, &total) == ES_OK && total == 5);

    es_term reply;
    es_start_opt(ES_WITH(.link = true, .name = "workers"), &counters, ES_NIL);
    es_must(es_pool_call(workers, ES_TUPLE(add, 4), PATIENCE_MS, &reply));
    CHECK(es_match(reply, 4));

    const auto wrap = [](es_term x) { return es_keep(ES_TUPLE(x)); };
    CHECK(es_match(es_task_await(es_task_async(wrap, "a"), PATIENCE_MS), ES_TUPLE("a")));
    CHECK(es_list_length(es_task_each(ES_LIST(1, 2), wrap, ES_TASKS(.timeout_ms = PATIENCE_MS))) == 2);
}

void an_exception_ends_its_receive()
{
    es_send(es_self(), 1);
    es_send(es_self(), 2);
    try {
        es_receive
            es_case(1)
                throw std::runtime_error("in a clause");
    } catch (const std::runtime_error &) {
        int n = 0;
        CHECK(receives(&n) && n == 2);
    }
}

/* The table of the how-to. Each way to release a resource appends its letter. */
std::string released;

struct Local {
    ~Local()
    {
        released += 'L';
    }
};

void kills(es_term victim)
{
    es_pid pid;
    if (es_match(victim, &pid))
        es_send_exit(pid, es_am_kill);
}

void holds_resources(es_term how)
{
    es_must(es_own(&released, [](void *) { released += 'O'; }));
    es_defer([](void *) { released += 'D'; }, nullptr);
    Local local;
    if (es_match(how, "exit"))
        es_exit(es_am_normal);
    if (es_match(how, "kill")) {
        es_spawn(kills, es_self());
        es_sleep(ES_INFINITY);
    }
    if (es_match(how, "throw"))
        throw std::runtime_error("nothing catches it");
    if (es_match(how, "fault"))
        __builtin_trap();
}

std::string released_after(const char *how)
{
    es_ref ref;
    released.clear();
    es_spawn_monitor(&ref, holds_resources, how);
    CHECK(receives(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    return released;
}

void only_unwinding_runs_destructors()
{
    CHECK(released_after("return") == "LDO");
    CHECK(released_after("throw") == "LDO");
    CHECK(released_after("exit") == "DO");
    CHECK(released_after("kill") == "DO");
    CHECK(released_after("fault") == "O");
}
} // namespace

ES_MAIN(args)
{
    containers_of_bytes_are_binaries();
    a_literal_lasts_through_its_statement();
    a_process_gets_each_kind_of_argument();
    servers_pools_and_tasks_reply();
    an_exception_ends_its_receive();
    only_unwinding_runs_destructors();
    std::puts(failures ? "failed" : "passed");
}
