import type { ResourcesJson, ServiceJson, ServiceSpecJson } from '#proto/api/docker.ts';
import type { ProblemView } from '#proto/api/observing.ts';
import { bytesText, numberText } from '../format.ts';
import type { State, Tone } from '../tones.ts';

export interface OwnProblem {
  readonly problem: ProblemView;
  /** The problem of another object that causes it. */
  readonly origin?: ProblemView;
}

export function problemsOf(name: string, problems: readonly ProblemView[]): OwnProblem[] {
  return problems
    .flatMap((origin): OwnProblem[] => [
      { problem: origin },
      ...origin.Effects.map((problem) => ({ problem, origin })),
    ])
    .filter(({ problem }) => problem.Type === 'service' && problem.Name === name);
}

export function isJob({ Mode }: ServiceSpecJson): boolean {
  return Mode.ReplicatedJob !== undefined || Mode.GlobalJob !== undefined;
}

export function modeText({ Mode }: ServiceSpecJson): string {
  if (Mode.GlobalJob) return 'job on every node';
  if (Mode.ReplicatedJob) return 'job';
  return Mode.Global ? 'one task on every node' : 'replicated';
}

/** Returns the image without its digest, unless nothing else tells its version. */
export function imageText(image: string): string {
  return image.replace(/(?<=:[\w.-]+)@sha256:\w+$/, '').replace(/(sha256:\w{12})\w+/, '$1');
}

export function resourcesText({ NanoCPUs, MemoryBytes }: ResourcesJson = {}): string | undefined {
  const parts = [NanoCPUs && `${numberText(NanoCPUs / 1e9)} CPU`, MemoryBytes && bytesText(MemoryBytes)];
  return parts.filter(Boolean).join(', ') || undefined;
}

const UPDATE_TONES: Readonly<Record<string, Tone>> = {
  updating: 'busy',
  paused: 'error',
  rollback_started: 'busy',
  rollback_paused: 'error',
  rollback_completed: 'warning',
};

/** Returns the state of the last update, unless it has simply completed. */
export function updateState({ UpdateStatus }: ServiceJson): State | undefined {
  const tone = UPDATE_TONES[UpdateStatus?.State ?? ''];
  return tone && UpdateStatus && { tone, text: UpdateStatus.Message };
}

/** After a rollback, the previous spec is the one that was given up. */
export function canRollBack({ PreviousSpec, UpdateStatus }: ServiceJson): boolean {
  return PreviousSpec !== undefined && !UpdateStatus?.State.startsWith('rollback');
}
