import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import test from 'ava';
import type { HostConfig } from '#agent/core/containers/container-types.ts';
import type { RunRequest } from '#agent/core/containers/instructions/instruction-runner.ts';
import type { MountPoint } from '#agent/core/containers/record.ts';
import type { MemoryInputs } from '#agent/core/engine.ts';
import type { ContainerConfig } from '#agent/core/image/container-config.ts';
import { randomId } from '#agent/core/names.ts';
import { messageOf } from '#proto/base/errors.ts';
import { systemRandom } from '#proto/base/random.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';
import { PLANTED_KINDS, type Planted, plantLayer } from '#test/support/engine/planted-files.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';
import { timeLimit } from '#test/support/wait-for.ts';
import { describeTree } from './image/support.ts';

/** The paths that every container gets, whatever its image has there. */
const FIXED = [
  'dev',
  'proc',
  'sys',
  'etc',
  'etc/hosts',
  'etc/hostname',
  'etc/resolv.conf',
  'etc/mtab',
  '.dockerenv',
];
/** Paths that the kernel's file systems hide. */
const HIDDEN = [
  ...['null', 'console', 'ptmx', 'pts', 'pts/ptmx', 'shm', 'mqueue', 'fd', 'own'].map(
    (name) => `dev/${name}`,
  ),
  ...['proc/kcore', 'proc/sys', 'proc/self', 'sys/firmware', 'sys/fs', 'sys/fs/cgroup'],
];
/** The paths that the containers of the property test ask for, and their parents. */
const REQUESTED = [
  ...['sbin', 'sbin/docker-init', 'run', 'run/secrets', 'run/secrets/key', 'run/shoal-api', 'var/run'],
  ...['config', 'volume', 'volume/inner', 'volume/key', 'memory', 'devices', 'devices/own', 'masked'],
  ...['frozen', 'fixed', 'app', 'app/here'],
];

/** Succeeds if /dev and /proc are the kernel's. */
const CHECK = 'test -c /dev/null -a -c /dev/pts/ptmx -a -d /proc/self/fd -a -d /sys/kernel && echo intact';
const SECRET = { data: Buffer.from('secret'), uid: 0, gid: 0, mode: 0o444 };

let lab: EngineLab;

test.before(async () => {
  lab = await EngineLab.open('paths');
});

test.after.always(async (t) => {
  await lab[Symbol.asyncDispose]();
  t.deepEqual(leftoversOf(lab.instance), [], 'nothing is left on the machine');
});

/** A folder of the machine that no container may change, and images whose links point at it. */
class Scene {
  readonly folder = mkdtempSync(join(lab.folder, 'scene-'));
  readonly outside = join(this.folder, 'outside');
  readonly #before: string[];

  constructor() {
    mkdirSync(this.outside);
    writeFileSync(join(this.outside, 'ptmx'), 'of the machine');
    this.#before = describeTree(this.outside);
  }

  layer(files: readonly Planted[]): string {
    return plantLayer(mkdtempSync(join(this.folder, 'layer-')), files, this.outside);
  }

  /** Returns the name of an image with these layers above busybox, top first. */
  image(...layers: readonly string[]): string {
    const name = randomId(systemRandom);
    for (const layer of layers) chmodSync(layer, 0o755);
    lab.derived.set(name, layers);
    return name;
  }

  /** Returns what is new or changed outside, and what is gone. */
  changes(): string[] {
    return [...new Set(describeTree(this.outside)).symmetricDifference(new Set(this.#before))];
  }

  /** Runs a build instruction; returns its output and the paths of its layer. */
  async instruction(
    Image: string,
    line: string,
    more: Partial<RunRequest>,
  ): Promise<{ out: string; made: string[] }> {
    const [upper, work] = [mkdtempSync(join(this.folder, 'upper-')), mkdtempSync(join(this.folder, 'work-'))];
    chmodSync(upper, 0o755);
    let out = '';
    await lab.engine.instructions.run({
      ...{ id: randomId(systemRandom), lowers: lab.images.layers(Image), upper, work, style: 'classic' },
      ...{ args: ['/bin/sh', '-c', line], env: ['PATH=/bin'], workdir: '/', user: '', network: 'none' },
      ...{ host: {}, mounts: [], files: [], sockets: [], signal: timeLimit() },
      output: async (_stream, data) => {
        out += data;
      },
      ...more,
    });
    return { out, made: readdirSync(upper, { recursive: true, encoding: 'utf8' }) };
  }

  /** Returns a build instruction's mount of a new folder with these files. */
  instructionMount(destination: string, files: readonly Planted[] = []): MountPoint {
    return { type: 'bind', source: this.layer(files), destination, mode: '', rw: true, propagation: '' };
  }
}

function copyInto(id: string, folder: string): Promise<void> {
  const archive = execFileSync('tar', ['-C', folder, '-cf', '-', ...readdirSync(folder)]);
  return lab.engine.files.write(id, '/', Readable.from([archive]), { keepKinds: false });
}

async function exec(id: string, line: string, workingDir?: string): Promise<string> {
  const { containers, execs } = lab.engine;
  const opts = workingDir === undefined ? {} : { settings: { workingDir } };
  return (await execs.runToEnd(containers.find(id), ['sh', '-c', line], 4096, timeLimit(), opts)).output;
}

test('image with links, files or nothing at the paths of every container: it runs, and has no changes', async (t) => {
  const scene = new Scene();
  for (const kind of sized({ short: ['absolute link', 'pipe', 'whiteout'] as const, full: PLANTED_KINDS })) {
    const flat = FIXED.filter((name) => !name.includes('/'));
    for (const names of [flat, FIXED.filter((name) => !flat.includes(name))]) {
      const Image = scene.image(scene.layer(names.map((name) => [name, kind])));
      const line = `${CHECK}; readlink /etc/mtab; grep -c 127.0.0.1 /etc/hosts; ls /.dockerenv`;
      const id = await lab.run({ Image, Cmd: ['sh', '-c', line] });
      await lab.engine.containers.wait(id, 'not-running');
      t.deepEqual(await lab.said(id), { out: 'intact\n/proc/mounts\n1\n/.dockerenv\n', err: '' }, kind);
      t.deepEqual(await lab.engine.files.changes(id), [], kind);
      for (const style of ['classic', 'buildkit'] as const)
        t.deepEqual(await scene.instruction(Image, CHECK, { style }), { out: 'intact\n', made: [] }, kind);
    }
  }
  t.deepEqual(scene.changes(), []);
});

test('init layer: /etc keeps the owner, mode and files of the image, also in an export', async (t) => {
  const scene = new Scene();
  const layer = scene.layer([['etc/resolv.conf', 'link to nothing']]);
  chownSync(join(layer, 'etc'), 1, 50);
  chmodSync(join(layer, 'etc'), 0o775);
  const id = await lab.run({ Image: scene.image(layer), Cmd: ['stat', '-c', '%a %U %G', '/etc'] });
  await lab.engine.containers.wait(id, 'not-running');
  t.is((await lab.said(id)).out, '775 daemon staff\n');
  const input = await buffer(Readable.from(await lab.engine.files.export(id)));
  const names = execFileSync('tar', ['-tf', '-', 'etc'], { input, encoding: 'utf8' }).trim().split('\n');
  t.deepEqual(
    names.sort(),
    ['', 'group', 'hostname', 'hosts', 'mtab', 'passwd', 'resolv.conf'].map((name) => `etc/${name}`),
  );
});

test('/etc/mtab lists the mounts in a container, and is absent in an instruction of BuildKit', async (t) => {
  t.is((await lab.shell('grep -c " /proc proc " /etc/mtab')).out, '1\n');
  const { out } = await new Scene().instruction('busybox', 'test -L /etc/mtab || echo none', {
    style: 'buildkit',
  });
  t.is(out, 'none\n');
});

test('restart: refused after docker cp has replaced /dev by a link', async (t) => {
  const scene = new Scene();
  const id = await lab.create({ Cmd: ['true'] });
  await copyInto(id, scene.layer([['dev', 'absolute link']]));
  await t.throwsAsync(lab.engine.containers.start(id), {
    message: /^\/dev of the container is no longer a directory/,
  });
  t.deepEqual(scene.changes(), []);
});

test('docker cp into a stopped container: cannot write or delete in a read-only mount below the target', async (t) => {
  const scene = new Scene();
  const id = await lab.create({ Cmd: ['true'] }, { Binds: [`${scene.outside}:/fixed:ro`] });
  for (const name of ['fixed', 'fixed/new']) await t.throwsAsync(copyInto(id, scene.layer([[name, 'file']])));
  t.deepEqual(scene.changes(), []);
});

test('volume of an image or mount of a build instruction: never takes the place of /dev, /proc or the root', async (t) => {
  const scene = new Scene();
  const inDev: Planted[] = [['console', 'link to nothing']];
  const devices = scene.layer([['dev/console', 'link to nothing']]);
  const message = /^cannot mount on \/\S+: .* belongs to the container runtime/;
  for (const kind of ['link to dev', 'link to proc', 'link to the root'] as const) {
    const Image = scene.image(scene.layer([['volume', kind]]), devices);
    await t.throwsAsync(lab.run({ Image, Tty: true, Volumes: { '/volume': {} } }), { message }, kind);
  }
  for (const place of ['/dev', '/dev/pts', '/proc/sys', '/sys/fs/cgroup/new']) {
    await t.throwsAsync(lab.run({ Volumes: { [place]: {} } }), { message }, place);
    const mounts = [scene.instructionMount(place, inDev)];
    await t.throwsAsync(
      scene.instruction('busybox', 'true', { style: 'buildkit', mounts }),
      { message },
      place,
    );
  }
  await t.throwsAsync(
    lab.run({ Image: scene.image(devices), Tty: true }, { Tmpfs: { '/dev': 'tmpcopyup' } }),
    { message },
  );
  await t.throwsAsync(lab.run({ Volumes: { '/dev/a': {}, '/dev/a/b': {} } }), {
    message: /cannot be nested/,
  });
  t.deepEqual(scene.changes(), []);
});

test('mounts: follow the links of an image inside it, also to /dev/shm and to missing folders', async (t) => {
  const scene = new Scene();
  const layer = scene.layer([['run', 'folder']]);
  symlinkSync('../dev/shm', join(layer, 'run/shm'));
  symlinkSync('not/there', join(layer, 'volume'));
  const config = { Image: scene.image(layer), Volumes: { '/volume': {}, '/sys/fs/cgroup': {} } };
  const line = 'grep -c " /dev/shm .*size=8k" /proc/mounts; grep -c " /not/there " /proc/mounts';
  t.is((await lab.shell(line, config, { Tmpfs: { '/run/shm': 'size=8k' } })).out, '1\n1\n');
});

test('mounts: /proc and /dev come after all volumes, so that a link swapped meanwhile cannot cover them', async (t) => {
  const { out } = await lab.shell('cut -d " " -f 2 /proc/mounts', { Volumes: { '/a': {}, '/a/b/c': {} } });
  const places = out.split('\n').filter((place) => ['/a', '/a/b/c', '/sys', '/proc', '/dev'].includes(place));
  t.deepEqual(places, ['/a', '/a/b/c', '/sys', '/proc', '/dev']);
});

test('mount point or working directory at a pipe or device, also in a volume: the start is refused', async (t) => {
  const scene = new Scene();
  const Image = scene.image(
    scene.layer([
      ['volume/key', 'pipe'],
      ['app', 'device'],
    ]),
  );
  const id = await lab.create({ Image, Volumes: { '/volume': {} } });
  await t.throwsAsync(
    lab.engine.containers.start(id, { files: [{ ...SECRET, destination: '/volume/key' }] }),
    {
      message: /^cannot mount on \/volume\/key: \/volume\/key is a named pipe/,
    },
  );
  await t.throwsAsync(lab.run({ Image, WorkingDir: '/app/here' }), { message: /\/app is a device/ });
});

test("working directory: never one of crun's descriptors, at a start or in an exec", async (t) => {
  const message = /can lead out of the container/;
  for (const WorkingDir of ['/proc/self/fd/5', '/dev/fd/5'])
    await t.throwsAsync(lab.run({ WorkingDir }), { message });
  const id = await lab.run({ Cmd: ['sleep', '1000'] });
  for (let fd = 3; fd < 12; fd++)
    t.notRegex(await exec(id, 'echo started', `/proc/self/fd/${fd}`).catch(messageOf), /^started/);
});

const plantedFiles = fc.array(
  fc.tuple(
    fc.oneof(fc.constantFrom(...FIXED), fc.constantFrom(...HIDDEN), fc.constantFrom(...REQUESTED)),
    fc.constantFrom(...PLANTED_KINDS),
  ),
  { minLength: 1, maxLength: 6 },
);

/** Returns the settings of a container that uses every kind of path. */
function everything(scene: Scene, hasTty: boolean): [Partial<ContainerConfig>, HostConfig, MemoryInputs] {
  const Volumes = { '/volume': {}, '/volume/inner': {} };
  const BindOptions = { NonRecursive: true };
  const files = ['/run/secrets/key', '/config', '/volume/key'].map((destination) => ({
    ...SECRET,
    destination,
  }));
  const hostConfig = {
    ...{ Init: true, Tmpfs: { '/memory': '' }, MaskedPaths: ['/masked', '/proc/kcore', '/sys/firmware'] },
    ReadonlyPaths: ['/frozen', '/proc/sys'],
    Mounts: [{ Type: 'bind', Source: scene.outside, Target: '/fixed', ReadOnly: true, BindOptions }],
    Devices: ['/dev/own', '/devices/own'].map((PathInContainer) => ({
      ...{ PathOnHost: '/dev/null', PathInContainer, CgroupPermissions: 'rwm' },
    })),
  };
  const config = { Cmd: ['/bin/sleep', '1000'], Tty: hasTty, Volumes, WorkingDir: '/app/here' };
  return [config, hostConfig, { files, serveSocket: () => Promise.resolve() }];
}

test('property: no start, restart, exec or build instruction changes anything outside the root', async (t) => {
  const { containers } = lab.engine;
  const outputs: string[] = [];
  const refused = (): undefined => undefined;
  const property = fc.asyncProperty(
    plantedFiles,
    plantedFiles,
    fc.boolean(),
    async (files, copied, hasTty) => {
      const scene = new Scene();
      const Image = scene.image(scene.layer(files));
      const [config, hostConfig, inputs] = everything(scene, hasTty);
      const id = await lab.create({ ...config, Image }, hostConfig).catch(refused);
      // A volume at a loop of links is refused this early.
      if (id === undefined) return;
      const start = async (): Promise<string | undefined> => {
        const out = await containers.start(id, inputs).then(() => exec(id, CHECK), refused);
        if (out !== undefined) await containers.kill(id, 'SIGKILL');
        await containers.wait(id, 'not-running');
        return out;
      };
      const said = [await start()];
      await copyInto(id, scene.layer(copied)).catch(refused);
      said.push(await start());
      await containers.remove(id, { force: true, volumes: true });
      const mounts = [scene.instructionMount('/volume', copied), scene.instructionMount('/volume/inner')];
      const sandbox = { style: 'buildkit', mounts, files: inputs.files ?? [], user: '1' } as const;
      for (const more of [{}, sandbox])
        said.push(
          (await scene.instruction(Image, CHECK, { workdir: '/app/here', ...more }).catch(refused))?.out,
        );
      const ran = said.filter((out) => out !== undefined);
      outputs.push(...ran);
      // Without the assertions of ava, so that fast-check can shrink a failure.
      const wrong = [...scene.changes(), ...ran.filter((out) => out !== 'intact\n')];
      if (wrong.length > 0) throw new Error(JSON.stringify(wrong));
    },
  );
  const numRuns = sized({ short: 15, full: 150 });
  await fc
    .assert(property, { numRuns })
    .catch((error: Error) => t.fail(`${error.message}\n${messageOf(error.cause)}`));
  t.true(outputs.length > numRuns, 'many starts succeed');
});
