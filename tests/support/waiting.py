"""waiting.py - waits for a condition that no event reports."""
import time

import stacks

PATIENCE_S = 60  # only ends a test that hangs
PAUSE_MIN_S, PAUSE_MAX_S = 0.005, 0.05


def soon(probe, context='', holds=bool, patience_s=PATIENCE_S):
    """Returns the first result of `probe()` that `holds`. A failure shows the last one and `context`: a text, or a function for it.

    The pause is a twentieth of the time so far, so a long wait leaves the processor to others."""
    began = time.monotonic()
    while not holds(result := probe()):
        waited_s = time.monotonic() - began
        if waited_s >= patience_s >= PATIENCE_S:  # a shorter wait may be meant to fail
            stacks.print_children()
        assert waited_s < patience_s, f'still {result} after {patience_s} s\n{context() if callable(context) else context}'
        time.sleep(min(max(waited_s / 20, PAUSE_MIN_S), PAUSE_MAX_S))
    return result
