import { parseArgs } from 'node:util';

export type HistoryKind = 'group' | 'roles' | 'cluster' | 'deployments' | 'memory';

export interface SimArgs {
  readonly from: number;
  readonly seeds: number;
  readonly members: number | undefined;
  /** Seed of a single history to run, printing every event. */
  readonly replay: number | undefined;
  readonly workers: number;
  /** Histories of groups of managers, of role changes, of whole clusters, of the deployments of a stack, or of placement by memory. */
  readonly kind: HistoryKind;
}

const SEEDS = 10_000;
const MEMBERS = [3, 5, 7];

/** Throws with a usage text if the arguments are invalid. */
export function readArgs(args: readonly string[], workers: number): SimArgs {
  const text = { type: 'string' } as const;
  const options = {
    seeds: text,
    from: text,
    members: text,
    seed: text,
    workers: text,
    roles: { type: 'boolean' },
    cluster: { type: 'boolean' },
    deployments: { type: 'boolean' },
    memory: { type: 'boolean' },
  } as const;
  const { values } = parseArgs({ args: [...args], options });
  const members = values.members === undefined ? undefined : numberIn('members', values.members);
  if (members !== undefined && !MEMBERS.includes(members))
    throw new Error(`--members is one of ${MEMBERS.join(', ')}`);
  return {
    from: numberIn('from', values.from ?? '1'),
    seeds: numberIn('seeds', values.seeds ?? String(SEEDS)),
    members,
    replay: values.seed === undefined ? undefined : numberIn('seed', values.seed),
    workers: numberIn('workers', values.workers ?? String(workers)),
    kind: (['memory', 'deployments', 'cluster', 'roles'] as const).find((kind) => values[kind]) ?? 'group',
  };
}

/** Returns the command that runs one history again, printing every event. */
export function replayCommand({
  seed,
  members,
  kind = 'group',
}: {
  readonly seed: number;
  readonly members?: number | undefined;
  readonly kind?: HistoryKind;
}): string {
  return `npm run sim --${kind === 'group' ? '' : ` --${kind}`} --seed ${seed}${members === undefined ? '' : ` --members ${members}`}`;
}

function numberIn(name: string, text: string): number {
  const number = Number(text);
  if (!Number.isSafeInteger(number) || number < 1) throw new Error(`--${name} is a whole number above 0`);
  return number;
}
