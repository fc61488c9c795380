import test from 'ava';
import { type ImageResolver, pinImage, repinImage } from '#manager/control/image-pin.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { type Placement, type ServiceSpec, withPinnedImage } from '#proto/types/specs.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const DIGEST = `sha256:${'1'.repeat(64)}`;
const TASK = { container: { image: 'app:1' } };

function modules(resolve: ImageResolver['resolve']) {
  return { images: { resolve }, clock: new VirtualClock(), log: nullLog };
}

test('platforms: those of the spec replace those of the image; unknown ones are omitted', async (t) => {
  const found = {
    digest: DIGEST,
    platforms: [
      { architecture: 'arm64', os: 'linux' },
      { architecture: '', os: '' },
    ],
  };
  const placementOf = async (placement: Placement): Promise<Placement | undefined> => {
    const { task } = await pinImage(
      { ...TASK, placement },
      modules(async () => found),
    );
    t.is(task.placement, placement);
    return withPinnedImage(task).placement;
  };
  const given = { platforms: [{ os: 'plan9' }], constraints: ['node.role==worker'] };
  t.deepEqual(await placementOf(given), given);
  t.deepEqual(await placementOf({ platforms: [] }), {
    platforms: [{ architecture: 'arm64', os: 'linux' }],
  });
});

test('platforms: an update keeps those of an unchanged image with a digest', async (t) => {
  const container = { image: `app:1@${DIGEST}` };
  const pinned = { ...container, platforms: [{ architecture: 'arm64', os: 'linux' }] };
  const spec: ServiceSpec = { name: 'web', mode: { kind: 'global' }, task: { container } };
  const before = { spec: { ...spec, task: { container, pinned } }, updatedAtMs: 0 };
  const { task } = await repinImage(
    before,
    spec,
    modules(() => Promise.reject(new Error('not asked'))),
  );
  t.deepEqual(task.pinned, pinned);
});

test('an update that resumes a paused one keeps the image', async (t) => {
  const pinned = { image: `app:1@${DIGEST}` };
  const spec: ServiceSpec = { name: 'web', mode: { kind: 'global' }, task: TASK };
  const update = { state: 'paused' } as never;
  const before = { spec: { ...spec, task: { ...TASK, pinned } }, update, updatedAtMs: 0 };
  const given = modules(async () => ({ digest: `sha256:${'f'.repeat(64)}`, platforms: [] }));
  t.deepEqual((await repinImage(before, spec, given, undefined, { image: 'untold' })).task.pinned, pinned);
});

test('pinning: a registry that does not answer in time leaves the image unpinned', async (t) => {
  const given = modules(() => new Promise(() => undefined));
  const pinning = pinImage(TASK, given);
  await given.clock.advance(60_000);
  const { task, warnings } = await pinning;
  t.is(task, TASK);
  t.is(warnings.length, 1);
});

test('pinning: a client that disconnects cancels the resolution', async (t) => {
  const client = new AbortController();
  const signals: AbortSignal[] = [];
  const given = modules((_image, _auth, signal) => {
    signals.push(signal as AbortSignal);
    return new Promise(() => undefined);
  });
  const pinning = pinImage(TASK, given, client.signal);
  client.abort(new Error('gone'));
  await t.throwsAsync(pinning, { message: 'gone' });
  t.true(signals[0]?.aborted);
});

test("a worker's tag: is refused unless the service has it already, or the client asks for no lookup", async (t) => {
  const refusal = new ShoalError('FAILED_PRECONDITION', 'only w1 has it', { subcode: 'worker-tag' });
  const given = modules(() => Promise.reject(refusal));
  const specOf = (image: string): ServiceSpec => ({
    name: 'web',
    mode: { kind: 'global' },
    task: { container: { image } },
  });
  const update = (from: string, to: string, image: 'named' | 'unpinned' = 'named') =>
    repinImage({ spec: specOf(from), updatedAtMs: 0 }, specOf(to), given, undefined, { image });
  await t.throwsAsync(pinImage(TASK, given, undefined, { clientWarns: true }), { is: refusal });
  for (const from of ['app:0', `app:0@${DIGEST}`, 'other:1'])
    await t.throwsAsync(update(from, 'app:1'), { is: refusal }, from);

  const unresolved = { task: TASK, warnings: [] };
  t.deepEqual(await pinImage(TASK, given, undefined, { image: 'unpinned' }), unresolved);
  t.deepEqual(await update('app:0', 'app:1', 'unpinned'), unresolved);
  t.is((await update(`app:1@${DIGEST}`, 'app:1')).task.pinned?.image, `app:1@${DIGEST}`);
  t.regex(
    (await update('app', 'app:latest')).warnings.join(),
    /keeps image app:latest .* runs its own image/,
  );
});
