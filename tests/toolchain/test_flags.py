"""test_flags.py - the flags of packagers, and an older glibc, do the library and its programs no harm."""
import pathlib
import platform
import re

import source_tree
import user_build

BUILD = source_tree.arguments()[1]
IS_X86 = platform.machine() == 'x86_64'


def test_an_isolated_child_starts_in_a_program_with_lto(root: pathlib.Path, temp: pathlib.Path) -> str:
    source, program = root / 'examples/faults/isolated_worker.c', temp / 'program'
    status, said = source_tree.run('gcc', '-O2', '-flto', '-Wall', '-Wextra', source, '-o', program,
                                   *user_build.flags_of(BUILD, 'engset') or [])
    if status or said:
        return said
    status, said = source_tree.run(root / 'examples/check.sh', program, source, env=user_build.environment_for(BUILD))
    return said if status else ''


def test_the_library_compiles_with_the_flags_of_a_packager(root: pathlib.Path, temp: pathlib.Path) -> str:
    """Of the two objects one needs <pthread.h> without exceptions; the other decides what the library is marked for."""
    flags = '-fexceptions -flto -Werror=implicit-function-declaration' + (' -fcf-protection' if IS_X86 else '')
    objects = ['src/libengset_proc.a.p/proc_schedule_thread_exit.c.o',
               f'src/libengset_platform.a.p/platform_context_{platform.machine()}.S.o']
    env = user_build.environment(CC='gcc', CFLAGS=flags)
    for command in (['meson', 'setup', temp, root, '-Dauto_features=disabled'], ['ninja', '-C', temp, *objects]):
        status, said = source_tree.run(*command, env=env)
        if status:
            return said
    _, said = source_tree.run('readelf', '--notes', '--sections', '--wide', *objects, cwd=temp)
    is_right = 'SHSTK' not in said and '.gnu.lto' not in said and (not IS_X86 or said.count('IBT') == len(objects))
    return '' if is_right else said


def test_the_library_calls_no_function_that_glibc_2_34_lacks(root: pathlib.Path, temp: pathlib.Path) -> str:
    """Newer headers give some old functions a new name or version. With the old headers they have the old one."""
    _, said = source_tree.run('nm', '--dynamic', '--undefined-only', BUILD / 'src/libengset.so')
    imports = re.findall(r' U (\w+)@GLIBC_2\.(\d+)', said)
    new = [name for name, minor in imports if int(minor) > 34 and not re.fullmatch(r'__isoc23_\w+|__\w+_chk', name)]
    return ' '.join(new) if imports else said


if __name__ == '__main__':
    user_build.main()
