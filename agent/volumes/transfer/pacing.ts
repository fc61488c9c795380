/** The figures of a complete pass. */
export interface PassReport {
  /** With listing and syncing. */
  readonly durationMs: number;
  /** The time in which rsync wrote files. */
  readonly sendMs: number;
  /** The size of the files that had changed. */
  readonly changedBytes: number;
  /** What rsync sent for these files. */
  readonly receivedBytes: number;
  /** See PassPlan. */
  readonly isUnchanged?: boolean;
}

/** After a pass this short, another one would not shorten the stop noticeably. */
const SHORT_MS = 1_000;
/** A pass has gained on the writers if it takes less than this share of the time of the pass before it. */
const GAIN = 0.8;
/** The longest time for sending that a stop may be expected to need. */
const SEND_MS_MAX = 10_000;
const PASSES_WITHOUT_GAIN_MAX = 3;
const PASSES_MAX = 20;

/**
 * Decides after each pass while the tasks run whether they can stop now. A pass sends what changed during the pass before it,
 * so its duration predicts that of the stop.
 */
export function afterPasses(passes: readonly PassReport[]): 'stop' | 'repeat' | 'tooFast' {
  const last = passes.at(-1);
  if (last === undefined) return 'repeat';
  if (last.durationMs <= SHORT_MS) return 'stop';
  const gains = passes.map(
    ({ durationMs }, i) => durationMs < GAIN * (passes[i - 1]?.durationMs ?? Infinity),
  );
  const mayRepeat = passes.length < PASSES_MAX;
  if (mayRepeat && gains.at(-1)) return 'repeat';
  // rsync reads a large file in full, however little of it has changed. No further pass makes that shorter.
  const isMostlyReading = last.receivedBytes < last.changedBytes / 2;
  if (last.sendMs <= SEND_MS_MAX || isMostlyReading) return 'stop';
  return mayRepeat && gains.filter((gain) => !gain).length < PASSES_WITHOUT_GAIN_MAX ? 'repeat' : 'tooFast';
}
