"""test_version.py VERSION SOVERSION - each file that names the version or the soname agrees with Meson."""
import re
import sys
import unittest

from interface import ROOT

sys.path.append(str(ROOT / 'tests/support'))
import runner

VERSION, SOVERSION = sys.argv[1:3]
MINOR_VERSION = VERSION.rpartition('.')[0]

# The first match in each file counts. source/symbols checks the version scripts.
VERSIONS = [
    ('include/engset/base.h', r'MAJOR +(\d+)\n.*MINOR +(\d+)\n.*PATCH +(\d+)', VERSION),
    ('include/engset/mark.h', r'esi_needs_(\d+)_(\d+)\(\);', MINOR_VERSION),
    ('CHANGELOG.md', r'\n## (.*)', VERSION),
    ('CHANGELOG.md', r'libengset\.so\.(\d+)', SOVERSION),
    ('README.md', r'This is version ([\d.]*\d)', VERSION),
    ('debian/changelog', r'engset \((.*)\)', VERSION),
    ('clients/beam/mix.exs', r'version: "(.*?)"', VERSION),
    ('src/cli/new/templates/elixir/client.exs', r'version: "(.*?)"', VERSION),
    ('clients/beam/engset_program/src/engset_program.app.src', r'vsn, "(.*?)"', VERSION),
]
SONAME = re.compile(r'libengset[-a-z*]*(?:\.so\.)?(\d+)')
SONAME_FILES = ['README.md', 'debian/control', 'debian/*.install', 'docs/**/*.md', 'examples/deploy/Dockerfile',
                'src/cli/new/templates/common/image.docker']


class Version(unittest.TestCase):
    def test_the_version_is_the_same_everywhere(self):
        for name, pattern, expected in VERSIONS:
            with self.subTest(name):
                self.assertEqual('.'.join(re.search(pattern, (ROOT / name).read_text()).groups()), expected)

    def test_the_soname_is_the_same_everywhere(self):
        for pattern in SONAME_FILES:
            files = list(ROOT.glob(pattern))
            self.assertTrue(files, pattern)
            for file in files:
                self.assertLessEqual(set(SONAME.findall(f'{file.name} {file.read_text()}')), {SOVERSION}, file)


if __name__ == '__main__':
    runner.main([])
