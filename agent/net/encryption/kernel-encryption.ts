import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { maybeReadJson } from '../../core/linux/files/maybe-read.ts';
import { runProgram } from '../../core/linux/net/net-program.ts';
import {
  type EspFacts,
  type EspObjects,
  espCommands,
  espObjects,
  nameOfKey,
  parsePolicies,
  parseStates,
} from './esp-objects.ts';

const SESSION_BYTES = 8;
const CHECK_MS = 60_000;

/** State that must outlive the daemon, but not a reboot. */
interface SessionRecord {
  readonly session: string;
  readonly bootId: string;
  /** The pairs of key and receiver (EspState.use) for which this session has added an outbound state. */
  readonly used: readonly string[];
}

export interface KernelEncryptionModules {
  readonly clock: Pick<Clock, 'timer' | 'monotonicMs'>;
  readonly random: Pick<Random, 'bytes'>;
}

/** Encrypts packets between nodes by ESP of the kernel. */
export class KernelEncryption {
  readonly #file: string;
  readonly #modules: KernelEncryptionModules;
  #record: SessionRecord;
  /** The facts and objects that the kernel was last changed to. */
  #applied = '';
  #objects: EspObjects = { states: [], policies: new Map() };
  #checkAtMs = 0;

  /** `directory`: for data that is valid until the machine restarts. */
  constructor(directory: string, modules: KernelEncryptionModules) {
    this.#file = join(directory, 'esp.json');
    this.#modules = modules;
    const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
    const known = maybeReadJson(this.#file) as SessionRecord | undefined;
    this.#record = known?.bootId === bootId ? known : this.#newRecord(bootId);
  }

  /** The session id from which other nodes derive the keys that decrypt this node's packets. */
  get session(): string {
    return this.#record.session;
  }

  /** Changes the kernel's keys and policies. Throws UNAVAILABLE if it refuses. */
  async apply(
    facts: Omit<EspFacts, 'local'> & { readonly local: Omit<EspFacts['local'], 'session'> },
  ): Promise<void> {
    const text = JSON.stringify(facts);
    if (text === this.#applied) return;
    this.#applied = '';
    const { owner } = facts;
    const found = await foundObjects(owner, this.#modules);
    const wanted = this.#objectsFor(facts, new Set(found.states.map(({ key }) => key)));
    const commands = espCommands(wanted, found, owner);
    await runCommands(commands, this.#modules);
    this.#applied = text;
    this.#objects = wanted;
    this.#checkAtMs = this.#modules.clock.monotonicMs() + CHECK_MS;
  }

  /** Whether another program deleted keys or policies, as IPsec daemons do when they start. Checks once a minute. */
  async isDamaged(owner: number): Promise<boolean> {
    const nowMs = this.#modules.clock.monotonicMs();
    if (this.#applied === '' || nowMs < this.#checkAtMs) return false;
    this.#checkAtMs = nowMs + CHECK_MS;
    const { states, policies } = await foundObjects(owner, this.#modules);
    const keys = new Set(states.map(({ key }) => key));
    const isWhole =
      this.#objects.states.every(({ key }) => keys.has(key)) &&
      [...this.#objects.policies.keys()].every((id) => policies.includes(id));
    if (!isWhole) this.#applied = '';
    return !isWhole;
  }

  /** Deletes the keys and policies of a cluster that this node has left. */
  async leave(owner: number): Promise<void> {
    if (this.#record.used.length === 0) return;
    await removeEsp(owner, this.#modules);
    this.#applied = '';
    this.#record = this.#newRecord(this.#record.bootId);
  }

  /**
   * Returns the wanted objects. If an outbound state that was used before is missing, adding it again would restart its
   * packet counter with the same key. In that case a new session begins, which changes all keys.
   */
  #objectsFor(facts: Parameters<KernelEncryption['apply']>[0], existing: ReadonlySet<string>): EspObjects {
    const objects = (): EspObjects =>
      espObjects({ ...facts, local: { ...facts.local, session: this.session } });
    let wanted = objects();
    if (wanted.states.some(({ use, key }) => use && this.#record.used.includes(use) && !existing.has(key))) {
      this.#record = this.#newRecord(this.#record.bootId);
      wanted = objects();
    }
    const names = facts.keys.map(nameOfKey);
    const former = this.#record.used.filter((use) => names.some((name) => use.startsWith(name)));
    const used = new Set([...former, ...wanted.states.flatMap(({ use }) => use ?? [])]);
    // Save before the states are added: if the daemon is killed, its successor must know which keys were used.
    this.#save({ ...this.#record, used: [...used] });
    return wanted;
  }

  #newRecord(bootId: string): SessionRecord {
    const session = Buffer.from(this.#modules.random.bytes(SESSION_BYTES)).toString('hex');
    return this.#save({ session, bootId, used: [] });
  }

  #save(record: SessionRecord): SessionRecord {
    writeFileSync(this.#file, JSON.stringify(record), { mode: 0o600 });
    this.#record = record;
    return record;
  }
}

interface ProgramModules {
  readonly clock: Pick<Clock, 'timer'>;
}

/** Deletes all objects of a daemon. A kernel without ESP has none. */
export async function removeEsp(owner: number, modules: ProgramModules): Promise<void> {
  const found = await foundObjects(owner, modules).catch(() => undefined);
  if (found === undefined) return;
  const commands = espCommands({ states: [], policies: new Map() }, found, owner);
  if (commands.length > 0) await runCommands(commands, modules);
}

async function foundObjects(
  owner: number,
  modules: ProgramModules,
): Promise<{ readonly states: ReturnType<typeof parseStates>; readonly policies: readonly string[] }> {
  const states = await run(['ip', 'xfrm', 'state', 'list', 'reqid', String(owner)], '', modules);
  const policies = await run(['ip', 'xfrm', 'policy', 'list'], '', modules);
  return { states: parseStates(states), policies: parsePolicies(policies, owner) };
}

/** The commands go to standard input, because they contain keys and all users of the machine can see arguments. */
async function runCommands(commands: readonly string[], modules: ProgramModules): Promise<void> {
  await run(['ip', '-force', '-batch', '-'], `${commands.join('\n')}\n`, modules);
}

async function run(
  argv: readonly [string, ...string[]],
  input: string,
  modules: ProgramModules,
): Promise<string> {
  const { code, stdout, stderr } = await runProgram(undefined, argv, input, modules);
  if (code === 0) return stdout;
  throw new ShoalError('UNAVAILABLE', `cannot encrypt with ESP: ${stderr.trim().split('\n')[0]}`);
}
