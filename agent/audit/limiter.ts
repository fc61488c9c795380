import type { Clock } from '#proto/base/clock.ts';
import type { AuditRecord } from '#proto/types/access/audit.ts';

const PERIOD_MS = 60_000;
/** Records of one user at one address in a period. */
const RECORDS_MAX = 100;
/** Senders with a count of their own in a period. Further ones share one. */
const SENDERS_MAX = 20;
const OTHERS = { User: '(others)', Credential: '', Address: '' };

type Sender = Pick<AuditRecord, 'User' | 'Credential' | 'Address'>;

interface LimiterModules {
  readonly write: (record: AuditRecord) => void;
  readonly clock: Pick<Clock, 'timer' | 'wallMs'>;
}

/** Passes on a limited number of records a minute. For the rest, it writes one record a sender with their number. */
export class Limiter {
  readonly #modules: LimiterModules;
  readonly #counts = new Map<string, { readonly sender: Sender; seen: number; isRefused: boolean }>();
  #cancel: (() => void) | undefined;

  constructor(modules: LimiterModules) {
    this.#modules = modules;
  }

  add(record: AuditRecord): void {
    this.#cancel ??= this.#modules.clock.timer(PERIOD_MS, () => this.endPeriod());
    const { User, Credential, Address } = record;
    const hasOwn = this.#counts.size < SENDERS_MAX || this.#counts.has(keyOf(record));
    const sender = hasOwn ? { User, Credential, Address } : OTHERS;
    const count = this.#counts.get(keyOf(sender)) ?? { sender, seen: 0, isRefused: false };
    this.#counts.set(keyOf(sender), count);
    if (++count.seen <= RECORDS_MAX) this.#modules.write(record);
    else count.isRefused ||= record.Result === 'refused';
  }

  endPeriod(): void {
    const { write, clock } = this.#modules;
    const Time = new Date(clock.wallMs()).toISOString();
    for (const { sender, seen, isRefused } of this.#counts.values()) {
      if (seen <= RECORDS_MAX) continue;
      const Result = isRefused ? 'refused' : 'failed';
      write({
        Time,
        ...sender,
        Action: 'audit.omitted',
        Object: '',
        Project: '',
        Result,
        Count: seen - RECORDS_MAX,
      });
    }
    this.#counts.clear();
    this.#cancel?.();
    this.#cancel = undefined;
  }
}

function keyOf({ User, Address }: Sender): string {
  return `${Address} ${User}`;
}
