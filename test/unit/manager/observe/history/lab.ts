import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Frames } from '#manager/observe/history/frames.ts';
import { chartOf, chartRangeOf } from '#manager/observe/history/routes.ts';
import type { Sample, Subject } from '#manager/observe/history/sample.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { nullLog } from '#proto/base/log.ts';

/** A midnight, in minutes since 1970. */
export const START = 20_000 * 1_440;
export const WEB: Subject = { kind: 'service', id: 'id1', name: 'web', project: 'shop' };
export const NEVER = new AbortController().signal;

/** The frames of one manager in a temporary folder, with a clock that the test sets. */
export class FramesLab implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'shoal-history-'));
  /** In minutes since START. */
  now = 0;
  readonly clock = { wallMs: (): number => (START + this.now) * MINUTE_MS };
  frames = new Frames(this.folder, { clock: this.clock, log: nullLog });

  /** Stores a minute with one sample. */
  put(minute: number, sample: Sample, subject = WEB): Promise<void> {
    const { seconds = 60 } = sample;
    return this.frames.put({ minutes: 1, at: START + minute, seconds }, [
      { subject, sample: { seconds, ...sample } },
    ]);
  }

  chart(query: Record<string, string>): ReturnType<typeof chartOf> {
    const range = chartRangeOf(new URLSearchParams(query), this.clock.wallMs());
    return chartOf(this.frames, this.frames.seriesOf('service', 'web'), range);
  }

  reopen(meanwhile: () => void = () => undefined): void {
    this.frames[Symbol.dispose]();
    meanwhile();
    this.frames = new Frames(this.folder, { clock: this.clock, log: nullLog });
  }

  [Symbol.dispose](): void {
    this.frames[Symbol.dispose]();
    rmSync(this.folder, { recursive: true });
  }
}
