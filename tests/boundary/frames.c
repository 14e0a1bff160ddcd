/* frames.c - a crash report has the program's first frame, however many frames of a library lie above it. */
#include "boundary.h"
#include "bounds.h"
#include "expect.h"
#include "library.h"

static _Atomic(int) depth, report_count, naming_count;

static es_err report_read(const es_log_event *event, void *state)
{
    (void)state;
    if (!strstr(event->message, " crashed: "))
        return ES_OK;
    for (int64_t i = 0; i < event->field_count; i++) {
        if (strcmp(event->fields[i].key, "called by") == 0 && strstr(event->fields[i].value, "frames.c:"))
            naming_count++;
    }
    report_count++;
    return ES_OK;
}

static void passes_a_bad_pointer(void)
{
    enum { UNMAPPED = 64 };
    library_touch_deeply((char *)UNMAPPED, depth);
    depth = 0;
}

SERIAL_STORY(the_report_names_the_line_of_the_program_once)
{
    static const int depths[] = {0, 2, 3, 7, 8, 200}; /* a report shows 4 frames, and a fault stores 16 */
    EXPECT_INT(es_contain("libboundary.so"), ES_OK);
    EXPECT_INT(es_log_add_handler("test", ES_LOG_ERROR, report_read, NULL), ES_OK);
    for (int i = 0; i < (int)COUNT_OF(depths); i++) {
        depth = depths[i];
        wait_for_end(es_spawn(passes_a_bad_pointer));
        REPEAT_UNTIL(report_count > i, es_sleep(1));
        EXPECT_INT(naming_count, i + 1);
    }
}
