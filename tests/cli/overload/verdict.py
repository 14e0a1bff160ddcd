"""verdict.py - decides whether the results of the matrix are good enough."""
import collections
import math
import typing

LOST_MAX = 4  # cells that need not hold without the deadline check
# The noise between two runs of one version. A breaker's probe may also be a second away when the trouble ends.
RECOVERY_MARGIN_S = 1
ITEMS_FACTOR = 1.5

Run = collections.namedtuple('Run', 'cell checks_deadline')


class Result(typing.NamedTuple):
    recovery_s: float  # infinite: not within the limit of the disturbance
    threads: int = 0
    bad_live: int = 0  # probes that failed, or took over a second
    bad_items: int = 0
    needs_restart: bool = False

    def holds(self):
        return self.recovery_s < math.inf and not self.bad_live and not self.needs_restart

    def __str__(self):
        words = ['-' if self.recovery_s == math.inf else f'{self.recovery_s:.1f}', f'{self.threads}t']
        if self.bad_live:
            words.append(f'live!{self.bad_live}')
        if self.bad_items:
            words.append(f'items!{self.bad_items}')
        if self.needs_restart:
            words.append('RESTART')
        return ' '.join(words)


def fault_of(result, released, must_hold):
    if result.needs_restart:
        return 'needs a restart'
    if result.bad_live:
        return 'harms /live'
    if result.recovery_s > released.recovery_s + RECOVERY_MARGIN_S:
        return 'recovers later than in the last release'
    if result.bad_items > released.bad_items * ITEMS_FACTOR:
        return 'harms /items more than in the last release'
    if must_hold and not result.holds():
        return 'does not recover'
    return None


def faults(results, released):
    """Both arguments map each Run to its Result. Returns the fault of each Run that has one."""
    lost_count = sum(not result.holds() for run, result in results.items() if not run.checks_deadline)
    found = {run: fault_of(result, released[run], run.checks_deadline or lost_count > LOST_MAX) for run, result in results.items()}
    return {run: fault for run, fault in found.items() if fault}
