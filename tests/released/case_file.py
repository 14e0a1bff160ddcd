"""case_file.py - reads the keys in the opening comment of each program in cases/. README.md explains them."""
import pathlib
import re

CASES = pathlib.Path(__file__).resolve().parent / 'cases'
KEYS = {'Packages', 'Builds', 'Upgrade', 'Needs', 'Logged', 'Not logged'}


class Case:
    def __init__(self, source):
        self.source, self.name = source, source.stem
        self.lines = re.findall(r'^ \* ([A-Z][a-z]+(?: logged)?): (.*?)(?: \*/)?$', source.read_text().split('#', 1)[0], re.M)
        unknown = {key for key, _ in self.lines} - KEYS
        assert not unknown, f'{source} has the unknown keys {unknown}'

    def all(self, key):
        return [value for each, value in self.lines if each == key]

    def get(self, key, default=None):
        return next(iter(self.all(key)), default)


def read_all():
    return [Case(source) for source in sorted(CASES.glob('*.c'))]
