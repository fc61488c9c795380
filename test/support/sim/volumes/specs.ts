import { type Random, randomInt } from '#proto/base/random.ts';
import type { LabelMap, Mount, ServiceSpec } from '#proto/types/specs.ts';
import { pick, randomService } from '../cluster/random-specs.ts';

export const PASSWORD_SECRET = 'password';

const SHARD = 'shard-{{.Task.Slot}}';
/** `db` has two volumes, `admin` shares one of them, and `shards` has one for each slot. */
const MOUNTS = { db: ['data', 'wal'], admin: ['data'], shards: [SHARD] } as const;
const SHARDS_MAX = 3;

export type DataService = keyof typeof MOUNTS;
export const DATA_SERVICES = Object.keys(MOUNTS) as DataService[];

/** The labels of the volumes of a history, by the source of their mounts. */
export type VolumeLabels = Readonly<Record<(typeof MOUNTS)[DataService][number], LabelMap>>;

const POLICY = 'shoal.volume.on-node-loss';

/** One volume of `db` has this rule for a lost node. The other has the same, none, or one of its own. */
export function randomVolumeLabels(random: Random, rule: string): VolumeLabels {
  const backups = {
    'shoal.backup.repository': '/backups',
    'shoal.backup.password-secret': PASSWORD_SECRET,
    'shoal.backup.mode': pick(random, ['stop', 'live', 'pause']),
  };
  const labelsFor = (policy: string): LabelMap => ({
    ...backups,
    ...((policy === 'standby' || random.next() < 0.3) && {
      'shoal.volume.standby': `${2 + randomInt(random, 20)}s`,
    }),
    [POLICY]: policy,
    'shoal.volume.on-node-loss.after': `${randomInt(random, 10)}s`,
  });
  const main = labelsFor(rule);
  const other = pick(random, [main, backups, labelsFor(pick(random, ['wait', 'restore', 'empty', rule]))]);
  const [data, wal] = random.next() < 0.7 ? [main, other] : [other, main];
  return { data, wal, [SHARD]: main };
}

/** Returns what the manual says of a volume whose node is lost. One without a rule follows its task's other, unless that is `empty`. */
export function policyOf(labels: VolumeLabels, name: string, sharesTask = true): string | undefined {
  if (name !== 'data' && name !== 'wal') return labels[SHARD][POLICY];
  const shared = labels[name === 'data' ? 'wal' : 'data'][POLICY];
  return labels[name][POLICY] ?? (shared === 'empty' || !sharesTask ? 'wait' : shared);
}

/** Returns a random service with volumes. Its labels name no other services, and it needs no networks or ports. */
export function randomDataService(name: DataService, labels: VolumeLabels, random: Random): ServiceSpec {
  const { endpoint: _, labels: own = {}, ...spec } = randomService(name, random);
  const mounts = MOUNTS[name].map(
    (source, at): Mount => ({
      type: 'volume',
      source,
      target: `/data${at}`,
      volume: { labels: labels[source] },
    }),
  );
  return {
    ...spec,
    labels: Object.fromEntries(Object.entries(own).filter(([, value]) => !/^[a-d]$/.test(value))),
    mode: randomScale(name, random),
    task: { ...spec.task, networks: [], container: { ...spec.task.container, mounts } },
  };
}

/** More than one replica on one name would not be followed. */
export function randomScale(name: DataService, random: Random): ServiceSpec['mode'] {
  const replicas = 1 + randomInt(random, name === 'shards' ? SHARDS_MAX : 1);
  return { kind: 'replicated', replicas: random.next() < 0.1 ? 0 : replicas };
}

/** Returns a spec whose tasks run for ever, on any node. */
export function corrected({ name, mode, task }: ServiceSpec): ServiceSpec {
  const container = { image: 'db:good', mounts: task.container.mounts ?? [] };
  return { name, mode, task: { container, restart: { condition: 'any' } } };
}
