import { humanSize } from '#proto/base/bytes.ts';
import { NODE_SETTINGS } from '#proto/types/settings/table.ts';

/* Chooses the node that builds images: a manager for administrators, and a worker for members. */

const LABEL = NODE_SETTINGS.isBuilder.label;
/** A node with the cache and this much free memory keeps building, whatever others have. */
const ENOUGH_BYTES = 2 * 1024 ** 3;
/** Another node takes over only with this multiple of the free memory, and this much more: a move costs the cache. */
const GAIN_FACTOR_MIN = 1.5;
const GAIN_BYTES_MIN = 128 * 1024 ** 2;

export interface Builder {
  readonly id: string;
  readonly name: string;
  readonly platform: string;
  /** The value of the label. */
  readonly isBuilder: boolean | undefined;
  readonly isReachable: boolean;
  /** It is drained, or has a condition that keeps tasks away. */
  readonly isAvoided: boolean;
  readonly roomBytes: number;
}

export interface BuilderFacts {
  /** The manager that the client talks to. */
  readonly local: Builder;
  readonly others: readonly Builder[];
  /** The ids of the nodes that have built or received images of the stack, the latest first. */
  readonly cachedOn: readonly string[];
}

type Preferences = Pick<BuilderFacts, 'local' | 'cachedOn'>;

export interface WorkerFacts extends Preferences {
  /** At least one. */
  readonly workers: readonly Builder[];
}

export interface BuilderChoice {
  readonly node: Builder;
  readonly reason: string;
  readonly warnings: readonly string[];
  /** Set if no node may build. */
  readonly problem?: string;
}

type Ranked = Pick<BuilderChoice, 'node' | 'reason'>;

export function chooseBuilder(facts: BuilderFacts): BuilderChoice {
  const { local, others } = facts;
  const allowed = allowedOf([local, ...others]);
  const chosen = bestOf([local, ...others], 'manager', facts);
  if (chosen === undefined) return { node: local, reason: '', warnings: [], problem: problemOf(allowed) };
  return { ...chosen, warnings: platformWarnings(chosen.node, [local]) };
}

/** Returns the worker that builds for a member. If none can, the problem is set: a manager never takes its place. */
export function chooseWorker(facts: WorkerFacts): BuilderChoice {
  const { local, workers } = facts;
  const chosen = bestOf(workers, 'worker', facts);
  if (chosen === undefined)
    return { node: local, reason: '', warnings: [], problem: workerProblemOf(allowedOf(workers)) };
  return { ...chosen, warnings: platformWarnings(chosen.node, workers) };
}

function bestOf(nodes: readonly Builder[], role: string, facts: Preferences): Ranked | undefined {
  const reachable = allowedOf(nodes).filter(({ isReachable }) => isReachable);
  const fit = preferring(
    preferring(reachable, ({ platform }) => platform === facts.local.platform),
    ({ isAvoided }) => !isAvoided,
  );
  const [first, second] = fit;
  return second ? byRoom(fit, facts) : first && { node: first, reason: onlyReason(first, nodes, role) };
}

/** Returns the manager that gets the images of a client's builds. That needs little memory, so the label does not count. */
export function chooseReceiver({ local, others, cachedOn }: BuilderFacts): BuilderChoice {
  const fit = others.filter((each) => each.isReachable && each.platform === local.platform);
  const last = latestOf([local, ...fit], cachedOn);
  const reason = last ? 'it has the layers of the last build' : 'the client is connected to it';
  return { node: last ?? local, reason, warnings: [] };
}

/** Returns the nodes of one role that their labels allow to build. */
export function allowedOf(nodes: readonly Builder[]): readonly Builder[] {
  const notExcluded = nodes.filter(({ isBuilder }) => isBuilder !== false);
  return preferring(notExcluded, ({ isBuilder }) => isBuilder === true);
}

function preferring(nodes: readonly Builder[], test: (node: Builder) => boolean): readonly Builder[] {
  return nodes.some(test) ? nodes.filter(test) : nodes;
}

function latestOf(nodes: readonly Builder[], cachedOn: readonly string[]): Builder | undefined {
  return cachedOn.flatMap((id) => nodes.filter((each) => each.id === id))[0];
}

function byRoom(fit: readonly Builder[], { local, cachedOn }: Preferences): Ranked {
  const largest = fit.toSorted((a, b) => b.roomBytes - a.roomBytes || a.id.localeCompare(b.id))[0] as Builder;
  const cached = latestOf(fit, cachedOn);
  if (cached && (cached.roomBytes >= ENOUGH_BYTES || !hasFarMoreRoom(largest, cached)))
    return { node: cached, reason: 'it has the build cache' };
  if (!cached && fit.includes(local) && !hasFarMoreRoom(largest, local))
    return { node: local, reason: `no other manager has much more free memory than its ${roomOf(local)}` };
  const left = cached ? `; ${cached.name} has the build cache, but only ${roomOf(cached)}` : '';
  return { node: largest, reason: `it has the most free memory, ${roomOf(largest)}${left}` };
}

function hasFarMoreRoom(one: Builder, other: Builder): boolean {
  return one.roomBytes > Math.max(other.roomBytes * GAIN_FACTOR_MIN, other.roomBytes + GAIN_BYTES_MIN);
}

function roomOf({ roomBytes }: Builder): string {
  return humanSize(Math.max(0, roomBytes));
}

function onlyReason(chosen: Builder, nodes: readonly Builder[], role: string): string {
  if (nodes.length === 1) return `it is the only ${role}`;
  const passed = allowedOf(nodes)
    .filter((each) => each !== chosen)
    .map((each) => obstacleOf(each, chosen));
  const labelled = chosen.isBuilder ? [`it has the label ${LABEL}=true`] : [];
  return [...labelled, ...passed].join('; ') || `the other ${role}s have the label ${LABEL}=false`;
}

function obstacleOf({ name, isReachable, platform }: Builder, chosen: Builder): string {
  if (!isReachable) return `${name} is unreachable`;
  return platform === chosen.platform ? `${name} takes no tasks` : `${name} is ${platform}`;
}

function problemOf(allowed: readonly Builder[]): string {
  const names = allowed.map(({ name }) => name).join(', ');
  const cause =
    allowed.length === 0
      ? `all managers have the label ${LABEL}=false`
      : `the label ${LABEL} allows only ${names}, which cannot be reached`;
  return `no manager can build: ${cause}. Use --build-on CONTEXT, or run "shoal node update --label-add ${LABEL}=true MANAGER"`;
}

function workerProblemOf(allowed: readonly Builder[]): string {
  const names = allowed.map(({ name }) => name).join(', ');
  const cause =
    allowed.length === 0 ? `all workers have the label ${LABEL}=false` : `${names} cannot be reached`;
  return `no worker can build: ${cause}. Members do not build on managers: use "shoal deploy --build-on CONTEXT", or ask an administrator for a worker, or for the project's exception "managers"`;
}

function platformWarnings({ name, platform }: Builder, others: readonly Builder[]): string[] {
  const other = others.find((each) => each.platform !== platform);
  if (other === undefined) return [];
  return [
    `${name} builds for ${platform}, but ${other.name} is ${other.platform}: set "platform" for services that must run on other nodes`,
  ];
}
