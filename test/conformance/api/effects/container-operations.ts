import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { ofCreate } from '#deploy/package/manual/api-inputs.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { tarOf } from '../../../integration/agent/core/image/support.ts';
import type { Query } from '../description.ts';
import { CAPABILITIES, checkFilters, type Effect, effect, FAR_AHEAD, LONG_AGO } from './effect.ts';
import type { EffectLab } from './lab.ts';

const script = (line: string): { Cmd: string[] } => ({ Cmd: ['sh', '-c', line] });

function untilLogged(lab: EffectLab, id: string, pattern: RegExp): Promise<boolean> {
  return waitFor(`the log has ${pattern}`, async () => pattern.test(await lab.logs(id)));
}

async function names(lab: EffectLab, query: Query): Promise<string[]> {
  const listed = await lab.get<{ Names: string[] }[]>('/containers/json', query);
  return listed.map(({ Names }) => Names.join().slice(1));
}

const list = effect(
  'containers: the list is filtered and limited',
  {
    'GET /containers/json':
      '?{all,limit,size} ?filters.{ancestor,before,since,expose,publish,exited,health,id,is-task,label,name,network,status,volume}',
    'GET /containers/{id}/json': '?size',
    'POST /containers/{id}/rename': '?name',
    ...ofCreate('?name Labels ExposedPorts'),
  },
  async (t, lab) => {
    await lab.post('/images/create', tarOf({ name: 'x' }), { fromSrc: '-', repo: 'other' });
    const HostConfig = {
      NetworkMode: 'bridge',
      Binds: ['listed:/v'],
      PortBindings: { '80/tcp': [{ HostPort: '8081' }] },
    };
    const Healthcheck = { Test: ['CMD', 'true'] };
    const a = await lab.start(
      { Labels: { k: 'v' }, ExposedPorts: { '81/tcp': {} }, Healthcheck, HostConfig },
      { name: 'ca' },
    );
    await lab.post(`/containers/${await lab.start(script('echo 1234 >/f; exit 3'), { name: 'cb' })}/wait`);
    const c = await lab.create({ Image: 'other', Labels: { 'com.docker.swarm.task.id': 'x' } });
    await lab.post(`/containers/${c}/rename`, undefined, { name: 'cc' });
    t.deepEqual([await names(lab, {}), await names(lab, { limit: 2 })], [['ca'], ['cc', 'cb']]);
    await checkFilters(t, (filters) => names(lab, { all: 1, filters }), {
      ...{
        ancestor: ['other', 'cc'],
        before: ['cb', 'ca'],
        since: ['cb', 'cc'],
        id: [a, 'ca'],
        name: ['^c[ab]$', 'ca cb'],
      },
      ...{
        expose: ['81', 'ca'],
        publish: ['8081', 'ca'],
        network: ['bridge', 'ca'],
        volume: ['listed', 'ca'],
      },
      ...{ exited: ['3', 'cb'], status: ['created', 'cc'], health: ['none', 'cb cc'] },
      ...{ label: ['k=v', 'ca'], 'is-task': ['true', 'cc'] },
    });
    const inspected = await lab.get<{ SizeRw: number }>('/containers/cb/json', { size: 1 });
    t.true(inspected.SizeRw >= 5);
    t.like(await lab.get('/containers/json', { size: 1, filters: { exited: ['3'] } }), [
      { SizeRw: inspected.SizeRw },
    ]);
  },
);

const logs = effect(
  'logs: streams, times and the number of lines select the output',
  { 'GET /containers/{id}/logs': '?{follow,stdout,stderr,since,until,timestamps,tail}' },
  async (t, lab) => {
    const id = await lab.start(
      script('echo a; echo b; echo c >&2; until [ -e /go ]; do sleep 0.1; done; echo d'),
    );
    await untilLogged(lab, id, /b.*c|c.*b/s);
    t.is(await lab.logs(id, { stdout: 0 }), 'c');
    t.regex(await lab.logs(id, { tail: 1, timestamps: 1 }), /^\d{4}-\S+Z [bc]$/);
    t.deepEqual(
      [await lab.logs(id, { since: FAR_AHEAD }), await lab.logs(id, { until: LONG_AGO })],
      ['', ''],
    );
    const following = lab.logs(id, { stderr: 0, follow: 1 });
    await lab.exec(id, 'touch /go');
    t.is(await following, 'a\nb\nd');
  },
);

const ATTACH_INPUTS = '?{detachKeys,logs,stream,stdin,stdout,stderr}';
const CTRL_X = Buffer.of(0x18);

/** Sends input, and returns the words that arrive until the daemon ends the connection. */
async function wordsOf(connection: Duplex, input: string | Buffer = ''): Promise<string> {
  if (input.length > 0) connection.write(input);
  const words = (await text(connection)).match(/[a-z]+/g) ?? [];
  return words.join(' ');
}

function attachEffect(operation: string): Effect {
  return effect(
    `${operation}: carries the chosen streams`,
    { [operation]: ATTACH_INPUTS },
    async (t, lab) => {
      const attach = (id: string, query: Query) =>
        lab.connect({ line: operation.replace('{id}', id), query });
      const id = await lab.start({
        ...script('echo early; read x; echo $x; echo error >&2'),
        OpenStdin: true,
      });
      await untilLogged(lab, id, /early/);
      // The first line may still be on its way to the daemon.
      t.regex(
        await wordsOf(await attach(id, { stream: 1, stdin: 1, stdout: 1 }), 'input\n'),
        /^(early )?input$/,
      );
      await untilLogged(lab, id, /error/);
      t.is(await wordsOf(await attach(id, { logs: 1, stderr: 1 })), 'error');
      const terminal = await lab.start({ Tty: true, OpenStdin: true });
      await wordsOf(await attach(terminal, { stream: 1, stdin: 1, detachKeys: 'ctrl-x' }), CTRL_X);
      t.like(await lab.get(`/containers/${terminal}/json`), { State: { Running: true } });
    },
  );
}

/** Prints the name of the signal that ends it. */
const TRAPS = script(
  'for s in USR1 USR2; do trap "echo $s; exit" $s; done; echo ready; while :; do sleep 1 & wait; done',
);

const signals = effect(
  'stop, restart, kill: send the signal, and wait for the given time',
  {
    ...ofCreate('StopSignal StopTimeout'),
    'POST /containers/{id}/stop': '?signal ?t',
    'POST /containers/{id}/restart': '?signal ?t',
    'POST /containers/{id}/kill': '?signal',
  },
  async (t, lab) => {
    const cases = [
      ['stop', {}],
      ...['stop', 'restart', 'kill'].map((verb) => [verb, { signal: 'USR2' }] as const),
    ] as const;
    for (const [verb, query] of cases) {
      const id = await lab.start({ ...TRAPS, StopSignal: 'USR1' });
      await untilLogged(lab, id, /ready/);
      await lab.post(`/containers/${id}/${verb}`, undefined, query);
      await t.notThrowsAsync(untilLogged(lab, id, 'signal' in query ? /USR2/ : /USR1/));
    }
    // As the first process, `sleep` ignores the signal, so a request that did not limit the wait would never end.
    const endless = await lab.start({ StopTimeout: -1 });
    for (const verb of ['restart', 'stop'])
      await lab.post(`/containers/${endless}/${verb}`, undefined, { t: 0 });
    const hasty = await lab.start({
      ...script('trap "sleep 5; exit 0" TERM; echo ready; sleep 1000 & wait'),
      StopTimeout: 0,
    });
    await untilLogged(lab, hasty, /ready/);
    await lab.post(`/containers/${hasty}/stop`);
    t.like(await lab.post(`/containers/${hasty}/wait`), { StatusCode: 137 });
  },
);

const wait = effect(
  'wait: answers at once, at the next exit, or after the removal',
  {
    'POST /containers/{id}/wait': '?condition={not-running,next-exit,removed}',
    ...ofCreate('HostConfig.AutoRemove'),
  },
  async (t, lab) => {
    const id = await lab.create({ ...script('exit 3'), HostConfig: { AutoRemove: true } });
    const path = `/containers/${id}/wait`;
    t.like(await lab.post(path, undefined, { condition: 'not-running' }), { StatusCode: 0 });
    const exit = await lab.begin({ line: `POST ${path}`, query: { condition: 'next-exit' } });
    const removal = await lab.begin({ line: `POST ${path}`, query: { condition: 'removed' } });
    await lab.post(`/containers/${id}/start`);
    for (const response of [exit, removal]) t.regex(await text(response), /"StatusCode":3/);
    await t.throwsAsync(lab.get(`/containers/${id}/json`), { message: /No such container/ });
  },
);

const removal = effect(
  'remove, prune: take running containers, volumes, links and filters into account',
  {
    'DELETE /containers/{id}': '?{v,force,link}',
    'POST /containers/prune': '?filters.{until,label,label!}',
    ...ofCreate('HostConfig.Links'),
  },
  async (t, lab) => {
    const db = await lab.start(
      { Volumes: { '/v': {} }, HostConfig: { NetworkMode: 'bridge' } },
      { name: 'db' },
    );
    const app = await lab.start(
      { HostConfig: { NetworkMode: 'bridge', Links: ['db:store'] } },
      { name: 'app' },
    );
    t.regex(await lab.exec(app, 'cat /etc/hosts'), /\sstore\b/);
    await lab.delete('/containers/app%2Fstore', { link: 1 });
    t.deepEqual(await names(lab, {}), ['app', 'db']);
    const { Mounts } = await lab.get<{ Mounts: [{ Name: string }] }>(`/containers/${db}/json`);
    await t.throwsAsync(lab.delete(`/containers/${db}`), { message: /running/ });
    await lab.delete(`/containers/${db}`, { force: 1, v: 1 });
    await t.throwsAsync(lab.get(`/volumes/${Mounts[0].Name}`), { message: /no such volume/i });
    const [plain, marked] = [await lab.create(), await lab.create({ Labels: { k: 'v' } })];
    await lab.create({ Labels: { other: 'v' } });
    const prune = async (filters: object) =>
      (await lab.post<{ ContainersDeleted: string[] | null }>('/containers/prune', undefined, { filters }))
        .ContainersDeleted ?? [];
    await checkFilters(t, prune, { until: [LONG_AGO, ''], label: ['k', marked], 'label!': ['other', plain] });
  },
);

const archives = effect(
  'archive: reads and writes the path, with the owner and protection that the request asks for',
  {
    'HEAD /containers/{id}/archive': '?path',
    'GET /containers/{id}/archive': '?path',
    'PUT /containers/{id}/archive': '?{path,noOverwriteDirNonDir,copyUIDGID} body',
  },
  async (t, lab) => {
    const id = await lab.start({ User: '12:34' });
    const archive = `/containers/${id}/archive`;
    const put = (name: string, query: Query) =>
      lab.send({ line: `PUT ${archive}`, query, body: tarOf({ name, content: 'text' }) });
    await put('note', { path: '/data', copyUIDGID: 1 });
    t.is(await lab.exec(id, 'stat -c %u:%g /data/note'), '12:34');
    await t.throwsAsync(put('data', { path: '/', noOverwriteDirNonDir: 1 }), { message: /cannot overwrite/ });
    const query = { path: '/data/note' };
    t.regex((await lab.send({ line: `GET ${archive}`, query })).text, /^note\0.*text/s);
    const { headers } = await lab.send({ line: `HEAD ${archive}`, query });
    t.like(JSON.parse(atob(String(headers['x-docker-container-path-stat']))), { name: 'note', size: 4 });
  },
);

const usage = effect(
  'top, stats, resize: answer in the requested form',
  {
    'GET /containers/{id}/top': '?ps_args',
    'GET /containers/{id}/stats': '?stream ?one-shot',
    'POST /containers/{id}/resize': '?h ?w',
  },
  async (t, lab) => {
    const id = await lab.start({ Tty: true });
    t.like(await lab.get(`/containers/${id}/top`, { ps_args: '-o pid,comm' }), {
      Titles: ['PID', 'COMMAND'],
    });
    const stats = (query: Query) => lab.get<{ preread: string }>(`/containers/${id}/stats`, query);
    t.regex((await stats({ stream: 0, 'one-shot': 1 })).preread, /^0001-/);
    t.notRegex((await stats({ stream: 0 })).preread, /^0001-/);
    await lab.post(`/containers/${id}/resize`, undefined, { h: 11, w: 22 });
    await t.notThrowsAsync(
      waitFor('the size', async () => (await lab.exec(id, 'stty size </dev/console')) === '11 22'),
    );
  },
);

/** Prints the terminal's size once it has one: crun sets it while the command of an exec is already starting. */
const SIZE = 'until stty size 2>/dev/null | grep .; do :; done';

const execSettings = effect(
  'exec: the command has its settings and the chosen streams',
  {
    'POST /containers/{id}/exec':
      'Cmd Env User WorkingDir Privileged AttachStdout AttachStderr Tty ConsoleSize',
    'POST /exec/{id}/start': 'Tty ConsoleSize Detach',
  },
  async (t, lab) => {
    const id = await lab.start();
    t.is(
      await lab.exec(id, 'echo $A $(id -u) $PWD', { Env: ['A=a'], User: '12', WorkingDir: '/data' }),
      'a 12 /data',
    );
    t.is(await lab.exec(id, CAPABILITIES, { Privileged: true }), '4097');
    t.is(await lab.exec(id, 'echo out; echo err >&2', { AttachStdout: false }), 'err');
    t.is(await lab.exec(id, 'echo out; echo err >&2', { AttachStderr: false }), 'out');
    t.is(await lab.exec(id, SIZE, { Tty: true, ConsoleSize: [11, 22] }, { Tty: true }), '11 22');
    t.is(await lab.exec(id, SIZE, { Tty: true }, { Tty: true, ConsoleSize: [33, 44] }), '33 44');
    t.is(await lab.exec(id, 'echo out; sleep 1000', {}, { Detach: true }), '');
  },
);

const execTerminal = effect(
  'exec: a terminal takes input, a new size and the detach keys',
  { 'POST /containers/{id}/exec': 'AttachStdin DetachKeys', 'POST /exec/{id}/resize': '?h ?w' },
  async (t, lab) => {
    const id = await lab.start();
    const { Id } = await lab.post<{ Id: string }>(`/containers/${id}/exec`, {
      ...script('echo ready; read x; echo $x $(stty size) >/size; sleep 1000'),
      ...{ Tty: true, AttachStdin: true, AttachStdout: true, DetachKeys: 'ctrl-x' },
    });
    const connection = await lab.connect({ line: `POST /exec/${Id}/start`, body: { Tty: true } });
    await once(connection, 'readable');
    await lab.post(`/exec/${Id}/resize`, undefined, { h: 11, w: 22 });
    connection.write('input\n');
    await waitFor('the input has arrived', async () => (await lab.exec(id, 'cat /size')) === 'input 11 22');
    await wordsOf(connection, CTRL_X);
    t.like(await lab.get(`/exec/${Id}/json`), { Running: true });
  },
);

export const CONTAINER_OPERATIONS: readonly Effect[] = [
  ...[list, logs, signals, wait, removal, archives, usage, execSettings, execTerminal],
  ...['POST /containers/{id}/attach', 'GET /containers/{id}/attach/ws'].map(attachEffect),
];
