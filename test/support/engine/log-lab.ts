import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type CompressResult, compress } from '#agent/core/logs/kept/compress.ts';
import { type KeptLogLimits, keptLogLimits } from '#agent/core/logs/kept/limits.ts';
import { LogQueue } from '#agent/core/logs/kept/queue.ts';
import { type FoundRecord, type LogQuery, LogSearch } from '#agent/core/logs/kept/search/search.ts';
import type { FileSpans } from '#agent/core/logs/kept/spans.ts';
import { stampOfMs } from '#agent/core/logs/kept/stamps.ts';
import type { LoggedTask, PresentTask } from '#agent/core/logs/kept/tasks.ts';

const RECORD_BYTES = 8_192;

export function taskOf(service: string, id = service, more: Partial<LoggedTask> = {}): LoggedTask {
  return {
    id,
    name: `${service}.1.${id}`,
    service,
    serviceId: `${service}id`,
    nodeId: 'n1',
    project: 'default',
    ...more,
  };
}

/** The log files of a node's tasks, written as conmon does. Time advances by a millisecond with each write. */
export class LogLab implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'shoal-kept-'));
  readonly queue = new LogQueue(this.folder);
  readonly #present = new Map<string, PresentTask>();
  readonly #spans = new Map<string, FileSpans>();
  nowMs = Date.UTC(2026, 0);

  get present(): PresentTask[] {
    return [...this.#present.values()];
  }

  pathOf({ id }: LoggedTask): string {
    return join(this.folder, `${id}.container`);
  }

  write(task: LoggedTask, output: string | Buffer, stream = 'stdout'): void {
    const head = `${stampOfMs(++this.nowMs)}+00:00 ${stream}`;
    const bytes = Buffer.from(output);
    const records: string[] = [];
    for (let at = 0; at < bytes.length; at += RECORD_BYTES)
      for (const part of bytes.toString('latin1', at, at + RECORD_BYTES).split(/(?<=\n)/))
        records.push(part.endsWith('\n') ? `${head} F ${part}` : `${head} P ${part}\n`);
    appendFileSync(this.pathOf(task), records.join(''), 'latin1');
    this.#present.set(task.id, { task, path: this.pathOf(task), isRunning: true });
  }

  rotate(task: LoggedTask): void {
    this.queue.add(task, this.pathOf(task));
    rmSync(this.pathOf(task), { force: true });
  }

  remove(task: LoggedTask): void {
    this.rotate(task);
    this.#present.delete(task.id);
  }

  compress(limits: Partial<KeptLogLimits> = {}): CompressResult {
    return compress({
      folder: this.folder,
      files: this.queue.list(),
      limits: keptLogLimits(limits),
      nowMs: this.nowMs,
    });
  }

  open(query: Partial<LogQuery> = {}): LogSearch {
    return new LogSearch(this.folder, { names: [], follow: false, ...query }, this.#spans);
  }

  /** Returns the lines up to now. `between` is called after each block. */
  round(search: LogSearch, between?: () => void): string[] {
    const found: FoundRecord[] = [];
    for (;;) {
      const { records, isAtEnd, spans } = search.step({
        present: this.present,
        nowMs: this.nowMs,
        workMs: 0,
      });
      for (const [id, scanned] of spans) this.#spans.set(id, scanned);
      found.push(...records.filter(({ data }) => data.length > 0));
      if (isAtEnd) return found.map(({ data }) => Buffer.from(data).toString());
      between?.();
    }
  }

  find(query: Partial<LogQuery> = {}): string[] {
    using search = this.open(query);
    return this.round(search);
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
