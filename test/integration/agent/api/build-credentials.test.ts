import test from 'ava';
import { noProgress } from '#agent/core/image/progress.ts';
import { push } from '#agent/core/registry/push.ts';
import { Registries } from '#agent/core/registry/registries.ts';
import { systemClock } from '#proto/base/clock.ts';
import { parseReference } from '#proto/image/reference.ts';
import { contextOf } from '../core/build/support.ts';
import { makeImage } from '../core/image/support.ts';
import { bcrypt, startRegistry } from '../core/registry/registry-process.ts';
import { type Answer, messages, openApi } from './image-api.ts';

const ME = { username: 'me', password: 'secret' };

test("build: of several registry credentials, those of the base image's registry are used for its pull", async (t) => {
  const api = await openApi(t);
  const { host } = await startRegistry(t, { htpasswd: `${ME.username}:${bcrypt(ME.password)}\n` });
  const name = `${host}/private:1`;
  using registries = new Registries({}, { clock: systemClock });
  await makeImage(api.store, { files: [{ name: 'private', content: 'x' }], name });
  await push(parseReference(name), { auth: ME, progress: noProgress }, { store: api.store, registries });
  t.is((await api.ask('DELETE', `/images/${name}`)).status, 200);

  const build = (config: object): Promise<Answer> =>
    api.ask('POST', '/build', {
      body: contextOf(`FROM ${name}\n`),
      headers: { 'x-registry-config': Buffer.from(JSON.stringify(config)).toString('base64') },
    });
  const others = {
    'https://index.docker.io/v1/': { username: 'me', password: 'other' },
    'r.example': { auth: '' },
  };
  t.regex(String(messages(await build(others)).at(-1)?.['error']), /^pull access denied for .*unauthorized/);
  const auth = Buffer.from(`${ME.username}:${ME.password}`).toString('base64');
  for (const key of [host, `https://${host}/v1/`]) {
    const built = messages(await build({ ...others, [key]: { auth } }));
    t.regex(String(built.at(-1)?.['stream']), /^Successfully built/, key);
    await api.ask('DELETE', `/images/${name}?force=1`);
  }
});
