import type { ManagerCallsModules } from '#agent/session/manager-calls.ts';
import { managerCalls } from '#agent/session/manager-calls.ts';
import type { DepartureModules } from '#agent/volumes/departure.ts';
import { announceAbsence } from '#agent/volumes/departure.ts';
import type { Absence } from '#proto/types/conditions.ts';

export function absenceAnnouncer(
  modules: Omit<DepartureModules, 'ask'> & ManagerCallsModules,
): (absence: Absence) => Promise<void> {
  const callManager = managerCalls('Volumes', modules);
  const ask: DepartureModules['ask'] = (signal) =>
    callManager(signal, (client, opts) => client.mayDepart({}, opts));
  return (absence) => announceAbsence(absence, { ...modules, ask });
}
