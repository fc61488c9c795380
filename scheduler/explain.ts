import { conditionText, type NodeCondition } from '#proto/types/conditions.ts';
import type { Node } from '#proto/types/objects.ts';
import { isAwayForReboot } from '#proto/types/reboot.ts';
import { isKnownKey } from './comparisons.ts';
import { barringConditions } from './conditions.ts';
import { constraintText, meetsConstraint } from './constraints.ts';
import type { Amounts } from './demand.ts';
import {
  amountsOf,
  type Demand,
  hasVolumePlugin,
  reservationFlagOf,
  reservationFlagValueOf,
  textOfAmount,
} from './demand.ts';
import type { Neighbour } from './neighbours.ts';
import type { NodeLoad } from './node-load.ts';

/*
 * Texts that say why nodes cannot run a task and what a user can change. The texts that `docker service ps` shows depend
 * only on nodes and specs, not on other tasks, because each change of the text costs a write for every pending task.
 */

/** The nodes rejected by one filter. */
export interface RejectedNodes {
  readonly loads: readonly NodeLoad[];
  readonly demand: Demand;
  /** Returns the names of the services that publish a host port, such as `tcp/80`. */
  readonly holdersOf: (port: string) => readonly string[];
  /** The node that comes closest to fitting. It depends on other tasks, so it is absent for texts stored in a task. */
  readonly closest?: NodeLoad;
}

/** Why a filter rejected nodes. `summary` has Swarm's wording if Swarm has the filter; the other fields are Shoal's. */
export interface Reason {
  readonly summary: string;
  readonly details?: string;
  /** The changes that would help, such as `lower --reserve-memory or add a node`. */
  readonly remedy: string;
}

export type Explanation = (failing: RejectedNodes) => Reason;

export const explanations = {
  ready: ({ loads }) => ({
    summary: `${counted(loads.length)} not available for new tasks`,
    details: joined(loads, [
      ...['down', 'unknown', 'disconnected'].map((state) =>
        cause(state, ({ node }) => node.status.state === state),
      ),
      cause('drained', ({ node }) => node.status.state === 'ready' && node.spec.availability === 'drain'),
      cause('rebooting', ({ node }) => node.status.state === 'ready' && isAwayForReboot(node)),
      cause('paused', ({ node }) => node.status.state === 'ready' && node.spec.availability === 'pause'),
    ]),
    remedy: joinedRemedies([
      ['start', loads.filter(({ node }) => node.status.state !== 'ready')],
      [
        'activate',
        loads.filter(({ node }) => node.status.state === 'ready' && node.spec.availability !== 'active'),
      ],
    ]),
  }),

  managers: ({ loads, demand: { offManagersIn: project } }) => ({
    summary: `manager role on ${counted(loads.length)}`,
    details: `the tasks of project ${project} stay off managers`,
    remedy: `add a worker, or let an administrator run "shoal project update ${project} --allow managers"`,
  }),

  resources: ({ loads, demand, closest }) => ({
    summary: `insufficient resources on ${counted(loads.length)}`,
    details: joined(
      loads,
      [...demand.amounts].map(([name, amount]) => {
        const most = Math.max(
          ...loads.map(({ node }) => amountsOf(node.description?.resources).get(name) ?? 0),
        );
        const total = amount > most ? ` (at most ${textOfAmount(name, most)} on one node)` : '';
        const isShort = (load: NodeLoad): boolean => !load.hasFree(new Map([[name, amount]]));
        return cause(`${textOfAmount(name, amount)} not free${total}`, isShort);
      }),
    ),
    remedy: resourceRemedy(loads, demand.amounts, closest),
  }),

  constraints: ({ loads, demand }) => ({
    summary: `scheduling constraints not satisfied on ${counted(loads.length)}`,
    details: joined(
      loads,
      demand.constraints.map((constraint) =>
        cause(
          `${constraintText(constraint)}${constraint.every(({ key }) => isKnownKey(key)) ? '' : ' (unknown key)'}`,
          ({ node }) => !meetsConstraint(node, constraint),
        ),
      ),
    ),
    remedy: demand.constraints.flat().some(({ key }) => key.startsWith('node.labels.'))
      ? 'change the constraint or the labels of a node'
      : 'change the constraint or add a node',
  }),

  platforms: ({ loads, demand }) => {
    const wanted = demand.platforms.map(({ os, architecture }) => `${os || 'any'}/${architecture || 'any'}`);
    return {
      summary: `unsupported platform on ${counted(loads.length)}`,
      details: `the image is for ${[...new Set(wanted)].join(', ')}`,
      remedy: 'use an image for the platform of the nodes or add a node',
    };
  },

  conditions: ({ loads }) => {
    const kinds = loads.flatMap(({ node }) => barringConditions(node).map(({ kind }) => kind));
    return {
      summary: `${[...new Set(kinds)].sort().join(' or ')} on ${counted(loads.length)}`,
      details: conditionDetails(loads, barringConditions),
      remedy: `repair ${namesOf(loads)} or add a node`,
    };
  },

  release: ({ loads, demand: { need } }) => ({
    summary: `release of Shoal too old on ${counted(loads.length)}`,
    ...(need && { details: `${need.what} need Shoal ${need.release} or later` }),
    remedy: `upgrade ${namesOf(loads)}`,
  }),

  volumePlugins: ({ loads, demand: { volumePlugins } }) => ({
    summary: `missing plugin on ${counted(loads.length)}`,
    details: joined(
      loads,
      volumePlugins.map((name) =>
        cause(`volume driver ${name} not found`, ({ node }) => !hasVolumePlugin(node, name)),
      ),
    ),
    remedy: `start the plugin on ${namesOf(loads)}`,
  }),

  mesh: ({ loads }) => ({
    summary: `no mesh addresses on ${counted(loads.length)}`,
    details:
      'overlay networks and ingress ports need them, and a swarm has them for a limited number of nodes',
    remedy: `remove unused nodes with "docker node rm" or exclude ${namesOf(loads)} with a constraint`,
  }),

  encryption: ({ loads, demand }) => ({
    summary: `WireGuard not on yet on ${counted(loads.length)}`,
    details: `the encrypted network ${demand.encryptedNetwork} needs it`,
    remedy: 'wait a few seconds, or solve what "shoal cluster tunnels" shows',
  }),

  neighbours: ({ loads, demand: { neighbours = [] } }) => {
    const unmet = neighbours.filter((other) => loads.some(({ node }) => !other.accepts(node)));
    return {
      summary: `tasks of other services on ${counted(loads.length)}`,
      details: unmet.map(textOfNeighbour).join(', '),
      remedy: [...new Set(unmet.map(remedyOfNeighbour))].join(' or '),
    };
  },

  hostPorts: ({ loads, demand, holdersOf }) => ({
    summary: `host-mode port already in use on ${counted(loads.length)}`,
    details: joined(
      loads,
      demand.hostPorts.map((port) => {
        const holders = holdersOf(port);
        const by = holders.length === 0 ? '' : ` by service ${holders.join(', ')}`;
        return cause(`${port}${by}`, (load) => !load.hasPortsFree([port]));
      }),
    ),
    remedy: 'publish another port or add a node',
  }),

  maxReplicas: ({ demand }) => ({
    summary: 'max replicas per node limit exceed',
    details: `${demand.maxReplicas} per node`,
    remedy: 'raise --replicas-max-per-node or add a node',
  }),

  tasks: ({ loads }) => ({
    summary: `too many tasks for the memory of ${counted(loads.length)}`,
    details: 'each takes 4MiB at least',
    remedy: 'add a node',
  }),

  clusterVolumes: ({ loads }) => ({
    summary: `cannot fulfill requested CSI volume mounts on ${counted(loads.length)}`,
    remedy: 'mount a volume of another type',
  }),
} satisfies Record<string, Explanation>;

/** For example `needs a task of db in its node.labels.zone`. */
function textOfNeighbour({ isApart, service, label, askedBy }: Neighbour): string {
  const place = label === undefined ? 'on the node' : `in its ${label}`;
  if (askedBy !== undefined) return `${askedBy}, which has a task ${place}, must run apart from this service`;
  return `${isApart ? 'must run without' : 'needs'} a task of ${service} ${place}`;
}

function remedyOfNeighbour({ isApart, service, askedBy }: Neighbour): string {
  if (askedBy !== undefined) return `change the label shoal.placement.apart-from of ${askedBy}`;
  return isApart ? 'add a node' : `start or move tasks of ${service}`;
}

interface Cause {
  readonly text: string;
  readonly appliesTo: (load: NodeLoad) => boolean;
}

function cause(text: string, appliesTo: Cause['appliesTo']): Cause {
  return { text, appliesTo };
}

/**
 * Joins the causes that apply to some of the nodes: `a, b on 1 node`. The number of nodes is omitted if a cause
 * applies to all.
 */
function joined(loads: readonly NodeLoad[], causes: readonly Cause[]): string {
  const texts = causes.flatMap(({ text, appliesTo }) => {
    const nodes = loads.filter(appliesTo).length;
    if (nodes === 0) return [];
    return nodes === loads.length ? [text] : [`${text} on ${counted(nodes)}`];
  });
  return texts.join(', ');
}

function counted(nodes: number): string {
  return nodes === 1 ? '1 node' : `${nodes} nodes`;
}

/** Maximum number of nodes that a text names; the rest appear as a count. */
const NAMES_MAX = 3;

/** For example `w1, w2, w3 and 4 more`. */
function namesOf(loads: readonly NodeLoad[]): string {
  const names = loads.map(({ node }) => node.description?.hostname || node.id).sort();
  const more = names.length - NAMES_MAX;
  return more > 0 ? `${names.slice(0, NAMES_MAX).join(', ')} and ${more} more` : names.join(', ');
}

/** For example `w1 has DiskFull: …`, for the first nodes by name. */
export function conditionDetails(
  loads: readonly NodeLoad[],
  conditionsOf: (node: Node) => readonly NodeCondition[],
): string {
  const lines = loads.flatMap((load) =>
    conditionsOf(load.node).map((condition) => `${namesOf([load])} has ${conditionText(condition)}`),
  );
  return lines.sort().slice(0, NAMES_MAX).join('; ');
}

/** For example `start w1 or activate w2, w3`. */
function joinedRemedies(remedies: readonly (readonly [verb: string, loads: readonly NodeLoad[]])[]): string {
  return remedies
    .filter(([, loads]) => loads.length > 0)
    .map(([verb, loads]) => `${verb} ${namesOf(loads)}`)
    .join(' or ');
}

/**
 * Returns advice on which reservations to lower so that a task finds a node. If the node `closest` is given, the advice
 * names the amounts that are free there: `lower --reserve-memory to 3GiB or add a node`.
 */
function resourceRemedy(loads: readonly NodeLoad[], amounts: Amounts, closest?: NodeLoad): string {
  const isShort = (load: NodeLoad, name: string, amount: number): boolean => load.freeOf(name) < amount;
  const short = [...amounts].filter(([name, amount]) =>
    (closest === undefined ? loads : [closest]).some((load) => isShort(load, name, amount)),
  );
  if (closest === undefined)
    return `lower ${short.map(([name]) => reservationFlagOf(name)).join(' and ')} or add a node`;
  if (short.some(([name]) => reservationFlagValueOf(name, closest.freeOf(name)) === undefined))
    return 'add a node or remove tasks';
  const lowered = short.map(
    ([name]) => `${reservationFlagOf(name)} to ${reservationFlagValueOf(name, closest.freeOf(name))}`,
  );
  return `lower ${lowered.join(' and ')} or add a node`;
}

/** Returns the node closest to fitting: the one whose scarcest resource covers the largest share of the request. */
export function closestToFitting(loads: readonly NodeLoad[], { amounts }: Demand): NodeLoad {
  const freeShare = (load: NodeLoad): number =>
    Math.min(1, ...[...amounts].map(([name, amount]) => load.freeOf(name) / amount));
  return loads.reduce((best, load) => (freeShare(load) > freeShare(best) ? load : best));
}
