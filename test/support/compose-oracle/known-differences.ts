/* The only differences from `docker compose up` that pass. Each needs a sentence of the reference, or evidence in Shoal's plan. */
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Report } from './engines/engine.ts';
import { type Difference, valuesOf } from './facts.ts';
import { firstStepOf, isWithin, projectPathOf, type Service, type Step } from './generator/project.ts';

export interface Past {
  /** The steps up to the one with the difference. */
  readonly steps: readonly Step[];
  /** What Shoal has reported in that step, and before it. */
  readonly reports: readonly Report[];
  readonly earlier: readonly Report[];
  readonly isTracked: boolean;
}

type Rule = (difference: Difference, service: Service, past: Past) => boolean;

/** By their words in docs/reference/compose.md. */
export const NAMED_BY_REFERENCE: Readonly<Record<string, Rule>> = {
  'runs again only when it changes': ({ moment, kind, expected, found = '0' }, service, past) => {
    const isUnchanged = past.steps.at(-2)?.services.some((before) => isDeepStrictEqual(before, service));
    const runsMin = isUnchanged && plansWith(service, past) === 0 ? 0 : 1;
    const isFewer = Number(found) >= runsMin && Number(found) < Number(expected);
    return (
      moment === 'start' &&
      kind === 'count' &&
      service.isOneShot &&
      isFewer &&
      Number(found) <= plannedRunsOf(service, past)
    );
  },

  'A changed file updates the services that mount it': ({ kind, expected, found }, service, past) =>
    kind === 'count' &&
    expected === undefined &&
    found === String(service.replicas) &&
    plansWith(service, past) > 0 &&
    mountsChangedFile(service, past),

  'Files outside volumes end with their task': ({ kind, expected, found }) =>
    kind === 'own' && endWith(expected, found),

  'A replica keeps its host name through crashes, moves and updates': ({ kind, expected, found }) =>
    kind === 'messages' && endWith(found, expected),

  // Each rollback adds two replacements. It must leave a new database alone, and run no one-shot service.
  'A failed deployment rolls changed services back, and removes new ones': (
    { kind, expected = '0', found = '0' },
    service,
    past,
  ) => {
    const { name, networkOf = name, replicas, database } = service;
    const rollbacks = past.reports.filter(
      ({ rolledBack }) => rolledBack.includes(name) || rolledBack.includes(networkOf),
    ).length;
    const isNewDatabase = database !== undefined && firstStepOf(past, service) === past.steps.at(-1);
    const more = Number(found) - Number(expected);
    if (service.isOneShot && Number(found) > plannedRunsOf(service, past)) return false;
    return (
      kind === 'count' &&
      rollbacks > 0 &&
      !isNewDatabase &&
      more > 0 &&
      more <= (2 * rollbacks + 1) * replicas
    );
  },

  'but are not shared or backed up': ({ kind, subject }, service) =>
    kind === 'file' && projectPathOf(service, subject) === 'app.conf',

  "the container's user becomes the owner": ({ kind, subject, found }, service) =>
    kind === 'writable' &&
    found === 'yes' &&
    projectPathOf(service, subject) === 'app.conf' &&
    service.user !== undefined,

  'A tmpfs stays writable after a crash': (
    { kind, subject, expected },
    { name, mounts, user, failsFirst },
    { steps },
  ) =>
    user !== undefined &&
    (failsFirst === true || steps.some(({ crashed }) => crashed?.name === name)) &&
    mounts.some((mount) => mount.kind === 'tmpfs' && isWithin(subject, mount.target)) &&
    ((kind === 'writable' && expected === 'no') || (kind === 'file' && expected === undefined)),

  '`post_start` runs after each start': ({ subject, expected, found }, { name }, { steps }) => {
    const crashes = steps.filter(({ crashed }) => crashed?.name === name).length;
    const [once = '', ...others] = valuesOf(expected);
    const allowed = Array.from({ length: crashes + 1 }, (_, at) => once.repeat(at + 1));
    const runs = valuesOf(found);
    return (
      subject === 'post_start' &&
      runs.length === others.length + 1 &&
      runs.every((each) => allowed.includes(each))
    );
  },

  'An incomplete checkout deletes nothing': ({ kind, subject, expected }, service, past) => {
    const path = projectPathOf(service, subject) ?? '';
    const wasSent = past.steps.some(({ files }) => path in files);
    return (
      kind === 'file' &&
      expected === undefined &&
      wasSent &&
      warnsOf(`${dirname(path)} has no files here`, past)
    );
  },
};

const NAMED_BY_PLAN: Readonly<Record<string, Rule>> = {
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
      .flatMap(({ warnings }) => warnings)
      .find((each) => each.startsWith(`service ${name}: its tasks are replaced`));
    return (
      kind === 'count' &&
      warning !== undefined &&
      (Number(found) === replicas || (Number(found) === 2 * replicas && warning.includes('once more')))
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

  'a changed service stops again if its own volume then moves, and the plan lists the change and the move': (
    { kind, found },
    service,
    past,
  ) =>
    kind === 'count' &&
    found === String(2 * service.replicas) &&
    plansWith(service, past) > 0 &&
    past.reports.some(({ text }) => new RegExp(`volume \\w+_${service.name}-.*: move from`).test(text)),

  'the readers of a folder are replaced when it gets a writer, and the plan lists their new mount': (
    { kind, expected, found },
    service,
    past,
  ) =>
    kind === 'count' &&
    expected === undefined &&
    found === String(service.replicas) &&
    plansWith(service, past) > 0 &&
    service.mounts.some(({ source, target }) =>
      [source, ...writtenBelow(source, past.steps.at(-1))].some((folder) => {
        const line = `+ volumes: ./${folder}:${target}${folder.slice(source.length)}:ro`;
        const isNew = !isWritten(folder, past.steps.at(-2)) && isWritten(folder, past.steps.at(-1));
        return isNew && past.reports.some(({ text }) => text.includes(line));
      }),
    ),

  'users of a host folder that their data keeps on different nodes do not share it, and the plan says so': (
    { kind, subject },
    { name, mounts },
    { earlier, reports },
  ) =>
    kind === 'file' &&
    mounts.some(({ kind: mountKind, source, target }) => {
      const line = new RegExp(
        `bind mount \\S+/${source.split('/')[0]}\\S*: ties .*\\b${name}\\b.* do not share its files`,
      );
      const isNamed = [...earlier, ...reports].some(({ text }) => line.test(text));
      return mountKind === 'host' && isWithin(subject, target) && isNamed;
    }),

  'the readers of a folder leave its volume with the last writer, and the plan calls that a danger': (
    { kind, subject, found },
    { name, mounts, replicas },
    { steps, earlier, reports },
  ) =>
    mounts.some(({ kind: mountKind, source, target }) => {
      if (mountKind !== 'project' || isWritten(source, steps.at(-1))) return false;
      const danger = new RegExp(
        `^(DANGER \\S+|Warning): service ${name}: .* is no longer used at ${target};`,
        'm',
      );
      const isNamed = ({ text }: Report): boolean => danger.test(text);
      if (kind === 'count') return found === String(replicas) && reports.some(isNamed);
      return kind === 'file' && isWithin(subject, target) && [...earlier, ...reports].some(isNamed);
    }),

  'a new one-shot service runs again in each repeated deployment, and each plan lists it': (
    { moment, kind, found },
    service,
    past,
  ) =>
    moment === 'start' &&
    kind === 'count' &&
    service.isOneShot &&
    firstStepOf(past, service) === past.steps.at(-1) &&
    past.reports.length > 1 &&
    Number(found) <= plannedRunsOf(service, past),

  'a removed file that Git did not track stays, and the plan says so': (
    { kind, subject, expected },
    service,
    past,
  ) => {
    const path = projectPathOf(service, subject) ?? '';
    const isRemoved =
      past.steps.some(({ files }) => path in files) && past.steps.at(-1)?.files[path] === undefined;
    const isNamed = warnsOf(`${path}: no longer sent. Such files stay`, past);
    return kind === 'file' && expected === undefined && isRemoved && !past.isTracked && isNamed;
  },
};

const KNOWN = { ...NAMED_BY_REFERENCE, ...NAMED_BY_PLAN };

/** Returns the description of a known difference; undefined for all others. */
export function explanationOf(difference: Difference, past: Past): string | undefined {
  const service = past.steps
    .flatMap(({ services }) => services)
    .findLast(({ name }) => name === difference.service);
  return service && Object.entries(KNOWN).find(([, applies]) => applies(difference, service, past))?.[0];
}

/** Whether the value of each replica in `whole` ends with that of one in `part`. */
function endWith(whole: string | undefined, part: string | undefined): boolean {
  const [wholes = [], parts = []] = [whole, part].map((fact) =>
    valuesOf(fact).sort((a, b) => a.length - b.length),
  );
  return (
    wholes.length === parts.length && parts.every((each, at) => each !== '' && wholes[at]?.endsWith(each))
  );
}

/** Counts the step's plans that start a task of the service. */
function plansWith({ name }: Service, { reports }: Past): number {
  return reports.filter(({ started }) => started.includes(name)).length;
}

/** Counts the starts that the plans allow a one-shot service. A broken program reports none. */
function plannedRunsOf(service: Service, past: Past): number {
  const step = past.steps.at(-1);
  const reports = past.reports.slice(step?.broken?.name === service.name ? step.broken.times : 0);
  const isRetried = service.failsFirst && firstStepOf(past, service) === step;
  return plansWith(service, { ...past, reports }) + Number(isRetried);
}

function isWritten(folder: string, step: Step | undefined): boolean {
  const mounts = step?.services.flatMap((service) => service.mounts) ?? [];
  return mounts.some(({ source, isReadOnly }) => !isReadOnly && isWithin(folder, source));
}

function writtenBelow(folder: string, step: Step | undefined): string[] {
  const mounts = step?.services.flatMap((service) => service.mounts) ?? [];
  return mounts.flatMap(({ source, isReadOnly }) => (!isReadOnly && isWithin(source, folder) ? source : []));
}

function actionsOf(service: string, { reports }: Past): readonly string[] {
  return reports.flatMap(({ actions }) => actions.get(service) ?? []);
}

function warnsOf(text: string, { earlier, reports }: Past): boolean {
  return [...earlier, ...reports].some(({ warnings }) => warnings.some((warning) => warning.includes(text)));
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
