import test from 'ava';
import {
  creationChange,
  invitationChange,
  invitationTexts,
  revocationChange,
} from '#deploy/console/model/lists/access.ts';
import { silenceChange, unsilenceChange } from '#deploy/console/model/lists/alerts.ts';
import { auditCommand, auditFilters } from '#deploy/console/model/lists/audit.ts';
import { ADMINISTRATOR, roleChange } from '#deploy/console/model/lists/roles.ts';
import { renewalChange } from '#deploy/console/model/lists/routes.ts';
import { rotationChange, secretCreation } from '#deploy/console/model/lists/secrets.ts';
import {
  keepChange,
  moveChange,
  operationChange,
  restoreChange,
  restoreLack,
  restoreLines,
} from '#deploy/console/model/lists/volumes.ts';
import { commandOf } from '#test/support/shoal-command.ts';

const SILENCE = { name: '', project: '', kind: '', length: '7d', comment: '' };
const GRANT = { name: 'ci', role: 'deployer', project: '*', expires: '30d' } as const;
const RESTORE = { replaces: true, newName: 'trial', node: '' };

test('shoal accepts the command of every action', (t) => {
  const changes = [
    moveChange('data', { node: '', rate: '' }),
    moveChange('data', { node: 'w2', rate: '50M' }),
    operationChange('data', 'backup'),
    operationChange('data', 'cancel'),
    restoreChange('data', { ID: '12ab' }, { ...RESTORE, replaces: false, node: 'w1' }),
    renewalChange('*.shop.test'),
    rotationChange('key', { text: 'value' }),
    secretCreation({ name: 'key', project: 'shop', value: { file: 'my key.pem', bytes: new Uint8Array(1) } }),
    keepChange('data'),
    ...['none', 'administrator'].map((role) => roleChange('ann', { scope: ADMINISTRATOR, role })),
    ...['none', 'viewer'].map((role) => roleChange('ann', { scope: '*', role })),
    silenceChange(SILENCE),
    silenceChange({ name: 'w2', project: 'shop', kind: 'node-down', length: '2h', comment: 'new disk' }),
    unsilenceChange('abc'),
    creationChange('user', GRANT),
    creationChange('token', { ...GRANT, role: 'administrator' }),
    invitationChange('ann', true),
    revocationChange({ ID: 'abc', Kind: 'token' }),
    revocationChange({ ID: 'abc', Kind: 'certificate' }),
    invitationTexts(
      { ID: '', Name: '', ExpiresAt: '', Code: 'code', Address: '[::1]:2443' },
      'https://m1:2443',
    ),
    { command: auditCommand(auditFilters({ user: 'token:ci', result: 'refused', since: '7d' })) },
  ];
  for (const { command } of changes) t.truthy(commandOf(command), command);
});

test('a rotation has the value in its request, as UTF-8, and not in its command', (t) => {
  t.like(rotationChange('key', { text: 'pässword\n' }), {
    command: 'shoal secret rotate key FILE',
    body: { Data: Buffer.from('pässword\n').toString('base64') },
  });
});

test('a restore replaces the data only if that was chosen', (t) => {
  const pathOf = (replaces: boolean): string =>
    restoreChange('data', { ID: '12ab' }, { ...RESTORE, replaces }).path;
  t.is(pathOf(true), '/shoal/volumes/data/restore?backup=12ab');
  t.is(pathOf(false), '/shoal/volumes/data/restore?backup=12ab&as=trial');
  t.truthy(restoreLack({ ...RESTORE, replaces: false, newName: '' }));
});

test('the plan of a restore names the other volumes of its pause', (t) => {
  const data = {
    Name: 'data',
    BackupID: '12ab',
    At: '',
    Origin: 'this volume',
    Services: [],
    LoadsDump: false,
  } as const;
  const wal = { ...data, Name: 'wal', BackupID: '34cd', Services: ['db'] };
  t.deepEqual(restoreLines('data', { Volumes: [data, wal], Warnings: [] }), [
    'Volume data gets backup 12ab.',
    'Volume wal was saved in the same pause, and gets backup 34cd. The tasks of db stop.',
  ]);
});

test('a silence of everything says so, and an administrator has no project', (t) => {
  t.is(silenceChange(SILENCE).command, 'shoal alert silence --all --for 7d');
  t.deepEqual(silenceChange(SILENCE).body, { Seconds: 604_800 });
  t.like(creationChange('token', { ...GRANT, role: 'administrator' }), {
    command: 'shoal token create ci --role administrator --expires 30d',
    body: { Administrator: true, LifetimeSeconds: 2_592_000 },
  });
});
