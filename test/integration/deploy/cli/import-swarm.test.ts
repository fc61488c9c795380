import { join } from 'node:path';
import test from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { writePinnedStacks } from '#test/support/e2e/published-stacks.ts';
import { sized } from '#test/support/suite.ts';

/** Stacks that are deployed side by side. */
const BATCH = 6;
/** The stacks of `npm test`. */
const SAMPLE = ['every', 'monitoring', 'traefik'];

test('import-swarm: the written files create the same services, networks and configs again', async (t) => {
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    await cluster.docker('m1', 'node', 'update', '--availability', 'drain', 'm1');
    await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--attachable', 'proxy');
    const all = writePinnedStacks(cluster.folder);
    const stacks = sized({ short: all.filter(({ name }) => SAMPLE.includes(name)), full: all });
    await deploy(cluster, stacks);
    const before = await specs(cluster);

    const folder = join(cluster.folder, 'imported');
    const socket = `unix://${cluster.node('m1').socket}`;
    const report = await cluster.shoal('m1', ['import-swarm', '--keep-traefik', '--from', socket, folder]);
    t.notRegex(report, /do not carry over/);
    t.regex(report, /docker secret create monitoring_admin FILE/);
    await t.throwsAsync(cluster.shoal('m1', ['import-swarm', '--from', socket, folder]), {
      message: /every\.yml.*: the file exists; .*--force/,
    });

    const names = stacks.map(({ name }) => name);
    await cluster.docker('m1', 'stack', 'rm', ...names);
    for (const [, secret = ''] of report.matchAll(/docker secret create (\S+) FILE/g))
      await cluster.docker('m1', 'secret', 'create', secret, join(folder, 'every.yml'));
    await deploy(
      cluster,
      names.map((name) => ({ name, file: join(folder, `${name}.yml`) })),
    );
    t.deepEqual(await specs(cluster), before);
  });
});

interface Stack {
  readonly name: string;
  readonly file: string;
}

async function deploy(cluster: E2eCluster, stacks: readonly Stack[]): Promise<void> {
  const args = ['stack', 'deploy', '--detach=true', '--resolve-image', 'never', '-c'];
  for (let from = 0; from < stacks.length; from += BATCH)
    await Promise.all(
      stacks
        .slice(from, from + BATCH)
        .map(({ name, file }) => cluster.dockerWith({ RELEASE: '1' }, 'm1', ...args, file, name)),
    );
}

interface Named {
  readonly Name: string;
}

/** Returns what users gave for services, networks and configs, by name. Ids are replaced by names. */
async function specs(cluster: E2eCluster): Promise<object> {
  const services = await cluster.get<{ Spec: Named }[]>('m1', '/services');
  const networks = await cluster.get<(Named & { Id: string; Scope: string; IPAM: object })[]>(
    'm1',
    '/networks',
  );
  const configs = await cluster.get<{ Spec: Named }[]>('m1', '/configs');
  const names = new Map(networks.map(({ Id, Name }) => [Id, Name]));
  const text = JSON.stringify(services.map(({ Spec }) => Spec));
  const named = text
    .replace(/"Target":"(\w+)"/g, (_all, id: string) => `"Target":"${names.get(id)}"`)
    .replace(/"(Secret|Config)ID":"\w+",?/g, '');
  return {
    services: byName(JSON.parse(named) as Named[]),
    networks: byName(
      networks
        .filter(({ Scope }) => Scope === 'swarm')
        .map(({ Name, ...network }) => ({ Name, settings: settingsOf(network) })),
    ),
    configs: byName(configs.map(({ Spec }) => Spec)),
  };
}

function settingsOf(network: object): object {
  const { Internal, Attachable, Labels, Options, EnableIPv6 } = network as Record<string, object>;
  const { 'com.docker.network.driver.overlay.vxlanid_list': _id, ...options } = Options as Record<
    string,
    string
  >;
  return { Internal, Attachable, Labels, EnableIPv6, options };
}

function byName<T extends Named>(objects: readonly T[]): Record<string, T> {
  return Object.fromEntries(objects.map((each) => [each.Name, each]));
}
