import test from 'ava';
import { choosesTrial } from '#deploy/cli/backup/restored.ts';
import {
  isAbandoned,
  isAddressOfFormer,
  predecessorsOf,
  type Restoration,
  restorationLines,
  whyNotBack,
  whyNotLost,
  whyNotResumed,
} from '#deploy/cli/fleet/restore/decisions.ts';
import type { FormerNodeView } from '#proto/api/managers.ts';
import type { VolumeView } from '#proto/api/volumes.ts';

function former(number: number, labels = {}): FormerNodeView {
  const Labels = { 'shoal.ssh': `root@192.0.2.${number}`, ...labels };
  return {
    ID: `n${number}`,
    Name: `s${number}`,
    Addr: `10.0.0.${number}`,
    Labels,
    NamedBy: number === 2 ? ['db'] : [],
    Responds: false,
  };
}

const AT = '2026-01-01T00:00:00Z';
const RECORD: Restoration = {
  ...{ Repository: '/r', BackupID: 'abcd1234', ClusterID: 'c', CreatedAt: AT, Epoch: 1 },
  Nodes: [former(1), former(2), former(3, { disk: 'ssd' })],
  Volumes: [{ Name: 'data', BackupAt: AT }, { Name: 'cache' }],
};
const [ORIGINAL, RESTORED] = [
  { ClusterID: 'c', Epoch: 1 },
  { ClusterID: 'c', Epoch: 9 },
];
const NEW_HOST = { hostname: 'new', address: '10.9.0.1' };

test('cluster restore: a script gets a trial unless it says --production, also with --yes', async (t) => {
  for (const opts of [{}, { yes: true }, { trial: true }]) t.true(await choosesTrial(opts));
  t.false(await choosesTrial({ production: true }));
});

test('cluster restore: continues only with the cluster that it has restored from the same backup', (t) => {
  const wish = { repository: '/r', trial: false };
  t.is(whyNotResumed(RECORD, RESTORED, wish), undefined);
  t.is(whyNotResumed(RECORD, RESTORED, { ...wish, backup: 'abcd' }), undefined);
  t.regex(whyNotResumed(undefined, RESTORED, wish) ?? '', /has not restored/);
  for (const running of [ORIGINAL, { ...RESTORED, ClusterID: 'd' }])
    t.regex(whyNotResumed(RECORD, running, wish) ?? '', /has not restored/);
  for (const other of [{ backup: 'ffff' }, { repository: '/s' }])
    t.regex(whyNotResumed(RECORD, RESTORED, { ...wish, ...other }) ?? '', /from backup abcd1234 in \/r/);
  t.regex(whyNotResumed(RECORD, RESTORED, { ...wish, trial: true }) ?? '', /is no trial/);
  t.regex(whyNotResumed(RECORD, { ...RESTORED, Trial: true }, wish) ?? '', /end-trial/);
});

test('cluster restore: a cluster that responds to the new server or to the login is not lost', (t) => {
  for (const loggedIn of [undefined, { ...ORIGINAL, ClusterID: 'd' }, { ...RESTORED, Trial: true }])
    t.is(whyNotLost(RECORD, loggedIn), undefined);
  t.regex(whyNotLost(RECORD, ORIGINAL) ?? '', /responds at the manager of your login/);
  t.regex(
    whyNotLost({ ...RECORD, Nodes: [{ ...former(2), Responds: true }] }, undefined) ?? '',
    /responds at s2 \(10.0.0.2\)/,
  );
});

test('cluster restore: a host replaces the node with its name, else with its address, else the next', (t) => {
  const hosts = [
    NEW_HOST,
    { hostname: 's1', address: '10.0.0.3' },
    { hostname: 'x', address: '10.0.0.2' },
    NEW_HOST,
  ];
  t.deepEqual(
    predecessorsOf(hosts, RECORD.Nodes).map((node) => node?.Name),
    ['s3', 's1', 's2', undefined],
  );
  const known = ['10.0.0.1', '192.0.2.2', '192.0.2.22', 'shop.example'];
  t.deepEqual(
    known.filter((host) => isAddressOfFormer(host, RECORD)),
    known.slice(0, 2),
  );
});

test('cluster restore: with fewer hosts the plan keeps labels, and it names volumes without a backup', (t) => {
  t.deepEqual(restorationLines(RECORD, [NEW_HOST], Date.parse('2026-01-01T03:00:00Z')), [
    'Backup abcd1234 of cluster c is 3 hours old.',
    '  node s1: removed',
    '  node s2: removed',
    '  node s3: replaced by new, with its labels disk=ssd',
    '  service db: NEEDS THE HOST NAME s2: run "hostnamectl hostname s2" on a server first, or change its constraint afterwards',
    '  volume data: its backup is 3 hours old',
    '  volume cache: NO BACKUP is known',
  ]);
});

test('cluster restore: lost data and a failed dump are failures, unless nothing uses or has saved the volume', (t) => {
  const volume = (more: object) =>
    ({ Name: 'cache', State: 'node down', Users: [], Outcomes: [], ...more }) as unknown as VolumeView;
  t.deepEqual(
    [{}, { Name: 'data' }, { Users: [{}] }].map((more) => isAbandoned(volume(more), RECORD)),
    [true, false, false],
  );
  t.regex(whyNotBack(volume({})) ?? '', /has no data/);
  const waiting = { State: 'ready', NotLoaded: 'its dump is not loaded' };
  t.is(whyNotBack(volume(waiting)), undefined);
  t.regex(
    whyNotBack(volume({ ...waiting, Outcomes: [{ Kind: 'restore', Error: 'exit 1' }] })) ?? '',
    /has failed: exit 1/,
  );
});
