import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import type { VolumeView } from '#proto/api/volumes.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { DebianServer } from './debian-server.ts';
import type { Fleet } from './fleet.ts';
import { buildPostgres } from './guestbook-images.ts';
import type { RowWriter } from './row-writer.ts';

/* PostgreSQL with a standby copy and automatic failover, on the cluster of the laptop's login. */

export const PASSWORD = 'horse';
export const WAIT_MS_MAX = 4 * MINUTE_MS;
const PROJECT = `services:
  db:
    image: postgres:17
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password }
    secrets: [password]
    ports: ["5432:5432"]
    deploy: { labels: { shoal.accept: database-port } }
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 5s, start_period: 5m }
volumes:
  data:
    labels: { shoal.volume.standby: 1m, shoal.volume.on-node-loss: standby }
secrets:
  password: { file: password }
`;

export async function deployDatabase({ laptop }: Fleet): Promise<void> {
  await buildPostgres(laptop);
  mkdirSync(join(laptop.home, 'shop'));
  writeFileSync(join(laptop.home, 'shop/compose.yaml'), PROJECT);
  writeFileSync(join(laptop.home, 'shop/password'), PASSWORD);
  await laptop.output('env', '-C', 'shop', 'shoal', 'deploy', '--yes');
}

export async function volumeOf(
  { servers }: Fleet,
  { socket }: DebianServer = servers[0],
): Promise<VolumeView> {
  const [reply] = await once(get({ socketPath: socket, path: '/shoal/volumes/shop_data' }), 'response');
  return (await json(reply)) as VolumeView;
}

/** Returns the server with the data, once a failover would come, and would lose a row. */
export async function protectedServer(fleet: Fleet, rows: RowWriter): Promise<DebianServer> {
  const sinceMs = Date.now();
  const node = await waitFor(
    'a new copy permits a failover',
    async () => {
      const { Node, Standby } = await volumeOf(fleet);
      return Standby?.Automatic && Date.parse(Standby.At ?? '') > sinceMs && Node;
    },
    WAIT_MS_MAX,
  );
  await waitFor('the status has no problem', () => fleet.laptop.output('shoal', 'status'), WAIT_MS_MAX);
  await rows.untilNextRow();
  return fleet.servers[Number(node.at(-1)) - 1] as DebianServer;
}
