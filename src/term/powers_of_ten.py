#!/usr/bin/env python3
"""powers_of_ten.py OUTPUT - writes the header with the powers of ten by which shortest.c scales a double."""
import sys
from fractions import Fraction
from pathlib import Path

EXPONENTS = range(-292, 325)
BITS = 126


def row(exponent: int) -> str:
    """Returns the first BITS bits of 10^exponent, plus 1."""
    power = Fraction(10) ** exponent
    scaled = power * Fraction(2) ** (BITS - power.numerator.bit_length() + power.denominator.bit_length())
    bits = int(scaled) >> (int(scaled).bit_length() - BITS)
    high, low = divmod(bits + 1, 2 ** 64)
    return f'    {{{high:#x}u, {low:#x}u}},\n'


if __name__ == '__main__':
    Path(sys.argv[1]).write_text('/* Written by src/term/powers_of_ten.py. */\n'
                                 f'enum {{ POWER_OF_TEN_MIN = {EXPONENTS[0]} }};\n'
                                 'static const struct { uint64_t high, low; } powers_of_ten[] = {\n'
                                 + ''.join(map(row, EXPONENTS)) + '};\n')
