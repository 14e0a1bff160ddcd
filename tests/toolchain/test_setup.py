"""test_setup.py - the build needs only what `scripts/setup.sh build` names, and says so if the C library is wrong."""
import pathlib
import re

import source_tree
import user_build

# Each system has these, or gcc brings them along.
ALWAYS = ['sh', 'bash', 'env', 'uname', 'cc', 'as', 'ld', 'ar', 'gcc-ar', 'nm', 'readelf']


def named_programs(root: pathlib.Path) -> list[str]:
    return re.findall(r'^build\|[^|]+\|cmd ([^|]+)\|', (root / 'scripts/setup.sh').read_text(), re.M)


def test_the_named_programs_configure_the_build(root: pathlib.Path, temp: pathlib.Path) -> str:
    path = user_build.path_with(temp / 'bin', [*ALWAYS, *named_programs(root), 'clang-22'])
    _, compiler = source_tree.run(root / 'scripts/setup.sh', '--compiler', env=user_build.environment(PATH=path))
    status, said = source_tree.run(f'{path}/meson', 'setup', temp / 'build', root, env=user_build.environment(PATH=path, CC=compiler.strip()))
    return said if status else ''


def test_each_group_can_be_named(root: pathlib.Path, _: pathlib.Path) -> str:
    script = root / 'scripts/setup.sh'
    groups = set(re.findall(r'^([\w-]+)\|.*\|(?:required|optional)\|', script.read_text(), re.M))
    status, said = source_tree.run(script, '--list', *sorted(groups))
    return said if status else ''


def test_another_c_library_gets_one_sentence(root: pathlib.Path, temp: pathlib.Path) -> str:
    (temp / 'features.h').write_text('#include_next <features.h>\n#undef __GLIBC__\n#undef __GLIBC_MINOR__\n')
    status, said = source_tree.run('meson', 'setup', temp / 'build', root, env=user_build.environment(CFLAGS=f'-I{temp}'))
    errors = [line for line in said.splitlines() if 'ERROR' in line]
    return '' if status and len(errors) == 1 and 'needs Linux with glibc' in errors[0] else said


def test_an_old_compiler_gets_one_sentence(root: pathlib.Path, temp: pathlib.Path) -> str:
    old = 'gcc -U__GNUC__ -D__GNUC__=15'  # Meson reads the version from this macro
    status, said = source_tree.run('meson', 'setup', temp / 'build', root, env=user_build.environment(CC=old))
    return '' if status and 'needs gcc 16 or clang 19, and this is gcc 15' in said else said


def test_meson_does_not_run_in_the_directory_that_the_tests_share(_: pathlib.Path, temp: pathlib.Path) -> str:
    (temp / 'meson').write_text('#!/bin/sh\npwd -P\n')
    (temp / 'meson').chmod(0o755)
    status, said = source_tree.run(temp / 'meson', 'setup')
    return said if status or said == f'{pathlib.Path.cwd()}\n' else ''


def test_the_message_of_a_failed_installation_is_shown(root: pathlib.Path, temp: pathlib.Path) -> str:
    """Here the one optional package of the build is missing, and cannot be had."""
    script = temp / 'setup.sh'
    script.write_text((root / 'scripts/setup.sh').read_text().replace('/usr/include/openssl/ssl.h', str(temp / 'ssl.h')))
    for name, text in (('apt-get', 'echo "E: the archive is away"; exit 100'), ('sudo', 'exec "$@"')):
        (temp / name).write_text(f'#!/bin/sh\n{text}\n')
        (temp / name).chmod(0o755)
    env = user_build.environment()
    status, said = source_tree.run('sh', script, 'build', env=env | {'PATH': f'{temp}:{env["PATH"]}'})
    return '' if status == 0 and 'the archive is away' in said and 'without libssl-dev' in said else said


if __name__ == '__main__':
    user_build.main()
