"""test_install.py - `make install` for a user who is not root.

The scripts install a project of one header here, which builds at once. `make test-bare` tries the real one, with the real sudo.
"""
import os
import pathlib
import shutil

import source_tree
import user_build

NOBODY = 65534
PROGRAMS = ['sh', 'env', 'id', 'dirname', 'cat', 'sort', 'find', 'head', 'rm', 'mkdir', 'chmod', 'chown', 'uname', 'touch', 'sed', 'grep',
            'cc', 'gcc', 'clang-22', 'meson', 'ninja', 'pkg-config', 'python3', 'make']
PROJECT = "project('small')\ninstall_data('small.h', install_dir: 'include')\n"
# It may write where the user may not.
SUDO = '#!/bin/sh\necho "$*" >>"$HOME/sudo.log"\nchmod u+w "$HOME/closed"\ncase $1 in *ldconfig) ;; *) exec "$@" ;; esac\n'


def prepare(root: pathlib.Path, temp: pathlib.Path, project: str = PROJECT, sudo: str = '') -> None:
    (temp / 'scripts').mkdir()
    for name in ('Makefile', 'meson_options.txt', 'scripts/install.sh', 'scripts/setup.sh'):
        shutil.copy(root / name, temp / name)
    (temp / 'meson.build').write_text(project)
    (temp / 'small.h').touch()
    (temp / 'closed').mkdir(0o555)
    user_build.path_with(temp / 'bin', PROGRAMS)
    if sudo:
        (temp / 'bin/sudo').write_text(sudo)
        (temp / 'bin/sudo').chmod(0o755)
    for path in [temp, *temp.rglob('*')] if os.getuid() == 0 else []:
        os.chown(path, NOBODY, NOBODY, follow_symlinks=False)


def install(temp: pathlib.Path, *variables: str, as_root: bool = False) -> tuple[int, str]:
    user = {'user': NOBODY, 'group': NOBODY, 'extra_groups': []} if os.getuid() == 0 and not as_root else {}
    status, said = source_tree.run(temp / 'bin/make', 'install', *variables, cwd=temp,
                                   env={'PATH': str(temp / 'bin'), 'HOME': str(temp)}, **user)
    return status, said


def test_without_sudo_it_says_how_to_choose_a_prefix(root: pathlib.Path, temp: pathlib.Path) -> str:
    prepare(root, temp)
    status, said = install(temp, f'PREFIX={temp}/closed/local')
    return '' if status and 'make install PREFIX=' in said and 'Traceback' not in said else said


def test_it_says_the_same_if_sudo_refuses(root: pathlib.Path, temp: pathlib.Path) -> str:
    prepare(root, temp, sudo='#!/bin/sh\necho not in the sudoers file; exit 1\n')
    status, said = install(temp, f'PREFIX={temp}/closed/local')
    return '' if status and 'make install PREFIX=' in said and 'sudoers' in said else said


def test_only_the_last_step_uses_sudo(root: pathlib.Path, temp: pathlib.Path) -> str:
    prepare(root, temp, sudo=SUDO)
    status, said = install(temp, f'PREFIX={temp}/closed/local')
    if status or not (temp / 'closed/local/include/small.h').exists():
        return said
    commands = (temp / 'sudo.log').read_text()
    return commands if 'meson setup' in commands or 'ninja' in commands else ''


def test_a_prefix_of_the_user_needs_no_sudo(root: pathlib.Path, temp: pathlib.Path) -> str:
    prepare(root, temp, sudo=SUDO)
    for variables, folder in ((['PREFIX=~/.local'], '.local'), (['PREFIX=here'], 'here'),
                              (['PREFIX=/usr', 'DESTDIR=stage'], 'stage/usr')):
        status, said = install(temp, *variables)
        if status or not (temp / folder / 'include/small.h').exists() or (temp / 'sudo.log').exists():
            return f'{variables}: {said}'
    return ''


def test_the_message_of_meson_is_shown(root: pathlib.Path, temp: pathlib.Path) -> str:
    prepare(root, temp, project=PROJECT + "error('a program is missing')\n")
    status, said = install(temp, 'PREFIX=here')
    return '' if status and 'a program is missing' in said else said


def test_a_folder_of_libraries_that_is_closed_needs_sudo(root: pathlib.Path, temp: pathlib.Path) -> str:
    prepare(root, temp)
    (temp / 'open').mkdir()
    (temp / 'open').chmod(0o777)
    (temp / 'open/lib64').mkdir(0o555)
    status, said = install(temp, 'PREFIX=open')
    return '' if status and 'there is no sudo' in said else said


def test_the_folder_of_the_benchmarks_is_left_alone(root: pathlib.Path, temp: pathlib.Path) -> str:
    prepare(root, temp)
    status, said = install(temp, 'PREFIX=here')
    return said if status or (temp / 'build/release').exists() else ''


def test_other_flags_set_the_build_up_again(root: pathlib.Path, temp: pathlib.Path) -> str:
    prepare(root, temp)
    install(temp, 'PREFIX=here')
    (temp / 'build/install/old').touch()
    status, said = install(temp, "PREFIX=o'clock")
    if status or not (temp / 'build/install/old').exists() or 'warning' not in said:
        return said
    status, said = install(temp, 'PREFIX=here', 'CFLAGS=-g3')
    return said if status or (temp / 'build/install/old').exists() else ''


def test_root_leaves_no_file_of_its_own_in_a_tree_of_a_user(root: pathlib.Path, temp: pathlib.Path) -> str:
    if os.getuid() != 0:
        print('left out: `sudo make install`, which only root can try')
        return ''
    prepare(root, temp)
    status, said = install(temp, 'DESTDIR=stage', as_root=True)
    build = temp / 'build'
    return said if status else ' '.join(str(p) for p in [build, *build.rglob('*')] if p.lstat().st_uid == 0)


if __name__ == '__main__':
    user_build.main()
