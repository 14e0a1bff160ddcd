/* base/log_frame.h - marks the log's lines on stderr for a program that reads them: clients/beam.
 *
 * A frame is one line: "\036engset\036", a byte for its kind, and a text in which 037 stands for a line end.
 * The kind of a log event is the digit of its level. Any thread, also in a signal handler. */
#ifndef BASE_LOG_FRAME_H
#define BASE_LOG_FRAME_H

#include "base/text.h"

/* From now on esi_log_frame() makes frames. */
void esi_log_frames_begin(void);

bool esi_log_has_frames(void);

/* Makes a frame of `line`, which has no line end; cuts it if the buffer is full. False: there are no frames,
 * and `line` is unchanged. */
bool esi_log_frame(struct esi_text *line, int kind);

#endif
