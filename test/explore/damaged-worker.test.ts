import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { messageOf } from '#proto/base/errors.ts';
import { FILE_DAMAGES, FOLDER_DAMAGES } from '#test/support/damages.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { FIRST_SEED } from '#test/support/seeds.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** Folders whose content belongs to images and containers, or is deleted at the next start. */
const OPAQUE =
  /^(image\/(l\/[^/]+|trash|tmp|build)|containers\/[^/]+\/(upper|work)|volumes\/[^/]+\/_data|reserve)$/;

/** A regular expression that chooses paths; all of them take about 20 minutes. */
const PATHS = process.env['SHOAL_TEST_PATHS'];
/** Without that, the seed chooses one path of so many. */
const PATHS_PER_CHOSEN = 16;

function isChosen(path: string, at: number): boolean {
  return PATHS === undefined ? (at + FIRST_SEED) % PATHS_PER_CHOSEN === 0 : new RegExp(PATHS).test(path);
}

/** Returns every path that the daemon keeps, so that files of later releases are tested, too. */
function pathsIn(root: string, folder = ''): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    // The damage would hit the link's target, such as /proc/mounts.
    if (entry.isSymbolicLink()) return [];
    const path = join(folder, entry.name);
    return [path, ...(entry.isDirectory() && !OPAQUE.test(path) ? pathsIn(root, path) : [])];
  });
}

/** Starts the worker and uses what it had. Returns its errors and warnings, unless everything works. */
async function troubleOf(cluster: E2eCluster): Promise<string | undefined> {
  const log = cluster.node('w1').logFile;
  rmSync(log);
  try {
    await cluster.start('w1');
  } catch {
    return readFileSync(log, 'utf8');
  }
  const info = await cluster.get<{ Swarm: { LocalNodeState: string } }>('w1', '/info');
  try {
    if (info.Swarm.LocalNodeState !== 'active') throw new Error('not in the swarm');
    await waitFor('a session has begun', () => readFileSync(log, 'utf8').includes('has begun'));
    const read = await cluster.docker('w1', 'start', '--attach', 'kept');
    if (read !== 'in the container\nin the volume') throw new Error(`the container read: ${read}`);
    await cluster.docker('w1', 'run', '--rm', '--pull', 'never', '--entrypoint', 'true', 'web:1');
    await cluster.docker('w1', 'network', 'inspect', 'own');
    return undefined;
  } catch (error) {
    return `${messageOf(error)} ${JSON.stringify(info)}`;
  } finally {
    await cluster.stop('w1');
  }
}

/** Gives the worker a stopped container with files, a volume and a network, and kills its daemon. */
async function furnish(cluster: E2eCluster): Promise<void> {
  await buildWebImage(cluster, 'w1', '1');
  await cluster.docker('w1', 'network', 'create', 'own');
  const create = ['create', '--name', 'kept', '-v', 'data:/data', '--entrypoint', 'sh', 'web:1', '-c'];
  await cluster.docker('w1', ...create, 'cat /own /data/own');
  const { dataRoot } = cluster.node('w1');
  const id = await cluster.docker('w1', 'inspect', '--format', '{{.Id}}', 'kept');
  writeFileSync(join(dataRoot, 'containers', id, 'upper/own'), 'in the container\n');
  writeFileSync(join(dataRoot, 'volumes/data/_data/own'), 'in the volume\n');
  // A stop writes the descriptions of new layers.
  await cluster.stop('w1');
  await cluster.start('w1');
  await cluster.docker('w1', 'start', '--attach', 'kept');
  await waitFor('the worker is ready', () => cluster.allReady('m1'));
  await cluster.kill('w1');
}

test('damaged worker: after any damage to any of its files, it works as before or names the file', async (t) => {
  t.timeout(60 * 60_000);
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    await furnish(cluster);
    const [{ dataRoot }, whole] = [cluster.node('w1'), join(cluster.folder, 'whole')];
    execFileSync('cp', ['-a', dataRoot, whole]);
    const unexplained: string[] = [];
    for (const path of pathsIn(whole).filter(isChosen))
      for (const [name, damage] of Object.entries(
        statSync(join(whole, path)).isFile() ? FILE_DAMAGES : FOLDER_DAMAGES,
      )) {
        damage(join(dataRoot, path));
        const trouble = await troubleOf(cluster);
        if (trouble?.includes(join(dataRoot, path)) === false)
          unexplained.push(`${path} ${name}: ${trouble.slice(0, 300)}`);
        rmSync(dataRoot, { recursive: true });
        execFileSync('cp', ['-a', whole, dataRoot]);
      }
    t.deepEqual(unexplained, []);
    t.is(await troubleOf(cluster), undefined);
  });
});
