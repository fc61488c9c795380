import test from 'ava';
import { clusterInfoFor } from '#manager/dispatcher/cluster-info.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import { callerOf } from '#test/support/routes.ts';
import { ApiLab, DIGEST, SELF } from './lab.ts';

const [SECOND, THIRD] = [`sha256:${'b'.repeat(64)}`, `sha256:${'c'.repeat(64)}`];
/** The query of `docker service update` in version 29, which resolves no tags. */
const CLIENT_29 = 'registryAuthFrom=spec&rollback=none';

interface Shown {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly TaskTemplate: { readonly ContainerSpec: { readonly Image: string } } };
}

async function labWith(image: string): Promise<ApiLab> {
  const lab = await ApiLab.open();
  await lab.create({ Name: 'web', TaskTemplate: { ContainerSpec: { Image: image } } });
  return lab;
}

/** Sends the spec back, as clients do, and returns the refusal or the warnings. */
async function update(
  lab: ApiLab,
  query: string,
  change: { Image?: string; ForceUpdate?: number; Labels?: object },
) {
  const { Version, Spec } = (await lab.get('/services/web')).body as Shown;
  const { Image = Spec.TaskTemplate.ContainerSpec.Image, Labels, ...task } = change;
  const ContainerSpec = { ...Spec.TaskTemplate.ContainerSpec, Image };
  const spec = {
    ...Spec,
    ...(Labels && { Labels }),
    TaskTemplate: { ...Spec.TaskTemplate, ...task, ContainerSpec },
  };
  const { body } = await lab.call('POST', `/services/web/update?version=${Version.Index}&${query}`, spec);
  const { message, Warnings } = body as { message?: string; Warnings?: string[] | null };
  return message ?? (Warnings ?? []).join('\n');
}

function running(lab: ApiLab): string | undefined {
  const task = lab.view.services.byName('web')?.spec.task;
  return task && withPinnedImage(task).container.image.split('@')[1];
}

test('client 29: --image gets each new image of a tag, other options keep it, a rollback restores it', async (t) => {
  await using lab = await labWith(`nginx:1@${DIGEST}`);
  for (const digest of [SECOND, THIRD]) {
    lab.images.known.set('nginx:1', digest);
    t.is(await update(lab, CLIENT_29, { Labels: { before: digest } }), '');
    t.not(running(lab), digest);
    t.is(await update(lab, CLIENT_29, { Image: 'nginx:1', Labels: { at: digest } }), '');
    t.is(running(lab), digest);
  }
  await update(lab, 'rollback=previous', {});
  t.is(running(lab), SECOND);
});

test('client 29, a spec without a digest: an update without changes resolves the tag, others warn', async (t) => {
  await using lab = await labWith('nginx:1');
  t.is(await update(lab, CLIENT_29, { Labels: { a: '1' } }), '');
  lab.images.known.set('nginx:1', SECOND);
  t.regex(await update(lab, CLIENT_29, { Labels: { a: '2' } }), /keeps image .* --image nginx:1@sha256:b+$/);
  t.is(running(lab), DIGEST);
  t.is(await update(lab, CLIENT_29, { Image: 'nginx:1' }), '');
  t.is(running(lab), SECOND);
});

test('a service with data gets the image of a moved tag only if the user asks for it', async (t) => {
  await using lab = await ApiLab.open();
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }];
  await lab.create({ Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'nginx:1', Mounts } } });
  t.is(await update(lab, CLIENT_29, { ForceUpdate: 1 }), '');
  lab.images.known.set('nginx:1', SECOND);
  for (const query of [CLIENT_29, ''])
    t.regex(await update(lab, query, { ForceUpdate: 2 }), /has data.*@sha256:a+ keeps.*@sha256:b+ takes/);
  t.is(await update(lab, 'registryAuthFrom=spec', { ForceUpdate: 2 }), '');
  t.is(running(lab), DIGEST);
  t.is(await update(lab, CLIENT_29, { Image: 'nginx:1' }), '');
  t.is(running(lab), SECOND);
});

test('resolveImage: the tag is resolved whatever else changes', async (t) => {
  await using lab = await labWith('nginx:1');
  lab.images.known.set('nginx:1', SECOND);
  await update(lab, 'resolveImage=1', { Labels: { a: '1' } });
  t.is(running(lab), SECOND);
});

test('a tag that cannot be resolved keeps its digest, with a warning', async (t) => {
  for (const [image, query, change] of [
    ['nginx:1', '', { ForceUpdate: 1 }],
    ['nginx:1', CLIENT_29, { Image: 'nginx:1' }],
    [`nginx:1@${DIGEST}`, '', { Image: 'nginx:1' }],
    [`nginx:1@${DIGEST}`, CLIENT_29, { Image: 'nginx:1' }],
  ] as const) {
    await using lab = await labWith(image);
    lab.images.known.clear();
    t.regex(
      await update(lab, query, change),
      /keeps image .*may be outdated.*manifest for nginx:1 not found/,
    );
    t.is(running(lab), DIGEST);
  }
});

test("client 29: another tag that cannot be resolved gets Docker's warning", async (t) => {
  await using lab = await labWith('nginx:1');
  t.regex(await update(lab, CLIENT_29, { Image: 'gone:1' }), /could not be accessed/);
  t.is(running(lab), undefined);
});

test('an earlier pull replaces the image of a service only if it is newer than the service', async (t) => {
  await using lab = await labWith('nginx:1');
  const { updatedAtMs = 0 } = lab.view.services.byName('web') ?? {};
  const pulled = { digest: SECOND, platforms: [], mayHaveMoved: true, warning: 'old', registryError: '429' };
  lab.images.resolve = async () => ({ ...pulled, taggedAtMs: updatedAtMs - 1 });
  t.regex(await update(lab, '', { ForceUpdate: 1 }), /keeps image .*429/);
  t.is(running(lab), DIGEST);
  lab.images.resolve = async () => ({ ...pulled, taggedAtMs: Number.MAX_SAFE_INTEGER });
  t.is(await update(lab, '', { ForceUpdate: 2 }), 'old');
  t.is(running(lab), SECOND);
});

test('a digest that the client got from the tag of a worker gives the warning about that worker', async (t) => {
  await using lab = await labWith('nginx:1');
  Object.assign(lab.images, {
    workerWarning: async (tag: string, digest: string) => `${tag} ${digest} of w1`,
  });
  t.is(await update(lab, '', { Image: `nginx:1@${SECOND}` }), `nginx:1 ${SECOND} of w1`);
});

test('worker images: nodes refuse them unless the label says warn', async (t) => {
  await using lab = await ApiLab.open();
  const set = async (value: string): Promise<unknown> => {
    const body = { Labels: { 'shoal.worker-images': value } };
    return (await lab.call('POST', `/swarm/update?version=${lab.view.cluster?.version}`, body)).body;
  };
  const isRefused = (): unknown => clusterInfoFor(lab.view, SELF).refusesWorkerImages;
  t.like(await set('no'), { message: 'invalid label shoal.worker-images=no: expected warn or refuse' });
  t.true(isRefused(), 'without the label');
  await set('refuse');
  t.true(isRefused());
  await set('warn');
  t.false(isRefused());
});

test('registry credentials: an update to an image of another registry drops them', async (t) => {
  await using lab = await ApiLab.open();
  const auth = Buffer.from(JSON.stringify({ username: 'me', password: 'pw' })).toString('base64url');
  const userAfter = async (Image: string, option: string, headers = {}): Promise<unknown> => {
    const version = lab.view.services.byName('web')?.version;
    const path = `/services/web/update?version=${version}&${option}`;
    t.is(
      (await lab.call('POST', path, { Name: 'web', TaskTemplate: { ContainerSpec: { Image } } }, headers))
        .status,
      200,
    );
    return lab.view.services.byName('web')?.spec.task.container.registryAuth?.username;
  };
  await lab.create({ Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'app' } } });
  for (const other of ['other.test/app', 'app', 'docker.io/own.test/app', 'own.test:5000/app']) {
    await userAfter('own.test/app:1', '', { 'x-registry-auth': auth });
    t.is(await userAfter('own.test/app:2', ''), 'me');
    t.is(await userAfter(other, ''), undefined, other);
    t.is(await userAfter(other, 'registryAuthFrom=previous-spec'), undefined, other);
  }
  const sent = lab.images.asked.filter((lookup) => lookup.auth !== undefined);
  t.true(sent.every(({ reference }) => reference.startsWith('own.test/')));
});

test("a member's service is pinned even if the client asks for the tag, and refused if the check of its content fails", async (t) => {
  await using lab = await ApiLab.open();
  await lab.call('POST', '/shoal/projects', { Name: 'shop', Exceptions: ['managers'] });
  lab.caller = callerOf('ann', { shop: 'deployer' });
  const checkContent = async (image: string): Promise<void> => {
    if (image.startsWith('foreign')) throw new ShoalError('FORBIDDEN', 'not sent');
  };
  Object.assign(lab.images, { checkContent });
  const create = async (Image: string): Promise<string> => {
    const spec = { Name: 'web', TaskTemplate: { ContainerSpec: { Image } } };
    return JSON.stringify((await lab.call('POST', '/services/create?resolveImage=0', spec)).body);
  };
  t.regex(await create('foreign:1'), /not sent/);
  t.regex(await create('nginx:1'), /is pinned to its digest/);
  t.is(running(lab), DIGEST);
});
