import test from 'ava';
import type { ContainerSummary } from '#agent/core/engine.ts';
import { isDevice, ResourceClaims } from '#agent/exec/container/resource-claims.ts';
import { type TaskContext, TemporaryError } from '#agent/exec/executor.ts';

const gpu = (named: string) => ({ kind: 'gpu', named });

/** Returns the claims of a node with GPUs a and b and these containers. */
function claimsWith(...containers: { state: object; resources: object[] }[]): ResourceClaims {
  return new ResourceClaims({
    containers: { withLabel: () => containers as unknown as ContainerSummary[] },
    describe: async () => ({ resources: { generic: [gpu('a'), gpu('b')] } }) as never,
  });
}

function taskNamed(id: string): TaskContext {
  const resources = { reservations: { generic: [{ kind: 'gpu', count: 1 }] } };
  return { task: { id }, revision: { task: { resources } } } as unknown as TaskContext;
}

const running = { Running: true, Status: 'running', ExitCode: 0 };

test('claim: tasks that start together get different resources', async (t) => {
  const claims = claimsWith();
  const got: unknown[] = [];
  const both = Promise.withResolvers<void>();
  const create = async (resources: unknown): Promise<void> => {
    if (got.push(resources) === 2) both.resolve();
    await both.promise;
  };
  await Promise.all([claims.claim(taskNamed('1'), create), claims.claim(taskNamed('2'), create)]);
  t.deepEqual(got, [[gpu('a')], [gpu('b')]]);
});

test('claim: running and created containers keep their resources, ended ones do not', async (t) => {
  const created = { Running: false, Status: 'created', ExitCode: 0 };
  const claims = claimsWith(
    { state: created, resources: [gpu('a')] },
    { state: { ...created, ExitCode: 128 }, resources: [gpu('b')] },
    { state: { ...created, Status: 'exited' }, resources: [gpu('b')] },
  );
  await claims.claim(taskNamed('1'), async (resources) => {
    t.deepEqual(resources, [gpu('b')]);
  });
  t.plan(1);
});

test('claim: without a free resource, the task tries again later', async (t) => {
  const claims = claimsWith({ state: running, resources: [gpu('a'), gpu('b')] });
  await t.throwsAsync(
    claims.claim(taskNamed('1'), async () => t.fail()),
    { instanceOf: TemporaryError, message: 'too few free resources of this node: gpu' },
  );
});

test('device path: only a path at which there is a device', (t) => {
  t.true(isDevice('/dev/null'));
  t.true(isDevice('nvidia.com/gpu=0'));
  for (const name of ['UUID1', 'null', '/dev', '/dev/no-such-device']) t.false(isDevice(name), name);
});
