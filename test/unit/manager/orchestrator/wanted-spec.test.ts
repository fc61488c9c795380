import test from 'ava';
import { changesTasks, isUnchanged, specToWrite } from '#manager/orchestrator/wanted-spec.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { ContainerSpec, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { anyServiceSpec } from '#test/support/arbitrary/specs.ts';
import fc from '#test/support/fast-check.ts';

const DIGEST = `sha256:${'a'.repeat(64)}`;
const LINUX = [{ os: 'linux', architecture: 'amd64' }];

function web(container: Partial<ContainerSpec> = {}, task: Partial<TaskSpec> = {}): ServiceSpec {
  return {
    name: 'web',
    mode: { kind: 'global' },
    task: { container: { image: 'web:1', ...container }, ...task },
  };
}

function secret(id: string, name: string, path: string): Partial<ContainerSpec> {
  return {
    secrets: [{ id: id as SecretOrConfigId, name, target: { name: path, uid: '0', gid: '0', mode: 0o444 } }],
  };
}

const data = { type: 'volume', source: 'data', target: '/data' } as const;
const socket = { type: 'bind', source: '/run/a', target: '/run/a' } as const;

const EQUAL: Readonly<Record<string, readonly [ServiceSpec, ServiceSpec]>> = {
  'empty values': [
    web({ env: [], dns: {}, tty: false, user: '' }, { resources: { limits: {} }, placement: {} }),
    web(),
  ],
  defaults: [
    web({ stopGracePeriodNs: 10e9 }, { restart: { condition: 'any' }, runtime: 'container' }),
    web(),
  ],
  'the order of variables': [web({ env: ['B=0', 'A=1', 'B=2'] }), web({ env: ['A=1', 'B=2'] })],
  'the order and options of mounts': [
    web({
      mounts: [{ ...data, volume: { labels: { [STACK_LABEL]: 'shop' }, driver: { name: 'local' } } }, socket],
    }),
    web({ mounts: [{ ...socket, bind: { createMountpoint: true } }, data] }),
  ],
  'the name and path of a secret': [
    web(secret('1', 'key', 'key')),
    web(secret('1', 'key.2', '/run/secrets/key')),
  ],
  'the spelling of capabilities': [
    web({ capabilityAdd: ['CAP_NET_ADMIN'] }),
    web({ capabilityAdd: ['net_admin'] }),
  ],
  'the side that has pinned the image': [
    web({ image: `web:1@${DIGEST}` }, { placement: { platforms: LINUX } }),
    web({}, { pinned: { image: `web:1@${DIGEST}`, platforms: LINUX } }),
  ],
  'the name of a digest within its registry': [
    web({ image: `web:1@${DIGEST}` }),
    web({ image: `docker.io/shop/web:2@${DIGEST}` }),
  ],
  'an earlier forced update': [web({}, { forceUpdate: 3 }), web()],
};

for (const [what, [stored, wanted]] of Object.entries(EQUAL))
  test(`unchanged: specs that differ only in ${what}`, (t) => {
    t.true(isUnchanged({ spec: stored }, wanted));
  });

const DIFFERENT: Readonly<Record<string, readonly [ServiceSpec, ServiceSpec]>> = {
  'an empty variable': [web({ env: ['A='] }), web()],
  'an empty argument': [web({ args: [''] }), web()],
  'the order of arguments': [web({ args: ['a', 'b'] }), web({ args: ['b', 'a'] })],
  'an empty label': [web({ labels: { a: '' } }), web()],
  'a grace period of 0': [web({ stopGracePeriodNs: 0 }), web()],
  'a restart delay of 0': [web({}, { restart: { delayNs: 0 } }), web()],
  'a swappiness of 0': [web({}, { resources: { memorySwappiness: 0 } }), web()],
  'the version of a secret': [web(secret('1', 'key', 'key')), web(secret('2', 'key', 'key'))],
  'the registry of a digest': [
    web({ image: `localhost:5000/web@${DIGEST}` }),
    web({ image: `localhost:5001/web@${DIGEST}` }),
  ],
  'the digest of a tag': [
    web({}, { pinned: { image: `web:1@${DIGEST}` } }),
    web({}, { pinned: { image: 'web:1@sha256:b' } }),
  ],
};

for (const [what, [stored, wanted]] of Object.entries(DIFFERENT))
  test(`changed: specs that differ in ${what} need new tasks`, (t) => {
    t.false(isUnchanged({ spec: stored }, wanted));
    t.true(changesTasks({ spec: stored }, wanted));
  });

test('another label or placement is written with the containers as they are stored', (t) => {
  const stored = web({ env: ['B=2', 'A=1'] }, { forceUpdate: 1 });
  const placement = { constraints: ['node.role==worker'] };
  const written = specToWrite(
    { spec: stored },
    { ...web({ env: ['A=1', 'B=2'] }, { placement }), labels: { a: '1' } },
  );
  t.deepEqual(written, { ...stored, labels: { a: '1' }, task: { ...stored.task, placement } });
});

test('credentials stay with their image, and do not pass to the image of another registry', (t) => {
  const registryAuth = { username: 'user', password: 'password' };
  const spec = web({ image: 'localhost:5000/web', registryAuth });
  t.true(isUnchanged({ spec }, web({ image: 'localhost:5000/web' })));
  t.deepEqual(specToWrite({ spec }, web({ image: 'localhost:5001/web' })).task.container, {
    image: 'localhost:5001/web',
  });
});

test('whatever a service had, it is unchanged after a deployment has written its spec', async (t) => {
  const property = fc.property(
    anyServiceSpec,
    anyServiceSpec,
    fc.boolean(),
    (stored, other, keepsContainer) => {
      const { placement: _, ...kept } = stored.task;
      const { placement } = other.task;
      const wanted = keepsContainer
        ? { ...other, task: { ...kept, ...(placement && { placement }) } }
        : other;
      return isUnchanged({ spec: specToWrite({ spec: stored }, wanted) }, wanted);
    },
  );
  await t.notThrowsAsync(fc.assert(property));
});
