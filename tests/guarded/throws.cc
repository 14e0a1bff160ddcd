/* throws.cc - libstdc++ throws through frames with red zones, whose place is then used again. */
#include <cstring>
#include <stdexcept>
#include <vector>

extern "C" void plain_with_buffer(void (*function)(char *buffer, size_t size));

static void (*volatile thrower)() = std::__throw_bad_alloc; /* the compiler does not see a throw */

static __attribute__((noinline)) void descend(int depth)
{
    char array[10];
    __asm__ volatile("" ::"r"(array));
    depth > 0 ? descend(depth - 1) : thrower();
    __asm__ volatile("");
}

int main()
{
    try {
        descend(10);
    } catch (const std::exception &) {
        plain_with_buffer([](char *buffer, size_t size) { memset(buffer, 1, size); });
        return 0;
    }
    return 1;
}
