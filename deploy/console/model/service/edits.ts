import type { ContainerSpecJson, ServiceJson, ServiceSpecJson } from '#proto/api/docker.ts';
import { acceptanceOf, withSecondWriterAccepted } from '#proto/types/acceptance.ts';

/** A change of a spec, which can be applied to a newer one than the user has seen. */
export interface Edit {
  readonly apply: (spec: ServiceSpecJson) => ServiceSpecJson;
  /** Returns why the edit no longer does to this service what the user has seen. */
  readonly conflict?: (current: ServiceJson) => string | undefined;
  /** The words of the command that does the same. */
  readonly command: readonly string[];
  /** Further parameters of the update. */
  readonly query?: Readonly<Record<string, string>>;
}

/** The texts of the form that changes a service. `env` has a variable on each line. */
export interface ContainerForm {
  readonly image: string;
  readonly env: string;
}

export function scaling(name: string, Replicas: number, acceptsWriters = false): Edit {
  return {
    apply: (spec) => ({
      ...spec,
      ...(acceptsWriters && { Labels: withSecondWriterAccepted(spec.Labels) }),
      Mode: { Replicated: { Replicas } },
    }),
    command: [
      'shoal',
      'service',
      'scale',
      `${name}=${Replicas}`,
      ...(acceptsWriters ? ['--accept', acceptanceOf('second-writer', name)] : []),
    ],
  };
}

/** Replaces all tasks of a service, or runs a job again. */
export function forcing(name: string): Edit {
  return {
    apply: ({ TaskTemplate, ...spec }) => ({
      ...spec,
      TaskTemplate: { ...TaskTemplate, ForceUpdate: (TaskTemplate.ForceUpdate ?? 0) + 1 },
    }),
    command: ['shoal', 'service', 'update', '--force', name],
  };
}

/** A rollback swaps the two specs, so a second one, by another user or after a lost reply, would bring the bad one back. */
export function rollingBack({ Spec: { Name: name }, PreviousSpec }: ServiceJson): Edit {
  return {
    apply: (spec) => spec,
    conflict: (current) =>
      JSON.stringify(current.PreviousSpec) === JSON.stringify(PreviousSpec)
        ? undefined
        : `${name} was changed or rolled back meanwhile: close this, and look at it again`,
    command: ['shoal', 'service', 'rollback', name],
    query: { rollback: 'previous' },
  };
}

/** A variable with several lines is not in the form, and so stays as it is. */
export function formOf({ Image, Env = [] }: ContainerSpecJson): ContainerForm {
  return {
    image: Image.replace(/(?<=:[\w.-]+)@sha256:\w+$/, ''),
    env: Env.filter((entry) => !hasLines(entry)).join('\n'),
  };
}

export function environmentHint({ Env = [] }: ContainerSpecJson): string {
  const hidden = Env.filter(hasLines).map(keyOf).join(', ');
  return `NAME=VALUE on each line.${hidden && ` Values with several lines are not shown, and stay: ${hidden}.`}`;
}

function hasLines(entry: string): boolean {
  return /[\r\n]/.test(entry);
}

function entriesOf({ env }: ContainerForm): string[] {
  return env.split('\n').filter((line) => line.trim() !== '');
}

function keyOf(entry: string): string {
  return entry.replace(/=.*/s, '');
}

function differenceOf(before: ContainerForm, after: ContainerForm): Record<'added' | 'removed', string[]> {
  const [old, now] = [entriesOf(before), entriesOf(after)];
  return {
    added: now.filter((entry) => !old.includes(entry)),
    removed: old.map(keyOf).filter((key) => !now.map(keyOf).includes(key)),
  };
}

/** Returns what keeps the form from being a change. */
export function formLacks(before: ContainerForm, after: ContainerForm): string | undefined {
  const { added, removed } = differenceOf(before, after);
  const keys = entriesOf(after).map(keyOf);
  const bad = added.find((entry) => !/^[^\s=]+=/.test(entry));
  const twice = added.map(keyOf).find((key) => keys.indexOf(key) !== keys.lastIndexOf(key));
  if (after.image.trim() === '') return 'Enter an image.';
  if (bad !== undefined) return `Write “${bad}” as NAME=VALUE.`;
  if (twice !== undefined) return `Keep only one line for ${twice}.`;
  const isSame = after.image.trim() === before.image && added.length + removed.length === 0;
  return isSame ? 'Change the image or an environment variable.' : undefined;
}

/** Changes only what differs between the forms. So an image that stays keeps its digest. */
export function changing(name: string, before: ContainerForm, after: ContainerForm): Edit {
  const { added, removed } = differenceOf(before, after);
  const Image = after.image.trim() === before.image ? undefined : after.image.trim();
  const dropped = [...removed, ...added.map(keyOf)];
  const changed = (container: ContainerSpecJson): ContainerSpecJson => ({
    ...container,
    Image: Image ?? container.Image,
    Env: [...(container.Env ?? []).filter((entry) => !dropped.includes(keyOf(entry))), ...added],
  });
  return {
    apply: ({ TaskTemplate, ...spec }) => ({
      ...spec,
      TaskTemplate: { ...TaskTemplate, ContainerSpec: changed(TaskTemplate.ContainerSpec) },
    }),
    command: [
      ...['shoal', 'service', 'update', ...(Image === undefined ? [] : ['--image', Image])],
      ...added.flatMap((entry) => ['--env-add', entry]),
      ...removed.flatMap((key) => ['--env-rm', key]),
      name,
    ],
    ...(Image !== undefined && { query: { resolveImage: '1' } }),
  };
}

/** Returns what a forecast lacks, because it goes past the wait of canaries. */
export function canaryLines({ TaskTemplate: old }: ServiceSpecJson, after: ServiceSpecJson): string[] {
  const canaries = after.Labels?.['shoal.update.canary'];
  return canaries !== undefined && JSON.stringify(old) !== JSON.stringify(after.TaskTemplate)
    ? [`Canaries (${canaries}) come first. The other tasks follow when these are promoted.`]
    : [];
}
