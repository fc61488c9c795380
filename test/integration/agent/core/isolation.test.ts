import test from 'ava';
import { EngineLab } from '#test/support/engine/engine-lab.ts';
import { timeLimit } from '#test/support/wait-for.ts';

let lab: EngineLab;

test.before(async () => {
  lab = await EngineLab.open('isolation');
});

test.after.always(() => lab[Symbol.asyncDispose]());

/** Runs a Python program of the host in a container. */
async function python(program: string, seccomp: readonly string[] = []): Promise<string> {
  const { out, err } = await lab.shell(
    'chroot /machine python3 -c "$PROGRAM" 2>&1',
    { Env: [`PROGRAM=${program}`] },
    { Binds: ['/:/machine:ro'], SecurityOpt: [...seccomp] },
  );
  return (out + err).trim();
}

const OPEN_SOCKETS = `
import errno, socket
for family in (1, 2, 10, 16, 38, 40):
  try: socket.socket(family, socket.SOCK_DGRAM if family != 38 else socket.SOCK_SEQPACKET); print(family, 'opened')
  except OSError as error: print(family, errno.errorcode[error.errno])
`;

test('sockets: AF_ALG (38) and AF_VSOCK (40) are refused, common families are allowed', async (t) => {
  const lines = (await python(OPEN_SOCKETS)).split('\n');
  t.deepEqual(lines, ['1 opened', '2 opened', '10 opened', '16 opened', '38 EPERM', '40 EPERM']);
});

const OPEN_OTHERS = `
import errno, socket
for call, families in (socket.socket, (3, 4, 5, 6, 11)), (socket.socketpair, (1, 2, 38)):
  for family in families:
    try: call(family, socket.SOCK_SEQPACKET); print(family, 'opened')
    except OSError as error: print(family, errno.errorcode[error.errno])
`;

test('sockets: obsolete families are refused, and pairs of families that have none', async (t) => {
  const obsolete = [3, 4, 5, 6, 11].map((family) => `${family} EPERM`);
  t.deepEqual((await python(OPEN_OTHERS)).split('\n'), [...obsolete, '1 opened', '2 EPERM', '38 EPERM']);
});

/** Prints KEYCTL_DESCRIBE of the session keyring. */
const SESSION_KEYRING = `
import ctypes, platform
keyctl = {'x86_64': 250, 'aarch64': 219}[platform.machine()]
text = ctypes.create_string_buffer(200)
size = ctypes.CDLL(None).syscall(keyctl, 6, -3, text, 200)
print(size > 0 and text.value.decode())
`;

test('keyring: each container has its own session keyring', async (t) => {
  const [one, two] = [
    await python(SESSION_KEYRING, ['seccomp=unconfined']),
    await python(SESSION_KEYRING, ['seccomp=unconfined']),
  ];
  t.regex(one, /^keyring;.*;[0-9a-f]{64}$/);
  t.regex(two, /^keyring;.*;[0-9a-f]{64}$/);
  t.not(one, two);
});

test("keyring: an exec process does not inherit the session keyring of the daemon's login", async (t) => {
  const id = await lab.run(
    { Cmd: ['sleep', '1000'] },
    { Binds: ['/:/machine:ro'], SecurityOpt: ['seccomp=unconfined'] },
  );
  const { containers, execs } = lab.engine;
  const command = ['chroot', '/machine', 'python3', '-c', SESSION_KEYRING];
  const { output } = await execs.runToEnd(containers.find(id), command, 4096, timeLimit());
  await containers.kill(id, 'SIGKILL');
  t.regex(output, /^keyring;.*;_ses$/m);
});
