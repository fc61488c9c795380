import type { ProblemView } from '#proto/api/observing.ts';
import type { ProblemKind } from '#proto/types/problem.ts';

/** Something that the console can do about a problem. */
export interface Remedy {
  readonly kind: 'rollback' | 'recover' | 'backup' | 'move' | 'logs' | 'deployments';
  /** The name of the stack, volume or service. */
  readonly name: string;
  readonly project: string | undefined;
}

/** Each one about a volume takes a request. */
const REMEDIES_MAX = 4;

type Kinds = Partial<Record<ProblemView['Type'], Remedy['kind']>>;

const OF_VOLUMES: Partial<Record<ProblemKind, Remedy['kind']>> = {
  'volume-lost': 'recover',
  'volume-outdated': 'recover',
  'backup-failed': 'backup',
  'backup-overdue': 'backup',
  'move-failed': 'move',
};

/** Returns the remedies of a problem, and those for the data that it has made unavailable. */
export function remediesOf(problem: ProblemView): Remedy[] {
  const lost = problem.Effects.filter(({ Kind }) => Kind === 'volume-lost');
  return [problem, ...lost].flatMap(ownRemediesOf).slice(0, REMEDIES_MAX);
}

function ownRemediesOf({
  Kind,
  Type,
  Name: name,
  Stack,
  Project: project,
  Deployment,
}: ProblemView): Remedy[] {
  const kind = ({ volume: OF_VOLUMES[Kind], service: 'logs', stack: 'deployments' } as Kinds)[Type];
  return [
    ...(Stack !== undefined && Deployment !== undefined
      ? [{ kind: 'rollback', name: Stack, project } as const]
      : []),
    ...(kind === undefined ? [] : [{ kind, name, project }]),
  ];
}
