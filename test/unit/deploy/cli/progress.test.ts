import test from 'ava';
import { followRotation } from '#deploy/cli/progress/rotation.ts';
import { followProgress, followVolumeStart } from '#deploy/cli/progress/service.ts';
import { rolloutView } from '#manager/api/revisions/revisions.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { deployed, JOB, SimulatedStack, spec } from '../../manager/deployments/plan/simulated-stack.ts';

type Client = Parameters<typeof followProgress>[0];

/** Answers from a simulated cluster, in which four seconds pass after each request. */
function clientOf(sim: SimulatedStack): Client {
  const call = async (_method: string, path: string) => {
    if (path.endsWith('/explain')) return { Tasks: [] };
    if (path.startsWith('/secrets/')) return { ID: 'current' };
    const seen = rolloutView(
      sim.view,
      sim.get(sim.idOf('web')),
      new URLSearchParams(path.split('?')[1]),
      sim,
    );
    sim.advance(4_000);
    return seen;
  };
  return { call } as Client;
}

function write(sim: SimulatedStack, wanted: ServiceSpec): Promise<void> {
  const known = sim.view.services.byName(wanted.name);
  sim.commit([{ kind: 'putService', service: { id: known?.id ?? ('web' as never), spec: wanted } }]);
  return followProgress(clientOf(sim), 'web', { earlierVersion: known?.version, isQuiet: true });
}

test('progress: a new service that keeps crashing fails the command, and names the task', async (t) => {
  await t.throwsAsync(write(new SimulatedStack(), spec('web:crash')), {
    message: 'service shop_web does not run: task shop_web.1 failed: exit code 1',
  });
});

test('progress: a service that finds no node fails the command', async (t) => {
  const task = { placement: { constraints: ['node.labels.gpu==yes'] } };
  await t.throwsAsync(write(new SimulatedStack(), spec('web:1', { task })), { message: /no suitable node/ });
});

test('progress: a task that has ended and is not restarted ends the wait', async (t) => {
  const task = { restart: { condition: 'none' } } as const;
  await t.notThrowsAsync(write(new SimulatedStack(), spec('web:ends', { task })));
  await t.notThrowsAsync(write(new SimulatedStack(), spec('web:1', JOB)));
  await t.throwsAsync(write(new SimulatedStack(), spec('web:crash', { ...JOB, task })), {
    message: /exit code 1/,
  });
});

test('progress: an update that is paused or rolled back fails the command, and a later one without a change succeeds', async (t) => {
  await t.throwsAsync(write(deployed(spec('web:1')), spec('web:bad')), {
    message: /^service shop_web: update paused due/,
  });
  const sim = deployed(spec('web:1'));
  await t.throwsAsync(write(sim, spec('web:bad', { update: { failureAction: 'rollback' } })), {
    message:
      /^the update failed, and service shop_web was rolled back to an earlier spec: rollback completed. The cause: task shop_web.1 /,
  });
  await t.notThrowsAsync(write(sim, spec('web:1')));
});

test('progress: without a change, a service that ran well and crashes now fails the command', async (t) => {
  const sim = deployed(spec('web:1'));
  sim.actsAs.set('web:1', 'crash');
  sim.settle();
  await t.throwsAsync(write(sim, spec('web:1')), { message: /does not run/ });
});

test('progress: nothing is awaited after a move if no replica uses the volume', async (t) => {
  t.false(await followVolumeStart(clientOf(deployed(spec('web:1'))), 'web', 'data'));
});

for (const failureAction of ['pause', 'rollback'] as const)
  test(`progress: a rotation reports each update that has already ended with a ${failureAction}, and the remedy`, async (t) => {
    const sim = deployed(spec('web:1'));
    await t.throwsAsync(write(sim, spec('web:bad', { update: { failureAction } })));
    const rotation = { kind: 'secret', name: 'key', services: ['web', 'web'] } as const;
    await t.throwsAsync(followRotation(clientOf(sim), { ...rotation, id: 'current' }), {
      message: /^(.*task shop_web.1 .*\n){2}The secret keeps the new value.*"shoal secret rotate key FILE"/,
    });
    await t.throwsAsync(followRotation(clientOf(sim), { ...rotation, id: 'other' }), {
      message: /^.*task shop_web.1 .*\nThe rotation was undone/,
    });
  });
