/* isolated_worker.c - a library that you do not trust, in an OS process of its own.
 *
 * A thumbnail library writes past its buffers for some pictures. In the node this could damage any process. The worker
 * that calls it is isolated: its OS process is lost, and its supervisor starts it again. The list of pictures, another
 * process of the node, does not notice. */
#include <engset.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

ES_ATOMS(pictures, thumbnails, add, count);

/* ---- somebody else's library ---- */

static volatile char *make_thumbnail(int64_t picture)
{
    volatile char *pixels = malloc(64);
    volatile int size = picture % 3 == 0 ? 65536 : 64; /* the bug */
    for (int i = -(size / 64) + 1; i < size; i++)
        pixels[i] = (char)picture;
    return pixels;
}

/* ---- the worker that uses it ---- */

static es_answer worker_call(int *self, es_term picture, es_from from)
{
    int64_t number;
    (void)self;
    (void)from;
    if (!es_get_int64(picture, &number))
        return es_unknown(picture);
    free((void *)make_thumbnail(number));
    es_ask(pictures, add, 5000, count); /* a call to a process of the node */
    return es_reply(es_am_ok);
}
ES_SERVER(worker, int, .call = worker_call);

/* ---- the list, in the node ---- */

static es_answer list_call(int64_t *done, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, add)) {
        ++*done;
        return es_reply(count);
    }
    return es_reply(*done);
}
ES_SERVER(list_server, int64_t, .call = list_call);

ES_SUPERVISOR(root, .intensity = 10,
              ES_CHILDREN({.id = "pictures", ES_START(list_server, .name = "pictures")},
                          {.id = "thumbnails",
                           ES_START(worker, .name = "thumbnails"),
                           .isolated = true,
                           .isolation = {.memory_bytes = INT64_C(1) << 30}}));

/* Waits until the supervisor has started the worker again. */
static void await_other_than(es_pid before)
{
    for (es_pid now = before; es_pid_is_none(now) || es_pid_equal(now, before); now = es_whereis(thumbnails))
        es_sleep(10);
}

static void first(void *unused)
{
    int64_t done;
    (void)unused;
    es_start_link(&root, es_nil());
    for (int picture = 1; picture <= 7; picture++) {
        es_term answer = es_none();
        es_pid worker_now = es_whereis(thumbnails);
        es_err error = es_try_call(thumbnails, picture, 5000, &answer);
        es_drop(answer);
        printf("picture %d: %s\n", picture, error == ES_OK ? "done" : "the library has crashed");
        if (error != ES_OK)
            await_other_than(worker_now);
    }
    es_ask(pictures, count, 5000, &done);
    printf("%" PRId64 " thumbnails; the node has lost nothing\n", done);
}

int main(void)
{
    es_log_set_level(ES_LOG_NONE); /* the supervisor's reports */
    return es_run(first, NULL, NULL);
}

/* Prints:
 *   picture 1: done
 *   picture 2: done
 *   picture 3: the library has crashed
 *   picture 4: done
 *   picture 5: done
 *   picture 6: the library has crashed
 *   picture 7: done
 *   5 thumbnails; the node has lost nothing
 */
