/* The only differences from `docker compose up` that pass. Each needs its evidence in Shoal's plan. */
import { isDeepStrictEqual } from 'node:util';
import type { Report } from './engines/engine.ts';
import type { Difference } from './facts.ts';
import { isWithin, projectPathOf, type Service, type Step } from './generator/project.ts';

/** The steps up to the one with the difference, and what Shoal has reported in each. */
export interface Past {
  readonly steps: readonly Step[];
  readonly reports: readonly Report[];
}

type Rule = (difference: Difference, service: Service, past: Past) => boolean;

const KNOWN: Readonly<Record<string, Rule>> = {
  'a one-shot service that has not changed does not run again, and the plan lists no run': (
    { moment, kind, found },
    service,
    { steps, reports },
  ) =>
    moment === 'start' &&
    kind === 'count' &&
    found === undefined &&
    service.isOneShot &&
    steps.at(-2)?.services.some((before) => isDeepStrictEqual(before, service)) === true &&
    !reports.at(-1)?.started.includes(service.name),

  'a changed file replaces the tasks that mount its folder, and the plan lists them': (
    { kind, expected, found },
    service,
    past,
  ) =>
    kind === 'count' &&
    expected === undefined &&
    found === String(service.replicas) &&
    isPlanned(service, past) &&
    mountsChangedFile(service, past),

  'a file that both a task and the project have changed stays as the task left it, with a warning': (
    { kind, subject },
    service,
    past,
  ) => {
    const path = projectPathOf(service, subject) ?? '';
    const hasChanged = past.steps.some(({ files }) => files[path] !== past.steps[0]?.files[path]);
    const isRemoved = past.steps.at(-1)?.files[path] === undefined;
    const isNamed = warnsOf(path, past) || (isRemoved && warnsOf('unless a task has changed them', past));
    return kind === 'file' && /\/(edited|removed)\.txt$/.test(path) && hasChanged && isNamed;
  },

  'a service is replaced with the one whose network it shares, with a warning': (
    { kind, found },
    { name, replicas },
    { reports },
  ) => {
    const warning = reports
      .at(-1)
      ?.warnings.find((each) => each.startsWith(`service ${name}: its tasks are replaced`));
    return (
      kind === 'count' &&
      warning !== undefined &&
      Number(found) === replicas * (warning.includes('once more') ? 2 : 1)
    );
  },

  'pre_stop runs for each task that the plan stops, where docker compose up leaves it out': (
    { subject, found },
    service,
    past,
  ) =>
    subject === 'pre_stop' && /^ran( & ran)*$/.test(found ?? '') && actionsOf(service.name, past).length > 0,

  'services stop while their volume moves to a new user, and the plan lists them': (
    { moment, kind, subject, found },
    { name, replicas },
    past,
  ) =>
    kind === 'count'
      ? found === String(replicas) && actionsOf(name, past).includes('move')
      : moment === 'start' &&
        kind === 'name' &&
        actionsOf(subject.split(':')[0] ?? '', past).includes('move'),

  'a single file cannot be written to, with a warning': ({ kind, subject }, service, past) =>
    (kind === 'file' || kind === 'writable') &&
    projectPathOf(service, subject) === 'app.conf' &&
    warnsOf('app.conf', past),
};

/** Returns the description of a known difference; undefined for all others. */
export function explanationOf(difference: Difference, past: Past): string | undefined {
  const service = past.steps
    .flatMap(({ services }) => services)
    .findLast(({ name }) => name === difference.service);
  return service && Object.entries(KNOWN).find(([, applies]) => applies(difference, service, past))?.[0];
}

function isPlanned({ name }: Service, { reports }: Past): boolean {
  return reports.at(-1)?.started.includes(name) === true;
}

function actionsOf(service: string, { reports }: Past): readonly string[] {
  return reports.at(-1)?.actions.get(service) ?? [];
}

function warnsOf(text: string, { reports }: Past): boolean {
  return reports.some(({ warnings }) => warnings.some((warning) => warning.includes(text)));
}

/** The tasks of a shared network namespace are replaced together. */
function mountsChangedFile({ name, networkOf = name }: Service, { steps }: Past): boolean {
  const [before, now] = steps.slice(-2);
  if (before === undefined || now === undefined) return false;
  const paths = Object.keys({ ...before.files, ...now.files });
  const changed = paths.filter((path) => before.files[path] !== now.files[path]);
  return now.services
    .filter((service) => service.name === name || service.name === networkOf)
    .flatMap(({ mounts }) => mounts.filter(({ kind }) => kind === 'project'))
    .some(({ source }) => changed.some((path) => isWithin(path, source)));
}
