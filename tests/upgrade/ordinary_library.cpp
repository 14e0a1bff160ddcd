/* tests/upgrade/ordinary_library.cpp - a C++ library that keeps callbacks, throws, and has a thread-local object. */
#include <functional>
#include <stdexcept>
#include <string>

static thread_local std::string last;

extern "C" void *callback_new(int (*function)())
{
    return new std::function<void()>([function] { throw std::runtime_error(std::to_string(function())); });
}

extern "C" int callback_run(void *callback)
{
    try {
        (*static_cast<std::function<void()> *>(callback))();
    } catch (const std::exception &error) {
        last = error.what();
    }
    return std::stoi(last);
}
