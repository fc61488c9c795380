import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { debianArchive } from '#test/support/debian/root-folder.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { WordpressSite } from '#test/support/e2e/wordpress-site.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* WordPress and MariaDB from Debian's packages, in a Compose file that was written for one machine. */

const DATA = join(import.meta.dirname, '../data/wordpress');
const PACKAGES = [
  'wordpress',
  'wordpress-theme-twentytwentythree',
  'apache2',
  'libapache2-mod-php',
  'mariadb-server',
];
/** A node first fetches and unpacks 500 MB. */
const MOVE_MS_MAX = 300_000;

async function buildImages(cluster: E2eCluster): Promise<void> {
  await cluster.docker('m1', 'import', await debianArchive(PACKAGES), 'debian-wordpress');
  for (const image of ['mariadb', 'wordpress'])
    for (const tag of [1, 2]) {
      const options = [`--tag=${image}:${tag}`, `--label=version=${tag}`, `--target=${image}`];
      await cluster.docker('m1', 'build', '-q', ...options, join(DATA, 'images'));
    }
}

/** Deploys from a new checkout, as CI does. */
async function deploy(cluster: E2eCluster, checkout: string, tag: number): Promise<void> {
  const folder = join(cluster.folder, checkout, 'blog');
  cpSync(join(DATA, 'project'), folder, { recursive: true });
  mkdirSync(join(folder, 'uploads'));
  writeFileSync(join(folder, '.env'), `TAG=${tag}\nDB_PASSWORD=for-tests-only\n`);
  await cluster.shoal('m1', ['deploy', '--yes', '-f', join(folder, 'compose.yaml')]);
}

function running(cluster: E2eCluster, service: string, format: string): Promise<string[]> {
  const filter = ['-f', 'desired-state=running'];
  return cluster.lines('m1', 'service', 'ps', ...filter, '--format', format, `blog_${service}`);
}

/** Drains the node of a service until that runs on another one. */
async function drainNodeOf(cluster: E2eCluster, service: string): Promise<void> {
  const [node = ''] = await running(cluster, service, '{{.Node}}');
  await cluster.docker('m1', 'node', 'update', '--availability', 'drain', node);
  const hasLeft = async (name: string): Promise<boolean> => {
    const places = await running(cluster, name, '{{.Node}} {{.CurrentState}}');
    return (
      places.length > 0 && places.every((place) => place.includes(' Running') && !place.startsWith(node))
    );
  };
  for (const name of ['db', 'wordpress'])
    await waitFor(`${name} has left ${node}`, () => hasLeft(name), MOVE_MS_MAX);
  await cluster.docker('m1', 'node', 'update', '--availability', 'active', node);
}

test('WordPress keeps every post and upload through deployments, more replicas and drains', (t) =>
  withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    const site = new WordpressSite(cluster);
    const titles: string[] = [];
    const useAfter = async (step: string): Promise<void> => {
      await waitFor('the site answers', () => site.contents());
      titles.push(step);
      await site.publish(step);
      t.deepEqual(await site.contents(), { posts: ['hello-world', ...titles], uploads: titles }, step);
    };
    const tasks = () => Promise.all(['db', 'wordpress'].map((name) => running(cluster, name, '{{.ID}}')));

    await buildImages(cluster);
    await deploy(cluster, 'first', 1);
    await site.install();
    await useAfter('installation');
    await t.throwsAsync(cluster.ask('m1', 8080), { code: 'ECONNREFUSED' });

    const first = await tasks();
    await deploy(cluster, 'second', 1);
    t.deepEqual(await tasks(), first);

    await deploy(cluster, 'third', 2);
    t.false((await tasks()).flat().some((id) => first.flat().includes(id)));
    await useAfter('update');

    await cluster.shoal('m1', ['service', 'scale', 'blog_wordpress=3']);
    await useAfter('replicas');

    for (const service of ['db', 'wordpress']) {
      await drainNodeOf(cluster, service);
      await useAfter(`drain-of-${service}`);
    }
  }));
