import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DATABASE_IMAGE } from '../databases/database-image.ts';
import { POSTGRES } from '../databases/databases.ts';
import { trackAll } from '../git.ts';
import { waitFor } from '../wait-for.ts';
import type { E2eCluster } from './e2e-cluster.ts';
import { clusterSite } from './https/routes.ts';
import { visit } from './https/site.ts';
/*
 * A built application with PostgreSQL, whose page has the version and the number of starts that the database has counted.
 * The version `broken` crashes once the table `orders` exists.
 */

export const SHOP_HOST = 'shop.test';

const WEB = `sql() { psql -XqAt -h db -U postgres -c "$1"; }
until sql 'create table if not exists starts (at timestamp); insert into starts values (now())'; do sleep 0.2; done
echo "$VERSION $(sql 'select count(*) from starts')" > /tmp/index.html
[ "$VERSION" = broken ] || exec httpd -f -p 8080 -h /tmp
httpd -p 8080 -h /tmp
until sql 'select * from orders' 2> /dev/null; do sleep 0.2; done
echo "FATAL: cannot read the first order" >&2; exit 1
`;

/** Writes the project to a new folder. It needs `installDatabaseImage`. */
export function writeShop(
  folder: string,
  version: string,
  volumeLabels: Readonly<Record<string, string>> = {},
): string {
  const deploy = { update_config: { monitor: '1s' } };
  const web = {
    ...{ build: '.', init: true, command: ['sh', '/web.sh'], environment: { DATABASE: 'db' } },
    deploy: {
      ...deploy,
      labels: { 'shoal.http.host': SHOP_HOST, 'shoal.http.port': '8080' },
      restart_policy: { delay: '1s' },
    },
  };
  const db = {
    ...{ image: DATABASE_IMAGE, command: ['sh', '-c', POSTGRES.script.replaceAll('$', '$$$$')] },
    ...{ stop_signal: POSTGRES.stopSignal, volumes: ['data:/data'] },
    deploy: { ...deploy, placement: { constraints: ['node.role == worker'] } },
  };
  const files = {
    'compose.yaml': JSON.stringify({
      name: 'shop',
      services: { web, db },
      volumes: { data: { labels: volumeLabels } },
    }),
    Dockerfile: `FROM ${DATABASE_IMAGE}\nCOPY web.sh /\n`,
    'web.sh': `VERSION=${version}\n${WEB}`,
  };
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  trackAll(folder);
  return folder;
}

/** Runs `shoal deploy` in the folder, and returns its output. */
export async function deployShop(
  cluster: E2eCluster,
  folder: string,
  ...options: readonly string[]
): Promise<string> {
  const { code, out, err } = await cluster.tryShoal('m1', ['deploy', '--yes', ...options], {}, folder);
  if (code !== 0) throw new Error(`shoal deploy ${options.join(' ')}: exit ${code}: ${err}${out}`);
  return out;
}

/** Resolves with the page, when the node serves one. */
export async function pageOf(cluster: E2eCluster, host: string, node = 'm1'): Promise<string> {
  const site = await clusterSite(cluster, host);
  return (await waitFor(`${host} answers`, () => visit(cluster.node(node).address, site))).body.trim();
}
