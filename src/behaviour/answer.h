/* behaviour/answer.h - the contents of an es_answer; engset/behaviour.h has the functions that make one. */
#ifndef BEHAVIOUR_ANSWER_H
#define BEHAVIOUR_ANSWER_H

#include <engset/behaviour.h>

/* 0 is no valid value: it shows an answer that no function made. */
enum esi_answer_what {
    ESI_ANSWER_OK = 1,
    ESI_ANSWER_REPLIED,
    ESI_ANSWER_IGNORE,
    ESI_ANSWER_STOP,
    ESI_ANSWER_STOP_REPLY,
    ESI_ANSWER_UNKNOWN,
    ESI_ANSWERS
};

enum esi_answer_then {
    ESI_THEN_NOTHING,
    ESI_THEN_TIMEOUT,
    ESI_THEN_CONTINUE,
    ESI_THEN_REMOVE, /* event handlers: the handler is removed */
    /* Event handlers: another one replaces it. `reply` is {OldArgs, Which, Args}, which the process owns. */
    ESI_THEN_SWAP
};

#endif
