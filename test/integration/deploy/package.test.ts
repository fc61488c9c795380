import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { compileProgram, programFiles } from '#deploy/node/client/program-files.ts';
import { VERSIONS_MIN } from '#deploy/node/program-versions.ts';
import { buildDeb } from '#deploy/package/deb.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { releaseTest } from '#test/support/suite.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { PATIENCE_MS } from '#test/support/wait-for.ts';

const REPO = join(import.meta.dirname, '../../..');

function folderFor(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-package-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

function run(program: string, ...args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: ${stderr}`);
  return stdout.trim();
}

test('Debian package: its client and daemon work without the checkout', async (t) => {
  const folder = folderFor(t);
  const deb = buildDeb(REPO, folder, { compression: 'none' });
  const { crun, conmon, nft } = VERSIONS_MIN;
  const versions = `crun (>= ${crun}), conmon (>= ${conmon}), nftables (>= ${nft})`;
  t.true(run('dpkg-deb', '--field', deb, 'Depends').includes(versions));
  run('dpkg-deb', '--extract', deb, join(folder, 'root'));
  const docs = join(folder, 'root/usr/share/doc/shoal');
  t.regex(run('zcat', join(docs, 'changelog.gz')), /^shoal \(\d/);
  t.regex(
    readFileSync(join(docs, 'copyright'), 'utf8'),
    /node_modules\/yaml\/\*\nCopyright: .+\nLicense: ISC\n/,
  );
  const program = join(folder, 'root', 'usr', 'bin');
  t.regex(run(join(program, 'shoal'), '--version'), /^\d+\.\d+\.\d+$/);

  const daemon = new LoneDaemon(uniqueName('deb'));
  daemon.program = join(program, 'shoald');
  t.teardown(() => daemon.down());
  await daemon.up(AbortSignal.timeout(PATIENCE_MS));
  await daemon.client.call('POST', '/swarm/init', { body: { ListenAddr: daemon.address } });
  const { Swarm } = await daemon.client.call<{ Swarm: { ControlAvailable: boolean } }>('GET', '/info');
  t.true(Swarm.ControlAvailable);
});

test('compiled program: contains JavaScript with raft-ts, and no tests', (t) => {
  const program = compileProgram(REPO);
  const files = [...program.keys()];
  t.true(program.has('manager/raft/src/index.js'));
  t.deepEqual(
    files.filter((path) => /\.ts$|\.test\./.test(path)),
    [],
  );
  // Otherwise the daemon would remove types from JavaScript at its first start.
  t.regex(String(program.get('deploy/bin/plain-modules.mjs')), /endsWith\('\.ts'\)/);
});

releaseTest(
  'npm package: a checkout without modules packs the whole program, which runs below node_modules',
  (t) => {
    const folder = folderFor(t);
    const [clone, installed] = [join(folder, 'clone'), join(folder, 'node_modules/shoal')];
    for (const path of ['package.json', '.npmrc', '.gitignore', ...programFiles(REPO)])
      cpSync(join(REPO, path), join(clone, path));
    const packed = run('env', '-C', clone, 'npm', 'pack', '--offline', '--cache', join(folder, 'cache'));
    mkdirSync(installed, { recursive: true });
    run('tar', '-xf', join(clone, packed), '-C', installed, '--strip-components=1');
    t.deepEqual(programFiles(installed), programFiles(REPO));

    const { bin, dependencies } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'));
    for (const name of [...Object.keys(dependencies), `node-linux-${process.arch}`]) {
      mkdirSync(dirname(join(folder, 'node_modules', name)), { recursive: true });
      symlinkSync(join(REPO, 'node_modules', name), join(folder, 'node_modules', name));
    }
    t.regex(run(join(installed, bin.shoal), '--version'), /^\d+\.\d+\.\d+$/);
    const load = `import(${JSON.stringify(join(installed, 'manager/consensus/raft-loop.ts'))})`;
    t.is(run(process.execPath, '--import', join(installed, 'deploy/bin/plain-modules.mjs'), '-e', load), '');
  },
);
