import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { formatAddress, parseAddress, parseAddress6 } from '#proto/base/ip.ts';
import type { Log } from '#proto/base/log.ts';
import { coversPeer, entriesOf } from '#proto/types/network-rules.ts';
import type { NetworkRules } from '#proto/types/reach.ts';
import { readJson } from './cluster-record.ts';
import { addressesIn } from './dns/addresses.ts';
import type { ResolvedHost, ResolvedHosts } from './plan/rules/local.ts';
import type { SandboxRecord } from './plan/sandbox-record.ts';

export interface HostGrantsModules {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly log: Log;
  readonly sandboxes: ReadonlyMap<string, SandboxRecord>;
  /** Resolves when the kernel has the present result of `current()`. */
  readonly apply: () => Promise<void>;
}

interface Answer extends ResolvedHost {
  untilMs: number;
  /** Resolves when the kernel has the address. */
  applied?: Promise<void> | undefined;
}

/** A client connects a moment after it has got a response, even one with a TTL of 0. */
const GRACE_MS = 5_000;
/** A cached response has its TTL in whole seconds, so each moves the end by less than this. That is not worth a write. */
const STEP_MS = 1_000;
/** For one container: the addresses that its rules allow, and all others. */
const COVERED_MAX = 4_096;
const OTHERS_MAX = 128;

/** The responses that one container has got. */
class Answers {
  /** By name and address, the least recently given first. */
  readonly covered = new Map<string, Answer>();
  /** A rule that is added later must also hold for the addresses that the program has already. */
  readonly others = new Map<string, Answer>();
  rules: NetworkRules | undefined;

  covers(name: string): boolean {
    return entriesOf(this.rules, 'to')?.some((entry) => coversPeer(entry, { hostNames: [name] })) === true;
  }

  /** Returns the stored answer, which is the earlier one for the same name and address if that ends about as late. */
  put(answer: Answer): Answer {
    const [answers, max] = this.covers(answer.name) ? [this.covered, COVERED_MAX] : [this.others, OTHERS_MAX];
    const key = `${answer.name} ${answer.address}`;
    const known = answers.get(key);
    const stored = known && answer.untilMs < known.untilMs + STEP_MS ? known : { ...known, ...answer };
    answers.delete(key);
    answers.set(key, stored);
    for (const oldest of answers.keys().take(Math.max(0, answers.size - max))) answers.delete(oldest);
    return stored;
  }

  setRules(rules: NetworkRules | undefined): void {
    const all = [...this.others.values(), ...this.covered.values()];
    this.rules = rules;
    this.others.clear();
    this.covered.clear();
    for (const answer of all) this.put({ ...answer, applied: undefined });
  }
}

/**
 * Keeps the addresses that the node's resolver has given to tasks, for the host names in their `allow-to`. The allowed ones are
 * stored, so that they outlast a restart of the daemon.
 */
export class HostGrants {
  readonly #directory: string;
  readonly #modules: HostGrantsModules;
  readonly #byContainer = new Map<string, Answers>();
  /** Undefined after a change. */
  #current: ResolvedHosts | undefined;

  constructor({ directory }: { readonly directory: string }, modules: HostGrantsModules) {
    this.#directory = directory;
    this.#modules = modules;
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    for (const id of readdirSync(directory))
      for (const answer of readJson<Answer[]>(join(directory, id)) ?? []) this.#answersOf(id).put(answer);
  }

  /** Resolves when the container may connect to the addresses of a response, as far as its rules allow that. */
  async admit({ containerId, reach }: SandboxRecord, response: Buffer): Promise<void> {
    const { name = '', records = [] } = (reach?.service !== undefined && addressesIn(response)) || {};
    if (records.length === 0) return;
    const answers = this.#answersOf(containerId);
    const nowMs = this.#modules.clock.wallMs();
    const given = records.flatMap(({ address: text, ttlS }) => {
      const number = parseAddress(text) ?? parseAddress6(text);
      if (number === undefined) return [];
      const address = formatAddress(number);
      const before = answers.covered.get(`${name} ${address}`);
      return { before, stored: answers.put({ name, address, untilMs: nowMs + ttlS * 1_000 + GRACE_MS }) };
    });
    if (!answers.covers(name)) return;
    if (given.some(({ before }) => before === undefined)) this.#current = undefined;
    if (given.some(({ before, stored }) => before !== stored)) this.#save(containerId, answers);
    await this.#untilApplied(
      answers,
      given.map(({ stored }) => stored),
    );
  }

  async #untilApplied({ covered }: Answers, given: readonly Answer[]): Promise<void> {
    const fresh = given.filter(({ applied }) => applied === undefined);
    const applied = fresh.length === 0 ? undefined : this.#modules.apply();
    for (const answer of fresh) answer.applied = applied;
    try {
      await Promise.all(given.flatMap((answer) => answer.applied ?? []));
    } catch (error) {
      // The next query tries again.
      for (const answer of covered.values()) answer.applied = undefined;
      throw error;
    }
  }

  /** Returns the addresses that the rules allow. The result is the same object until they change. */
  current(): ResolvedHosts {
    for (const id of this.#byContainer.keys()) this.#answersOf(id);
    this.#current ??= new Map(
      this.#byContainer.entries().map(([id, { covered }]) => [id, [...covered.values()]]),
    );
    return this.#current;
  }

  /** Forgets the responses that are no longer valid, and takes their addresses out of the kernel. */
  async expire(): Promise<void> {
    const nowMs = this.#modules.clock.wallMs();
    let hasEnded = false;
    for (const [id, answers] of this.#byContainer) {
      const { size } = answers.covered;
      const isGone = !this.#modules.sandboxes.has(id);
      for (const each of [answers.covered, answers.others])
        for (const [key, { untilMs }] of each) if (isGone || untilMs <= nowMs) each.delete(key);
      if (isGone) this.#byContainer.delete(id);
      if (isGone || answers.covered.size < size) this.#save(id, answers);
      hasEnded ||= answers.covered.size < size;
    }
    if (!hasEnded) return;
    this.#current = undefined;
    // The node's network repeats a failed change, and reports it.
    await this.#modules.apply().catch(() => undefined);
  }

  #answersOf(containerId: string): Answers {
    const answers = this.#byContainer.getOrInsertComputed(containerId, () => new Answers());
    const rules = this.#modules.sandboxes.get(containerId)?.reach?.rules;
    if (rules === answers.rules) return answers;
    const hadAny = answers.covered.size > 0;
    answers.setRules(rules);
    this.#current = undefined;
    if (hadAny || answers.covered.size > 0) this.#save(containerId, answers);
    return answers;
  }

  /** Only the next daemon needs the file, so a failure must not keep a response from its client. */
  #save(containerId: string, { covered }: Answers): void {
    const file = join(this.#directory, containerId);
    const rows = Array.from(covered.values(), ({ applied: _, ...row }) => row);
    try {
      if (rows.length === 0) return rmSync(file, { force: true });
      writeFileSync(`${file}.new`, JSON.stringify(rows), { mode: 0o600 });
      renameSync(`${file}.new`, file);
    } catch (err) {
      this.#modules.log.debug('cannot store the addresses of allowed host names', { containerId, err });
    }
  }
}
