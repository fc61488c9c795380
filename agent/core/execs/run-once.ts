import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Container } from '../containers/container.ts';
import type { CommandOutcome, SingleCommand } from '../engine.ts';
import type { Execs } from './execs.ts';

const OUTPUT_BYTES_MAX = 4096;

interface Modules {
  readonly clock: Pick<Clock, 'timer'>;
  readonly execs: Pick<Execs, 'runToEnd'>;
}

/** See `Containers.runOnce`. */
export async function runOnce(
  container: Container,
  command: SingleCommand,
  signal: AbortSignal,
  modules: Modules,
): Promise<CommandOutcome> {
  const known = container.run.outcomes?.[command.name];
  if (known !== undefined) return known;
  const outcome = await outcomeOf(container, command, signal, modules);
  // A command that the caller has interrupted has not finished.
  if (outcome.kind !== 'succeeded') signal.throwIfAborted();
  container.noteRun({ outcomes: { ...container.run.outcomes, [command.name]: outcome } });
  return outcome;
}

async function outcomeOf(
  container: Container,
  { name, limitMs, cmd, ...settings }: SingleCommand,
  signal: AbortSignal,
  { clock, execs }: Modules,
): Promise<CommandOutcome> {
  const late = new AbortController();
  const cancel = timerWithoutStalls(clock, limitMs, () => late.abort());
  try {
    const ending = AbortSignal.any([signal, late.signal]);
    const opts = { name, settings, keepsChildren: true };
    const { exitCode, output } = await execs.runToEnd(container, cmd, OUTPUT_BYTES_MAX, ending, opts);
    if (exitCode === 0) return { kind: 'succeeded' };
    return late.signal.aborted ? { kind: 'late', output } : { kind: 'failed', exitCode, output };
  } catch (error) {
    return late.signal.aborted
      ? { kind: 'late', output: '' }
      : { kind: 'unstarted', output: messageOf(error) };
  } finally {
    cancel();
  }
}
