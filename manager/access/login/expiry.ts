import { type DutyModules, runDuty } from '../../leader/duty.ts';
import type { Change } from '../../store/changes.ts';
import { withChainedMakers } from './holdings.ts';
import { credentialsWhere, isKept, removalOf } from './rows.ts';

/**
 * Removes the rows of expired credentials while this manager leads. They are refused from their end on in any case.
 * Also stores the makers that `withChainedMakers` finds.
 */
export function removeExpiredCredentials(modules: DutyModules, signal: AbortSignal): Promise<void> {
  const { store, clock } = modules;
  const iterate = async (): Promise<void> => {
    const expired = credentialsWhere(store.view(), (row) => !isKept(row, clock.wallMs()));
    const tokens = withChainedMakers(store.view());
    const puts = tokens.map((credential): Change => ({ kind: 'putCredential', credential }));
    // A token that is revoked meanwhile must not be written again.
    const expects = tokens.map(({ id, version }) => ({ table: 'credential', id, version }) as const);
    const changes = [...puts, ...expired.map(removalOf)];
    if (changes.length > 0) await store.update({ expects, changes });
  };
  return runDuty({ name: 'expired-credentials', iterate }, modules, signal);
}
