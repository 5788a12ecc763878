/**
 * Runs a command under a seccomp filter, as systemd or Docker does.
 *
 *     node filter-worker.js kill|deny NUMBER,NUMBER… COMMAND ARGUMENT…
 */
import koffi from 'koffi';

const [LOAD_WORD, JUMP_IF_EQUAL, RETURN] = [0x20, 0x15, 0x06];
const [ALLOW, KILL_PROCESS, FAIL_WITH_EPERM] = [0x7fff_0000, 0x8000_0000, 0x0005_0001];
const [PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, MODE_FILTER, F_SETFD] = [22, 38, 2, 2];

const [action, numbers, ...command] = process.argv.slice(2);
const step = (code: number, value: number, ifFalse = 0) => ({ code, ifTrue: 0, ifFalse, value });
const verdict = step(RETURN, action === 'kill' ? KILL_PROCESS : FAIL_WITH_EPERM);
const rules = numbers.split(',').flatMap((one) => [step(JUMP_IF_EQUAL, Number(one), 1), verdict]);
const steps = [step(LOAD_WORD, 0), ...rules, step(RETURN, ALLOW)];

koffi.struct('Step', { code: 'uint16', ifTrue: 'uint8', ifFalse: 'uint8', value: 'uint32' });
koffi.struct('Filter', { length: 'uint16', steps: 'Step *' });
const libc = koffi.load(null);
const prctl = libc.func('int prctl(int, long, Filter *, long, long)');
prctl(PR_SET_NO_NEW_PRIVS, 1, null, 0, 0);
if (prctl(PR_SET_SECCOMP, MODE_FILTER, { length: steps.length, steps }, 0, 0) !== 0)
  throw new Error('the filter cannot be installed');
// Node marks its standard streams as close-on-exec.
for (const descriptor of [0, 1, 2]) libc.func('int fcntl(int, int, long)')(descriptor, F_SETFD, 0);
libc.func('int execv(const char *, const char **)')(command[0], [...command, null]);
throw new Error('the command cannot be started');
