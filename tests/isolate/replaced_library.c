/* replaced_library.c - a library with the server of replaced.c, in the release RELEASE. Release 2 has a
 * server on either side of it, so that each offset changes. Release 3 lacks it. */
#include <engset.h>

#define SERVER(name, answer)                                                  \
    static es_answer name##_answers(int *self, es_term request, es_from from) \
    {                                                                         \
        (void)self, (void)request, (void)from;                                \
        return es_reply(answer);                                              \
    }                                                                         \
    ES_SERVER(name, int, .call = name##_answers)

#if RELEASE > 1
SERVER(first, -1);
#endif
#if RELEASE < 3
SERVER(worker, RELEASE);
#endif
#if RELEASE > 1
SERVER(last, -1);
#endif
