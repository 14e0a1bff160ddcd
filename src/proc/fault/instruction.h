/* proc/fault/instruction.h - decodes the length of a machine instruction, and where execution continues. */
#ifndef PROC_FAULT_INSTRUCTION_H
#define PROC_FAULT_INSTRUCTION_H

#include <stdint.h>

enum esi_flow {
    ESI_FLOW_NEXT,    /* continues with the next instruction */
    ESI_FLOW_PADDING, /* the same, and has no effect */
    ESI_FLOW_BRANCH,  /* a conditional jump */
    ESI_FLOW_JUMP,
    ESI_FLOW_CALL,
    ESI_FLOW_RETURN, /* also an indirect jump, which may be a tail call */
    ESI_FLOW_TRAP,
};

struct esi_instruction {
    enum esi_flow flow;
    uintptr_t next;   /* the address after the instruction */
    uintptr_t target; /* of a branch, a jump or a direct call; otherwise 0 */
};

/* Decodes the instruction at `at`, and reads nothing from `end` on. An instruction that extends past `end` is
 * a trap, as is all code on architectures other than x86-64 and aarch64. Any thread. */
struct esi_instruction esi_instruction_decode(uintptr_t at, uintptr_t end);

#endif
