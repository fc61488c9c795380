import test, { type ExecutionContext } from 'ava';
import { ImageKeeper } from '#manager/deployments/images/keeper.ts';
import type { Change } from '#manager/store/changes.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { nodeState, service } from '#test/support/store-changes.ts';
import { dialerOf, putNode, specOf } from './image-nodes.ts';

const DIGEST = `sha256:${'a'.repeat(64)}`;
const USE = service('web', [], `web:latest@${DIGEST}`);

/** Runs a keeper. The nodes in `holders` keep the image; a copy adds its node to them. */
async function keep(t: ExecutionContext, nodes: readonly Change[], ...built: readonly string[]) {
  const opened = await openTestStoreWith(nodes);
  const { store, clock } = opened;
  const [holders, resolved, broken] = [new Set(built), new Set<string>(), new Set<string>()];
  const calls: string[] = [];
  const registry = { isPublic: false };
  const dialer = dialerOf('keep', async (node, { copy, auth }: { copy: string; auth?: object }) => {
    calls.push(copy === '' ? `ask ${node}` : `copy ${node}${auth ? ' with login' : ''}`);
    if (auth && registry.isPublic) return { kept: [], inRegistry: [], needsNoCopy: true };
    if (broken.has(node)) throw new ShoalError('UNAVAILABLE', 'no answer');
    if (copy !== '') holders.add(node);
    return { kept: holders.has(node) ? [DIGEST] : [], inRegistry: resolved.has(node) ? [DIGEST] : [] };
  });
  const lead = (): (() => Promise<void>) => {
    const term = new AbortController();
    const ended = new ImageKeeper({ store, clock, dialer, random: seededRandom(1), log: nullLog }).run(
      term.signal,
    );
    return () => {
      term.abort(new Error('the term has ended'));
      return ended;
    };
  };
  let resign = lead();
  t.teardown(async () => {
    await resign();
    await opened[Symbol.asyncDispose]();
  });
  /** Writes the changes, lets a minute pass, and returns the calls since. */
  const after = async (...changes: readonly Change[]): Promise<string[]> => {
    await store.update({ changes });
    await clock.advance(60_000);
    return calls.splice(0);
  };
  const changeLeader = async (): Promise<void> => {
    await resign();
    resign = lead();
  };
  return { after, changeLeader, holders, resolved, broken, registry, clock, calls };
}

const SMALL = ['a', 'm1', 'm2', 'm3', 'w'].map((name) => putNode(name));

test('an image that a manager has built is copied to one other manager; no worker is asked', async (t) => {
  const { after } = await keep(t, SMALL, 'm2');
  t.deepEqual(await after(), []);
  t.deepEqual(await after(USE), ['ask m1', 'ask m2', 'ask m3', 'copy m1']);
  t.deepEqual(await after(service('other')), []);
});

test('an image that a manager has found in a registry is not copied; no worker is asked', async (t) => {
  const { after, resolved } = await keep(t, SMALL);
  resolved.add('m3');
  t.deepEqual(await after(USE), ['ask m1', 'ask m2', 'ask m3']);
});

const PRIVATE = { container: { image: `web:latest@${DIGEST}`, registryAuth: { password: 'token' } } };
const USE_WITH_LOGIN: Change = {
  kind: 'putService',
  service: { id: 'web' as ServiceId, spec: specOf('web', '', { task: PRIVATE }) },
};

test('an image that needs a login is kept on two nodes, and only a manager gets the login', async (t) => {
  const { after, resolved } = await keep(t, [putNode('m1'), putNode('w')]);
  resolved.add('m1');
  t.deepEqual(await after(USE_WITH_LOGIN), ['ask m1', 'copy m1 with login', 'copy w']);
});

test('a public image is not copied, although its service has a login', async (t) => {
  const { after, registry, holders } = await keep(t, [putNode('m1'), putNode('w')]);
  registry.isPublic = true;
  t.deepEqual(await after(USE_WITH_LOGIN), ['ask m1', 'copy m1 with login']);
  t.is(holders.size, 0);
});

test('an image of a worker is copied to a manager, even if another worker says that a registry has it', async (t) => {
  const { after, holders, resolved } = await keep(t, SMALL, 'w');
  resolved.add('a');
  await after(USE);
  t.deepEqual([...holders], ['w', 'm1']);
});

test('the copy of a node that is down is replaced, on a worker if no manager is left', async (t) => {
  const { after } = await keep(t, SMALL, 'm1', 'm2');
  await after(USE);
  t.deepEqual(await after(nodeState('m1', 'down')), ['copy m3']);
  t.deepEqual(await after(nodeState('m2', 'down')), ['copy a']);
});

test('a copy that fails goes to the next node', async (t) => {
  const nodes = [putNode('b'), putNode('c'), putNode('m1')];
  const { after, broken } = await keep(t, nodes, 'm1');
  broken.add('b');
  t.deepEqual(await after(USE), ['ask m1', 'copy b', 'copy c']);
});

test('a new leader finds the copies, and makes no more', async (t) => {
  const { after, changeLeader } = await keep(t, SMALL, 'm3');
  await after(USE);
  await changeLeader();
  t.deepEqual(await after(), ['ask m1', 'ask m2', 'ask m3']);
});

test('a node that has lost its copy gets it again', async (t) => {
  const { after, holders, clock } = await keep(t, SMALL, 'm1', 'm2');
  await after(USE);
  holders.delete('m2');
  await clock.advance(10 * 60_000);
  t.deepEqual([...holders], ['m1', 'm2']);
});

test('an image that no manager knows: each of 1,000 workers is asked once, and few at a time', async (t) => {
  const workers = Array.from({ length: 1_000 }, (_, at) => putNode(`w${at}`));
  const { after, clock, calls } = await keep(t, [putNode('m1'), USE, ...workers]);
  await clock.advance(1_000);
  t.true(calls.length <= 40, `${calls.length} calls in the first second`);
  t.is((await after()).length, 1_001);
  t.deepEqual(await after(nodeState('w1', 'down')), []);
});
