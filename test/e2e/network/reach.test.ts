import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { enableAccess } from '#test/support/e2e/access.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedNode, withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { containerOf, IMAGE } from '#test/support/e2e/two-projects.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The machine's address in the cluster's LAN stands in for the outside, and for a metadata service. */

const PAGE = 'version 1';
const NOTHING = 'nothing';
const METADATA = 'shoal.reach.metadata=true';

async function serveOutside(cluster: E2eCluster) {
  const host = cluster.node('m1').address.replace(/\d+$/, '254');
  const server = createServer((_, response) => response.end('outside')).listen(0, host);
  await once(server, 'listening');
  const url = `${host}:${(server.address() as AddressInfo).port}`;
  return { host, url, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

async function collectLines(host: string) {
  const lines: string[] = [];
  const socket = createSocket('udp4', (line) => lines.push(line.toString())).bind(0, host);
  await once(socket, 'listening');
  const address = `${host}:${socket.address().port}`;
  return { address, lines, [Symbol.asyncDispose]: () => socket[Symbol.asyncDispose]() };
}

function fetching(url: string): string {
  return `timeout 1 wget -qO- ${url} 2>/dev/null || echo ${NOTHING}`;
}

function fetchFrom(cluster: E2eCluster, container: string, url: string): Promise<string> {
  return cluster.docker('m1', 'exec', container, 'sh', '-c', fetching(url));
}

async function create(cluster: E2eCluster, name: string, ...opts: string[]): Promise<string> {
  const onManager = ['--constraint=node.role==manager', '--stop-signal=SIGKILL'];
  await cluster.docker('m1', 'service', 'create', '-d', `--name=${name}`, ...onManager, ...opts, 'web:1');
  return await containerOf(cluster, name);
}

/** Returns the arguments of a build whose step prints what it gets from a URL. */
function stepOf(cluster: E2eCluster, url: string, base = 'web:1'): string[] {
  const folder = join(cluster.folder, 'step');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'Dockerfile'), `FROM ${base}\nRUN echo "got $(${fetching(url)})."\n`);
  return ['build', '--no-cache', folder];
}

function gotIn({ out, err }: { readonly out: string; readonly err: string }): string {
  return /(?:^|\d )got (.*)\./m.exec(out + err)?.[1] ?? out + err;
}

test.serial(
  'reach: a moved service leaves its neighbours, and only a label opens the metadata address',
  async (t) => {
    await withSharedNode(t, async (cluster) => {
      await using outside = await serveOutside(cluster);
      await buildWebImage(cluster, 'm1', '1');
      await cluster.shoal('m1', ['swarm', 'update', `--label-add=shoal.metadata-addresses=${outside.host}`]);
      const [pay, shop] = [
        await create(cluster, 'pay'),
        await create(cluster, 'shop', `--container-label=${METADATA}`),
      ];
      const address = await cluster.docker('m1', 'exec', pay, 'hostname', '-i');
      const gets = (url: string, answer: string) =>
        waitFor(
          `shop gets ${answer} from ${url}`,
          async () => (await fetchFrom(cluster, shop, url)) === answer,
        );
      await gets(address, PAGE);
      t.is(await fetchFrom(cluster, shop, outside.url), NOTHING);
      t.is(gotIn(await cluster.try('m1', ...stepOf(cluster, outside.url))), NOTHING);

      await cluster.shoal('m1', ['project', 'create', 'shop', '--service=shop']);
      await gets(address, NOTHING);
      await cluster.docker('m1', 'service', 'update', '-d', `--label-add=${METADATA}`, 'shop');
      await gets(outside.url, 'outside');

      const run = (...args: string[]) =>
        cluster.docker('m1', 'run', '--rm', ...args, 'sh', '-c', fetching(outside.url));
      t.is(await run(`--label=${METADATA}`, 'web:1'), 'outside');
      await cluster.docker('m1', 'commit', `--change=LABEL ${METADATA}`, pay, 'greedy');
      t.is(await run('greedy'), NOTHING, 'an image grants itself nothing');
    });
  },
);

releaseTest("reach: a preview and a member's build get a published port only with a grant", async (t) => {
  await withSharedPair(t, async (cluster) => {
    await cluster.docker('m1', 'tag', await buildWebImage(cluster, 'm1', '1'), IMAGE);
    await create(cluster, 'db', '--publish=5432:80');
    await create(cluster, 'site', '--label=shoal.http.host=site.test', '--label=shoal.http.https=off');
    const [own = '', other = ''] = ['m1', 'w1'].map((node) => cluster.node(node).address);
    await waitFor('the port is published', () => cluster.ask('w1', 5432).catch(() => false));
    await cluster.shoal('m1', [
      'project',
      'create',
      'shop',
      '--allow=managers',
      '--preview-domain=preview.test',
    ]);
    using access = await enableAccess(cluster);
    const ann = await access.user('ann', { shop: 'deployer' });

    const cwd = join(cluster.folder, 'shop');
    mkdirSync(cwd);
    const place = 'placement: { constraints: [node.role==manager] }';
    writeFileSync(
      join(cwd, 'compose.yaml'),
      `services: { web: { image: "${IMAGE}", deploy: { ${place} } } }`,
    );
    for (const args of [
      ['init', '-q'],
      ['add', '.'],
    ])
      execFileSync('git', args, { cwd });
    await ann.shoal(['deploy', '--preview=x', '--observe=1s'], { cwd });
    const preview = await containerOf(cluster, 'shop-x_web');
    for (const node of [own, other]) {
      t.is(await fetchFrom(cluster, preview, `${node}:5432`), NOTHING);
      const route = `--header Host:site.test ${node}`;
      await waitFor('the route responds', async () => (await fetchFrom(cluster, preview, route)) === PAGE);
    }
    const build = async () => gotIn(await ann.tryDocker(stepOf(cluster, `${other}:5432`, IMAGE)));
    t.is(await build(), NOTHING);

    const label = (text: string) => ['service', 'update', '-d', `--label-add=${text}`, 'shop-x_web'];
    t.regex((await ann.tryDocker(label(METADATA))).err, /--allow metadata/);
    const grant = label('shoal.reach.node-ports=5432');
    t.regex((await ann.tryDocker(grant)).err, /--allow node-port=5432\/tcp/);
    await cluster.shoal('m1', ['project', 'update', 'shop', '--allow=node-port=5432']);
    await ann.docker(grant);
    await waitFor(
      'the port is open',
      async () => (await fetchFrom(cluster, preview, `${other}:5432`)) === PAGE,
    );
    t.is(await build(), PAGE);
    await cluster.shoal('m1', ['stack', 'rm', '--volumes', '--yes', 'shop-x']);
  });
});

releaseTest('reach: a trial cluster has no way out until it is opened or becomes production', async (t) => {
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    await using outside = await serveOutside(cluster);
    await buildWebImage(cluster, 'm1', '1');
    await create(cluster, 'mail');
    await create(cluster, 'agent', '--network=host');
    await using syslog = await collectLines(outside.host);
    const logging = ['--log-driver=syslog', `--log-opt=syslog-address=udp://${syslog.address}`];
    await create(cluster, 'logger', ...logging, '--entrypoint=sh -c "echo begun; sleep 1d"');
    await waitFor('production sends its line', () => syslog.lines.length === 1);
    const [repository, password] = [join(cluster.folder, 'repository'), join(cluster.folder, 'password')];
    writeFileSync(password, 'secret');
    const shoal = (command: string) => cluster.shoal('m1', command.split(' '));
    await shoal(`backup enable ${repository} --password-file ${password} --schedule @yearly`);
    await cluster.docker('m1', 'swarm', 'leave', '--force');
    const { address } = cluster.node('m1');
    await shoal(
      `swarm restore --trial --repository ${repository} --password-file ${password} --advertise-addr ${address}`,
    );

    const mail = await containerOf(cluster, 'mail');
    const gets = (answer: string) =>
      waitFor(
        `the task gets ${answer}`,
        async () => (await fetchFrom(cluster, mail, outside.url)) === answer,
      );
    t.is(await fetchFrom(cluster, mail, outside.url), NOTHING);
    for (const service of ['agent', 'logger'])
      await waitFor(`the task of ${service} waits`, async () =>
        /leads out of this trial/.test(
          await cluster.docker('m1', 'service', 'ps', '--no-trunc', '--format={{json .}}', service),
        ),
      );
    t.is((await cluster.lines('m1', 'ps', '-aq')).length, 1);
    t.is(syslog.lines.length, 1);
    await shoal('swarm update --label-add shoal.trial.open=true');
    await gets('outside');
    await shoal('swarm update --label-rm shoal.trial.open');
    await gets(NOTHING);
    await shoal('swarm end-trial --yes');
    await gets('outside');
    await containerOf(cluster, 'agent');
    await waitFor('the former trial sends its line', () => syslog.lines.length === 2);
  });
});
