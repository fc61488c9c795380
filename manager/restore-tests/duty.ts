import { timerWithoutStalls } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { TestRun } from '#proto/types/volumes/restore-test.ts';
import type { DutyModules } from '../leader/duty.ts';
import { runDuty } from '../leader/duty.ts';
import { countedUsage } from '../leader/usage-counters.ts';
import type { Store, StoreEvent } from '../store/view.ts';
import type { CatalogModules } from '../volumes/restores/catalog.ts';
import { readCatalog } from '../volumes/restores/catalog.ts';
import { updateOf } from './plan/requests.ts';
import type { Loads } from './plan/room.ts';
import { nextTestAtMs, planSchedule, testedStacksOf } from './plan/schedule.ts';
import type { Facts } from './plan/stages.ts';
import { advance } from './plan/stages.ts';

export interface TesterModules extends DutyModules, CatalogModules {
  readonly store: DutyModules['store'] & Pick<Store, 'draft'>;
  readonly loads: Loads & { readonly isComplete: boolean };
  readonly random: Random;
}

/** A test in progress depends on tasks and measured loads, which change too often to cause iterations. */
const POLL_MS = 500;
const PAUSE_MS = 100;
const READ_MS_MAX = 5 * MINUTE_MS;

/** Begins and carries out restore tests while this manager leads. Runs until the signal aborts. */
export function keepRestoresTested(modules: TesterModules, signal: AbortSignal): Promise<void> {
  const concerns = (event: StoreEvent): boolean =>
    event.table === 'service' &&
    [event.row, event.previous].some((each) => settingsOf(each?.spec).testSchedule);
  const electedMs = modules.clock.monotonicMs();
  const iterate = async (): Promise<number> => {
    const view = modules.store.view();
    let waitMs = Infinity;
    for (const stack of testedStacksOf(view))
      waitMs = Math.min(waitMs, await takeTransition(stack, electedMs, modules, signal));
    return waitMs;
  };
  return runDuty(
    { name: 'restore-tests', tables: ['restoreTest'], concerns, pauseMs: PAUSE_MS, iterate },
    modules,
    signal,
  );
}

/** Returns the time until the stack's next transition. `electedMs` is on the monotonic clock. */
async function takeTransition(
  stack: string,
  electedMs: number,
  modules: TesterModules,
  signal: AbortSignal,
): Promise<number> {
  const { store, clock, random, loads } = modules;
  const run = store.view().restoreTests.get(stack)?.run;
  const survey =
    run?.stage === 'planning' && knowsLoads(modules)
      ? await surveyOf(stack, run, modules, signal)
      : undefined;
  const [view, nowMs] = [store.view(), Math.floor(clock.wallMs())];
  const leadsSinceMs = nowMs - (clock.monotonicMs() - electedMs);
  const row = view.restoreTests.get(stack);
  const changes = row?.run
    ? advance(view, row, { nowMs, leadsSinceMs, loads, survey })
    : planSchedule({ view, stack }, { random, nowMs });
  if (changes.length > 0) await store.update(updateOf({ view, stack }, changes));
  return row?.run ? POLL_MS : nextTestAtMs(row) - nowMs;
}

/** A new leader has no measurements yet. */
function knowsLoads({ store, loads }: TesterModules): boolean {
  const nodes = [...store.view().nodes.all()];
  return loads.isComplete || nodes.every(({ id, status }) => status.state === 'down' || loads.machineOf(id));
}

async function surveyOf(
  Stack: string,
  { timeoutMs }: TestRun,
  modules: TesterModules,
  signal: AbortSignal,
): Promise<Facts['survey']> {
  const { store, clock, random } = modules;
  const late = new AbortController();
  const cancel = timerWithoutStalls(clock, Math.min(timeoutMs, READ_MS_MAX), () =>
    late.abort(new Error('the repository does not respond')),
  );
  try {
    const catalog = await readCatalog(
      store.view(),
      { Stack },
      modules,
      AbortSignal.any([signal, late.signal]),
    );
    return { catalog, random, usage: await countedUsage(store.view()), draft: store.draft() };
  } catch (error) {
    signal.throwIfAborted();
    return { error: `the backups cannot be listed: ${messageOf(error)}` };
  } finally {
    cancel();
  }
}
