import { humanSize } from '#proto/base/bytes.ts';
import { NODE_SETTINGS } from '#proto/types/settings/table.ts';

/* Chooses the manager that builds the images of a stack. */

const LABEL = NODE_SETTINGS.isBuilder.label;
/** A manager with the cache and this much free memory keeps building, whatever others have. */
const ENOUGH_BYTES = 2 * 1024 ** 3;
/** Another manager takes over only with this multiple of the free memory, and this much more: a move costs the cache. */
const GAIN_FACTOR_MIN = 1.5;
const GAIN_BYTES_MIN = 128 * 1024 ** 2;

export interface Manager {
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
  readonly local: Manager;
  readonly others: readonly Manager[];
  /** The names of the workers that have the label. */
  readonly labelledWorkers: readonly string[];
  /** The ids of the managers that have built or received images of the stack, the latest first. */
  readonly cachedOn: readonly string[];
  /** An older leader refuses a project's image that another manager has built. */
  readonly hasOlderManagers: boolean;
}

export interface BuilderChoice {
  readonly manager: Manager;
  readonly reason: string;
  readonly warnings: readonly string[];
  /** Set if no manager may build. */
  readonly problem?: string;
}

type Ranked = Pick<BuilderChoice, 'manager' | 'reason'>;

export function chooseBuilder(facts: BuilderFacts): BuilderChoice {
  const { local, others } = facts;
  const allowed = allowedOf([local, ...others]);
  if (facts.hasOlderManagers) return duringUpgrade(local, allowed);
  const reachable = allowed.filter(({ isReachable }) => isReachable);
  const fit = preferring(
    preferring(reachable, ({ platform }) => platform === local.platform),
    ({ isAvoided }) => !isAvoided,
  );
  const [first, second] = fit;
  if (first === undefined) return { manager: local, reason: '', warnings: [], problem: problemOf(allowed) };
  const chosen = second ? byRoom(fit, facts) : { manager: first, reason: onlyReason(first, allowed, facts) };
  return { ...chosen, warnings: warningsOf(chosen.manager, facts) };
}

/** Returns the manager that gets the images of a client's builds. That needs little memory, so the label does not count. */
export function chooseReceiver({ local, others, cachedOn, hasOlderManagers }: BuilderFacts): BuilderChoice {
  const fit = others.filter((each) => each.isReachable && each.platform === local.platform);
  const last = latestOf([local, ...(hasOlderManagers ? [] : fit)], cachedOn);
  const reason = last ? 'it has the layers of the last build' : 'the client is connected to it';
  return { manager: last ?? local, reason, warnings: [] };
}

function allowedOf(managers: readonly Manager[]): readonly Manager[] {
  const notExcluded = managers.filter(({ isBuilder }) => isBuilder !== false);
  return preferring(notExcluded, ({ isBuilder }) => isBuilder === true);
}

function preferring(managers: readonly Manager[], test: (manager: Manager) => boolean): readonly Manager[] {
  return managers.some(test) ? managers.filter(test) : managers;
}

function latestOf(managers: readonly Manager[], cachedOn: readonly string[]): Manager | undefined {
  return cachedOn.flatMap((id) => managers.filter((each) => each.id === id))[0];
}

function byRoom(fit: readonly Manager[], { local, cachedOn }: BuilderFacts): Ranked {
  const largest = fit.toSorted((a, b) => b.roomBytes - a.roomBytes || a.id.localeCompare(b.id))[0] as Manager;
  const cached = latestOf(fit, cachedOn);
  if (cached && (cached.roomBytes >= ENOUGH_BYTES || !hasFarMoreRoom(largest, cached)))
    return { manager: cached, reason: 'it has the build cache' };
  if (!cached && fit.includes(local) && !hasFarMoreRoom(largest, local))
    return { manager: local, reason: `no other manager has much more free memory than its ${roomOf(local)}` };
  const left = cached ? `; ${cached.name} has the build cache, but only ${roomOf(cached)}` : '';
  return { manager: largest, reason: `it has the most free memory, ${roomOf(largest)}${left}` };
}

function hasFarMoreRoom(one: Manager, other: Manager): boolean {
  return one.roomBytes > Math.max(other.roomBytes * GAIN_FACTOR_MIN, other.roomBytes + GAIN_BYTES_MIN);
}

function roomOf({ roomBytes }: Manager): string {
  return humanSize(Math.max(0, roomBytes));
}

function onlyReason(manager: Manager, allowed: readonly Manager[], { others }: BuilderFacts): string {
  if (others.length === 0) return 'it is the only manager';
  const passed = allowed.filter((each) => each !== manager).map((each) => obstacleOf(each, manager));
  const labelled = manager.isBuilder ? [`it has the label ${LABEL}=true`] : [];
  return [...labelled, ...passed].join('; ') || `the other managers have the label ${LABEL}=false`;
}

function obstacleOf({ name, isReachable, platform }: Manager, chosen: Manager): string {
  if (!isReachable) return `${name} is unreachable`;
  return platform === chosen.platform ? `${name} takes no tasks` : `${name} is ${platform}`;
}

function problemOf(allowed: readonly Manager[]): string {
  const names = allowed.map(({ name }) => name).join(', ');
  const cause =
    allowed.length === 0
      ? `all managers have the label ${LABEL}=false`
      : `the label ${LABEL} allows only ${names}, which cannot be reached`;
  return `no manager can build: ${cause}. Use --build-on CONTEXT, or run "shoal node update --label-add ${LABEL}=true MANAGER"`;
}

function duringUpgrade(local: Manager, allowed: readonly Manager[]): BuilderChoice {
  const reason = 'other managers can build once all run Shoal 0.6.0';
  const warning = `the label ${LABEL} needs Shoal 0.6.0 on all managers: upgrade them, or use --build-on CONTEXT`;
  return { manager: local, reason, warnings: allowed.includes(local) ? [] : [warning] };
}

function warningsOf({ name, platform }: Manager, { local, labelledWorkers }: BuilderFacts): string[] {
  const foreign = `${name} builds for ${platform}, but ${local.name} is ${local.platform}: set "platform" for services that must run on other nodes`;
  return [
    ...labelledWorkers.map(
      (worker) =>
        `${worker} has the label ${LABEL}=true, but only managers build: promote it, or remove the label`,
    ),
    ...(platform === local.platform ? [] : [foreign]),
  ];
}
