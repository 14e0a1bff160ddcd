/* loaded_module.c - a module with Engset's mark that cooperate_modules.c loads. */
#include <engset.h>
#include <unistd.h>

#ifdef COOPERATES
ES_COOPERATE;
#endif

ES_API int module_ask(int fd);
ES_API int module_relay_under_lock(int (*ask)(int fd), int fd);
ES_API int module_is_constructed(void);

static volatile bool is_constructed;

__attribute__((constructor)) static void module_construct(void)
{
    is_constructed = true;
}

int module_is_constructed(void)
{
    return is_constructed;
}

int module_ask(int fd)
{
    char byte;
    return read(fd, &byte, 1) == 1 ? 0 : errno;
}

int module_relay_under_lock(int (*ask)(int fd), int fd)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    const int code = ask(fd);
    pthread_mutex_unlock(&lock);
    return code;
}
