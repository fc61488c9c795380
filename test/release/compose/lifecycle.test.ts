import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* When `shoal deploy` stops a task, and when it does not. */

const TEST_MS_MAX = 600_000;
const BASE = 'image: "web:1", init: true, environment: [V]';
/** Imports only into an empty volume, and finishes when the test says so. */
const IMPORT =
  '[ -e /data/rows ] || { echo 1 >/data/rows; until [ -e /go ]; do sleep 0.1; done; echo 2 >>/data/rows; }; touch /ready; exec sleep 999';
const DB = `${BASE}, restart: always, volumes: ["data:/data"], command: [sh, -c, '${IMPORT}']`;

async function projectOn(cluster: E2eCluster) {
  const folder = join(cluster.folder, 'shop');
  mkdirSync(folder);
  await buildWebImage(cluster, 'm1', '1');
  const shoal = async (args: string[], V = '1'): Promise<string> => {
    const { code, out, err } = await cluster.tryShoal('m1', args, { V }, folder);
    return `${err}${out}exit ${code}`;
  };
  return {
    shoal,
    inDb: (script: string) => shoal(['service', 'exec', 'shop_db', '--', 'sh', '-c', script]),
    deploy(services: string, version?: string, ...args: string[]) {
      writeFileSync(join(folder, 'compose.yaml'), `services: {${services}}\nvolumes: {data: {}}`);
      return shoal(['deploy', '--observe=2s', ...args], version);
    },
  };
}

test.serial(
  'lifecycle: an import outlasts its health check and more retries, and a busy database runs on',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const { deploy, inDb, shoal } = await projectOn(cluster);
      const db = (retries: number) =>
        `db: {${DB}, healthcheck: {test: [CMD, test, -e, /ready], interval: 500ms, retries: ${retries}}}`;
      t.regex(await deploy(db(1)), /unhealthy in its first start.*Still running.*shop_db.*exit 1$/s);
      t.regex(await deploy(db(1), '2', '--dry-run'), /Warning: .*first start/);
      t.regex(await deploy(db(99), '1', '--detach'), /keeps the timing of its health check.*exit 0$/s);
      await inDb('touch /go');
      t.regex(await shoal(['stack', 'wait', 'shop']), /exit 0$/);
      t.is(await inDb('cat /data/rows; rm /ready'), '1\n2\nexit 0');
      await waitFor('status has the problem', async () =>
        /shop_db is unhealthy/.test(await shoal(['status'])),
      );
      t.is(await inDb('test -e /go && touch /ready'), 'exit 0');
      await waitFor('the problem has ended', async () => !/is unhealthy/.test(await shoal(['status'])));
    });
  },
);

test.serial('lifecycle: an import is also protected from the service in whose network it runs', async (t) => {
  t.timeout(TEST_MS_MAX);
  await withSharedPair(t, async (cluster) => {
    const { deploy, inDb, shoal } = await projectOn(cluster);
    const check = 'healthcheck: {test: [CMD, test, -e, /ready], interval: 500ms, retries: 1}';
    const services = (version: number, retries = 1) =>
      `vpn: {image: "web:1", init: true, environment: [A=${version}], command: sleep 999, healthcheck: {test: [CMD, "true"], interval: 500ms, retries: ${retries}}}, db: {${DB}, ${check}, network_mode: "service:vpn"}`;
    await deploy(services(1), '1', '--detach');
    await waitFor('the import runs', async () => (await inDb('test -e /data/rows')) === 'exit 0');
    t.regex(await shoal(['stack', 'abort', 'shop']), /Still running.*shop_db/s);
    for (const verb of ['restart', 'stop'])
      t.regex(await shoal([verb, 'vpn', '--yes']), /shop_db runs in its namespaces.*--force.*exit 1$/s);
    t.regex(await deploy(services(2), '1', '--dry-run'), /Warning: .*shop_db.*first start/);
    t.regex(await deploy(services(1, 9), '1', '--dry-run'), /vpn.*keeps the timing of its health check/);
    await inDb('touch /go');
    t.regex(await deploy(services(1)), /exit 0$/);
    t.is(await inDb('cat /data/rows'), '1\n2\nexit 0');
    const plan = await shoal(['stop', 'vpn', '--dry-run']);
    t.regex(plan, /shop_db runs in its namespaces, and is down until the start/);
    t.notRegex(plan, /not stopped/);
  });
});

test.serial(
  'lifecycle: an import finishes although the service in whose network it runs crashes',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const { deploy, inDb, shoal } = await projectOn(cluster);
      const check = 'healthcheck: {test: [CMD, test, -e, /ready], interval: 500ms, retries: 1}';
      const vpn = `vpn: {${BASE}, restart: always, command: [sh, -c, 'until [ -e /dev/shm/crash ]; do sleep 0.1; done; exit 1']}`;
      const services = `${vpn}, db: {${DB}, ${check}, network_mode: "service:vpn"}`;
      const inVpn = (script: string) => shoal(['service', 'exec', 'shop_vpn', '--', 'sh', '-c', script]);
      await deploy(services, '1', '--detach');
      await waitFor('the import runs', async () => (await inDb('test -e /data/rows')) === 'exit 0');
      await shoal(['stack', 'abort', 'shop']);
      await inVpn('touch /dev/shm/crash');
      await waitFor('vpn runs again', async () => (await inVpn('test ! -e /dev/shm/crash')) === 'exit 0');
      t.regex(await shoal(['status']), /only localhost.*shoal restart shop_db --force/s);
      await inDb('touch /go');
      const NETWORK = 'readlink /proc/self/ns/net';
      await waitFor('db has the new network', async () => (await inDb(NETWORK)) === (await inVpn(NETWORK)));
      t.is(await inDb('cat /data/rows'), '1\n2\nexit 0');
    });
  },
);

test.serial(
  'lifecycle: an import that was stopped or killed is begun again or accepted, and never served silently',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const { deploy, inDb, shoal } = await projectOn(cluster);
      const db = `db: {${DB}, healthcheck: {test: [CMD, test, -e, /ready], interval: 500ms, start_period: 5m}}`;
      const importRuns = () =>
        waitFor('the import runs', async () => (await inDb('test -e /data/rows')) === 'exit 0');
      const WAYS = /shoal volume reset shop_data.*--accept unfinished-start:db.*exit 1$/s;
      await deploy(db, '1', '--detach');
      await importRuns();
      await shoal(['stack', 'abort', 'shop']);
      await shoal(['stop', 'db', '--force', '--yes']);
      t.regex(await shoal(['status']), /shop_db was stopped in its first start/);
      t.regex(await shoal(['start', 'db', '--yes']), WAYS);
      t.regex(await deploy(db, '1', '--yes'), WAYS);
      t.regex(await shoal(['volume', 'reset', 'shop_data', '--yes', '--detach']), /exit 0$/);
      await deploy(db, '1', '--detach');
      await importRuns();
      await inDb('kill -9 -1');
      t.regex(await shoal(['stack', 'wait', 'shop']), /shop_db was killed in its first start.*exit 1$/s);
      t.regex(await deploy(db, '1', '--accept', 'unfinished-start:db'), /exit 0$/);
      t.is(await inDb('cat /data/rows'), '1\nexit 0');
    });
  },
);

test.serial(
  'lifecycle: the import of a database is awaited without a health check, unlike its client',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const { deploy, inDb, shoal } = await projectOn(cluster);
      const folder = join(cluster.folder, 'db');
      mkdirSync(folder);
      const script = `#!/bin/sh\n[ "$1" = serve ] || exec "$@"\n${IMPORT}\n`;
      writeFileSync(join(folder, 'setup'), script, { mode: 0o755 });
      const lines = [
        'FROM web:1',
        'COPY setup /bin/',
        'EXPOSE 5432',
        'ENTRYPOINT ["setup"]',
        'CMD ["serve"]',
      ];
      writeFileSync(join(folder, 'Dockerfile'), lines.join('\n'));
      await cluster.docker('m1', 'build', '-t', 'db:1', folder);
      const image = 'image: "db:1", init: true, restart: always';
      const client = `client: {${image}, volumes: [/dumps], command: sleep 999}`;
      t.regex(await deploy(`db: {${image}, volumes: ["data:/data"]}, ${client}`, '1', '--detach'), /exit 0$/);
      const FORMAT = ['--no-trunc', '--format', '{{.CurrentState}} {{.Error}}'];
      const tasksOf = (name: string) => cluster.docker('m1', 'service', 'ps', ...FORMAT, name);
      await waitFor('the client is ready', async () => /^Running/.test(await tasksOf('shop_client')));
      await waitFor('db has a reason or runs', async () =>
        /^Running|importing/.test(await tasksOf('shop_db')),
      );
      t.regex(await tasksOf('shop_db'), /^Starting.*may be importing data/);
      await inDb('touch /go');
      t.regex(await shoal(['stack', 'wait', 'shop']), /succeeded.*exit 0$/s);
      t.is(await inDb('cat /data/rows'), '1\n2\nexit 0');
    });
  },
);

test.serial('lifecycle: a first start that has written nothing leaves no danger', async (t) => {
  t.timeout(TEST_MS_MAX);
  await withSharedPair(t, async (cluster) => {
    const { deploy } = await projectOn(cluster);
    const db = `db: {${BASE}, volumes: ["data:/data"], command: [sh, -ec, 'mkdir -p /data/18; [ $$V = 2 ]; exec sleep 999']}`;
    t.regex(await deploy(db), /exit code 1.*exit 1$/s);
    t.regex(await deploy(db, '2'), /succeeded.*exit 0$/s);
  });
});

test.serial(
  'lifecycle: a server whose container was stopped has not finished, although it exits with 0',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const { deploy, shoal } = await projectOn(cluster);
      const server = `${BASE}, command: [sh, -c, 'trap "exit 0" TERM; sleep 999 & wait'], deploy: {placement: {constraints: [node.role==manager]}}`;
      const running = (name: string) => cluster.lines('m1', 'ps', '-q', `--filter=name=shop_${name}`);
      t.regex(
        await deploy(`retried: {${server}, restart: on-failure}, once: {${server}, restart: "no"}`),
        /exit 0$/,
      );
      const [once = ''] = await running('once');
      await cluster.docker('m1', 'stop', once, ...(await running('retried')));
      await waitFor('a new task runs', async () => (await running('retried')).length === 1);
      t.regex((await cluster.try('m1', 'start', once)).err, /"shoal start shop_once"/);
      t.deepEqual(await running('once'), []);
      t.regex(await shoal(['start', 'shop_once', '--yes']), /exit 0$/);
      t.is((await running('once')).length, 1);
    });
  },
);

for (const [cause, services] of Object.entries({
  "a neighbour's failure": `db: {${DB}}, typo: {${BASE}, restart: "no", depends_on: [db], command: "false"}`,
  'its failed hook': `db: {${DB}, post_start: [{command: test -e /ready}]}`,
}))
  test.serial(`lifecycle: an import without a health check outlasts ${cause}`, async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const { deploy, inDb } = await projectOn(cluster);
      t.regex(await deploy(services), /Still running.*shop_db.*exit 1$/s);
      t.is(await inDb('touch /go; until [ -e /ready ]; do sleep 0.1; done; cat /data/rows'), '1\n2\nexit 0');
    });
  });

test.serial(
  'lifecycle: a closed port ends its deployment with a warning, also after a crash that has written no file',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withSharedPair(t, async (cluster) => {
      const { deploy } = await projectOn(cluster);
      const command = `[sh, -c, 'mkdir /data/half && exit 3; exec sleep 999']`;
      const output = await deploy(
        `db: {${BASE}, ports: ["8080:80"], volumes: ["data:/data"], command: ${command}}`,
      );
      t.regex(output, /nothing listens on port 80\/tcp yet.*exit 0$/s);
    });
  },
);

test.serial('lifecycle: a version that listens only at loopback fails, and the old one serves', async (t) => {
  t.timeout(TEST_MS_MAX);
  await withSharedPair(t, async (cluster) => {
    const { deploy } = await projectOn(cluster);
    const web = `${BASE}, ports: ["8080:80"], deploy: {labels: {shoal.update.deadline: 20s}}`;
    t.regex(await deploy(`web: {${web}}`), /exit 0$/);
    const before = await cluster.ask('m1', 8080);
    const broken = `web: {${web}, command: "httpd -f -p 127.0.0.1:80"}`;
    t.regex(await deploy(broken), /nothing listens on port 80.*exit 1$/s);
    t.is(await cluster.ask('m1', 8080), before);
  });
});

test.serial('lifecycle: no deployment succeeds on half of an import into a used volume', async (t) => {
  t.timeout(TEST_MS_MAX);
  await withSharedPair(t, async (cluster) => {
    const { deploy, inDb } = await projectOn(cluster);
    // Version 1 has nothing to import. Version 3 listens, but is never healthy.
    const script = [
      'date >/data/pid; [ $$V = 3 ] && exec httpd -f',
      '[ $$V = 1 -o -e /data/rows ] || { echo 1 >/data/rows; until [ -e /data/go ]; do sleep 0.1; done; echo 2 >>/data/rows; }',
      'touch /ready; exec sleep 999',
    ].join('; ');
    const db = `db: {${BASE}, restart: always, volumes: ["data:/data"], command: [sh, -c, '${script}'],
      healthcheck: {test: [CMD, test, -e, /ready], interval: 500ms, start_period: 1h}, deploy: {labels: {shoal.update.deadline: 10s}}}`;
    t.regex(await deploy(db, '1'), /exit 0$/);
    for (const version of ['3', '2']) {
      t.regex(await deploy(db, version), /exit 1$/);
      t.is(await inDb('echo $V'), '1\nexit 0');
    }
    t.is(await inDb('cat /data/rows'), '1\nexit 0');
    t.regex(await deploy(db, '2'), /--accept unfinished-start:db.*exit [^0]$/s);
    t.is(await inDb('rm /data/rows; touch /data/go; echo $V'), '1\nexit 0');
    t.regex(await deploy(db, '2', '--accept', 'unfinished-start:db'), /exit 0$/);
    t.is(await inDb('cat /data/rows'), '1\n2\nexit 0');
  });
});
