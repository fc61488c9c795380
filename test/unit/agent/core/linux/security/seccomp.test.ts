import { readFileSync } from 'node:fs';
import test from 'ava';
import { withNewerCalls } from '#agent/core/linux/security/seccomp.ts';
import { defaultSeccomp } from '#agent/core/linux/security/seccomp-profile.ts';

const ALLOW = 0x7fff0000;
const ERRNO = 0x00050000;
const MARK = 0x00030000;
const ENOSYS = 38;

/** The system calls breakpoint, cacheflush, usr26, usr32 and set_tls of 32-bit ARM. */
const ARM_CALLS = [0xf0001, 0xf0002, 0xf0003, 0xf0004, 0xf0005];

/** Returns the result of a filter for a system call number. Interprets only the BPF instructions used here. */
function verdict(program: Buffer, number: number): number {
  let accumulator = 0;
  for (let at = 0; ; at += 1) {
    const code = program.readUInt16LE(at * 8);
    const [ifTrue, ifFalse] = [program[at * 8 + 2] as number, program[at * 8 + 3] as number];
    const value = program.readUInt32LE(at * 8 + 4);
    if (code === 0x06) return value;
    if (code === 0x20) accumulator = number;
    else at += (code === 0x15 ? accumulator === value : accumulator >= value) ? ifTrue : ifFalse;
  }
}

test("newer system calls: safe ones are allowed, others fail with ENOSYS, known ones keep the filter's result", (t) => {
  const leave = Buffer.alloc(8);
  leave.writeUInt16LE(0x06, 0);
  leave.writeUInt32LE(MARK, 4);
  const program = withNewerCalls(leave);
  for (const known of [0, 59, 450, ...ARM_CALLS, 0x40000000, 0x40000000 + 500])
    t.is(verdict(program, known), MARK, `call ${known}`);
  for (const harmless of [451, 452, 458, 462, 466])
    t.is(verdict(program, harmless), ALLOW, `call ${harmless}`);
  for (const unknown of [459, 461, 467, 900])
    t.is(verdict(program, unknown), ERRNO | ENOSYS, `call ${unknown}`);
});

const actionsOf = (call: string, capabilities: string[]) =>
  defaultSeccomp(capabilities, 'x64').syscalls.filter(({ names }) => names.includes(call));

test('seccomp profile: calls that need a capability are allowed only with it', (t) => {
  t.is(actionsOf('mount', []).length, 0);
  t.is(actionsOf('mount', ['CAP_SYS_ADMIN']).length, 1);
  t.is(actionsOf('chroot', ['CAP_SYS_CHROOT']).length, 1);
  t.is(actionsOf('openat', []).length, 1);
  for (const never of ['io_uring_setup', 'userfaultfd', 'keyctl', 'kexec_load'])
    t.is(actionsOf(never, []).length, 0, never);
});

test('seccomp profile: without CAP_SYS_ADMIN, clone cannot create namespaces and clone3 fails with ENOSYS', (t) => {
  t.is(actionsOf('clone', [])[0]?.args?.[0]?.value, 0x7e020000);
  t.is(actionsOf('clone3', [])[0]?.errnoRet, ENOSYS);
  t.is(actionsOf('clone', ['CAP_SYS_ADMIN'])[0]?.args, undefined);
  t.is(actionsOf('unshare', []).length, 0);
});

interface DockerProfile {
  readonly always: readonly string[];
  readonly architectures: Readonly<Record<string, string>>;
  readonly capabilities: Readonly<Record<string, string>>;
  readonly socketFamilies: { readonly below: number; readonly others: readonly number[] };
  readonly pairFamilies: readonly number[];
  readonly personalities: readonly number[];
}

const DOCKER = JSON.parse(
  readFileSync(new URL('../../../../../data/docker-seccomp.json', import.meta.url), 'utf8'),
) as DockerProfile;

/** Returns `CALL` for each call that is allowed with any arguments, and `CALL OPERATOR VALUE` for the others. */
function allowedByShoal(capabilities: readonly string[], architecture: string): string[] {
  const rules = defaultSeccomp(capabilities, architecture).syscalls;
  const allowed = rules.filter(({ action }) => action === 'SCMP_ACT_ALLOW');
  return distinct(
    allowed.flatMap(({ names, args }) =>
      names.map((name) => [name, ...(args ?? []).map(({ op, value }) => `${op} ${value}`)].join(' ')),
    ),
  );
}

function allowedByDocker(capabilities: readonly string[], architecture: string): string[] {
  const { always, architectures, socketFamilies, pairFamilies, personalities } = DOCKER;
  const names = [
    always.join(' '),
    architectures[architecture],
    ...capabilities.map((name) => DOCKER.capabilities[name]),
  ];
  return distinct([
    ...names.flatMap((text) => text?.split(' ') ?? []),
    `socket SCMP_CMP_LT ${socketFamilies.below}`,
    ...socketFamilies.others.map((family) => `socket SCMP_CMP_EQ ${family}`),
    ...pairFamilies.map((family) => `socketpair SCMP_CMP_EQ ${family}`),
    ...personalities.map((value) => `personality SCMP_CMP_EQ ${value}`),
    ...(capabilities.includes('CAP_SYS_ADMIN') ? [] : [`clone SCMP_CMP_MASKED_EQ ${0x7e020000}`]),
  ]);
}

function distinct(texts: readonly string[]): string[] {
  return [...new Set(texts)].sort();
}

test("seccomp profile: allows the same calls as Docker's, with each capability and on each architecture", (t) => {
  const each = Object.keys(DOCKER.capabilities).map((name) => [name]);
  for (const architecture of ['x64', 'arm64']) {
    for (const capabilities of [[], ...each, each.flat()]) {
      const title = `${architecture} ${capabilities.join(' ')}`;
      t.deepEqual(
        allowedByShoal(capabilities, architecture),
        allowedByDocker(capabilities, architecture),
        title,
      );
    }
  }
});
