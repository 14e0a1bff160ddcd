// expect: clean
/* The search for a missing field accepts a flexible array, which cannot be listed, and gcc's designated_init. */
#include <engset.h>

typedef struct {
    bool is_last;
    int32_t size;
    char bytes[];
} packet;
ES_STRUCT(packet, is_last, size);

#if __has_attribute(designated_init)
typedef struct __attribute__((designated_init)) {
    bool is_open;
    int32_t limit;
} options;
ES_STRUCT(options, is_open, limit);
#endif
