import type { ServedRoute } from '#proto/types/ingress/state.ts';
import { ROUTE_VARIABLE } from '../log-format.ts';
import { planPath } from '../plan-files.ts';
import { MAPS, ofRoute } from './names.ts';
import { found, type Lines } from './syntax.ts';

/*
 * The label `shoal.network.prefer=local`. A rule chooses a task of this node, as a sticky cookie would. The other tasks stay in
 * the backend, so that they get the request at once if the chosen one fails.
 */

/** Returns the entries of MAPS.localTasks for a route. Canaries must get their share, so there are none beside them. */
export function localTaskEntries(key: string, { localTaskIds = [], tasks }: ServedRoute): [string, string][] {
  if (localTaskIds.length === 0 || tasks.some(({ isCanary }) => isCanary !== tasks[0]?.isCanary)) return [];
  return [
    ...localTaskIds.map((id, at): [string, string] => [`${at}@${key}`, id]),
    [key, `${localTaskIds.length}`],
  ];
}

/** These come after the other rules that choose a task. */
export function localTaskRules(ruleSet: 'http-request' | 'tcp-request content'): Lines {
  const anyLocalTask = `rand,mod(txn.local_tasks),concat(@,${ROUTE_VARIABLE}),map(${planPath(MAPS.localTasks)})`;
  return [
    `${ruleSet} set-var(txn.local_tasks) ${ofRoute(MAPS.localTasks)}`,
    `${ruleSet} set-var(txn.task) ${anyLocalTask} if !${found('var(txn.task)')}`,
  ];
}
