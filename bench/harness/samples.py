"""samples.py - what all tables have in common: a median, when it is noisy, how it is printed, and the ratio of two."""
import statistics
from typing import Callable, Sequence, TypeVar

DIGITS = 3  # significant ones
SPREAD_MAX = 1.5
INVERSION_MAX = 1.05  # by this factor the guarded build may beat the plain one, as it does in rows where both are equal
REPEATS_MAX = 2  # of a noisy row
RUNS_PER_REPEAT = 2  # an odd number of runs stays odd
# By the unit's name in build/bench.json.
SCALES: dict[str, dict[str, float]] = {
    'ns_per_op': {'ns': 1, 'µs': 1e3, 'ms': 1e6, 's': 1e9},
    'bytes': {'bytes': 1, 'KB': 1e3, 'MB': 1e6, 'GB': 1e9},
    'cores_used': {'%': 0.01},
    'per_second': {'/s': 1},
}

Subject = TypeVar('Subject')
Figures = TypeVar('Figures', bound=Sequence[float])


def is_noisy(runs: Sequence[float]) -> bool:
    """Only the median and its two neighbours count, so further runs can outvote an outlier."""
    outer = max(len(runs) - 3, 0) // 2
    middle = sorted(runs)[outer:len(runs) - outer]
    return middle[-1] > SPREAD_MAX * middle[0]


def is_inverted(plain: float, guarded: float, is_rate: bool = False) -> bool:
    """The guarded build does all the work of the plain one, so a clearly better median is probably noise. 0: not measured."""
    if not plain or not guarded:
        return False
    advantage = guarded / plain if is_rate else plain / guarded
    return advantage > INVERSION_MAX


def with_unit(value: float, unit: str) -> str:
    value = float(f'{value:.{DIGITS}g}')
    scales = SCALES[unit]
    name = max((name for name in scales if scales[name] <= value), key=scales.__getitem__, default=next(iter(scales)))
    scaled = value / scales[name]
    exponent = int(f'{scaled:e}'.partition('e')[2])
    return f'{scaled:.{max(DIGITS - 1 - exponent, 0)}f} {name}'


def cell_of(runs: Sequence[float], text_of: Callable[[float], str]) -> str:
    return ('~' if is_noisy(runs) else '') + text_of(statistics.median(runs))


def value_of(cell: str) -> float:
    """In nanoseconds, bytes or cores, if the cell has such a unit. 0 for an empty cell."""
    if cell == '-':
        return 0
    number, _, name = cell.lstrip('~').partition(' ')
    scale = next(scales[name] for scales in SCALES.values() if name in scales) if name else 1
    return float(number.replace(',', '')) * scale


def ratio_of(above: str, below: str) -> str:
    """The quotient of two cells, as a reader would compute it."""
    if value_of(above) <= 0 or value_of(below) <= 0:
        return '-'
    return f'{value_of(above) / value_of(below):.2f}'


def alternate(subjects: dict[str, Subject], measure: Callable[[Subject], Figures], count: int,
              is_rate: bool = False) -> dict[str, list[Figures]]:
    """Measures each subject `count` times, and all of them again while a figure is noisy, or the first figure of the subjects
    "Engset" and "guarded" is inverted. The order is reversed each time, so that none always runs last."""
    results: dict[str, list[Figures]] = {name: [] for name in subjects}
    order = list(subjects)
    for rounds in (count, *[RUNS_PER_REPEAT] * REPEATS_MAX):
        for _ in range(rounds):
            for name in order:
                results[name].append(measure(subjects[name]))
            order.reverse()
        medians = {name: statistics.median(figures[0] for figures in runs) for name, runs in results.items()}
        if is_inverted(medians.get('Engset', 0), medians.get('guarded', 0), is_rate):
            continue
        if not any(is_noisy(figure) for runs in results.values() for figure in zip(*runs)):
            break
    return results
