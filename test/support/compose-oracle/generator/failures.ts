import { type Service, type Step, sharesNetwork } from './project.ts';
import type { Draft } from './services.ts';

/**
 * Returns the step, at times with failed deployments before it. Their broken service also gets the variable of `version`:
 * Compose replaces it in any case. A failing `docker compose up` may leave hooks out, so projects with hooks do not fail.
 */
export function maybeBroken(
  { choices, hasHooks }: Draft,
  step: Step,
  before: readonly Service[],
  version: number,
): Step {
  const [broken] = choices.shuffled(step.services.filter((service) => canBreak(step, service)));
  const hasSlowStart = step.services.some(
    ({ name, slowStart }) => slowStart && !before.some((each) => each.name === name),
  );
  if (broken === undefined || hasHooks || !choices.chance(hasSlowStart ? 0.6 : 0.12)) return step;
  const repaired = { ...broken, variables: { ...broken.variables, V_VERSION: String(version) } };
  const times = choices.between(1, 2);
  return {
    ...step,
    services: step.services.map((service) => (service === broken ? repaired : service)),
    broken: { name: broken.name, times },
    title: `${step.title}, after ${broken.name} has failed ${times === 1 ? 'a deployment' : 'two deployments'}`,
  };
}

/** Compose would wait for ever for the end of a one-shot service that is restarted. */
function canBreak(step: Step, service: Service): boolean {
  const { isOneShot, restart, failsFirst, slowStart } = service;
  return !(
    failsFirst ||
    slowStart ||
    sharesNetwork(step, service) ||
    (isOneShot && restart === 'on-failure')
  );
}
