import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { invalid } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { AuditCopies, AuditOrigin, AuditPiece, AuditPosition } from '#proto/http/audit.ts';
import { type AuditQuery, type AuditRecord, newestRecords } from '#proto/types/access/audit.ts';
import { replaceFile } from '../core/linux/files/durable.ts';
import { ignoreMissing } from '../core/linux/files/maybe-read.ts';
import { removeTree } from '../core/linux/files/remove-tree.ts';
import { search } from './search.ts';
import type { Series } from './series.ts';

/** The copy of a former manager goes this long after its last record. */
const KEPT_MS = 400 * 86_400_000;
const ORIGIN = /^[0-9a-f-]{36}$/;
const DESCRIPTION = 'node.json';

interface CopiesModules {
  readonly seriesIn: (folder: string) => ReadonlyMap<string, Series>;
  /** Gets the event `write` after each write to this node's files. */
  readonly writes: EventTarget;
  readonly clock: Pick<Clock, 'wallMs'>;
}

/** Keeps the files of other managers in `copies/CLUSTER/ORIGIN`, byte for byte. */
export class Copies implements AuditCopies {
  readonly #own: string;
  readonly #folder: string;
  readonly #modules: CopiesModules;
  /** Several managers send the same pieces. */
  readonly #storing = new Mutex();
  #origin: Promise<string> | undefined;

  constructor(own: string, clusterId: string, modules: CopiesModules) {
    this.#own = own;
    this.#folder = join(own, 'copies', clusterId);
    this.#modules = modules;
  }

  async ends(): Promise<AuditPosition[]> {
    const own = await this.#ownOrigin();
    // After a loss of power, a copy of this node's files may be longer than they are.
    const ends = [...this.#modules.seriesIn(this.#own).keys()].map((series) => ({
      origin: own,
      series,
      file: 2 ** 31,
      offset: 0,
    }));
    for (const origin of (await this.#origins()).keys())
      for (const [series, files] of this.#modules.seriesIn(join(this.#folder, origin))) {
        const end = await files.end();
        if (end !== undefined) ends.push({ origin, series, ...end });
      }
    return ends;
  }

  async *after(positions: readonly AuditPosition[], self: AuditOrigin): AsyncGenerator<AuditPiece> {
    const own = await this.#ownOrigin();
    for (const [origin, node] of [[own, self] as const, ...(await this.#origins())])
      for (const [series, files] of this.#modules.seriesIn(
        origin === own ? this.#own : join(this.#folder, origin),
      )) {
        const from = positions.find((each) => each.origin === origin && each.series === series);
        for await (const { data, ...at } of files.after(from))
          yield { ...node, at: { origin, series, ...at }, data };
      }
  }

  async nextWrite(signal: AbortSignal): Promise<void> {
    await once(this.#modules.writes, 'write', { signal }).catch(() => undefined);
  }

  store({ at, data, ...node }: AuditPiece): Promise<void> {
    if (!ORIGIN.test(at.origin)) throw invalid('a piece of audit records has an invalid origin');
    return this.#storing.run(async () => {
      const folder = join(this.#folder, at.origin);
      await mkdir(folder, { recursive: true, mode: 0o700 });
      if (((await descriptionIn(folder))?.copiedAtMs ?? 0) < node.copiedAtMs)
        await replaceFile(join(folder, DESCRIPTION), JSON.stringify(node));
      await this.#modules.seriesIn(folder).get(at.series)?.extend(at, data);
      this.#modules.writes.dispatchEvent(new Event('write'));
    });
  }

  async read(
    query: AuditQuery,
    answered: ReadonlySet<string>,
    signal: AbortSignal,
  ): ReturnType<AuditCopies['read']> {
    const found: Awaited<ReturnType<AuditCopies['read']>> = [];
    const skipped = new Set(answered);
    for (const [origin, node] of [...(await this.#origins())].sort(
      ([, a], [, b]) => b.copiedAtMs - a.copiedAtMs,
    )) {
      // A node whose folder was emptied has answered only for the newest of its origins.
      if (skipped.delete(node.nodeId)) continue;
      const records: AuditRecord[][] = [];
      for (const series of this.#modules.seriesIn(join(this.#folder, origin)).values())
        records.push(await search(series, query, signal));
      found.push({ ...node, records: newestRecords(records.flat(), query.limit) });
    }
    return found;
  }

  /** Returns the nodes of the copies, and deletes those that are too old. */
  async #origins(): Promise<Map<string, AuditOrigin>> {
    const origins = new Map<string, AuditOrigin>();
    for (const origin of (await readdir(this.#folder).catch(ignoreMissing)) ?? []) {
      const node = await descriptionIn(join(this.#folder, origin));
      if (node === undefined) continue;
      if (this.#modules.clock.wallMs() - node.copiedAtMs <= KEPT_MS) origins.set(origin, node);
      else await removeTree(join(this.#folder, origin));
    }
    return origins;
  }

  #ownOrigin(): Promise<string> {
    this.#origin ??= readOrigin(this.#own).catch((error: unknown) => {
      this.#origin = undefined;
      throw error;
    });
    return this.#origin;
  }
}

async function readOrigin(folder: string): Promise<string> {
  const path = join(folder, 'origin');
  const stored = await readFile(path, 'utf8').catch(ignoreMissing);
  if (stored !== undefined && ORIGIN.test(stored)) return stored;
  const origin = randomUUID();
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await replaceFile(path, origin);
  return origin;
}

async function descriptionIn(folder: string): Promise<AuditOrigin | undefined> {
  const json = maybeParseJson((await readFile(join(folder, DESCRIPTION), 'utf8').catch(ignoreMissing)) ?? '');
  return isJsonObject(json) ? (json as unknown as AuditOrigin) : undefined;
}
