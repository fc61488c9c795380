import test, { type ExecutionContext } from 'ava';
import { TaskRows } from '#manager/store/tasks/task-rows.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import { deriveTaskId, type NodeId, type ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { steadySlotsOn } from '#proto/types/task-survey.ts';

const WEB = 'web' as ServiceId;
const { Pending, Running, Shutdown, Failed } = TaskState;
const STATES = [Running, Running, Running, Shutdown, Shutdown, Shutdown, Pending, Failed] as const;

/** Puts or removes one of 60 tasks in 30 slots. Nodes have few tasks, so that their numbers are reused. */
function change(rows: TaskRows, random: Random): void {
  const serial = randomInt(random, 60);
  const id = deriveTaskId(WEB, 0, serial);
  const state = STATES[randomInt(random, STATES.length + 1)];
  if (state === undefined) return rows.remove(id);
  rows.put(id, {
    ...{ id, serviceId: WEB, slot: serial % 30, specVersion: serial % 7, networks: [] },
    ...{ version: 1, createdAtMs: 0, updatedAtMs: 0 },
    nodeId: `n${randomInt(random, 40)}` as NodeId,
    desired: state > Running ? Shutdown : Running,
    status: { state, atMs: 0, message: '' },
  });
}

/** Returns the number of steady slots. */
function checkSurvey(t: ExecutionContext, draft: TaskRows): number {
  const survey = draft.survey(WEB);
  const { steady, changed, others } = survey;
  const places = steady
    .nodeIds()
    .flatMap((nodeId) => steadySlotsOn(survey, nodeId).map((slot) => ({ nodeId, slot })));
  t.is(places.length, steady.size - changed.size);
  for (const { nodeId, slot } of places) {
    const tasks = draft.lazyByService(WEB).filter((task) => task.slot === slot);
    const [active, ...more] = tasks.filter(({ state }) => state !== Shutdown);
    t.true(active?.state === Running && active.nodeId === nodeId && more.length === 0);
    t.true(steady.specVersions.includes(active?.specVersion as number));
    t.true(slot <= steady.last && tasks.length - 1 <= steady.endedMax);
  }
  const all = [...others, ...places.flatMap(({ slot }) => steady.tasksIn(slot))].sort(
    (a, b) => a.slot - b.slot,
  );
  t.is(
    all.map(({ task }) => task.id).join(),
    draft
      .copy()
      .byService(WEB)
      .map(({ id }) => id)
      .join(),
  );
  return places.length;
}

test('steady slots: after any changes of table and draft, a survey has each task once, and only steady ones summed up', (t) => {
  const random = seededRandom(1);
  const live = new TaskRows();
  let steady = 0;
  for (let round = 0; round < 500; round++) {
    const draft = live.copy();
    draft.cacheServices();
    for (const rows of [draft, draft, live]) {
      change(rows, random);
      steady += checkSurvey(t, draft);
    }
  }
  t.true(steady > 5_000, `${steady} steady slots were checked`);
});
