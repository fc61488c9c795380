import { isTrial } from '#proto/types/trial.ts';
import { type DutyModules, runDuty } from './duty.ts';

/** Runs duties that reach outside the cluster, as soon as that is no trial. A cluster never becomes one again. */
export async function afterTrial(
  run: () => Promise<unknown>,
  modules: DutyModules,
  signal: AbortSignal,
): Promise<void> {
  const ended = new AbortController();
  const iterate = (): undefined => {
    if (!isTrial(modules.store.view().cluster)) ended.abort();
  };
  await runDuty(
    { name: 'trial', tables: ['cluster'], iterate },
    modules,
    AbortSignal.any([signal, ended.signal]),
  );
  if (!signal.aborted) await run();
}
