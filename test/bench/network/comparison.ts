import type { Figure, Sample, Subject } from '../subject.ts';
import type { Load } from './load.ts';
import type { HttpWay, NetworkLab, StreamWay } from './network-lab.ts';

/** Goals for the ratio of rates, and for that of the processor time per request. */
interface Goals {
  readonly rate?: number;
  readonly cpu?: number;
}

/** Shoal's way to a task and those of its peers. Gives the figures `NAME-vs-PEER` and `NAME-cpu-vs-PEER`. */
export interface Comparison<Lab = NetworkLab> {
  readonly name: string;
  readonly meaning: string;
  readonly unit: Figure['unit'];
  readonly ours: (lab: Lab) => Promise<Load>;
  readonly peers: Readonly<Record<string, { readonly load: (lab: Lab) => Promise<Load> } & Goals>>;
}

export function byRequests(
  name: string,
  meaning: string,
  [connections, way]: readonly ['kept' | 'new', HttpWay],
  peers: Partial<Record<HttpWay, Goals>>,
): Comparison {
  const loadOf = (one: HttpWay) => (lab: NetworkLab) => lab.requests(one, connections);
  const entries = Object.entries(peers) as [HttpWay, Goals][];
  return {
    ...{ name, meaning, unit: 'per s', ours: loadOf(way) },
    peers: Object.fromEntries(entries.map(([peer, goals]) => [peer, { load: loadOf(peer), ...goals }])),
  };
}

export function byStream(name: string, meaning: string, way: StreamWay, goals: Goals): Comparison {
  const loadOf = (one: StreamWay) => (lab: NetworkLab) => lab.stream(one);
  return {
    ...{ name, meaning, unit: 'Mbit/s', ours: loadOf(way) },
    peers: { vxlan: { load: loadOf('vxlan'), ...goals } },
  };
}

export function figuresOf<Lab>({ name, meaning, unit, peers }: Comparison<Lab>): Figure[] {
  return Object.entries(peers).flatMap(([peer, { rate, cpu }]) => [
    { name: `${name}-vs-${peer}`, unit, peer, meaning, ...(rate === undefined ? {} : { goal: rate }) },
    {
      ...{ name: `${name}-cpu-vs-${peer}`, unit: 'us' as const, peer },
      meaning: `processor time for each ${unit === 'per s' ? 'request' : 'Mbit'}`,
      ...(cpu === undefined ? {} : { goal: cpu }),
    },
  ]);
}

/** Samples of both sides of a comparison. */
export interface Sides {
  readonly ours: readonly Sample[];
  readonly theirs: readonly Sample[];
}

/** Measures all ways of a comparison in turns, because the load of other programs changes within seconds. */
export async function measureInTurns<Lab>(
  { name, ours, peers }: Comparison<Lab>,
  lab: Lab,
  rounds: number,
  signal: AbortSignal,
): Promise<Sides> {
  const samples = { ours: [] as Sample[], theirs: [] as Sample[] };
  for (let round = 0; round < rounds; round++) {
    signal.throwIfAborted();
    const own = await ours(lab);
    for (const [peer, { load }] of Object.entries(peers)) {
      samples.ours.push(...samplesOf(name, peer, own));
      samples.theirs.push(...samplesOf(name, peer, await load(lab)));
    }
  }
  return samples;
}

function samplesOf(name: string, peer: string, { perSecond, cpuUs }: Load): Sample[] {
  return [
    { figure: `${name}-vs-${peer}`, value: perSecond },
    { figure: `${name}-cpu-vs-${peer}`, value: cpuUs },
  ];
}

/** Measures a slice on both sides. */
export type Slice<Lab = NetworkLab> = (lab: Lab, signal: AbortSignal) => Promise<Sides>;

/** Returns both sides as subjects. The one that is asked first measures for both. */
export function pairedSubjects<Lab extends AsyncDisposable>(
  lab: Lab,
  slices: Readonly<Record<string, Slice<Lab>>>,
): { readonly ours: Subject; readonly theirs: Subject } {
  const measured = new Map<string, Sides>();
  const subject = (name: string, side: keyof Sides): Subject => ({
    name,
    // Slices start what they need.
    start: async () => undefined,
    stop: async () => await lab[Symbol.asyncDispose](),
    measure: async (slice, signal) => {
      const known = measured.get(slice);
      if (known !== undefined) {
        measured.delete(slice);
        return known[side];
      }
      const sides = await slices[slice]?.(lab, signal);
      if (sides !== undefined) measured.set(slice, sides);
      return sides?.[side] ?? [];
    },
  });
  return { ours: subject('shoal', 'ours'), theirs: subject('peers', 'theirs') };
}
