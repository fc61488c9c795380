import test from 'ava';
import type { DeploymentRequest, NamedJson } from '#proto/api/stacks.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { StackLab, service } from './stack-lab.ts';

const DATABASE = { 'shoal.volume.database': 'postgres' };
const STANDBY = { 'shoal.volume.standby': '1m' };
const BOTH = { ...DATABASE, ...STANDBY };

function mounting(
  name: string,
  labels: object,
  { Args = [] as string[], ReadOnly = false, ...more } = {},
): NamedJson {
  const VolumeOptions = { Labels: { ...labels, [STACK_LABEL]: 'shop' } };
  const Mounts = [
    { Type: 'volume', Source: 'shop_data', Target: '/var/lib/postgresql', ReadOnly, VolumeOptions },
  ];
  return service(name, {
    container: { Args, Mounts },
    task: { Networks: [{ Target: 'shop_back' }] },
    ...more,
  });
}

function stack(...Services: NamedJson[]): DeploymentRequest {
  return { Services, Networks: [{ Name: 'shop_back' }] };
}

function withOptions(labels: object, text: string): NamedJson {
  return mounting('db', labels, { Args: ['postgres', ...text.split(' ')] });
}

const DB = mounting('db', BOTH);

const SPECS: readonly (readonly [string, NamedJson[], RegExp?])[] = [
  [
    'a server, a reader and a job',
    [
      DB,
      mounting('dump', BOTH, { ReadOnly: true }),
      mounting('fix', BOTH, { Mode: { ReplicatedJob: {} } } as object),
    ],
  ],
  ['two writers', [DB, mounting('other', BOTH)], /both shop_db and shop_other write to it/],
  [
    'two replicas',
    [mounting('db', BOTH, { Mode: { Replicated: { Replicas: 2 } } } as object)],
    /give it one replica/,
  ],
  ['no overlay network', [mounting('db', BOTH, { task: {} } as object)], /has no overlay network/],
  ['a cache', [mounting('db', { ...BOTH, 'shoal.volume.follow': 'false' })], /does not manage its data/],
  ['wal_level=minimal', [withOptions(DATABASE, '-c wal_level=minimal')], /sets wal_level=minimal/],
  [
    'remote_apply',
    [withOptions(BOTH, '--synchronous-commit=remote_apply')],
    /sets synchronous_commit=remote_apply/,
  ],
  ['fsync=off', [withOptions(BOTH, '-cFSYNC=Off')], /sets fsync=off/],
  ['fsync=off without a standby copy', [withOptions(DATABASE, '-c fsync=off')]],
  ['an option that a later one undoes', [withOptions(BOTH, '-c fsync=off -c fsync=on -c constructor=1')]],
];

for (const [what, services, refusal] of SPECS)
  test(`database label: ${what} is ${refusal ? 'refused' : 'accepted'}`, async (t) => {
    await using lab = await StackLab.open();
    t.regex((await lab.problems(stack(...services))).join('\n'), refusal ?? /^$/);
  });

test('database label: the plan suggests it beside a standby copy, and says when it has no effect', async (t) => {
  await using lab = await StackLab.open();
  const warningsOf = async (labels: object) =>
    JSON.stringify((await lab.plan(stack(mounting('db', labels)))).Warnings);
  t.regex(
    await warningsOf(STANDBY),
    /with the label shoal.volume.database=postgres, a failover loses no transaction/,
  );
  t.regex(await warningsOf(DATABASE), /has no effect until/);
  for (const labels of [{}, BOTH]) t.notRegex(await warningsOf(labels), /shoal.volume.database/);
});
