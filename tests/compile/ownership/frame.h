/* frame.h - what the programs in this folder give away. */
#ifndef FRAME_H
#define FRAME_H

#include <engset.h>

typedef struct {
    int32_t length;
    uint8_t bytes[60];
} frame;
ES_STRUCT(frame, length, bytes);

#endif
