import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { Traffic } from '#test/support/e2e/traffic.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* What `shoal deploy` keeps from one start of a service to the next. */

const TEST_MS_MAX = 600_000;
const PORT = 8080;
const DOCKERFILE =
  'FROM web:1\nRUN mkdir -p /data /app/modules && echo image >/app/modules/f\nVOLUME /data\n';
/** Appends `V` to a file in each volume, and serves the contents. */
const SERVER = `image: "store:1", environment: [V], command: [sh, -c, 'echo $$V | tee -a /data/f >>/app/modules/f; echo $$(cat /data/f /app/modules/f) | tee /www/index.html; exec sh /serve.sh']`;

/** Builds the image and writes the project. Returns a function that deploys it and returns all output. */
async function project(
  cluster: E2eCluster,
  compose: string,
): Promise<(env: Record<string, string>, ...args: string[]) => Promise<string>> {
  const folder = join(cluster.folder, 'shop');
  mkdirSync(folder);
  writeFileSync(join(folder, 'Dockerfile'), DOCKERFILE);
  writeFileSync(join(folder, 'compose.yaml'), compose);
  await buildWebImage(cluster, 'm1', '1');
  await cluster.docker('m1', 'build', '-q', '-t', 'store:1', folder);
  return async (env, ...args) => {
    const { code, out, err } = await cluster.tryShoal('m1', ['deploy', '--observe=1s', ...args], env, folder);
    return `${err}${out}exit ${code}`;
  };
}

async function logOf(cluster: E2eCluster, service: string): Promise<string[]> {
  return await cluster.lines('m1', 'service', 'logs', '--raw', `shop_${service}`);
}

test.serial(
  'shoal deploy: volumes without a name outlive updates and restarts, in each replica',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const deploy = await project(
        cluster,
        `services: {db: {${SERVER}, volumes: ["code:/app", /app/modules], deploy: {replicas: 2, restart_policy: {delay: 0s}}}}\nvolumes: {code: {}}`,
      );
      const count = async (line: string): Promise<number> =>
        (await logOf(cluster, 'db')).filter((each) => each === line).length;
      t.regex(await deploy({ V: '1' }), /data at \/app\/modules, \/data outlives updates.*exit 0$/s);
      t.regex(await deploy({ V: '2' }), /exit 0$/);
      await waitFor('both replicas have their data', async () => (await count('1 2 image 1 2')) === 2);
      for (const node of ['m1', 'w1'])
        for (const id of await cluster.lines(node, 'ps', '-q')) await cluster.docker(node, 'kill', id);
      await waitFor('both have it after a restart', async () => (await count('1 2 2 image 1 2 2')) === 2);
      const run = await cluster.tryShoal('m1', [
        'run',
        'shop_db',
        '--',
        'sh',
        '-c',
        'touch /data/new && ls /data',
      ]);
      t.like(run, { code: 0, out: 'new\n' }, run.err);
    });
  },
);

test.serial('shoal deploy: an explicit start-first keeps the data and loses no request', async (t) => {
  t.timeout(TEST_MS_MAX);
  await withSharedPair(t, async (cluster) => {
    const deploy = await project(
      cluster,
      `services: {web: {${SERVER}, ports: ["${PORT}:80"], deploy: {update_config: {order: start-first}}}}`,
    );
    t.regex(await deploy({ V: '1' }), /exit 0$/);
    await using traffic = new Traffic(
      cluster.nodes.map(({ address }) => address),
      PORT,
      1,
      10,
    );
    t.regex(await deploy({ V: '2' }), /both write to it for a moment.*exit 0$/s);
    await traffic.stop();
    t.deepEqual(traffic.failures, []);
    t.is(await cluster.ask('m1', PORT), '1 2 image 2');
  });
});

test.serial(
  'shoal deploy: a setup step runs once, a profile stays, and a forgotten variable is refused',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const deploy = await project(
        cluster,
        `services:
  setup: {image: "web:1", command: echo ran}
  web: {image: "web:1", restart: always, depends_on: [setup], environment: {HOST: "\${DB_HOST}", MAIL: "\${SMTP}"}}
  tool: {image: "web:1", profiles: [tools]}`,
      );
      t.regex(await deploy({ DB_HOST: 'a' }, '--strict'), /SMTP is not set.*exit 1$/s);
      t.regex(await deploy({ DB_HOST: 'a' }, '--profile=tools'), /Warning: .*SMTP is not set.*exit 0$/s);
      t.regex(await deploy({}), /DB_HOST is not set, and the running stack has a value here.*exit 1$/s);
      t.regex(await deploy({ DB_HOST: 'b' }), /exit 0$/);
      t.regex(await deploy({ DB_HOST: 'b' }), /is up to date/);
      t.deepEqual(await logOf(cluster, 'setup'), ['ran']);
      const tasks = await cluster.lines(
        'm1',
        'stack',
        'ps',
        '-f',
        'desired-state=running',
        '--format',
        '{{.Name}}',
        'shop',
      );
      t.deepEqual(tasks.sort(), ['shop_tool.1', 'shop_web.1']);
      t.is((await cluster.lines('m1', 'service', 'ps', '-q', 'shop_setup')).length, 1);
      t.notRegex((await cluster.tryShoal('m1', ['status'])).out, /shop_setup/);
    });
  },
);
