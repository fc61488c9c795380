import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { CdiRegistry } from '#agent/core/cdi/registry.ts';
import { checkDeviceRequests, requestedEdits } from '#agent/core/cdi/requests.ts';
import { parseCdiSpec } from '#agent/core/cdi/spec-file.ts';
import type { DeviceRequest } from '#agent/core/containers/container-types.ts';

/** Returns a file whose devices each set the variable `D` to `mark` and their name. */
function specOf(kind: string, names: readonly string[], mark = ''): string {
  const devices = names.map((name) => ({ name, containerEdits: { env: [`D=${mark}${name}`] } }));
  return JSON.stringify({ cdiVersion: '0.6.0', kind, devices, containerEdits: { env: ['COMMON=1'] } });
}

/** Files are in the folders `etc` and `run`. */
function registryWith(t: ExecutionContext, files: Record<string, string>) {
  const root = mkdtempSync(join(tmpdir(), 'shoal-test-cdi-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  for (const [path, text] of Object.entries(files)) write(path, text);
  const registry = new CdiRegistry([join(root, 'etc'), join(root, 'run')]);
  const variables = (request: DeviceRequest) =>
    requestedEdits({ DeviceRequests: [request] }, () => registry.read()).flatMap(({ env = [] }) => env);
  return { registry, write, variables };
}

test('a file may be written as people write YAML', (t) => {
  const lines = [
    ...['\uFEFF# GPUs', '---', 'cdiVersion: 0.5.0', 'kind: example.com/gpu', 'containerEdits:', 'devices:'],
    ...[
      '- name: 0',
      '  containerEdits:',
      '    deviceNodes:',
      '    - {path: /dev/a, fileMode: 0660}',
      '    mounts:',
    ],
  ];
  t.deepEqual(parseCdiSpec(lines.join('\r\n')).devices, [
    { name: '0', containerEdits: { deviceNodes: [{ path: '/dev/a', fileMode: 0o660 }] } },
  ]);
});

test('an invalid file names its field', (t) => {
  const withEdits = (containerEdits: object) =>
    JSON.stringify({ cdiVersion: '1.0.0', kind: 'a.b/c', devices: [{ name: 'd', containerEdits }] });
  const cases = [
    ['', /the file must be object/],
    [withEdits({ mount: [] }), /\/devices\/0\/containerEdits must NOT have additional properties mount/],
    [withEdits({ deviceNodes: [{ path: 'null' }] }), /deviceNodes\/0\/path must match/],
    [withEdits({ env: ['A'] }), /env\/0 must match/],
    [specOf('gpu', ['0']), /device name gpu=0 is invalid/],
    [specOf('a.b/c', ['0', '0']), /a.b\/c=0 is invalid or repeated/],
  ] as const;
  for (const [text, message] of cases) t.throws(() => parseCdiSpec(text), { message });
});

test('a later folder wins, and a broken file or a conflict hides only its own devices', (t) => {
  const { registry, write, variables } = registryWith(t, {
    'etc/a.json': specOf('a.b/c', ['0', '1', '2']),
    'etc/b.json': specOf('a.b/c', ['2']),
    'etc/broken.yaml': '{',
    'etc/notes.txt': '{',
    'run/a.yaml': specOf('a.b/c', ['1'], 'new'),
  });
  const { devices, problems } = registry.read();
  t.deepEqual([...devices.keys()], ['a.b/c=0', 'a.b/c=1']);
  t.regex(
    problems.join('\n'),
    /^cannot use the spec file .*broken.yaml: .*\nconflicting device a.b\/c=2: .*$/,
  );
  t.deepEqual(variables({ Driver: 'cdi', DeviceIDs: ['a.b/c=1'] }), ['COMMON=1', 'D=new1']);
  write('run/a.yaml', specOf('a.b/c', ['1'], 'NEW'));
  t.deepEqual(variables({ Driver: 'cdi', DeviceIDs: ['a.b/c=1'] }), ['COMMON=1', 'D=NEW1']);
  t.throws(() => variables({ Driver: 'cdi', DeviceIDs: ['a.b/c=2'] }), {
    message: /unresolvable CDI devices a.b\/c=2\. The files in .* describe a.b\/c=0, a.b\/c=1; .*conflicting/,
  });
});

test('--gpus chooses devices of the vendor by count, id or all', (t) => {
  const { variables } = registryWith(t, {
    'etc/n.json': specOf('nvidia.com/gpu', ['0', '1', 'GPU-x', 'all']),
  });
  const Capabilities = [['other'], ['gpu', 'compute']];
  t.deepEqual(variables({ Count: -1, Capabilities }), ['COMMON=1', 'D=all']);
  t.deepEqual(variables({ Count: 2, Capabilities }), ['COMMON=1', 'D=0', 'D=1']);
  t.deepEqual(variables({ Driver: 'nvidia', DeviceIDs: ['GPU-x'], Capabilities }), ['COMMON=1', 'D=GPU-x']);
  t.deepEqual(variables({ Count: 0, Capabilities }), []);
  t.throws(() => variables({ Count: 2 ** 40, Capabilities }), { message: /devices nvidia.com\/gpu=2,/ });
  t.throws(() => variables({ Driver: 'amd', Count: 1, Capabilities: [['gpu']] }), {
    message: /could not select device driver "amd" with capabilities: \[\[gpu\]\].*amd-ctk cdi generate/,
  });
  t.throws(() => variables({ Count: 1, Capabilities: [['tpu']] }), {
    message: /Drivers are cdi, nvidia and amd/,
  });
});

test('requests that no machine can meet are refused', (t) => {
  const cases = [
    [{ Driver: 'cdi', Count: 1 }, /unexpected count/],
    [{ Options: { mode: 'a' } }, /unexpected options in device request: mode/],
    [{ Count: 1, DeviceIDs: ['0'] }, /both Count and DeviceIDs/],
  ] as const;
  for (const [request, message] of cases)
    t.throws(() => checkDeviceRequests({ DeviceRequests: [request] }), { message });
});
