/* platform/sanitize.h - which sanitizers this build uses.
 *
 * Sets ESI_ASAN and ESI_TSAN to 1 or 0 for both compilers.
 * fiber.h and stack.c tell the sanitizers what they must know. A build that compiles for ThreadSanitizer's
 * calls but links a library of its own (tests/explore) sets ESI_TSAN to 0. */
#ifndef PLATFORM_SANITIZE_H
#define PLATFORM_SANITIZE_H

#if defined(__SANITIZE_ADDRESS__)
#define ESI_ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define ESI_ASAN 1
#endif
#endif
#ifndef ESI_ASAN
#define ESI_ASAN 0
#endif

#ifndef ESI_TSAN
#if defined(__SANITIZE_THREAD__)
#define ESI_TSAN 1
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define ESI_TSAN 1
#endif
#endif
#endif
#ifndef ESI_TSAN
#define ESI_TSAN 0
#endif

#endif
