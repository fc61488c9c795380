import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { placeTask, taskStatusIs } from '#test/support/store-changes.ts';
import { ApiLab, SELF, web } from './lab.ts';

interface Shown {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Mode: object; readonly Labels?: object };
  readonly UpdateStatus?: object;
}

/** A service whose update is paused. */
async function paused(state: 'paused' | 'rollback_paused'): Promise<ApiLab> {
  const lab = await ApiLab.open();
  const serviceId = (await lab.create(web())) as ServiceId;
  const targetVersion = lab.view.services.get(serviceId)?.specVersion ?? 0;
  const update = { state, startedAtMs: 1, message: 'it failed', targetVersion };
  await lab.write({ kind: 'setUpdateStatus', serviceId, update });
  return lab;
}

/** Sends the spec of the service with a change, as `docker service update` does, and returns the state of its update. */
async function stateAfter(lab: ApiLab, change: object): Promise<string | undefined> {
  const { Version, Spec } = (await lab.get('/services/web')).body as Shown;
  const target = `/services/web/update?version=${Version.Index}`;
  const { status } = await lab.call('POST', target, { ...Spec, ...change });
  if (status !== 200) throw new Error(`update: ${status}`);
  return lab.view.services.byName('web')?.update?.state;
}

for (const state of ['paused', 'rollback_paused'] as const) {
  test(`${state}: any update ends the pause, as Docker documents`, async (t) => {
    await using lab = await paused(state);
    t.is(await stateAfter(lab, {}), 'completed');
    t.is(((await lab.get('/services/web')).body as Shown).UpdateStatus, undefined);
  });

  test(`${state}: scaling ends the pause only if all tasks run the current spec`, async (t) => {
    await using lab = await paused(state);
    const service = lab.view.services.byName('web')!;
    const task = await placeTask(lab.opened, { service: service.id, slot: 1, node: SELF });
    const spec = { ...service.spec, task: { ...service.spec.task, forceUpdate: 1 } };
    await lab.write({ kind: 'putService', service: { id: service.id, spec } });
    t.is(await stateAfter(lab, { Mode: { Replicated: { Replicas: 7 } } }), state);
    await lab.write({ kind: 'putService', service: { id: service.id, spec: service.spec } });
    t.is(await stateAfter(lab, { Mode: { Replicated: { Replicas: 8 } } }), state, 'it does not run');
    await lab.write(taskStatusIs(task, TaskState.Running));
    t.is(await stateAfter(lab, { Mode: { Replicated: { Replicas: 9 } } }), 'completed');
  });
}

test('paused: an update ends the pause, the revision that ran well stays known', async (t) => {
  await using lab = await ApiLab.open();
  const id = (await lab.create(web())) as ServiceId;
  const { spec, specVersion: stableVersion } = lab.view.services.get(id) ?? t.fail();
  await lab.write({
    kind: 'putService',
    service: { id, spec: { ...spec, task: { ...spec.task, forceUpdate: 1 } } },
  });
  const targetVersion = lab.view.services.get(id)?.specVersion ?? 0;
  const update = { state: 'paused', startedAtMs: 1, message: 'it failed', targetVersion } as const;
  await lab.write({ kind: 'setUpdateStatus', serviceId: id, update });
  t.is(await stateAfter(lab, { Labels: { again: 'yes' } }), 'completed');
  t.like(lab.view.services.get(id)?.update, { stableVersion });
});
