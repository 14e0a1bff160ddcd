"""commands.py - registers the command `engset` and the printers. gdb shows the docstrings as help."""
import functools
import itertools
import re
from collections.abc import Callable

import gdb
import gdb.printing

from .memory import output_of
from .processes import Process, find_process, message_text, processes
from .stacks import stack_selected
from .terms import Formatter, atom_text, pid_text, quoted, ref_text

MESSAGES_SHOWN = 20


class UsageError(Exception):
    pass


class Subcommand(gdb.Command):
    """Decorates a function engset_NAME. The second line of its docstring is the usage."""

    def __init__(self, run: Callable[[str], None]) -> None:
        self.run = run
        self.__doc__ = (run.__doc__ or '').replace('\n    ', '\n')
        self.usage = self.__doc__.splitlines()[1]
        super().__init__(run.__name__.replace('_', ' '), gdb.COMMAND_DATA, gdb.COMPLETE_EXPRESSION)

    def invoke(self, argument: str, from_tty: bool) -> None:
        self.dont_repeat()
        try:
            self.run(argument.strip())
        except UsageError:
            raise gdb.GdbError(self.usage) from None
        except gdb.error as error:
            raise gdb.GdbError(str(error)) from None


class Engset(gdb.Command):
    """Show the processes of an Engset node.
PROCESS is a pid such as <0.2.1>, a registered name, or an expression of the type es_pid."""

    def invoke(self, argument: str, from_tty: bool) -> None:
        if argument:
            raise gdb.GdbError(f'Undefined engset command: "{argument}". Try "help engset".')
        gdb.execute('help engset')


Engset('engset', gdb.COMMAND_DATA, prefix=True)


def split_process(argument: str) -> tuple[Process, str]:
    """The process that the first word names, and the rest as it was typed."""
    words = re.fullmatch(r'''(?:"(.*?)"|'(.*?)'|(\S+))\s*(.*)''', argument)
    if not words:
        raise UsageError
    return find_process(words[1] or words[2] or words[3] or ''), words[4]


def function_name(address: int) -> str:
    symbol = re.match(r'([^+]+) in section ', output_of(f'info symbol {address:#x}'))
    return symbol[1] if symbol else f'{address:#x}'


def without_stack(process: Process) -> str:
    line = gdb.find_pc_line(process.function())
    place = f' at {line.symtab.filename}:{line.line}' if line.symtab else ''
    return f'{process} is {process.state()} without a stack. Its function is {function_name(process.function())}{place}.'


@Subcommand
def engset_processes(argument: str) -> None:
    """List the processes.
    Usage: engset processes [REGEX]
    With REGEX, list only the lines that match."""
    try:
        wanted = re.compile(argument)
    except re.error as error:
        raise gdb.GdbError(f'Invalid regular expression: {error}.') from None
    row, name_of = '{:<14} {:<10} {:>8}  {:<24} {}'.format, functools.cache(function_name)
    print(row('PID', 'STATE', 'MESSAGES', 'FUNCTION', 'NAME "LABEL"'))
    for process in processes():
        name, label = process.name(), process.label()
        names = ' '.join(filter(None, [name and atom_text(name), label and quoted(label, '"')]))
        line = row(str(process), process.state(), process.message_count(), name_of(process.function()), names).rstrip()
        if wanted.search(line):
            print(line)


@Subcommand
def engset_backtrace(argument: str) -> None:
    """Print the stack of a process.
    Usage: engset backtrace PROCESS [OPTIONS]
    OPTIONS are those of "backtrace", such as -full."""
    process, options = split_process(argument)
    if not process.field('fiber.stack'):
        print(without_stack(process))
        return
    with stack_selected(process):
        # The frames before the selected one are the thread's: they neither count nor show.
        first = gdb.selected_frame().level()
        options = re.sub(r'(?<!\S)\d+$', lambda count: str(int(count[0]) + first), options)
        for frame in re.finditer(r'^(?:#(\d+))?.*\n(?:[^#].*\n)*', output_of('backtrace ' + options), re.MULTILINE):
            if not frame[1] or int(frame[1]) >= first:
                gdb.write(frame[0])


@Subcommand
def engset_apply(argument: str) -> None:
    """Run a command on the stack of a process.
    Usage: engset apply PROCESS COMMAND
    For example: engset apply <0.2.1> frame apply level 4 info locals
    COMMAND must not change or continue the program."""
    process, command = split_process(argument)
    if not command:
        raise UsageError
    if not process.field('fiber.stack'):
        raise gdb.GdbError(without_stack(process))
    with stack_selected(process):
        gdb.execute(command)


@Subcommand
def engset_mailbox(argument: str) -> None:
    """Print the oldest messages of a process.
    Usage: engset mailbox PROCESS [COUNT]
    COUNT is 20 by default."""
    process, count = split_process(argument)
    if count and not count.isdecimal():
        raise UsageError
    total = process.message_count()
    shown = min(total, int(count or MESSAGES_SHOWN))
    print(f'{process} has {total} message{"" if total == 1 else "s"}')
    for number, block in enumerate(itertools.islice(process.messages(), shown), 1):
        print(f'{number:>4}  {"(private)" if process.is_sensitive() else message_text(block)}')
    if shown < total:
        print(f'and {total - shown} more')


@Subcommand
def engset_term(argument: str) -> None:
    """Print a word as a term.
    Usage: engset term EXPRESSION
    For example: engset term $rdi"""
    if not argument:
        raise UsageError
    value = gdb.parse_and_eval(argument)
    print(Formatter().term(int(value['w'] if value.type.strip_typedefs().code == gdb.TYPE_CODE_STRUCT else value) % 2**64))


class Printer:
    def __init__(self, value: gdb.Value) -> None:
        self.value = value

    def to_string(self) -> str:
        tag = self.value.type.strip_typedefs().tag
        try:
            if tag == 'es_pid':
                return pid_text(int(self.value['id']), int(self.value['node']))
            if tag == 'es_ref':
                return ref_text(*(int(self.value[name]) for name in ('id', 'pid', 'node', 'first', 'word_count')))
            return Formatter().term(int(self.value['w']))
        except (gdb.error, gdb.GdbError):  # a part is optimised out, or the program does not run
            return self.value.format_string(raw=True)


printers = gdb.printing.RegexpCollectionPrettyPrinter('engset')
for type_name in ('es_term', 'es_literal', 'es_atom', 'es_pid', 'es_ref'):
    printers.add_printer(type_name, f'^{type_name}$', Printer)
gdb.printing.register_pretty_printer(None, printers, replace=True)
