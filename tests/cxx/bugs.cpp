/* bugs.cpp - ordinary C++, mostly with a bug that shows inside libstdc++. It knows nothing of Engset. */
#include <cstring>
#include <iostream>
#include <map>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

struct base {
    base()
    {
        start();
    }
    virtual ~base() = default;
    void start()
    {
        run();
    }
    virtual void run() = 0;
};

struct derived : base {
    void run() override
    {
    }
};

static std::string *volatile no_string;
static std::ostream *volatile no_stream;
static const char *volatile no_text = reinterpret_cast<const char *>(16);

static void delete_twice()
{
    std::string *text = new std::string(100, 'x');
    text->clear();
    std::string copy;
    std::memcpy(static_cast<void *>(&copy), static_cast<void *>(text), sizeof copy);
    delete text;
    copy.reserve(500);
}

static void overflow()
{
    std::vector<int> numbers(4);
    numbers.data()[4] = 1;
}

/* libstdc++ throws, so the compiler has not cleared the red zones. */
static int descend(int depth)
{
    char array[40] = "x";
    return depth > 0 ? descend(depth - 1) + array[1] : std::stoi(array);
}

static void catches()
{
    try {
        descend(20);
    } catch (const std::exception &) {
    }
}

extern "C" void bug(const char *name)
{
    static const std::map<std::string, void (*)()> bugs = {
        {"null_string", [] { *no_string = "text"; }},
        {"null_stream", [] { *no_stream << 1; }},
        {"bad_text", [] { std::string().append(no_text); }},
        {"bad_index", [] { std::vector<int>(4)[4] = 1; }},
        {"pure_virtual", [] { derived object; }},
        {"not_joined", [] { std::thread thread([] {}); }},
        {"locked_stream", [] { std::cout.put('\n').write(no_text, 10); }},
        {"delete_twice", delete_twice},
        {"overflow", overflow},
        {"catches", catches},
        {"throws", [] { descend(20); }},
    };
    if (std::strcmp(name, "null_here") == 0)
        *reinterpret_cast<volatile char *>(no_string) = 0;
    bugs.at(name)();
}
