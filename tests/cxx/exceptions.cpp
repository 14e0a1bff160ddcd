/* exceptions.cpp - C++ that throws, catches and faults, behind the C functions of exceptions.h. */
#ifndef UNMARKED
#include <engset.h>
#endif
#include <stdexcept>
#include <utility>
#include <vector>
#include "exceptions.h"

#define OWN_FRAME __attribute__((noinline))

namespace shop
{

int *volatile nowhere;
int living;

struct padding {
    virtual ~padding() = default;
    long unused = 0;
};

/* Its std::exception does not lie at its beginning. */
struct sold_out : padding, virtual std::exception {
    sold_out()
    {
        living++;
    }
    ~sold_out() override
    {
        living--;
    }
    const char *what() const noexcept override
    {
        return "no apples";
    }
};

struct basket {
    OWN_FRAME static void add(int count)
    {
        *nowhere = count;
    }
    OWN_FRAME static void pay()
    {
        throw std::runtime_error("the card was refused by the bank, which gave no reason for that at all");
    }
    OWN_FRAME static void close() noexcept
    {
        refund();
    }
    static void (*volatile refund)();
};
void (*volatile basket::refund)() = basket::pay;

/* The demangler needs more stack for this symbol than a small process has. */
template <int... numbers> OWN_FRAME void count(std::integer_sequence<int, numbers...>)
{
    *nowhere = 0;
}

} // namespace shop

static int in_catch(int number, void (*function)())
{
    try {
        try {
            throw number;
        } catch (int) {
            function();
            throw;
        }
    } catch (int again) {
        return again;
    }
}

static int in_unwinding(void (*function)())
{
    struct guard {
        void (*function)();
        int *count;
        ~guard()
        {
            function();
            *count = std::uncaught_exceptions();
        }
    };
    int count = -1;
    try {
        guard local{function, &count};
        throw 0;
    } catch (int) {
    }
    return count;
}

static void throw_again()
{
    std::rethrow_exception(std::make_exception_ptr(std::logic_error("from another thread")));
}

#ifdef UNMARKED
#define throw_from_block nullptr
#else
static void throw_from_block(void (*function)())
{
    try {
        ES_BLOCKING {
            function();
            throw 0;
        }
    } catch (int) {
    }
}
#endif

static int catches(void (*function)())
{
    try {
        function();
    } catch (int) {
        return 1;
    }
    return 0;
}

static void with_object(void (*function)(), void (*destructor)())
{
    struct object {
        void (*destructor)();
        ~object()
        {
            destructor();
        }
    } local{destructor};
    function();
}

const struct cxx cxx_functions = {
    in_catch,
    in_unwinding,
    []() -> int { return !std::current_exception() && std::uncaught_exceptions() == 0; },
    shop::basket::pay,
    [] { shop::living = std::vector<int>().at(3); },
    [] { throw 7; },
    [] { throw shop::sold_out(); },
    throw_again,
    shop::basket::close,
    [] { return shop::living; },
    [] { shop::basket::add(shop::living); },
    [] { shop::count(std::make_integer_sequence<int, 150>()); },
    [](void (*handler)()) -> void (*)() { return std::set_terminate(handler); },
    throw_from_block,
    catches,
    with_object,
};
