#!/usr/bin/env python3
"""test_command.py ENGSET BANK DINING - proves `engset test`: it finds the seed that fails, and the few faults that are enough.

BANK is bank.c beside this file; its argument says what is wrong with it. DINING is examples/channels/dining.c.
"""
import os
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile

ENGSET, BANK, DINING = sys.argv[1:4]
failures = []


def engset(*arguments):
    done = subprocess.run([ENGSET, *arguments], capture_output=True, text=True, timeout=100)
    return done.returncode, done.stdout, done.stderr


def expect(holds, what, *seen):
    print('ok  ' if holds else 'FAIL', what)
    if not holds:
        failures.append(what)
        print(*seen, sep='\n')


def faults_that_are_enough(out):
    found = re.search(r'(\d+) of (\d+) faults are enough: (\S+)', out)
    return (int(found[1]), int(found[2]), found[3]) if found else (None, None, None)


def replay_command(out, which='again'):
    return shlex.split(re.search(which + r':  engset (test .*)', out)[1])


code, out, err = engset('test', '--seeds', '200', BANK, 'good')
expect(code == 0 and '200 seeds passed' in out and '4 ran twice' in out, 'a good program passes', out, err)

code, out, err = engset('test', '--seeds', '300', BANK, 'race')
expect(code == 1 and re.search(r'seed \d+ failed: exit status 1', out) and 'the bank has lost' in out,
       'a race is found', out, err)
code, again, told = engset(*replay_command(out))
expect(code == 1 and 'the bank has lost' in told, 'and is seen again with the seed', again, told)

# Which seed has faults that are not needed differs from build to build.
few = many = seed = 0
while few == many and seed < 3000:
    code, out, err = engset('test', '--first', str(seed + 1), '--seeds', '3000', '--faults', 'kill,hand_over', BANK, 'fragile')
    few, many, strikes = faults_that_are_enough(out)
    seed = int(re.search(r'seed (\d+) failed', out)[1])
expect(code == 1 and 0 < few < many and 'kill@' in strikes, 'of many faults the few that are enough are found', out, err)
code, again, told = engset(*replay_command(out, 'these alone'))
expect(code == 1 and told.count('@') == few and f'{few} faults injected' in told, 'and strike alone when they are replayed', again, told)
code, again, told = engset(*replay_command(out))
expect(code == 1 and told.count('@') == many, 'without the list all strike', again, told)

code, out, err = engset('test', '--seeds', '50', DINING)
expect(code == 0, 'philosophers of whom one begins right eat', out, err)
code, out, err = engset('test', '--seeds', '50', DINING, 'left')
expect(code == 1 and re.search(r'seed \d+ failed', out), 'philosophers who all begin left do not, and the seed is told', out, err)
code, again, told = engset(*replay_command(out))
circle = re.findall(r'ERR   <[\d.]+> (\w+ \d) (?:sends|receives) at .* (?:to|from) <[\d.]+> (\w+ \d)', told)
expect(len(circle) == 10 and all(circle[i][1] == circle[(i + 1) % 10][0] for i in range(10)),
       'the report names the circle of philosophers and forks', again, told)

with tempfile.TemporaryDirectory() as folder:
    right, wrong = os.path.join(folder, 'right.contract'), os.path.join(folder, 'wrong.contract')
    with open(right, 'w') as file:
        file.write('contract t { in X(); state A { X? -> end; } }')
    with open(wrong, 'w') as file:
        file.write('contract t { in X(); state A { Y? -> end; } }')
    code, out, err = engset('contract', '--check', right)
    expect(code == 0 and out.startswith('t: 1 states, 1 messages; room') and 'right.h' not in os.listdir(folder), 'a contract is checked', out, err)
    code, out, err = engset('contract', '--dot', '-o', folder, right)
    expect(code == 0 and {'right.h', 'right.c', 'right.dot'} <= set(os.listdir(folder)), 'and its files are written', out, err)
    code, out, err = engset('contract', '-o', folder, wrong, right)
    expect(code == 1 and "wrong.contract:1:32: error: unknown message 'Y'" in err and 'wrong.h' not in os.listdir(folder), 'a wrong one is refused', out, err)
    program = os.path.join(folder, 'right.c')
    with open(program, 'w') as file:
        file.write('int main(void) { return 0; }\n')
    code, out, err = engset('contract', '-o', folder, right)
    with open(program) as file:
        expect(code == 1 and 'did not write it' in err and file.read().startswith('int main'), 'a program is not replaced', out, err)
    text = 'contract t { in X(); state A { X? -> end; } }'
    for encoding, status, said in ('utf-8-sig', 0, 't: 1 states'), ('utf-16', 1, 'save it as UTF-8'):
        other = os.path.join(folder, encoding + '.contract')
        with open(other, 'w', encoding=encoding) as file:
            file.write(text)
        code, out, err = engset('contract', '--check', other)
        expect(code == status and said in out + err, f'a contract in {encoding}', out, err)
    service = os.path.join(folder, 'service.contract')
    with open(service, 'w', encoding='utf-8') as file:
        file.write('interface counter { call add(i64 n) -> (i64 total); cast reset(); }')
    code, out, err = engset('contract', '--check', service)
    expect(code == 0 and out == 'counter: 2 calls and casts\n', 'an interface is checked', out, err)
    code, out, err = engset('contract', '--erlang', '--elixir', '-o', folder, service)
    expect(code == 0 and {'counter.erl', 'counter.ex'} <= set(os.listdir(folder)) and 'service.h' not in os.listdir(folder),
           'modules are written without C files', out, err)
    code, out, err = engset('contract', '-o', os.path.join(folder, 'missing'), right)
    expect(code == 1 and 'cannot write' in err, 'a folder that is not there is reported', out, err)
    code, out, err = engset('contract')
    expect(code == 2 and err.startswith('Usage:'), 'without a file it says how it is used', out, err)

with tempfile.TemporaryDirectory() as folder:
    fifo = os.path.join(folder, 'fifo')
    os.mkfifo(fifo)
    gate = os.open(fifo, os.O_RDWR)
    with subprocess.Popen([ENGSET, 'test', '--first', str(seed), '--seeds', '1', '--faults', 'kill,hand_over', BANK, 'fragile', fifo],
                          stdout=subprocess.PIPE, text=True) as running:
        first = ''
        while 'again:' not in first:
            first += running.stdout.readline() or 'again: never'
        os.write(gate, bytes(4096))  # from here on the runs with fewer faults go on
        rest = running.stdout.read()
    os.close(gate)
expect('enough' not in first and 'the bank has lost' in first and f'{few} of {many} faults are enough' in rest,
       'how to see it again is told before any fault is left out', first, rest)

code, out, err = engset('test', '--seeds', '50', BANK, 'weary', 'of "it"', '', "isn't it")
few = int(re.search(r'(\d+) of \d+ faults are enough', out)[1])
again, alone = re.findall(r'(?:again|these alone):  engset (test .*)', out)
expect(few == 20 and '--strikes' not in again and shlex.split(again)[-3:] == ['of "it"', '', "isn't it"],
       'of a failure that takes many faults the seed alone is shown first, as a shell takes it', out, err)
for command, least in ((again, few), (alone, few)):
    code, out, told = engset(*shlex.split(command))
    expect(code == 1 and 'weary' in told and told.count('short_io@') >= least, 'and fails again, as with those alone', out, told)
expect(told.count('short_io@') == few, 'which strike alone', told)

code, out, err = engset('test', '--seeds', '50', '--no-shrink', BANK, 'weary')
expect(code == 1 and 'faults injected' in out and 'short_io@' not in out and '--strikes' not in out, 'where nothing was left out, the seed says it all', out, err)

code, out, err = engset('test', '--seeds', '50', '--faults', 'none', BANK, 'fragile')
expect(code == 0, 'without faults nothing is wrong with it', out, err)

code, out, err = engset('test', '--seeds', '60', BANK, 'outside')
expect(code == 1 and 'went two ways' in out, 'what comes from outside the simulated world is found', out, err)

code, out, err = engset('test', '--seeds', '1', '--timeout', '300', BANK, 'hang')
expect(code == 1 and 'not over after 300 ms' in out, 'one that never ends is ended', out, err)


def leaves_nothing(*command, is_killed=False):
    """All descendants inherit a pipe, which closes when the last one has exited."""
    reader, writer = os.pipe()
    with subprocess.Popen(command, stdout=subprocess.PIPE, pass_fds=[writer], start_new_session=True) as child:
        os.close(writer)
        if is_killed:
            child.stdout.readline()
            child.kill()
        is_closed = select.select([reader], [], [], 30)[0]
        if not is_closed:
            os.killpg(child.pid, signal.SIGKILL)
    os.close(reader)
    return is_closed


expect(leaves_nothing(ENGSET, 'test', '--seeds', '1', '--no-shrink', '--timeout', '300', 'sh', '-c', '"$0" branches; :', BANK),
       'a timeout kills the descendants of the program too')
expect(leaves_nothing(BANK, 'branches', is_killed=True), 'simulated machines do not outlive their program')

code, out, err = engset('test', '--seeds', '1', '--timeout', str(2**64 - 1), BANK, 'good')
expect(code == 0, 'one that may take for ever does not take too long', out, err)

code, out, err = engset('test', '--seeds', '1', BANK, 'crash')
expect(code == 1 and 'signal 9' in out, 'a node that ends by a signal has failed', out, err)

code, out, err = engset('test', '--seeds', '1', BANK, 'deaf')
expect(code == 1 and 'it simulated nothing' in err, 'a program that simulates nothing has not passed', out, err)

done = subprocess.run(f'{shlex.quote(ENGSET)} test --seeds 3 {shlex.quote(BANK)} good <&- >&- 2>&-', shell=True, timeout=100)
expect(done.returncode == 0, 'standard descriptors may be closed', done)

code, out, plain = engset('test', '--replay', '17', '--strikes', 'kill@1', BANK, 'good')
for seed_text, strikes_text in (('\ufeff17\r', 'kill@1\r\n'), (' 017 ', '\ufeffkill@1 ')):
    code, out, err = engset('test', '--replay', seed_text, '--strikes', strikes_text, BANK, 'good')
    expect(err == plain and 'seed 17:' in err, f'a seed may come out of a file that Windows has written: {seed_text!r}', plain, err)

if shutil.which('openssl'):
    with tempfile.TemporaryDirectory() as folder:
        code, out, err = engset('certs', '--folder', folder, 'node@::1')
        shown = subprocess.run(['openssl', 'x509', '-noout', '-text', '-in', os.path.join(folder, 'node@::1.pem')],
                               capture_output=True, text=True, timeout=100)
        expect(code == 0 and 'IP Address:0:0:0:0:0:0:0:1' in shown.stdout,
               'the certificate of a node at an IPv6 address names that address', err, shown)
else:
    print('skipped: certificates need the program openssl')

code, out, err = engset('test', './no-such-program')
expect(code == 1 and 'cannot be run: No such file' in err, 'a program that is not there is named', out, err)

for arguments in (['test'], ['test', '--seeds', 'many', BANK], ['test', '--strikes', 'kill@1', BANK], ['tset'], []):
    code, out, err = engset(*arguments)
    expect(code == 2 and err, f'{arguments} is misuse', out, err)
expect("Did you mean 'test'" in engset('tset')[2], 'a near miss is helped')
for arguments in (['--help'], ['help'], ['test', '--help'], ['--version']):
    code, out, err = engset(*arguments)
    expect(code == 0 and out and not err, f'{arguments} helps', out, err)


# What comes earlier is written line by line, what comes late at the end.
for arguments in (['--version'], ['test', '--help'], ['test', '--seeds', '1', BANK, 'good']):
    with open('/dev/full', 'w', encoding='utf-8') as full:
        done = subprocess.run([ENGSET, *arguments], stdout=full, stderr=subprocess.PIPE, text=True, timeout=100)
    expect(done.returncode == 1 and 'could not be written' in done.stderr, f'{arguments} on a full disk is no success', done)

sys.exit(1 if failures else 0)
