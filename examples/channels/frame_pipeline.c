/* frame_pipeline.c - a picture of one megabyte passes five processes, each of which draws a line into it.
 *
 * es_chan_give() gives the picture itself away, not a copy: the last process sees it at the address where the
 * first one made it. Nobody can touch it afterwards; plain gcc refuses a program that tries to. */
#include <engset.h>
#include <stdio.h>

enum { WIDTH = 1024, HEIGHT = 1024, PAINTERS = 5 };

typedef struct {
    uint64_t made_at; /* its address, as a number */
    uint8_t pixels[HEIGHT * WIDTH];
} frame;
ES_STRUCT(frame, made_at, pixels);

typedef struct {
    int line;
    es_chan_in(frame *) in;
    es_chan_out(frame *) out;
} painter;

static void paints(painter *self)
{
    frame *f;
    while (es_chan_recv(self->in, &f) == ES_OK) {
        for (int x = 0; x < WIDTH; x++)
            f->pixels[self->line * WIDTH + x] = 255;
        f = es_chan_give(self->out, f);
        es_free(f); /* NULL, unless nobody wants it any more */
    }
}

ES_MAIN(args)
{
    es_chan(frame *) ways[PAINTERS + 1];
    (void)args;
    for (int i = 0; i <= PAINTERS; i++)
        ways[i] = es_chan_new(frame *, 0);
    es_par {
        for (int i = 0; i < PAINTERS; i++) {
            painter next = {i, es_in(ways[i]), es_out(ways[i + 1])};
            es_branch(paints, ES_WITH_ENDS(&next, in, out));
        }
        frame *f = es_new(frame);
        f->made_at = (uintptr_t)f;
        f = es_chan_give(ways[0], f);
        es_free(f);
        es_chan_close(es_out(ways[0]));
        es_chan_recv(ways[PAINTERS], &f);
        int white = 0;
        for (int i = 0; i < WIDTH * HEIGHT; i++)
            white += f->pixels[i] == 255;
        printf("%d lines are drawn, and the frame was %s\n", white / WIDTH,
               f->made_at == (uintptr_t)f ? "never copied" : "copied");
        es_free(f);
    }
}

/* Prints: 5 lines are drawn, and the frame was never copied */
