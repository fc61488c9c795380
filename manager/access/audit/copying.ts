import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { AuditCopies, AuditPiece, AuditPosition, AuditSource } from '#proto/http/audit.ts';
import type { ManagerApiModules } from '../../api/manager.ts';

/* Each manager keeps a copy of the records of all others, so that they outlast their manager. */

/** A call without a write ends after this time, so that a dead connection is noticed. */
const WAIT_MS_MAX = 5 * 60_000;
/** Records of one command travel together. */
const PAUSE_MS = 200;
const RETRY_MS = 5_000;

export interface CopyingModules extends Pick<ManagerApiModules, 'nodeId' | 'store' | 'consensus' | 'dialer'> {
  readonly audit: AuditSource;
  readonly clock: Clock;
}

/** Returns undefined until this manager knows its cluster. */
export function copiesOf({ audit, store }: Pick<CopyingModules, 'audit' | 'store'>): AuditCopies | undefined {
  const { cluster } = store.view();
  return cluster && audit.copiesFor?.(cluster.id);
}

/** Yields what another manager lacks. If that is nothing, waits for the next write. */
export async function* piecesAfter(
  modules: CopyingModules,
  positions: readonly AuditPosition[],
  signal: AbortSignal,
): AsyncGenerator<AuditPiece> {
  const { nodeId, store, clock } = modules;
  const copies = copiesOf(modules);
  if (copies === undefined) throw new ShoalError('UNAVAILABLE', 'this manager has no state yet');
  const hostname = store.view().nodes.get(nodeId)?.description?.hostname ?? nodeId;
  using cleanup = new DisposableStack();
  const ended = cleanup.adopt(new AbortController(), (each) => each.abort());
  cleanup.defer(clock.timer(WAIT_MS_MAX, () => ended.abort()));
  // Before the files are read, so that no write is missed.
  const written = copies.nextWrite(AbortSignal.any([signal, ended.signal]));
  let isEmpty = true;
  for await (const piece of copies.after(positions, { nodeId, hostname, copiedAtMs: clock.wallMs() })) {
    isEmpty = false;
    yield piece;
  }
  if (isEmpty) await written;
}

/** Follows each other manager until the result is disposed of. */
export function keepAuditCopies(modules: CopyingModules & { readonly log: Log }): Disposable {
  const { nodeId, consensus, store } = modules;
  const followed = new Map<string, AbortController>();
  const update = (): void => {
    const addrs = consensus
      .members()
      .flatMap((member) => (member.nodeId === nodeId ? [] : member.controlAddr));
    for (const [addr, stop] of followed) if (!addrs.includes(addr) && followed.delete(addr)) stop.abort();
    for (const addr of addrs.filter((each) => !followed.has(each))) {
      followed.set(addr, new AbortController());
      void follow(modules, addr, (followed.get(addr) as AbortController).signal);
    }
  };
  const cleanup = new DisposableStack();
  cleanup.defer(() => followed.forEach((stop) => void stop.abort()));
  cleanup.defer(store.subscribe(({ events }) => events.some(({ table }) => table === 'node') && update()));
  cleanup.defer(consensus.onLeadership(update));
  update();
  return cleanup;
}

async function follow(
  modules: CopyingModules & { readonly log: Log },
  addr: string,
  signal: AbortSignal,
): Promise<void> {
  const { dialer, clock, log } = modules;
  while (!signal.aborted) {
    let pauseMs = PAUSE_MS;
    try {
      const copies = copiesOf(modules);
      if (copies === undefined) throw new Error('this manager has no state yet');
      const opts = { signal, timeoutMs: 2 * WAIT_MS_MAX };
      for await (const { at, data, nodeId, hostname, copiedAtMs } of dialer
        .client('Audit', addr, 'manager')
        .copy({ positions: await copies.ends() }, opts))
        if (at) await copies.store({ at, data, nodeId, hostname, copiedAtMs });
    } catch (err) {
      if (!signal.aborted) log.debug('cannot copy the audit records of a manager, retrying', { addr, err });
      pauseMs = RETRY_MS;
    }
    await clock.sleep(pauseMs, signal).catch(() => undefined);
  }
}
