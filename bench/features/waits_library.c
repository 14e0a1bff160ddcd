/* waits_library.c - a library that calls back, for waits.c. With -DSTATIC_TLS it has an initial-exec variable. */
__attribute__((visibility("default"))) void library_call(void (*callback)(void));

#ifdef STATIC_TLS
static __thread __attribute__((tls_model("initial-exec"))) volatile int depth;
#else
static volatile int depth;
#endif

void library_call(void (*callback)(void))
{
    depth++;
    callback();
    depth--;
}
