import type { Clock } from '#proto/base/clock.ts';
import { refused } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { Store } from '../store/view.ts';
import { checkTestable, newRun, putTest, type RunRequest, updateOf } from './plan/requests.ts';

interface RestoreTestsModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly random: Random;
}

/** Stores users' requests for restore tests. The leader's duty carries them out. Both methods return the test's id. */
export class RestoreTests {
  readonly #modules: RestoreTestsModules;

  constructor(modules: RestoreTestsModules) {
    this.#modules = modules;
  }

  start(stack: string, request: RunRequest): Promise<string> {
    const { store, clock, random } = this.#modules;
    return retryOutOfSequence(async () => {
      const view = store.view();
      const row = view.restoreTests.get(stack);
      if (request.ID && [row?.run?.id, row?.last?.id, row?.lastCopy?.id].includes(request.ID))
        return request.ID;
      checkTestable({ view, stack });
      const run = newRun({ view, stack }, request, { random, nowMs: Math.floor(clock.wallMs()) });
      await store.update(updateOf({ view, stack }, [putTest({ ...row, id: stack, run })]));
      return run.id;
    });
  }

  cancel(stack: string): Promise<string> {
    const { store, clock } = this.#modules;
    return retryOutOfSequence(async () => {
      const view = store.view();
      const row = view.restoreTests.get(stack);
      if (row?.run === undefined) throw refused(`stack ${stack} has no restore test in progress`);
      const run = { ...row.run, stage: 'removing', sinceMs: Math.floor(clock.wallMs()) } as const;
      if (row.run.stage !== 'removing')
        await store.update(updateOf({ view, stack }, [putTest({ ...row, run })]));
      return run.id;
    });
  }
}
