import type { StackProblem } from '#proto/api/stacks.ts';
import { problemAt } from '#proto/text/deployment-problems.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { findByNames, shortName } from '#proto/types/stacks.ts';
import { ServiceState } from '../../orchestrator/service-state.ts';
import { hasFinished } from '../../orchestrator/stops.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import type { Outline, ServiceWrite } from './outline.ts';

/* A deployment gives a stopped service its spec, and leaves it stopped. */

export function stoppedFieldOf(view: StoreView, deployment: Deployment): { readonly Stopped?: string[] } {
  const Stopped = stoppedNamesOf(view, deployment);
  return Stopped.length > 0 ? { Stopped } : {};
}

export function stopNotes(view: StoreView, { deployment }: Outline): string[] {
  return stoppedNamesOf(view, deployment).map(
    (name) => `service ${name} stays stopped until "shoal start ${shortName(deployment.stack, name)}"`,
  );
}

function stoppedNamesOf({ services }: StoreView, { spec }: Deployment): string[] {
  return spec.services.flatMap(({ name }) => (services.byName(name)?.stopped ? name : []));
}

/** Returns a problem for each service that cannot get its new tasks while another one is stopped. */
export function stopProblems(view: StoreView, { deployment, writes }: Outline): StackProblem[] {
  const { stack, spec } = deployment;
  return writes.flatMap((write) =>
    neededBy(view, write, spec.restores !== undefined).flatMap(({ fullNames }) => {
      const other = findByNames(view.services, fullNames);
      if (!other?.stopped) return [];
      const name = shortName(stack, other.spec.name);
      const isChanged = spec.restores === undefined && writes.some(({ id }) => id === other.id);
      const alone = isChanged ? `. To start its new version, run "shoal deploy --only ${name}" before` : '';
      const message = `it needs ${name}, which is stopped: run "shoal start ${name}" first${alone}`;
      return problemAt(stack, { service: write.spec.name, key: 'depends_on' }, message);
    }),
  );
}

/** A service that already runs without its dependencies is updated without them, too. It still needs its host and its steps. */
function neededBy(
  view: StoreView,
  { before, spec, runsJob, staysFinished }: ServiceWrite,
  isRollback: boolean,
): readonly { readonly fullNames: readonly string[] }[] {
  const { dependsOn = [], joins } = settingsOf(spec);
  const startsTasks = !isJob(spec.mode) && !staysFinished && (!before || changesTasks(before, spec));
  if (before?.stopped || !(runsJob || startsTasks)) return [];
  const needsAll = runsJob || !before || hasFinished(new ServiceState(view, before));
  const awaited = dependsOn.filter(({ condition }) => needsAll || (condition === 'completed' && !isRollback));
  return joins ? [joins, ...awaited.filter(({ service }) => service !== joins.service)] : awaited;
}
