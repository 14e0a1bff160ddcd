"""chart.py - draws ratios as SVG: a line for each benchmark, a marker for each peer, on a logarithmic axis."""
import html
import math

WIDTH, LEFT, RIGHT, TOP, LINE = 860, 310, 830, 104, 17
# They differ in shape too, for readers who cannot tell the colours apart.
MARKERS = {
    'erlang': 'fill="#d55e00" d="M-4-4h8v8h-8z"',
    'go': 'fill="#0072b2" d="M-4.5 0a4.5 4.5 0 0 0 9 0a4.5 4.5 0 0 0-9 0"',
    'tokio': 'fill="#009e73" d="M0-5.5l5.5 10h-11z"',
}


def text(x: float, y: float, words: str, anchor: str = 'start', weight: str = 'normal') -> str:
    return f'<text x="{x:.0f}" y="{y + 4}" text-anchor="{anchor}" font-weight="{weight}">{html.escape(words)}</text>'


def marker(x: float, y: float, peer: str) -> str:
    return f'<path transform="translate({x:.1f} {y})" {MARKERS[peer]}/>'


def draw(title: str, legend: dict[str, str], groups: dict[str, dict[str, dict[str, float]]]) -> str:
    """`legend` has the title of each peer, and `groups` the ratios by group, benchmark and peer."""
    powers = [math.log2(ratio) for rows in groups.values() for row in rows.values() for ratio in row.values()]
    low, high = math.floor(min([-1.0, *powers])), math.ceil(max([2.0, *powers]))
    bottom = TOP + LINE * sum(len(rows) + 1 for rows in groups.values())

    def x_of(power: float) -> float:
        return LEFT + (power - low) / (high - low) * (RIGHT - LEFT)

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{bottom + 20}" '
             f'viewBox="0 0 {WIDTH} {bottom + 20}" font-family="sans-serif" font-size="12" fill="#222">',
             f'<title>{html.escape(title)}</title>', '<rect width="100%" height="100%" fill="#fff"/>',
             text(12, 18, title, weight='bold'),
             text(x_of(0) - 10, 68, '← the peer is ahead', 'end'), text(x_of(0) + 10, 68, 'Engset is ahead →')]
    for i, (peer, name) in enumerate(legend.items()):
        parts += [marker(18 + 140 * i, 42, peer), text(30 + 140 * i, 42, name)]
    for power in range(low, high + 1):
        parts.append(f'<path d="M{x_of(power):.1f} {TOP - 6}V{bottom - 6}" stroke="{"#ddd" if power else "#222"}"/>')
        label = str(2 ** power) if power >= 0 else f'1/{2 ** -power}'
        parts += [text(x_of(power), y, label, 'middle') for y in (TOP - 16, bottom + 4)]
    y = TOP
    for group, rows in groups.items():
        parts.append(text(12, y, group, weight='bold'))
        y += LINE
        for name, ratios in rows.items():
            parts += [text(24, y, name), f'<path d="M{LEFT} {y}H{RIGHT}" stroke="#eee"/>']
            parts += [marker(x_of(math.log2(ratio)), y, peer) for peer, ratio in ratios.items()]
            y += LINE
    return '\n'.join([*parts, '</svg>\n'])
