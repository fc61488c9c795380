import { writeFileSync } from 'node:fs';
import test from 'ava';
import { loadStack } from '#deploy/cli/compose/load.ts';
import { normalSpecOf } from '#manager/orchestrator/normal-spec.ts';
import { isDerivedVolume } from '#manager/orchestrator/volumes/derived.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { NamedJson } from '#proto/api/stacks.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { writePinnedStacks } from '#test/support/e2e/published-stacks.ts';
import { sized } from '#test/support/suite.ts';
import { COMPOSE_ENV } from './compose-project.ts';

type Network = NamedJson & { readonly Id: string };

const SAMPLE = ['every', 'migration', 'monitoring', 'traefik'];
/** Keys that `docker stack deploy` drops, and `restart: "no"`, which it reads as `always`. */
const DROPPED = /^ +(tmpfs: [[/]|shm_size:|oom_score_adj:|depends_on:|container_name:|restart: "?no).*\n/gm;

test('compose: the specs equal in effect those that docker stack deploy sends', async (t) => {
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    await cluster.docker('m1', 'node', 'update', '--availability', 'drain', 'm1');
    await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--attachable', 'proxy');
    const host = await cluster.get<Network>('m1', '/networks/host?scope=swarm');
    const all = writePinnedStacks(cluster.folder);
    for (const { name, file, text } of sized({
      short: all.filter((each) => SAMPLE.includes(each.name)),
      full: all,
    })) {
      writeFileSync(file, text.replace(DROPPED, ''));
      await cluster.dockerWith(
        { RELEASE: '1' },
        'm1',
        'stack',
        'deploy',
        '-d',
        '--resolve-image=never',
        '-c',
        file,
        name,
      );
      const env = { ...COMPOSE_ENV, RELEASE: '1' };
      const { stack, problems } = await loadStack({ files: [file], name, cwd: cluster.folder, env });
      t.deepEqual(problems, [], name);

      const list = <T>(path: string): Promise<T[]> =>
        cluster.get('m1', path, { label: [`${STACK_LABEL}=${name}`] });
      const specsAt = async (path: string): Promise<NamedJson[]> =>
        (await list<{ Spec: NamedJson }>(path)).map(({ Spec }) => Spec);
      const networks = await cluster.get<Network[]>('m1', '/networks');
      const names = new Map([...networks, host].map(({ Id, Name }) => [Id, Name]));
      t.deepEqual(effectsOf(stack.Services, names), effectsOf(await specsAt('/services'), names), name);
      t.deepEqual(byName(stack.Configs), byName(await specsAt('/configs')), name);
      t.deepEqual(
        byName(stack.Secrets).map(({ Data: _data, ...spec }) => spec),
        byName(await specsAt('/secrets')),
        name,
      );
      const stored = byName(await list<NamedJson>('/networks'));
      t.deepEqual(
        stored.map(({ Name }) => Name),
        byName(stack.Networks).map(({ Name }) => Name),
        name,
      );
      for (const [index, { IPAM: _ipam, ...network }] of byName(stack.Networks).entries())
        t.like(stored[index], network, name);
    }
  });
});

function byName(objects: readonly NamedJson[] = []): NamedJson[] {
  return objects.toSorted((a, b) => a.Name.localeCompare(b.Name));
}

/**
 * Returns the normal forms with names in place of ids, and without the order of updates and the rule of names, whose defaults differ.
 * The managers name anonymous volumes for both clients.
 */
function effectsOf(specs: readonly NamedJson[], networkNames: ReadonlyMap<string, string>): object[] {
  return byName(specs).map((json) => {
    const text = JSON.stringify(json)
      .replace(/"Target":"(\w+)"/g, (_all, id: string) => `"Target":"${networkNames.get(id) ?? id}"`)
      .replace(/"(Secret|Config)ID":"\w+",/g, '')
      .replace(/"(Secret|Config)Name":("[^"]+")/g, '"$1ID":$2');
    const { update, rollback, ...spec } = normalSpecOf(decodeBody(serviceSpec, JSON.parse(text)));
    const labels = {
      ...spec.labels,
      'shoal.names': '',
      'shoal.volume.shared': '',
      'shoal.health.replace-after': '',
    };
    const mounts = spec.task.container.mounts
      ?.map(({ source, ...mount }) => ({
        ...mount,
        source: isDerivedVolume(spec, { ...mount, source: source ?? '' }) ? undefined : source,
      }))
      .sort((a, b) => a.target.localeCompare(b.target));
    const task = { ...spec.task, container: { ...spec.task.container, mounts } };
    return { ...spec, task, labels, update: { ...update, order: '' }, rollback: { ...rollback, order: '' } };
  });
}
