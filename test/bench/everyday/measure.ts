import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '#proto/base/errors.ts';
import type { Sides } from '../network/comparison.ts';
import { untilQuiet } from '../quiet.ts';
import { benchSize } from '../size.ts';
import { median } from '../statistics.ts';
import type { Sample } from '../subject.ts';
import { writeInput } from './inputs.ts';
import type { Lab } from './lab.ts';
import { whilePinging } from './pings.ts';
import { figureOf, type Group, labelOf, type Row, SCALES, type Scale, type Way } from './rows.ts';
import type { Side } from './side.ts';

/** A row is repeated, because its first turn also loads code; a slow row is not. */
const TURNS_MAX = 5;
const REPEAT_BELOW_MS = 1_000;
/** Both engines finish work in the background after a preparation. */
const SETTLE_MS = 3_000;

/** Milliseconds. A row that has failed took an infinite time. */
interface Times {
  readonly ours: number;
  readonly theirs: number | undefined;
  readonly silence: number;
}

const FAILED: Times = { ours: Number.POSITIVE_INFINITY, theirs: undefined, silence: 0 };

/** Measures groups of rows on both sides, in turns. */
export class Measurement {
  readonly #lab: Lab;
  #turn = 0;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Measures each row at each size. A failure is printed, and does not end the run. */
  async group(group: Group, signal: AbortSignal): Promise<Sides> {
    const samples = { ours: [] as Sample[], theirs: [] as Sample[] };
    for (const scale of SCALES) {
      const isPrepared = await orPrinted(group.name, this.#prepare(group, scale, signal), signal);
      for (const row of group.rows)
        for (const way of row.ways) {
          const label = labelOf(group, row, way);
          const figure = figureOf(label, scale);
          const times = isPrepared && (await orPrinted(figure, this.#row(row, way, signal), signal));
          const { ours, theirs, silence } = times ?? FAILED;
          samples.ours.push({ figure, value: ours }, { figure: figureOf(label, 'ping'), value: silence });
          if (theirs !== undefined) samples.theirs.push({ figure, value: theirs });
          if (times) console.error(`${figure} ${ours.toFixed(0)} ms, peer ${theirs?.toFixed(0) ?? '-'}`);
        }
    }
    return samples;
  }

  async #prepare(group: Group, scale: Scale, signal: AbortSignal): Promise<true> {
    const { ours, theirs, folder } = this.#lab;
    const usual = Math.ceil(group.size * benchSize());
    console.error(`preparing ${group.name}: ${usual * scale} ${group.unit}`);
    const IN = join(folder, 'in');
    const onBoth = async (script: string): Promise<void> => {
      const runs = [ours, theirs].map((side) => side.run(script, signal));
      await Promise.allSettled(runs);
      await Promise.all(runs);
    };
    for (const side of [ours, theirs])
      side.enter(group.functions ?? '', {
        IN,
        N: `${usual * scale}`,
        USUAL: `${usual}`,
        TURN: `${++this.#turn}`,
      });
    await onBoth('reset');
    rmSync(IN, { recursive: true, force: true });
    mkdirSync(IN);
    if (group.input !== undefined) writeInput(IN, group.input, usual * scale);
    await onBoth(`${group.prepare}\nsync -f .`);
    await untilQuiet(SETTLE_MS, signal);
    return true;
  }

  async #row(row: Row, way: Way, signal: AbortSignal): Promise<Times> {
    const times = { ours: [] as number[], theirs: [] as number[], silence: [] as number[] };
    const { ours, theirs, daemons, peerDaemon } = this.#lab;
    const peer = row.peer ?? row.run;
    const turns = [
      () =>
        this.#turnOf(ours, row, signal, async () => {
          const timed = (): Promise<number> => this.#time(ours, row.run, way, signal);
          const { result, silenceMs } = await whilePinging(daemons, timed, signal);
          times.ours.push(result);
          times.silence.push(silenceMs);
        }),
      async () => {
        if (peer === false) return;
        await this.#turnOf(theirs, row, signal, async () => {
          // Pings take CPU time from the command, so the peer gets as many.
          const timed = (): Promise<number> => this.#time(theirs, peer, way, signal);
          const pinged = daemons.map(() => peerDaemon);
          times.theirs.push((await whilePinging(pinged, timed, signal)).result);
        });
      },
    ];
    const untilMs = performance.now() + REPEAT_BELOW_MS;
    do for (const turn of turns.reverse()) await turn();
    while (times.ours.length < TURNS_MAX && performance.now() < untilMs);
    return {
      ours: typical(times.ours),
      theirs: peer === false ? undefined : typical(times.theirs),
      silence: Math.max(...times.silence),
    };
  }

  async #turnOf(side: Side, row: Row, signal: AbortSignal, timed: () => Promise<void>): Promise<void> {
    side.set({ TURN: String(++this.#turn) });
    if (row.before !== undefined) await side.run(row.before, signal);
    await timed();
    await side.run(row.check, signal);
  }

  async #time(side: Side, command: Row['run'], way: Way, signal: AbortSignal): Promise<number> {
    if (typeof command === 'string') return await side.time(command, way, signal);
    const { ms, text } = await this.#lab.session.timeFeed(command, signal);
    writeFileSync(side.out, text);
    return ms;
  }
}

/** With two turns, the first would be half of the median, and it also loads code. */
function typical(times: readonly number[]): number {
  return median(times.length === 2 ? times.slice(1) : times);
}

async function orPrinted<T>(what: string, work: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    signal.throwIfAborted();
    console.error(`${what} FAILED on ${messageOf(error)}`);
    process.exitCode = 1;
    return undefined;
  }
}
