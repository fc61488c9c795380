import test from 'ava';
import {
  dataFaults,
  deadNodeText,
  placementFaults,
  quorumFaults,
} from '#deploy/cli/fleet/retire/decisions.ts';
import { type Holdings, type OnlyCopy, onlyCopiesOf } from '#deploy/cli/fleet/retire/only-copies.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import type { PlanView } from '#proto/api/plans.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';

const NOTHING: Holdings = {
  hosts: ['s1'],
  ...{
    nodeId: 'n1',
    name: 's1',
    dataRoot: '/var/lib/shoal',
    swarmLabels: {},
    usedImages: ['docker.io/library/web@sha256:1'],
  },
  ...{ volumes: [], services: [], localVolumes: [], containers: [], images: [], hiddenVolumes: [] },
};
const copiesOf = (more: object): OnlyCopy[] => onlyCopiesOf({ ...NOTHING, ...more });
const followed = (more: object) => ({
  volumes: [
    {
      Name: 'db',
      State: 'ready',
      Followed: true,
      NodeID: 'n2',
      Copies: [],
      Losses: [],
      Settings: {},
      ...more,
    },
  ],
});
const local = (Name: string, more = {}) => ({
  localVolumes: [{ Name, Driver: 'local', Mountpoint: `/v/${Name}`, ...more }],
});
const aside = (copy: object, volume = {}) => ({
  ...local('db.aside-1'),
  ...followed({ Copies: [{ Node: 's1', Path: '/v/db.aside-1', ...copy }], ...volume }),
});
const taskWith = (Source: string, RW = true) => ({
  containers: [{ Labels: { [TASK_LABEL]: 't' }, Mounts: [{ Type: 'bind', Source, RW }] }],
});
const TIED = {
  name: 'wiki',
  labels: { [PLACE_SETTINGS.hostFolderNode.label]: 'n1' },
  task: {
    placement: { constraints: ['node.id==n1'] },
    container: { mounts: [{ type: 'bind', source: '/srv/wiki' }] },
  },
};

/** The names for `--discard`; `!` for data that it cannot give up. */
const KINDS: Record<string, [object, ...string[]]> = {
  'the data of a volume': [{ ...followed({ NodeID: 'n1' }), ...local('db') }, '!'],
  'the standby copy of a lost volume': [followed({ State: 'node down', Standby: { Node: 's1' } }), '!'],
  'the standby copy of an intact volume': [followed({ Standby: { Node: 's1' } })],
  'a volume that is arriving': [followed({ Operation: { Kind: 'move', Node: 's1' } }), '!'],
  'an unacknowledged loss': [followed({ Losses: [{ Node: 's1' }] }), '!'],
  'a loss on another node': [followed({ Losses: [{ Node: 's2' }] })],
  'data that a restore has set aside': [aside({}), 'db.aside-1'],
  'what a move has left': [aside({ Until: 'tomorrow' })],
  'what a move to a lost node has left': [aside({ Until: 'tomorrow' }, { State: 'node down' }), 'db.aside-1'],
  'a stray copy': [{ ...followed({}), ...local('db') }, 'db'],
  'a volume that the managers do not know': [local('f00d'), 'f00d'],
  'a volume of another userns-remap': [{ hiddenVolumes: ['/v/x'] }, '/v/x'],
  'a volume on a disk': [local('d', { Options: { type: 'ext4', device: '/dev/sdb' } }), 'd'],
  'a volume that binds a directory': [local('d', { Options: { o: 'bind', device: '/srv/d' } }), '/srv/d'],
  'a volume on NFS': [local('d', { Options: { type: 'nfs', device: ':/d' } })],
  'a volume of a local plugin': [local('d', { Driver: 'lvm', Scope: 'local' }), 'd'],
  'a plain container': [{ containers: [{ Names: ['/notes'], Mounts: [] }] }, 'notes'],
  'a writable bind mount': [taskWith('/srv/files'), '/srv/files'],
  'a read-only bind mount': [taskWith('/srv/files', false)],
  'a bind mount of the system': [taskWith('/etc/localtime')],
  'a tied service': [{ services: [TIED] }, '!', '/srv/wiki'],
  'a repository in a directory': [{ swarmLabels: { 'shoal.backup.repository': '/mnt/b' } }, '/mnt/b'],
  'a repository that its server offers': [
    { swarmLabels: { 'shoal.backup.repository': 'sftp:ann@s1:b' } },
    'sftp:ann@s1:b',
  ],
  'a repository on another server': [{ swarmLabels: { 'shoal.backup.repository': 's3:https://s2/s1' } }],
  'a built image that no service uses': [{ images: [{ RepoTags: ['web:next'] }] }, 'images'],
  'a built image in use': [{ images: [{ RepoTags: ['web:latest', 'web:1'] }] }],
  'a pulled image': [{ images: [{ RepoTags: ['redis:7'], RepoDigests: ['redis@sha256:2'] }] }],
};

for (const [kind, [holdings, ...keys]] of Object.entries(KINDS))
  test(`retire: ${kind} is ${keys.length > 0 ? 'an' : 'no'} obstacle`, (t) => {
    const copies = copiesOf(holdings);
    t.deepEqual(
      copies.map(({ key }) => key ?? '!'),
      keys,
    );
    t.is(dataFaults(copies, [...keys, 'db']).length, keys.filter((key) => key === '!').length);
    t.is(dataFaults(copies, ['other']).length, keys.length);
  });

const drain = (more: Partial<PlanView>): PlanView => ({
  Replies: [],
  Objects: [],
  Services: [],
  Complete: true,
  ...more,
});

function manager(ID: string, Reachability = 'reachable'): NodeJson {
  return {
    ID,
    Spec: { Role: 'manager' },
    Description: {},
    Status: { State: 'down' },
    ManagerStatus: { Reachability },
  } as NodeJson;
}

test('retire: before the drain, a volume or task is an obstacle only if it will not move', (t) => {
  const copies = copiesOf(followed({ NodeID: 'n1' }));
  t.deepEqual(dataFaults(copies, [], drain({ Volumes: [{ Name: 'db', Action: 'move' }] })), []);
  t.regex(
    dataFaults(copies, [], drain({ Volumes: [{ Name: 'db', Action: 'stay', Reason: 'no room' }] })).join(),
    /would stay there.*no room/,
  );
  t.is(dataFaults(copies, [], drain({})).length, 1);
  const Tasks = [
    { Name: 'web.1', Action: 'move', From: 'a', To: 'b' },
    { Name: 'web.2', Action: 'move', From: 'a', Reason: 'no memory' },
  ] as const;
  t.deepEqual(
    placementFaults(manager('a'), drain({ Services: [{ Name: 'web', Action: 'none', Kept: 0, Tasks }] })),
    ['task web.2 would find no other node: no memory'],
  );
});

test('retire: a majority of the other managers must be reachable', (t) => {
  const faults = (...others: NodeJson[]): string =>
    quorumFaults(manager('a'), [manager('a'), ...others]).join();
  const lost = manager('x', 'unreachable');
  t.regex(faults(), /is the last manager/);
  t.is(faults(manager('b')), '');
  t.regex(faults(manager('b'), lost), /no quorum: first bring back or demote x/);
  t.is(faults(manager('b'), manager('c'), lost), '');
  t.regex(deadNodeText(lost), /"shoal node demote x" and "shoal node rm x"/);
});
