import { dirname, join } from 'node:path';
import test from 'ava';
import type { HostConfig } from '#agent/core/containers/container-types.ts';
import type { ApiError } from '#proto/api/client.ts';
import { leftoversOf } from '#test/support/engine/engine-lab.ts';
import { ContainerApiLab } from './api-lab.ts';

/*
 * Requests that Docker refuses, with its status and the words that its clients and its own tests match.
 */

let api: ContainerApiLab;
let running: string;
let stopped: string;

test.before(async () => {
  api = await ContainerApiLab.open('refusals');
  running = await api.run();
  stopped = await api.create();
  const links = 'cd /v; mkdir sub; ln -s / root; ln -s root again; ln -s ../.. up';
  await api.shell(links, { HostConfig: { Binds: ['links:/v'] } });
});

test.after.always(async (t) => {
  await api[Symbol.asyncDispose]();
  t.deepEqual(leftoversOf(api.lab.instance), [], 'nothing is left on the machine');
});

const create = (HostConfig: HostConfig) => api.create({ HostConfig });
const run = (HostConfig: HostConfig) => api.run({ HostConfig });
const post = (path: string, body?: object) => api.call(`POST ${path}`, { body });
const postText = (path: string, text: string) =>
  api.call(`POST ${path}`, { content: { type: 'application/json', data: Buffer.from(text) } });
const subpath = (Subpath: string) =>
  run({ Mounts: [{ Type: 'volume', Source: 'links', Target: '/v', VolumeOptions: { Subpath } }] });
const dataRoot = () => join(api.lab.folder, 'data');

async function execInKilled(): Promise<string> {
  const id = await api.run();
  const { Id } = await api.call<{ Id: string }>(`POST /containers/${id}/exec`, { body: { Cmd: ['true'] } });
  await post(`/containers/${id}/kill`);
  return Id;
}

const REFUSALS: readonly (readonly [
  what: string,
  send: () => Promise<unknown>,
  status: number,
  words: RegExp,
])[] = [
  [
    'create: an empty annotation key',
    () => create({ Annotations: { '': 'a' } }),
    400,
    /^invalid Annotations: the empty string/,
  ],
  ['create: negative CPU shares', () => create({ CpuShares: -1 }), 400, /^invalid CPU shares \(-1\)/],
  [
    'create: the PID namespace of a missing container',
    () => create({ PidMode: 'container:nope' }),
    400,
    /^No such container: nope$/,
  ],
  [
    'create: an unknown security option',
    () => create({ SecurityOpt: ['writeable-cgroups=true'] }),
    400,
    /^invalid --security-opt 2/,
  ],
  [
    'create: a security switch that is neither on nor off',
    () => create({ SecurityOpt: ['no-new-privileges=yes'] }),
    400,
    /^invalid --security-opt 2/,
  ],
  [
    'create: a private bind of the data root',
    () => create({ Binds: [`${dataRoot()}:/d:rprivate`] }),
    400,
    /"rslave" or "rshared"/,
  ],
  [
    'create: a bind above the data root that follows only one mount',
    () =>
      create({
        Mounts: [
          { Type: 'bind', Source: dirname(dataRoot()), Target: '/d', BindOptions: { Propagation: 'slave' } },
        ],
      }),
    400,
    /"rslave" or "rshared"/,
  ],
  ['create: I/O limits of Windows', () => create({ IOMaximumIOps: 1 }), 400, /^Invalid QoS settings/],
  ['create: a block I/O weight below 10', () => create({ BlkioWeight: 5 }), 400, /^Range of blkio weight/],
  [
    'stats: a stream of one sample',
    () => api.call(`GET /containers/${running}/stats?one-shot=1`),
    400,
    /^cannot have stream=true and one-shot=true$/,
  ],
  [
    'connect: a container with NetworkDisabled',
    async () =>
      post('/networks/bridge/connect', {
        Container: await api.create({ NetworkDisabled: true, HostConfig: { NetworkMode: 'bridge' } }),
      }),
    403,
    /private \(none\) mode/,
  ],
  [
    'attach: a WebSocket without an upgrade',
    () => api.call(`GET /containers/${running}/attach/ws`),
    400,
    /^no upgrade .*"Upgrade: websocket"/,
  ],
  [
    'attach: a WebSocket with another protocol',
    () => api.call(`GET /containers/${running}/attach/ws`, { headers: { upgrade: 'foo' } }),
    400,
    /^protocol foo not supported/,
  ],
  ['start: an empty command', () => api.run({ Cmd: [''] }), 400, /exec: "": /],
  [
    'start: the PID namespace of a stopped container',
    () => run({ PidMode: `container:${stopped}` }),
    500,
    /^failed to join PID namespace: container \w{64} is not running$/,
  ],
  [
    'start: the IPC namespace of a stopped container',
    () => run({ IpcMode: `container:${stopped}` }),
    409,
    /^failed to join IPC namespace: .* is not running$/,
  ],
  [
    'start: a private IPC namespace',
    () => run({ IpcMode: `container:${running}` }),
    400,
    /non-shareable IPC .*--ipc=shareable/,
  ],
  ...['root', 'again', 'up'].map(
    (link) =>
      [
        `start: a subpath that leaves its volume by the link "${link}"`,
        () => subpath(link),
        400,
        /^path concatenation escapes the base directory/,
      ] as const,
  ),
  ['start: a missing subpath', () => subpath('none'), 400, /^cannot access path /],
  [
    'kill: a number after SIG',
    () => post(`/containers/${running}/kill?signal=SIG42`),
    400,
    /^invalid signal: SIG42$/,
  ],
  [
    'update: a restart policy with --rm',
    async () =>
      post(`/containers/${await create({ AutoRemove: true })}/update`, { RestartPolicy: { Name: 'always' } }),
    409,
    /AutoRemove is enabled/,
  ],
  [
    'resize: no height',
    () => post(`/containers/${running}/resize?w=1`),
    400,
    /^invalid resize height "": invalid syntax$/,
  ],
  [
    'resize: a word as width',
    () => post(`/containers/${running}/resize?h=1&w=x`),
    400,
    /^invalid resize width "x": invalid syntax$/,
  ],
  [
    'resize: a negative height',
    () => post(`/containers/${running}/resize?h=-1&w=1`),
    400,
    /^invalid resize height "-1": value out of range$/,
  ],
  [
    'cp: from a file with a final slash',
    () => api.call(`GET /containers/${stopped}/archive?path=/etc/passwd/`),
    400,
    /not a directory$/,
  ],
  [
    'cp: from below a file',
    () => api.call(`GET /containers/${running}/archive?path=/etc/passwd/x`),
    400,
    /not a directory$/,
  ],
  [
    'cp: into a file with a final slash',
    () => api.call(`PUT /containers/${running}/archive?path=/etc/passwd/`),
    400,
    /not a directory$/,
  ],
  [
    'exec: an unknown user',
    () => post(`/containers/${running}/exec`, { Cmd: ['id'], User: 'nobody' }),
    400,
    /^unable to find user nobody: no matching entries in passwd file$/,
  ],
  [
    'exec: an unknown group',
    () => post(`/containers/${running}/exec`, { Cmd: ['id'], User: '1:none' }),
    400,
    /^unable to find group none/,
  ],
  [
    'exec start: in a container that has ended',
    async () => post(`/exec/${await execInKilled()}/start`, {}),
    409,
    /is not running$/,
  ],
  [
    'exec resize: in a container that has ended',
    async () => post(`/exec/${await execInKilled()}/resize?h=1&w=1`),
    409,
    /is not running$/,
  ],
  [
    'exec start: broken JSON for a missing exec',
    () => postText('/exec/none/start', '{invalid'),
    400,
    /^invalid JSON: invalid character 'i' looking for beginning of object key string/,
  ],
  [
    'JSON: a word as value',
    () => postText('/containers/create', '{"a": x}'),
    400,
    /^invalid JSON: invalid character 'x' looking for beginning of value$/,
  ],
  [
    'JSON: a missing comma',
    () => postText('/containers/create', '{"a": 1 "b"}'),
    400,
    /invalid character '"' after object key:value pair/,
  ],
  [
    'JSON: a missing end',
    () => postText('/containers/create', '{"a": 1'),
    400,
    /^invalid JSON: unexpected EOF$/,
  ],
];

for (const [what, send, status, message] of REFUSALS)
  test.serial(`${what} is refused with ${status}`, async (t) => {
    const error = (await t.throwsAsync(send(), { message })) as ApiError;
    t.is(error.status, status);
  });
