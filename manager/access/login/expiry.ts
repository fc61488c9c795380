import { type DutyModules, runDuty } from '../../leader/duty.ts';
import { credentialsWhere, isKept, removalOf } from './rows.ts';

/** Removes the rows of expired credentials while this manager leads. They are refused from their end on in any case. */
export function removeExpiredCredentials(modules: DutyModules, signal: AbortSignal): Promise<void> {
  const { store, clock } = modules;
  const step = async (): Promise<void> => {
    const expired = credentialsWhere(store.view(), (row) => !isKept(row, clock.wallMs()));
    if (expired.length > 0) await store.update({ changes: expired.map(removalOf) });
  };
  return runDuty({ name: 'expired-credentials', step }, modules, signal);
}
