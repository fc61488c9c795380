import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { MountPoint } from '#agent/core/containers/record.ts';
import { EventBus } from '#agent/core/events.ts';
import { FileHelpers } from '#agent/core/files/helpers/file-helpers.ts';
import { volumeMount } from '#agent/core/files/mount-config.ts';
import { VolumeClaims } from '#agent/core/files/volume-claims.ts';
import { LocalVolumes } from '#agent/core/files/volumes.ts';
import { EngineState } from '#agent/core/state.ts';
import { VolumeDrivers } from '#agent/core/volume-plugins/volume-drivers.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { MockPlugin } from '#test/support/engine/mock-plugin.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { repeatUntil, waitFor } from '#test/support/wait-for.ts';

const DATA: readonly MountPoint[] = [
  { ...volumeMount({ destination: '/data', mode: '', rw: true }), name: 'data', driver: 'mock' },
];

/** The volumes of one engine on a virtual clock, and the plugin `mock`. */
class Lab {
  readonly folder = mkdtempSync(join(tmpdir(), 'shoal-test-drivers-'));
  readonly socket = join(this.folder, 'plugins/mock.sock');
  readonly clock = new VirtualClock();
  readonly plugin = new MockPlugin(join(this.folder, 'storage'));
  readonly #state = new EngineState({ folder: join(this.folder, 'engine') });
  drivers = this.#open();

  static async start(t: ExecutionContext): Promise<Lab> {
    const lab = new Lab();
    t.teardown(() => lab.#close());
    await lab.plugin.listen(lab.socket);
    await lab.drivers.create({ name: 'data', driver: 'mock' });
    lab.drivers.resume();
    return lab;
  }

  async restart(adopted: readonly string[] = []): Promise<void> {
    await this.drivers[Symbol.asyncDispose]();
    this.drivers = this.#open();
    for (const holder of adopted) this.drivers.adopt(DATA, holder);
    this.drivers.resume();
  }

  /** Lets the plugin perform the next call of a method without answering. Resolves when it has. */
  swallow(method: string): Promise<void> {
    return new Promise((resolve) =>
      this.plugin.faults.set(method, (_response, perform) => {
        this.plugin.faults.delete(method);
        perform();
        resolve();
      }),
    );
  }

  answer(method: string, text: string, status = 200): void {
    this.plugin.faults.set(method, (response) => response.writeHead(status).end(text));
  }

  #open(): VolumeDrivers {
    const { clock, folder } = this;
    const [events, helpers] = [new EventBus({ clock }), new FileHelpers({}, { clock })];
    const modules = { clock, events, helpers, random: systemRandom, log: nullLog };
    const claims = new VolumeClaims(this.#state.facts);
    const ofLocal = { ...modules, claims, table: this.#state.volumes, usedBy: () => [] };
    const local = new LocalVolumes({ folder: join(folder, 'volumes') }, ofLocal);
    const table = this.#state.pluginVolumes;
    return new VolumeDrivers({ pluginFolders: [join(folder, 'plugins')] }, { ...modules, local, table });
  }

  async #close(): Promise<void> {
    await this.drivers[Symbol.asyncDispose]();
    await this.plugin[Symbol.asyncDispose]();
    this.#state[Symbol.dispose]();
    rmSync(this.folder, { recursive: true });
  }
}

test('volume of another node: is listed, found by its name alone, and not created again', async (t) => {
  const { drivers, plugin } = await Lab.start(t);
  mkdirSync(plugin.path('theirs'));
  plugin.calls.length = 0;
  t.like((await drivers.list()).volumes, [{ name: 'data' }, { name: 'theirs', scope: 'global' }]);
  t.like(await drivers.inspect('theirs'), { driver: 'mock', mountpoint: '' });
  t.like(await drivers.create({ name: 'theirs' }), { driver: 'mock' });
  t.false(plugin.calls.includes('Create'));
});

test('names: belong to one driver, and are never paths', async (t) => {
  const { drivers } = await Lab.start(t);
  t.like(await drivers.create({ name: 'plain' }), { driver: 'local' });
  await t.throwsAsync(drivers.create({ name: 'plain', driver: 'mock' }), { code: 'CONFLICT' });
  await t.throwsAsync(drivers.create({ name: 'data', driver: 'local' }), { message: /'mock' already has/ });
  for (const name of ['..', '../x', 'a\nb'])
    await t.throwsAsync(drivers.create({ name, driver: 'mock' }), { code: 'INVALID_ARGUMENT' });
});

test('absent plugin: its stored volume is listed with a warning and never becomes a local one', async (t) => {
  const lab = await Lab.start(t);
  await lab.plugin[Symbol.asyncDispose]();
  await lab.restart();
  const { volumes, warnings } = await lab.drivers.list();
  t.like(volumes, [{ name: 'data', driver: 'mock', scope: 'global' }]);
  t.regex(warnings.join(), /^list mock: plugin mock has no socket or spec file/);
  await t.throwsAsync(lab.drivers.create({ name: 'data' }), { code: 'UNAVAILABLE' });
  const failing = [lab.drivers.use(DATA, 'c'), lab.drivers.remove('data')];
  const failed = failing.map((work) => t.throwsAsync<Error>(work, { message: /has no socket/ }));
  await lab.clock.advance(10_000);
  await Promise.all(failed);
  t.false(existsSync(join(lab.folder, 'volumes/data')));

  const forced = t.throwsAsync(lab.drivers.remove('data', true), { message: /has forgotten the volume/ });
  await lab.clock.advance(10_000);
  await forced;
  t.like(await lab.drivers.create({ name: 'data' }), { driver: 'local' });
});

test('volume that the plugin has lost: is not found until force frees its name', async (t) => {
  const { drivers, plugin } = await Lab.start(t);
  rmSync(plugin.path('data'), { recursive: true });
  for (const work of [() => drivers.create({ name: 'data' }), () => drivers.remove('data')])
    await t.throwsAsync<Error>(work, { code: 'NOT_FOUND', message: /no volume data.*rm --force data/ });
  await drivers.remove('data', true);
  t.is(await drivers.driverOf('data'), undefined);
});

test('restarting plugin: a mount waits for its socket', async (t) => {
  const lab = await Lab.start(t);
  await lab.plugin[Symbol.asyncDispose]();
  const mounted = lab.drivers.use(DATA, 'c');
  await lab.clock.advance(5_000);
  await lab.plugin.listen(lab.socket);
  await lab.clock.advance(250);
  t.like(await mounted, [{ source: lab.plugin.path('data') }]);
});

test('silent plugin: delays a list by 5 s, gets no local volume in its place, and delays no other request', async (t) => {
  const lab = await Lab.start(t);
  const asked = Promise.all([lab.swallow('List'), lab.swallow('Get')]);
  const list = lab.drivers.list();
  const refused = t.throwsAsync(lab.drivers.create({ name: 'new' }), {
    message: /whether plugin mock has volume new/,
  });
  await asked;
  await lab.drivers.create({ name: 'plain', driver: 'local' });
  t.like(await lab.drivers.inspect('plain'), { driver: 'local' });
  await lab.clock.advance(5_000);
  t.regex((await list).warnings.join(), /did not respond to VolumeDriver.List within 5 s/);
  await refused;
  t.like(await lab.drivers.create({ name: 'new', driver: 'mock' }), { driver: 'mock' });
});

test('Mount without an answer: fails after 2 min, and is undone when the volume has no other user', async (t) => {
  const lab = await Lab.start(t);
  await lab.drivers.use(DATA, 'first');
  const asked = lab.swallow('Mount');
  const failed = t.throwsAsync(lab.drivers.use(DATA, 'second'), { message: /Mount within 120 s/ });
  await asked;
  await lab.clock.advance(120_000);
  await failed;
  await lab.drivers.release(DATA, 'second');
  t.is(lab.plugin.mounts.size, 2);
  await lab.drivers.release(DATA, 'first');
  t.is(lab.plugin.mounts.size, 0);
});

test('Mount: a stall of the daemon does not count as silence of the plugin', async (t) => {
  const lab = await Lab.start(t);
  lab.plugin.faults.set('Mount', async (response, perform) => {
    await lab.clock.stall(600_000);
    response.end(JSON.stringify(perform()));
  });
  await lab.drivers.use(DATA, 'first');
  t.is(lab.plugin.mounts.size, 1);
});

test('Create: a stall of the daemon during the call before it leaves the plugin its time', async (t) => {
  const lab = await Lab.start(t);
  const delays = { Get: () => lab.clock.stall(600_000), Create: () => lab.clock.advance(5_000) };
  for (const [method, delay] of Object.entries(delays))
    lab.plugin.faults.set(method, async (response, perform) => {
      await delay();
      response.end(JSON.stringify(perform()));
    });
  await lab.drivers.use(DATA, 'first');
  t.is(lab.plugin.mounts.size, 1);
});

test('engine that stops during a Mount: the next one undoes it', async (t) => {
  const lab = await Lab.start(t);
  const asked = lab.swallow('Mount');
  const failed = t.throwsAsync(lab.drivers.use(DATA, 'c'), { message: /the engine is stopping/ });
  await asked;
  await lab.restart();
  await failed;
  await waitFor('the mount is undone', () => lab.plugin.mounts.size === 0);
});

test('Unmount that does not arrive: is repeated, also for a mount of an earlier engine', async (t) => {
  const lab = await Lab.start(t);
  await lab.drivers.use([...DATA, ...DATA], 'c');
  await lab.restart(['c']);
  lab.plugin.faults.set('Unmount', (response) => response.destroy());
  await lab.drivers.release(DATA, 'c');
  t.is(lab.plugin.mounts.size, 1);
  lab.plugin.faults.clear();
  await repeatUntil(
    () => lab.plugin.mounts.size === 0,
    () => lab.clock.advance(1_000),
  );
});

test('wrong answers to Mount: the error names the plugin and what it said', async (t) => {
  const lab = await Lab.start(t);
  const cases = [
    ['<html>', 200, /plugin mock: VolumeDriver.Mount returned "<html>", expected a JSON object/],
    ['{}', 200, /expected the absolute path/],
    ['{"Mountpoint": "relative"}', 200, /expected the absolute path/],
    ['{"Mountpoint": "/a/.."}', 200, /expected the absolute path/],
    ['{"err": "disk is busy"}', 500, /volume data: plugin mock: VolumeDriver.Mount: disk is busy$/],
    ['page not found', 404, /HTTP 404 page not found$/],
    [' '.repeat(17 * 1024 * 1024), 200, /the response has more than/],
  ] as const;
  for (const [text, status, message] of cases) {
    lab.answer('Mount', text, status);
    await t.throwsAsync(lab.drivers.use(DATA, 'c'), { message });
  }
});

test('handshake: Capabilities is optional; a plugin of another kind is no driver and no warning', async (t) => {
  const lab = await Lab.start(t);
  lab.answer('Capabilities', 'page not found', 404);
  await lab.restart();
  await lab.drivers.plugins.scan();
  t.deepEqual(lab.drivers.plugins.names(), ['mock']);
  t.like(await lab.drivers.inspect('data'), { scope: 'local' });

  await lab.drivers.remove('data');
  lab.answer('Activate', '{"Implements": ["NetworkDriver"]}');
  await lab.restart();
  t.deepEqual(await lab.drivers.list(), { volumes: [], warnings: [] });
  t.deepEqual(lab.drivers.plugins.names(), []);
  await t.throwsAsync(lab.drivers.create({ driver: 'mock' }), { message: /does not implement VolumeDriver/ });
});

test('TLS: both sides show the certificates of the .json file', async (t) => {
  const { folder, drivers } = await Lab.start(t);
  const [CertFile, KeyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
  const request = 'req -x509 -nodes -newkey ed25519 -subj /CN=plugin -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', [...request.split(' '), '-out', CertFile, '-keyout', KeyFile], { stdio: 'ignore' });
  const [cert, key] = [readFileSync(CertFile), readFileSync(KeyFile)];
  await using plugin = new MockPlugin(join(folder, 'remote'));
  const server = plugin.serve(createServer({ cert, key, ca: cert, requestCert: true }));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const Addr = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const createWith = (TLSConfig: object): Promise<unknown> => {
    writeFileSync(join(folder, 'plugins/remote.json'), JSON.stringify({ Addr, TLSConfig }));
    return drivers.create({ name: 'far', driver: 'remote' });
  };
  await t.throwsAsync(createWith({ CertFile, KeyFile }), { message: /self-signed certificate/ });
  await t.throwsAsync(createWith({ CAFile: CertFile }), { code: 'UNAVAILABLE' });
  t.like(await createWith({ CAFile: CertFile, CertFile, KeyFile }), { driver: 'remote' });
});
