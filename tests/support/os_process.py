"""os_process.py - runs a program to its end, or starts it beside the test. `options` are those of the module subprocess."""
import contextlib
import os
import signal
import subprocess
import tempfile
from subprocess import PIPE, STDOUT

from waiting import PATIENCE_S, soon


def words_of(command):
    return [str(word) if isinstance(word, int) else word for word in command]


def run(*command, status=0, **options):
    """Returns the CompletedProcess with both outputs. Fails unless the program ends with `status`; None accepts any."""
    done = subprocess.run(words_of(command), **{'stdout': PIPE, 'stderr': PIPE, 'text': True, 'timeout': 2 * PATIENCE_S, **options})
    assert status in (None, done.returncode), f'{done.args}: status {done.returncode}, not {status}\n{done.stdout or ""}{done.stderr or ""}'
    return done


def output(*command, **options):
    """As run(), but returns both outputs as one text."""
    return run(*command, stderr=STDOUT, **options).stdout


class Child(subprocess.Popen):
    """A node or another program. The end of its `with` kills it, and with `start_new_session` its whole process group.

    `log` is a file to which its standard error is appended; True is a temporary one."""

    def __init__(self, *command, log=None, **options):
        self.is_leader = options.get('start_new_session')
        self.log_file = None
        if log:
            self.log_file = tempfile.TemporaryFile() if log is True else open(log, 'a+b')
            self.log_offset = self.log_file.tell()
        super().__init__(words_of(command), **{'stderr': self.log_file, 'text': True, **options})

    def __exit__(self, *_):
        self.stop()
        if self.is_leader:
            with contextlib.suppress(ProcessLookupError, ChildProcessError):
                os.killpg(self.pid, signal.SIGKILL)
                while True:  # the orphans, if the test is their subreaper
                    os.waitpid(-self.pid, 0)
        for file in filter(None, (self.stdin, self.stdout, self.stderr, self.log_file)):
            with contextlib.suppress(BrokenPipeError):
                file.close()

    def stop(self, how=signal.SIGKILL, patience_s=PATIENCE_S):
        """Returns the exit status."""
        self.send_signal(how)
        return self.wait(patience_s)

    def log(self):
        """What the file has gained since the start."""
        if not self.log_file:
            return ''
        descriptor = self.log_file.fileno()
        return os.pread(descriptor, os.fstat(descriptor).st_size, self.log_offset).decode(errors='replace')

    def soon(self, probe, patience_s=PATIENCE_S):
        """As waiting.soon(), but fails at once if the program ends first."""
        def while_running():
            status = self.poll()
            result = probe()
            assert result or status is None, f'{self.args} has ended with status {status}\n{self.log()}'
            return result
        return soon(while_running, self.log, patience_s=patience_s)

    def await_line(self, wanted='ready'):
        """Reads the pipe of the standard output up to that line. Returns what came before it."""
        before = ''
        while (line := self.stdout.readline()) != wanted + '\n':
            assert line, f'{self.args} has ended with status {self.wait(PATIENCE_S)} before "{wanted}"\n{before}{self.log()}'
            before += line
        return before
