import test from 'ava';
import { type Answer, ApiLab, web } from '../lab.ts';

/* Settings of services that Docker Swarm does not have: secrets in variables, and those of `docker run`. */

const base64 = (data: string | Uint8Array): string => Buffer.from(data).toString('base64');
const NO_FILE = { Name: '', UID: '', GID: '', Mode: 0 };

function specWith(container: object): object {
  return web({ TaskTemplate: { ContainerSpec: { Image: 'nginx:1', ...container } } });
}

async function secretOf(lab: ApiLab, data: string | Uint8Array): Promise<object> {
  const { body } = await lab.call('POST', '/secrets/create', { Name: 'key', Data: base64(data) });
  return { SecretID: (body as { ID: string }).ID, SecretName: 'key' };
}

const DOCKER = 'Docker-Client/28.5.1 (linux)';

function update(lab: ApiLab, container: object, userAgent: string, query = ''): Promise<Answer> {
  const version = lab.view.services.byName('web')?.version;
  return lab.call('POST', `/services/web/update?version=${version}${query}`, specWith(container), {
    'user-agent': userAgent,
  });
}

const storedIn = (lab: ApiLab): object | undefined => lab.view.services.byName('web')?.spec.task.container;
const messageOf = ({ body }: Answer): string => (body as { message: string }).message;

test('update: keeps the settings and variables that docker’s client drops', async (t) => {
  await using lab = await ApiLab.open();
  const key = await secretOf(lab, 'value');
  const Secrets = ['A', 'B'].map((Name) => ({ ...key, Environment: { Name } }));
  await lab.create(
    specWith({ Secrets, ShmSize: 1024, Privileged: true, Devices: [{ PathOnHost: '/dev/a' }] }),
  );
  const before = storedIn(lab);
  t.is((await update(lab, { Secrets: [{ ...key, File: NO_FILE }, key] }, DOCKER)).status, 200);
  t.deepEqual(storedIn(lab), before);
});

test('update: any other client removes a setting by leaving it out', async (t) => {
  await using lab = await ApiLab.open();
  await lab.create(specWith({ Privileged: true }));
  await update(lab, {}, 'python-requests/2.32');
  t.deepEqual(storedIn(lab), { image: 'nginx:1' });
});

test('update: `docker stack deploy` is told what stays although its file may lack it', async (t) => {
  await using lab = await ApiLab.open();
  await lab.create(specWith({ ShmSize: 1024, Privileged: true }));
  t.regex(JSON.stringify((await update(lab, {}, DOCKER)).body), /service web keeps Privileged, ShmSize/);
  t.notRegex(JSON.stringify((await update(lab, {}, DOCKER, '&registryAuthFrom=spec')).body), /keeps/);
});

test('plan: keeps the settings for the requests of docker’s client, too', async (t) => {
  await using lab = await ApiLab.open();
  await lab.create(specWith({ Privileged: true }));
  const Path = `/services/web/update?version=${lab.view.services.byName('web')?.version}`;
  const Requests = [
    { Method: 'POST', Path, Body: JSON.stringify(specWith({})), UserAgent: DOCKER },
    { Method: 'GET', Path: '/services/web' },
  ];
  const { body } = await lab.call('POST', '/shoal/plan', { Requests, RepliesOnly: true });
  const [, inspected = ''] = (body as { Replies: string[] }).Replies;
  t.like(JSON.parse(inspected), { Spec: { TaskTemplate: { ContainerSpec: { Privileged: true } } } });
});

const values: readonly (readonly [string, string | Uint8Array, RegExp])[] = [
  ['a NUL byte', 'a\0b', /secret key cannot be the environment variable KEY: its value contains a NUL byte/],
  ['binary data', Uint8Array.of(0xff, 0xfe), /not UTF-8 text/],
  ['more than Linux allows', 'x'.repeat(128 * 1024 - 'KEY='.length), /131071 bytes/],
];

for (const [what, data, message] of values)
  test(`secret in a variable: ${what} is refused for a service and for a rotation`, async (t) => {
    const userOf = (key: object): object => specWith({ Secrets: [{ ...key, Environment: { Name: 'KEY' } }] });
    await using lab = await ApiLab.open();
    t.regex(
      messageOf(await lab.call('POST', '/services/create', userOf(await secretOf(lab, data)))),
      message,
    );
    await lab.call('DELETE', '/secrets/key');
    await lab.create(userOf(await secretOf(lab, 'value')));
    await t.throwsAsync(lab.control.secrets.rotate('key', Buffer.from(data)), { message });
  });

const references: readonly (readonly [string, (key: object) => object, RegExp])[] = [
  [
    'a name with "="',
    (key) => ({ Secrets: [{ ...key, Environment: { Name: 'A=B' } }] }),
    /invalid environment variable/,
  ],
  ['no name', (key) => ({ Secrets: [{ ...key, Environment: {} }] }), /invalid environment variable ""/],
  [
    'a file too',
    (key) => ({ Secrets: [{ ...key, Environment: { Name: 'A' }, File: { Name: 'a' } }] }),
    /both a file and an environment variable/,
  ],
  [
    'a plain variable of that name',
    (key) => ({ Env: ['A=1'], Secrets: [{ ...key, Environment: { Name: 'A' } }] }),
    /A is set by both the service's environment and secret key/,
  ],
  [
    'a config',
    () => ({ Configs: [{ ConfigID: 'id', ConfigName: 'conf', Environment: { Name: 'A' } }] }),
    /config conf cannot be an environment variable/,
  ],
];

for (const [what, containerOf, message] of references)
  test(`secret in a variable: a reference with ${what} is refused`, async (t) => {
    await using lab = await ApiLab.open();
    const spec = specWith(containerOf(await secretOf(lab, 'value')));
    t.regex(messageOf(await lab.call('POST', '/services/create', spec)), message);
  });
