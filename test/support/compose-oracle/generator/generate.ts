import { Choices } from '../../builds/generator/choices.ts';
import { chooseChange, variableFiles } from './changes.ts';
import { maybeBroken } from './failures.ts';
import { chooseSources, PROJECT_FILES } from './mounts.ts';
import type { History, Service, Step } from './project.ts';
import { chooseService } from './services.ts';

const SERVICES_MAX = 4;
const CHANGE_COUNT = 3;

/** Returns the project of a seed, and three changes that follow each other. */
export function generateHistory(seed: number): History {
  const choices = new Choices(seed);
  const draft = {
    choices,
    sources: chooseSources(choices),
    hasTwoNetworks: choices.chance(0.15),
    hasHooks: choices.chance(0.15),
  };
  const services: Service[] = [];
  for (let left = choices.between(2, SERVICES_MAX); left > 0; left--)
    services.push(chooseService(draft, services, services.length));
  const first = { title: 'first version', services, files: { ...PROJECT_FILES, ...variableFiles(1) } };
  const steps = [maybeBroken(draft, first, [], 1)];
  for (let index = 0; index < CHANGE_COUNT; index++) {
    const { services, files } = steps[index] as Step;
    const number = SERVICES_MAX + index;
    const step = chooseChange({ ...draft, project: { services, files }, number });
    steps.push(step.crashed ? step : maybeBroken(draft, step, services, number));
  }
  return { seed, steps, isTracked: choices.chance(0.5) };
}
