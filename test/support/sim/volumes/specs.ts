import { type Random, randomInt } from '#proto/base/random.ts';
import type { LabelMap, Mount, ServiceSpec } from '#proto/types/specs.ts';
import { pick, randomService } from '../cluster/random-specs.ts';

export const PASSWORD_SECRET = 'password';

/** `db` has two volumes, `admin` shares one of them, and `shards` has one for each slot. */
const MOUNTS = { db: ['data', 'wal'], admin: ['data'], shards: ['shard-{{.Task.Slot}}'] } as const;
const SHARDS_MAX = 3;

export type DataService = keyof typeof MOUNTS;
export const DATA_SERVICES = Object.keys(MOUNTS) as DataService[];

/** Returns the labels of all volumes of a history. */
export function randomVolumeLabels(random: Random, failsOver: boolean): LabelMap {
  const onNodeLoss = failsOver ? 'standby' : pick(random, ['wait', 'wait', 'restore', 'empty']);
  return {
    'shoal.backup.repository': '/backups',
    'shoal.backup.password-secret': PASSWORD_SECRET,
    'shoal.backup.mode': pick(random, ['stop', 'live', 'pause']),
    ...((failsOver || random.next() < 0.3) && {
      'shoal.volume.standby': `${2 + randomInt(random, 20)}s`,
    }),
    'shoal.volume.on-node-loss': onNodeLoss,
    'shoal.volume.on-node-loss.after': `${randomInt(random, 10)}s`,
  };
}

/** Returns a random service with volumes. Its labels name no other services, and it needs no networks or ports. */
export function randomDataService(name: DataService, labels: LabelMap, random: Random): ServiceSpec {
  const { endpoint: _, labels: own = {}, ...spec } = randomService(name, random);
  const mounts = MOUNTS[name].map(
    (source, at): Mount => ({ type: 'volume', source, target: `/data${at}`, volume: { labels } }),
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
