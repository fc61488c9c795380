import test from 'ava';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import { ApiLab, web } from './lab.ts';

interface ServiceBody {
  readonly TaskTemplate: {
    readonly ContainerSpec: { readonly Secrets: readonly { readonly SecretID: string }[] };
  };
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');

async function idOf(lab: ApiLab, kind: 'secrets' | 'configs', body: object): Promise<string> {
  const { status, body: answer } = await lab.call('POST', `/${kind}/create`, body);
  if (status !== 201) throw new Error(`create: ${status} ${JSON.stringify(answer)}`);
  return (answer as { ID: string }).ID;
}

function using(kind: 'Secret' | 'Config', id: string, name: string, file = name): object {
  const File = { Name: file, UID: '0', GID: '0', Mode: 0o444 };
  const references = [{ File, [`${kind}ID`]: id, [`${kind}Name`]: name }];
  return web({ TaskTemplate: { ContainerSpec: { Image: 'nginx:1', [`${kind}s`]: references } } });
}

test('secret: returned without its data; a config with it', async (t) => {
  await using lab = await ApiLab.open();
  const spec = { Name: 'password', Labels: { a: 'b' }, Data: base64('s3cr3t') };
  const secret = await idOf(lab, 'secrets', spec);
  const config = await idOf(lab, 'configs', spec);
  const shown = async (target: string) => ((await lab.get(target)).body as { Spec: unknown }).Spec;
  t.deepEqual(await shown(`/secrets/${secret}`), { Name: 'password', Labels: { a: 'b' } });
  t.deepEqual(await shown(`/configs/${config}`), { Name: 'password', Labels: { a: 'b' }, Data: spec.Data });
  t.deepEqual(await shown('/secrets/password'), await shown(`/secrets/${secret.slice(0, 8)}`));
});

test('secret list: filtered by exact name, beginning of the name and label', async (t) => {
  await using lab = await ApiLab.open();
  for (const name of ['db', 'db-admin', 'mail'])
    await idOf(lab, 'secrets', { Name: name, Labels: { of: name }, Data: base64('x') });
  const names = async (filters: object) => {
    const { body } = await lab.get(`/secrets?filters=${encodeURIComponent(JSON.stringify(filters))}`);
    return (body as { Spec: { Name: string } }[]).map(({ Spec }) => Spec.Name).sort();
  };
  t.deepEqual(await names({}), ['db', 'db-admin', 'mail']);
  t.deepEqual(await names({ name: ['db'] }), ['db', 'db-admin']);
  t.deepEqual(await names({ names: ['db'] }), ['db']);
  t.deepEqual(await names({ label: ['of=mail'] }), ['mail']);
});

test('secret and config: invalid names, sizes and encodings are refused', async (t) => {
  await using lab = await ApiLab.open();
  const refusal = async (kind: string, body: object) => {
    const { status, body: answer } = await lab.call('POST', `/${kind}/create`, body);
    return `${status} ${(answer as { message: string }).message}`;
  };
  const Data = base64('x');
  t.regex(await refusal('secrets', { Name: 'a b', Data }), /^400 invalid name, only 64/);
  t.regex(await refusal('secrets', { Name: `a${'b'.repeat(64)}`, Data }), /^400 invalid name/);
  t.is(await refusal('secrets', { Data }), '400 name must be provided');
  t.is(
    await refusal('secrets', { Name: 'a' }),
    '400 secret data must be larger than 0 and less than 512000 bytes',
  );
  const large = (bytes: number): string => Buffer.alloc(bytes).toString('base64');
  t.regex(await refusal('secrets', { Name: 'a', Data: large(512_000) }), /less than 512000 bytes/);
  t.regex(await refusal('configs', { Name: 'a', Data: large(1_024_000) }), /less than 1024000 bytes/);
  t.regex(await refusal('secrets', { Name: 'a', Data: '???' }), /^400 .*Data must be base64/);
  t.regex(await refusal('secrets', { Name: 'a', Data, Driver: { Name: 'vault' } }), /^501 .*secret drivers/);
  await idOf(lab, 'configs', { Name: 'a', Data: large(1_023_999) });
  t.regex(await refusal('configs', { Name: 'a', Data }), /^409 .*config a already exists/);
});

test('secret update: changes labels and nothing else', async (t) => {
  await using lab = await ApiLab.open();
  const id = await idOf(lab, 'secrets', { Name: 'db', Data: base64('one') });
  const { body } = await lab.get(`/secrets/${id}`);
  const version = (body as { Version: { Index: number } }).Version.Index;
  const update = (spec: object) => lab.call('POST', `/secrets/${id}/update?version=${version}`, spec);
  const changed = await update({ Name: 'db', Data: base64('two') });
  t.is(changed.status, 400);
  t.regex(
    (changed.body as { message: string }).message,
    /"shoal deploy", or run "shoal secret rotate db FILE"$/,
  );
  t.is((await update({ Name: 'other' })).status, 400);
  t.is((await update({ Name: 'db', Labels: { new: 'yes' } })).status, 200);
  const secret = lab.view.secrets.byName('db');
  t.deepEqual(secret?.spec.labels, { new: 'yes' });
  t.is(Buffer.from(secret?.spec.data ?? []).toString(), 'one');
  t.regex(JSON.stringify((await update({ Name: 'db' })).body), /update out of sequence/);
});

test('secret in use: cannot be removed, and the message names the services', async (t) => {
  await using lab = await ApiLab.open();
  const id = await idOf(lab, 'secrets', { Name: 'db', Data: base64('x') });
  await lab.create(using('Secret', id, 'db'));
  t.deepEqual(await lab.call('DELETE', '/secrets/db'), {
    status: 400,
    body: { message: "secret 'db' is in use by the following service: web" },
  });
  await lab.call('DELETE', '/services/web');
  t.is((await lab.call('DELETE', '/secrets/db')).status, 204);
  t.is((await lab.get('/secrets/db')).status, 404);
});

test('service: references to secrets and configs are checked and returned as given', async (t) => {
  await using lab = await ApiLab.open();
  const id = await idOf(lab, 'configs', { Name: 'site', Data: base64('x') });
  const refusal = async (spec: object) =>
    ((await lab.call('POST', '/services/create', spec)).body as { message: string }).message;
  t.is(await refusal(using('Config', 'gone', 'old')), 'config not found: old');
  t.is(await refusal(using('Config', id, 'renamed')), 'config not found: renamed');
  t.is(await refusal(using('Config', id, '')), 'malformed config reference');
  t.regex(await refusal(using('Config', id, 'site', '')), /invalid target file name/);
  const given = using('Config', id, 'site', '/etc/site.conf') as {
    TaskTemplate: { ContainerSpec: { Configs: unknown } };
  };
  await lab.create(given);
  const { body } = await lab.get('/services/web');
  const { Spec } = body as { Spec: typeof given };
  t.deepEqual(Spec.TaskTemplate.ContainerSpec.Configs, given.TaskTemplate.ContainerSpec.Configs);
});

test('secret rotation: services get the new version under the same name, and no rollback restores the old one', async (t) => {
  await using lab = await ApiLab.open();
  const old = await idOf(lab, 'secrets', { Name: 'db', Labels: { a: 'b' }, Data: base64('one') });
  await lab.create(using('Secret', old, 'db', 'password') as Parameters<typeof lab.create>[0]);
  const names = async () => {
    const { body } = await lab.get('/secrets');
    return (body as { Spec: { Name: string } }[]).map(({ Spec }) => Spec.Name).sort();
  };
  const used = async () => {
    const { body } = await lab.get('/services/web');
    const { Spec, Version } = body as { Spec: ServiceBody; Version: { Index: number } };
    return { secret: Spec.TaskTemplate.ContainerSpec.Secrets[0], version: Version.Index };
  };
  const rotated = await lab.call('POST', '/secrets/db/rotate', { Data: base64('two') });
  const { ID, Services } = rotated.body as { ID: string; Services: string[] };
  t.is(Services.length, 1);
  t.deepEqual(await names(), ['db', 'db.1']);
  const now = await used();
  t.like(now.secret, { SecretID: ID, SecretName: 'db', File: { Name: 'password' } });
  t.is(Buffer.from(lab.view.secrets.get(ID as SecretOrConfigId)?.spec.data ?? []).toString(), 'two');

  const back = `/services/web/update?version=${now.version}&rollback=previous`;
  t.regex(JSON.stringify((await lab.call('POST', back, web({}))).body), /a value of db that was rotated/);
  t.not((await used()).secret?.SecretID, old);
});

test('secret rotation: earlier versions without a user are removed; a secret that only looks like one is kept', async (t) => {
  await using lab = await ApiLab.open();
  for (const name of ['db', 'db.1']) await idOf(lab, 'secrets', { Name: name, Data: base64('x') });
  for (const text of ['two', 'three', 'four'])
    t.is((await lab.call('POST', '/secrets/db/rotate', { Data: base64(text) })).status, 200);
  const { body } = await lab.get('/secrets');
  t.deepEqual((body as { Spec: { Name: string } }[]).map(({ Spec }) => Spec.Name).sort(), [
    'db',
    'db.1',
    'db.2',
  ]);
  t.regex(
    JSON.stringify(await lab.call('POST', '/secrets/db/rotate', { Data: '' })),
    /must be larger than 0/,
  );
  t.is((await lab.call('POST', '/secrets/none/rotate', { Data: base64('x') })).status, 404);
});
