/* static.ld - a linker script that is installed in place of the static library. */
ASSERT(0, "a guarded build cannot be linked statically: it replaces functions of the shared libc")
