import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { RunRequest } from '#agent/core/containers/instructions/instruction-runner.ts';
import { engineGroup } from '#agent/core/defaults.ts';
import { Cgroup } from '#agent/core/linux/cgroups/cgroup.ts';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { readUsedMemory } from '#agent/core/linux/cgroups/cgroup-memory.ts';
import { changeLimits } from '#agent/core/linux/cgroups/cgroup-update.ts';
import { mount, unmountDetach } from '#agent/core/linux/sys.ts';
import { randomId } from '#agent/core/names.ts';
import { systemClock } from '#proto/base/clock.ts';
import { systemRandom } from '#proto/base/random.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';

const MIB = 1024 ** 2;

let lab: EngineLab;

test.before(async () => {
  lab = await EngineLab.open('steps');
});

test.after.always(async (t) => {
  await lab[Symbol.asyncDispose]();
  t.deepEqual(leftoversOf(lab.instance), [], 'nothing is left on the machine');
});

/** Returns a build instruction that runs a shell command on the busybox image, and a list that receives its output. */
function requestOf(line: string, more: Partial<RunRequest> = {}): { request: RunRequest; said: string[] } {
  const id = randomId(systemRandom);
  const [upper, work] = ['upper', 'work'].map((name) => join(lab.folder, 'steps', id, name)) as [
    string,
    string,
  ];
  for (const folder of [upper, work]) mkdirSync(folder, { recursive: true });
  const output: string[] = [];
  const request: RunRequest = {
    id,
    lowers: [join(lab.folder, 'busybox')],
    upper,
    work,
    args: ['sh', '-c', line],
    env: ['PATH=/bin'],
    workdir: '/',
    user: '',
    network: 'none',
    host: {},
    mounts: [],
    files: [],
    sockets: [],
    style: 'classic',
    output: async (stream, data) => void output.push(`${stream}: ${data}`),
    signal: new AbortController().signal,
    ...more,
  };
  return { request, said: output };
}

test('build instruction: returns output and exit code, and only its own changes are in its folder', async (t) => {
  const { request, said } = requestOf('echo out; echo made > /made; pwd; exit 3', { workdir: '/not/there' });
  t.deepEqual(await lab.engine.instructions.run(request), { exitCode: 3 });
  t.is(said.join('').replaceAll('stdout: ', ''), 'out\n/not/there\n');
  t.is(readFileSync(join(request.upper, 'made'), 'utf8'), 'made\n');
  t.deepEqual(readdirSync(request.upper).sort(), ['made', 'not']);
  rmSync(join(lab.folder, 'steps', request.id), { recursive: true });
});

test('build instruction: host-gateway is the address of the default bridge with both builders', async (t) => {
  for (const style of ['classic', 'buildkit'] as const) {
    const { request, said } = requestOf('grep gate /etc/hosts', {
      style,
      host: { ExtraHosts: ['gate:host-gateway'] },
    });
    await lab.engine.instructions.run(request);
    t.is(
      said.join('').replaceAll('stdout: ', ''),
      `${lab.engine.modules.networks.find('bridge').gateway}\tgate\n`,
    );
  }
});

test('build instruction: an aborted instruction is killed and rejects at once', async (t) => {
  const given = new AbortController();
  const { request } = requestOf('echo up; sleep 1000', {
    signal: given.signal,
    output: async () => given.abort(new Error('cancelled')),
  });
  await t.throwsAsync(lab.engine.instructions.run(request), { message: 'cancelled' });
  t.deepEqual(lab.engine.containers.all(), []);
});

test('build instruction: a failed start is reported with its reason', async (t) => {
  await t.throwsAsync(lab.engine.instructions.run(requestOf('', { args: ['nosuch'] }).request), {
    message: /exec: "nosuch": executable file not found in \$PATH/,
  });
  await t.throwsAsync(lab.engine.instructions.run(requestOf('true', { user: 'nosuch' }).request), {
    message: /unable to find user nosuch/,
  });
});

test('build instruction: the kernel kills it first when memory runs out, with both builders', async (t) => {
  for (const style of ['classic', 'buildkit'] as const) {
    const { request, said } = requestOf('cat /proc/self/oom_score_adj', { style });
    await lab.engine.instructions.run(request);
    t.deepEqual(said, ['stdout: 1000\n']);
  }
});

test('build instruction: an instruction that is killed for memory reports its limit', async (t) => {
  const limitBytes = 16 * 1024 ** 2;
  const { request } = requestOf('dd if=/dev/zero of=/dev/null bs=64M count=1', {
    host: { Memory: limitBytes, MemorySwap: limitBytes },
  });
  t.deepEqual(await lab.engine.instructions.run(request), {
    exitCode: 137,
    outOfMemory: { limitBytes, swapBytes: 0, isRequested: true },
  });
});

test.serial(
  'build instructions: parallel instructions share the memory that the node can spare, and no container is killed',
  async (t) => {
    const group = new Cgroup({ layout: readCgroupLayout(), path: engineGroup(lab) }, { clock: systemClock });
    // dd keeps its buffer while the pipe is full.
    const id = await lab.run(
      { Cmd: ['sh', '-c', 'dd if=/dev/zero bs=130M count=1 | sleep 600'] },
      { OomScoreAdj: 500 },
    );
    t.teardown(() => lab.engine.containers.remove(id, { force: true }));
    changeLimits(group, { memory: 200 * MIB });
    t.teardown(() => changeLimits(group, { memory: 2 ** 50 }));
    await waitFor('the container is large', () => readUsedMemory(group.layout, group.path) > 130 * MIB);
    const ended = new AbortController();
    t.teardown(() => ended.abort());
    const source = join(lab.folder, 'shared');
    mkdirSync(source);
    const mounts = [
      { type: 'bind', source, destination: '/shared', mode: '', rw: false, propagation: 'rprivate' },
    ] as const;
    const line =
      'echo up; until [ -e /shared/grow ]; do sleep 0.05; done; exec dd if=/dev/zero of=/dev/null bs=20M count=100000';
    const planned = [1, 2, 3, 4].map(() => requestOf(line, { mounts, signal: ended.signal }));
    const instructions = planned.map(({ request }) => lab.engine.instructions.run(request));
    await waitFor('all steps have started', () => planned.every(({ said }) => said.length > 0));
    writeFileSync(join(source, 'grow'), '');
    const first = await Promise.race(instructions).finally(() => ended.abort());
    await Promise.allSettled(instructions);
    t.like(first, { exitCode: 137, outOfMemory: { isRequested: false } });
    t.is(
      new Cgroup({ layout: group.layout, path: `${group.path}/${id}` }, { clock: systemClock }).oomKills(),
      0,
    );
  },
);

test.serial(
  'build instructions: an instruction that cannot start because others use all memory says so',
  async (t) => {
    const builds = new Cgroup(
      { layout: readCgroupLayout(), path: `${engineGroup(lab)}/builds` },
      { clock: systemClock },
    );
    mkdirSync(builds.folder('memory'), { recursive: true });
    changeLimits(builds, { memory: 4096 });
    await t.throwsAsync(lab.engine.instructions.run(requestOf('true').request), {
      message: /use all the memory that this node can spare for builds/,
    });
    t.deepEqual(await lab.engine.instructions.run(requestOf('true').request), { exitCode: 0 });
  },
);

for (const [lacking, line] of [
  ['space', 'head -c 10200000 /dev/zero >/large'],
  ['inodes', 'seq 970 | xargs touch'],
])
  test.serial(
    `build instructions: an instruction that takes the last ${lacking} of the disk is stopped`,
    async (t) => {
      const disk = join(lab.folder, `little-${lacking}`);
      const [upper, work] = [join(disk, 'upper'), join(disk, 'work')];
      mkdirSync(disk);
      mount('tmpfs', disk, 'tmpfs', 0, 'size=10m,nr_inodes=1000');
      t.teardown(() => unmountDetach(disk));
      for (const folder of [upper, work]) mkdirSync(folder);
      await t.throwsAsync(
        lab.engine.instructions.run(requestOf(`${line}; sleep 30`, { upper, work }).request),
        {
          message: new RegExp(`^no space left on device: .* remaining ${lacking} `),
        },
      );
    },
  );
