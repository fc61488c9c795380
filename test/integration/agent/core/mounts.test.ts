import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { prepareSources } from '#agent/core/files/mount-sources.ts';
import { closeExecRoot, openExecRoot } from '#agent/core/linux/files/exec-root.ts';
import { readMounts, removeMountFolder } from '#agent/core/linux/files/mounts.ts';
import { MS, mount } from '#agent/core/linux/sys.ts';
import { EngineLab } from '#test/support/engine/engine-lab.ts';

let lab: EngineLab;

test.before(async () => {
  lab = await EngineLab.open('mounts');
});

test.after.always(() => lab[Symbol.asyncDispose]());

const image = (more: object = {}) => ({ Type: 'image', Source: 'busybox', Target: '/image', ...more });

test.serial(
  'image mount: shows the image or a part of it read-only, and leaves no mount on the host',
  async (t) => {
    const Mounts = [image(), image({ Target: '/part', ImageOptions: { Subpath: 'data' } })];
    const id = await lab.run(
      {
        Cmd: [
          'sh',
          '-c',
          'cat /image/data/from-image /part/from-image; touch /image/x /part/x; echo tried >&2; sleep 1000',
        ],
      },
      { Mounts },
    );
    await lab.untilSaid(id, 'tried');
    t.deepEqual(
      readMounts().filter(({ target }) => target.startsWith(join(lab.folder, 'run/c'))),
      [],
    );
    await lab.engine.containers.stop(id, { graceMs: 0 });
    const { out, err } = await lab.said(id);
    t.is(out, 'content of the image\n'.repeat(2));
    t.is(err.match(/Read-only file system/g)?.length, 2, err);
  },
);

test.serial(
  'image mount: keeps its image until the container is removed, also after a restart of the engine',
  async (t) => {
    const id = await lab.run({ Cmd: ['cat', '/image/data/from-image'] }, { Mounts: [image()] });
    await lab.engine.containers.wait(id, 'not-running');
    await lab.engine[Symbol.asyncDispose]();
    lab.held.clear();
    await lab.openEngine();
    t.true(lab.held.get('sha256:busybox')?.has(id));
    await lab.engine.containers.start(id);
    t.is((await lab.engine.containers.wait(id, 'not-running')).exitCode, 0);
    await lab.engine.containers.remove(id);
  },
);

test.serial('image mount: gets the mount points that its image lacks for the mounts in it', async (t) => {
  const file = join(lab.folder, 'inner-file');
  writeFileSync(file, 'bound\n');
  const Mounts = [
    image({ ImageOptions: { Subpath: 'data' } }),
    image({ Target: '/image/part', ImageOptions: { Subpath: 'data/from-image' } }),
    { Type: 'volume', Source: 'inner', Target: '/image/deep/out' },
    { Type: 'bind', Source: file, Target: '/image/file' },
    { Type: 'tmpfs', Target: '/image/tmp' },
  ];
  const script = 'cd /image; cat from-image part file secret; touch deep/out/x tmp/x deep/x';
  const id = await lab.create({ Cmd: ['sh', '-c', script] }, { Mounts });
  const secret = { destination: '/image/secret', data: Buffer.from('secret'), uid: 0, gid: 0, mode: 0o444 };
  await lab.engine.containers.start(id, { files: [secret] });
  await lab.engine.containers.wait(id, 'not-running');
  t.like(await lab.said(id), {
    out: `${'content of the image\n'.repeat(2)}bound\nsecret`,
    err: 'touch: deep/x: Read-only file system\n',
  });
});

test.serial('image mount: a missing image or path is refused', async (t) => {
  await t.throwsAsync(lab.create({}, { Mounts: [image({ Source: 'nosuch' })] }), {
    message: 'No such image: nosuch:latest',
  });
  const id = await lab.create({}, { Mounts: [image({ ImageOptions: { Subpath: 'no/such' } })] });
  await t.throwsAsync(lab.engine.containers.start(id), {
    message: 'cannot access path no/such of image busybox: no such file or directory',
  });
});

test.serial('volume: a part of it is mounted; links in the volume do not lead outside', async (t) => {
  const outside = join(lab.folder, 'outside');
  mkdirSync(outside);
  writeFileSync(join(outside, 'file'), 'of the host');
  const make = `mkdir -p /v/a/b && echo inside > /v/a/b/file && ln -s ${outside} /v/link && ln -s a/b /v/part`;
  await lab.shell(make, {}, { Binds: ['parts:/v'] });
  const mounted = (Subpath: string) => {
    const Mounts = [{ Type: 'volume', Source: 'parts', Target: '/m', VolumeOptions: { Subpath } }];
    return lab.shell('cat /m/file', {}, { Mounts });
  };
  t.is((await mounted('a/b')).out, 'inside\n');
  t.is((await mounted('part')).out, 'inside\n');
  await t.throwsAsync(mounted('link'), {
    message: /escapes the base directory: subpath link has a symbolic link/,
  });
});

test.serial(
  'read-only bind mount: mounts below it are read-only, unless they may stay writable',
  async (t) => {
    const folder = join(lab.folder, 'outer');
    mkdirSync(join(folder, 'inner'), { recursive: true });
    mount('tmpfs', join(folder, 'inner'), 'tmpfs', MS.NOSUID);
    writeFileSync(join(folder, 'inner/file'), '');
    const touched = async (BindOptions: object): Promise<string> => {
      const Mounts = [{ Type: 'bind', Source: folder, Target: '/m', ReadOnly: true, BindOptions }];
      const { out } = await lab.shell(
        'ls /m/inner; touch /m/x || echo no; touch /m/inner/x || echo no',
        {},
        { Mounts },
      );
      return out.replaceAll('\n', ' ').trim();
    };
    t.is(await touched({}), 'file no no');
    t.is(await touched({ ReadOnlyForceRecursive: true }), 'file no no');
    t.is(await touched({ NonRecursive: true }), 'no no');
    t.is(await touched({ ReadOnlyNonRecursive: true }), 'file no');
  },
);

test.serial('tmpfs: the option exec allows programs', async (t) => {
  const run = async (Options: string[][]) => {
    const Mounts = [{ Type: 'tmpfs', Target: '/t', TmpfsOptions: { Options } }];
    const { code } = await lab.shell('cp /bin/busybox /t/true && /t/true', {}, { Mounts });
    return code;
  };
  t.is(await run([['exec']]), 0);
  t.is(await run([['noexec']]), 126);
});

test.serial('bind mount: a missing source is refused, or created if the mount asks for it', async (t) => {
  const Source = join(lab.folder, 'no/such');
  await t.throwsAsync(lab.create({}, { Mounts: [{ Type: 'bind', Source, Target: '/m' }] }), {
    message: `invalid mount config for type "bind": bind source path does not exist: ${Source}`,
  });
  await lab.create({}, { Binds: [`${Source}:/m`] });
  t.true(statSync(Source).isDirectory());
});

test.serial(
  'volume: the runtime gets the part that was checked, even if a link replaces it afterwards',
  async (t) => {
    const { modules, containers } = lab.engine;
    await lab.shell('mkdir /v/part; echo inside > /v/part/file', {}, { Binds: ['swapped:/v'] });
    const mountOf = (Subpath: string) => ({
      Type: 'volume',
      Source: 'swapped',
      Target: '/m',
      VolumeOptions: { Subpath },
    });
    t.is((await lab.shell('cat /m', {}, { Mounts: [mountOf('part/file')] })).out, 'inside\n');
    const { id, mounts } = containers.find(await lab.create({}, { Mounts: [mountOf('part')] })).spec;
    const folder = join(lab.folder, 'sources');
    const mounting = { containerId: id, mounts, folder };
    const [prepared] = await prepareSources(mounting, [], { ...modules, users: undefined });
    const part = join(modules.volumes.path('swapped'), 'part');
    renameSync(part, `${part}-moved`);
    symlinkSync(lab.folder, part);
    t.true(existsSync(join(prepared?.source ?? '', 'file')));
    removeMountFolder(folder);
    t.true(existsSync(join(`${part}-moved`, 'file')));
  },
);

test.serial(
  "volume: is filled with the image's files, with their owners, modes, times, links and holes",
  async (t) => {
    const from = join(lab.folder, 'busybox/opt');
    const make =
      'mkdir d; echo x > d/f; ln d/f hard; ln -s d/f soft; truncate -s 64M sparse; chown -R 7:8 .; chmod 2750 . d';
    execFileSync('sh', ['-c', `${make}; touch -d @1000 . d d/f sparse`], { cwd: from });
    await lab.create({}, { Binds: ['filled:/opt'] });
    const list = (cwd: string): string =>
      execFileSync('sh', ['-c', "stat -c '%N %A %u:%g %Y %h' . * d/f; stat -c '%s %b' sparse"], {
        cwd,
      }).toString();
    t.is(list(lab.engine.modules.volumes.path('filled')), list(from));
  },
);

test.serial('volume options: the words of mount(8) take effect, also for a bind', async (t) => {
  const { volumes } = lab.engine.modules;
  const optionsOf = async (name: string, options: Record<string, string>): Promise<string> => {
    volumes.create({ name, options });
    return (await lab.shell("grep ' /v ' /proc/mounts | cut -d' ' -f4", {}, { Binds: [`${name}:/v`] })).out;
  };
  const o = 'defaults,nodev,noexec,exec,noatime,nodiratime,async,rprivate,size=1m';
  t.regex(
    await optionsOf('words', { type: 'tmpfs', device: 'tmpfs', o }),
    /^rw,nodev,noatime,nodiratime,size=1024k/,
  );
  const device = join(lab.folder, 'guarded');
  mkdirSync(device);
  mount('tmpfs', device, 'tmpfs', MS.NOSUID);
  t.regex(await optionsOf('fixed', { type: 'none', device, o: 'bind,ro' }), /^ro,nosuid,/);
  await t.throwsAsync(optionsOf('odd', { type: 'nosuchfs', device }), {
    message: /failed to mount local volume odd: .*this kernel has no file system of the type "nosuchfs"$/,
  });
});

test.serial('volume: removal deletes no file of a file system that is mounted in its folder', async (t) => {
  const { volumes } = lab.engine.modules;
  const device = join(lab.folder, 'export');
  mkdirSync(device);
  writeFileSync(join(device, 'data'), 'kept');
  volumes.create({ name: 'left', options: { type: 'none', device, o: 'bind' } });
  volumes.create({ name: 'by-hand' });
  for (const name of ['left', 'by-hand']) mount(device, volumes.path(name), '', MS.BIND);
  await volumes.remove('left');
  await t.throwsAsync(volumes.remove('by-hand'), {
    message: /a file system is mounted at .*: unmount it first$/,
  });
  t.true(existsSync(join(device, 'data')));
});

test.serial('secrets and configs: can be run if their mode has an execute bit', async (t) => {
  const script = { data: Buffer.from('#!/bin/sh\necho ran\n'), uid: 0, gid: 0 };
  const id = await lab.create({ Cmd: ['/entry.sh'] });
  await lab.engine.containers.start(id, { files: [{ ...script, destination: '/entry.sh', mode: 0o555 }] });
  await lab.engine.containers.wait(id, 'not-running');
  t.is((await lab.said(id)).out, 'ran\n');
});

test.serial('exec root: allows programs below a /run that does not, and keeps its files', (t) => {
  const run = join(lab.folder, 'noexec');
  const folder = join(run, 'engine');
  mkdirSync(run);
  mount('tmpfs', run, 'tmpfs', MS.NOEXEC);
  mkdirSync(folder);
  writeFileSync(join(folder, 'script'), '#!/bin/sh\necho ran\n', { mode: 0o555 });
  openExecRoot(folder);
  openExecRoot(folder);
  t.is(execFileSync(join(folder, 'script')).toString(), 'ran\n');
  closeExecRoot(folder, false);
  t.false(readMounts().some(({ target }) => target === folder));
});
