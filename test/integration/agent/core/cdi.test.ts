import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { CdiEdits } from '#agent/core/cdi/spec-file.ts';
import { EngineLab } from '#test/support/engine/engine-lab.ts';

function describeGpu(lab: EngineLab, containerEdits: CdiEdits): void {
  const spec = { cdiVersion: '0.7.0', kind: 'nvidia.com/gpu', devices: [{ name: '0', containerEdits }] };
  mkdirSync(join(lab.folder, 'cdi'), { recursive: true });
  writeFileSync(join(lab.folder, 'cdi', 'gpu.json'), JSON.stringify(spec));
}

const NAME = 'nvidia.com/gpu=0';

test('a CDI device gives a container its nodes, mounts, variables, groups and hooks', async (t) => {
  await using lab = await EngineLab.open('cdi');
  const [library, state] = [join(lab.folder, 'library'), join(lab.folder, 'state')];
  writeFileSync(library, 'driver\n');
  describeGpu(lab, {
    env: ['GPU=yes', 'FROM_IMAGE=replaced'],
    additionalGids: [0, 44],
    deviceNodes: [{ path: '/dev/gpu0', hostPath: '/dev/zero', fileMode: 0o600 }],
    mounts: [{ hostPath: library, containerPath: '/lib/gpu.so', options: ['ro', 'bind'] }],
    hooks: [{ hookName: 'createContainer', path: '/bin/sh', args: ['sh', '-c', `cat > ${state}`] }],
  });
  const script = 'echo $GPU $FROM_IMAGE; id -G; cat /lib/gpu.so; head -c 3 /dev/gpu0 | wc -c';
  const requests = [
    { DeviceRequests: [{ Driver: 'cdi', DeviceIDs: [NAME] }] },
    { DeviceRequests: [{ Count: 1, Capabilities: [['gpu']] }] },
    { Devices: [{ PathOnHost: NAME, PathInContainer: NAME, CgroupPermissions: 'rwm' }] },
  ];
  for (const hostConfig of requests) {
    writeFileSync(state, '');
    const answer = await lab.shell(script, { User: '7:7' }, hostConfig);
    t.deepEqual(answer, { code: 0, out: 'yes replaced\n7 44\ndriver\n3\n', err: '' });
    t.regex(readFileSync(state, 'utf8'), /"bundle"/);
  }
  t.is((await lab.shell('ls /dev/gpu0')).code, 1);
});

test('a container does not start without its device, and does once the device is described', async (t) => {
  await using lab = await EngineLab.open('cdi');
  const id = await lab.create({ Cmd: ['true'] }, { DeviceRequests: [{ Count: 1, Capabilities: [['gpu']] }] });
  const start = () => lab.engine.containers.start(id);
  await t.throwsAsync(start, { message: /could not select device driver.*nvidia-ctk cdi generate/ });
  describeGpu(lab, { hooks: [{ hookName: 'poststop', path: '/bin/true' }] });
  await t.throwsAsync(start, { message: /the hook poststop is not implemented/ });
  describeGpu(lab, { deviceNodes: [{ path: '/dev/no-such-gpu' }] });
  await t.throwsAsync(start, { message: /no-such-gpu.*no such file/ });
  describeGpu(lab, { env: ['A=1'] });
  await t.notThrowsAsync(start);
});

test('hooks can write to a root that is read-only for the container, and a failed hook is named', async (t) => {
  await using lab = await EngineLab.open('cdi');
  const hostConfig = { ReadonlyRootfs: true, DeviceRequests: [{ Driver: 'cdi', DeviceIDs: [NAME] }] };
  const describeHook = (script: string) =>
    describeGpu(lab, {
      hooks: [
        { hookName: 'createContainer', path: '/bin/sh', args: ['sh', '-c', `cat >/dev/null; ${script}`] },
      ],
    });
  describeHook('echo linked > rootfs/cache');
  const { out, err } = await lab.shell('cat /cache; touch /other', {}, hostConfig);
  t.is(out, 'linked\n');
  t.regex(err, /Read-only file system/);
  describeHook('exit 3');
  await t.throwsAsync(lab.shell('true', {}, hostConfig), {
    message: /process: error executing hook `.bin.sh`/,
  });
});
