import { applyChange, isLasting, type NamespaceFailure, netnsPath } from './apply.ts';
import { DamageFinder } from './damage.ts';
import type { NetMachine, NetnsPath } from './net-machine.ts';
import { type Change, type KernelItems, planDifference } from './plan/change.ts';
import type { PlanContext } from './plan/context.ts';
import { type NamespaceId, NODE_NAMESPACE } from './plan/fragment.ts';
import type { Item } from './plan/items.ts';
import { type KernelText, readNode, readRouter } from './plan/kernel.ts';
import type { InstanceNames } from './plan/names.ts';
import { makePlan, type Plan, type PlanInput } from './plan/plan.ts';

export interface DataPlaneOpts {
  readonly names: InstanceNames;
  readonly netnsDir: string;
}

/**
 * Brings the kernel into the planned state. Changes are computed from the previous plan. After a failure and at the
 * start, the state of a namespace is read from the kernel instead.
 */
export class DataPlane implements Disposable {
  readonly #opts: DataPlaneOpts;
  readonly #machine: NetMachine;
  #plan: Plan | undefined;
  /** The context of the last plan whose table of the node was loaded. */
  #loaded: PlanContext | undefined;
  /** Namespaces whose state must be read from the kernel before the next change. */
  #unknown = new Set<NamespaceId>();
  #replaced = new Set<NamespaceId>();
  #failedCauses: ReadonlySet<string> = new Set();
  readonly #damage: DamageFinder;
  /** Another program has changed at least one of the namespaces in `#unknown`. */
  #isDamaged = false;
  #applying = false;
  /** Set for the first change after a start. */
  #adopting = false;

  constructor(opts: DataPlaneOpts, machine: NetMachine) {
    this.#opts = opts;
    this.#machine = machine;
    this.#damage = new DamageFinder(opts, machine);
  }

  /** The plan that the kernel was last changed to. */
  get plan(): Plan | undefined {
    return this.#plan;
  }

  /** Makes the next apply() read all existing namespaces from the kernel and delete every object that is not planned. */
  adopt(): void {
    this.#adopting = true;
    this.#unknown = new Set([NODE_NAMESPACE, ...this.#machine.namespaceFiles(this.#opts.netnsDir)]);
  }

  /** Returns the routers, and the node's namespace, whose whole table was loaded since the last call. */
  takeReplaced(): ReadonlySet<NamespaceId> {
    const replaced = this.#replaced;
    this.#replaced = new Set();
    return replaced;
  }

  /** Whether another program has changed objects of the plan. The next call of apply() restores them. */
  isDamaged(): boolean {
    if (this.#plan === undefined || this.#applying) return false;
    this.#findDamage(this.#plan);
    return this.#isDamaged;
  }

  /**
   * Returns whether a sysctl of the node's devices has changed since the last call. Only isDamaged() and apply() detect
   * such changes.
   */
  takeSettingsNotice(): boolean {
    return this.#damage.takeSettingsNotice();
  }

  /**
   * Writes the settings of the node that differ from the plan, and returns their paths. udev applies the patterns of
   * /etc/sysctl.d to each new device, a moment after it was created.
   */
  restoreSettings(): string[] {
    if (this.#plan === undefined) return [];
    const settings: Record<string, number> = {};
    for (const [cause, fragment] of this.#plan.fragments) {
      // Skip failed fragments: a device with the planned name may belong to another program.
      if (this.#failedCauses.has(cause)) continue;
      const part = fragment.get(NODE_NAMESPACE);
      Object.assign(settings, part?.settings);
      for (const { setting } of part?.items ?? []) if (setting) settings[setting.path] = setting.value;
    }
    return this.#machine.restoreSettings(settings, this.#loaded?.apart.ipv4 === true);
  }

  /** Enables forwarding only where the loaded table isolates non-Shoal devices: the machine would be a router otherwise. */
  maybeOpenForwarding(): void {
    if (this.#loaded?.apart.ipv4) this.#machine.openForwarding('ipv4');
    if (this.#loaded?.apart.ipv6 && this.#loaded.ipv6) this.#machine.openForwarding('ipv6');
  }

  #findDamage(plan: Plan, change?: Change): void {
    const damaged = this.#damage.find(plan.fragments, change);
    for (const id of damaged) this.#unknown.add(id);
    this.#isDamaged ||= damaged.length > 0;
  }

  /** Changes the kernel to the plan for these inputs. The next call repeats what failed. Calls must not overlap. */
  async apply(input: PlanInput): Promise<readonly NamespaceFailure[]> {
    this.#applying = true;
    try {
      if (this.#plan !== undefined) this.#findDamage(this.#plan);
      return await this.#changeTo(makePlan(input, this.#plan), fixedContainers(input));
    } finally {
      this.#applying = false;
    }
  }

  async #changeTo(plan: Plan, fixed: ReadonlySet<NamespaceId>): Promise<readonly NamespaceFailure[]> {
    const found = await this.#read(plan, fixed);
    const before = this.#plan?.fragments ?? new Map();
    const change = planDifference(before, plan.fragments, found, this.#opts.names.table);
    for (const id of change.remove) this.#damage.release(id);
    const failures = await applyChange(
      { ...this.#opts, suspects: this.#failedCauses },
      this.#machine,
      change,
    );
    this.#failedCauses = new Set(failures.flatMap(({ causes }) => causes));
    for (const [id, { table }] of change.namespaces)
      if ('replace' in table && isLasting(id)) this.#replaced.add(id);
    this.#plan = plan;
    this.#adopting = false;
    this.#unknown = new Set(failures.map((failure) => failure.namespace));
    this.#isDamaged = false;
    this.#findDamage(plan, change);
    this.#damage.follow(plan.fragments, fixed);
    if (!failures.some(({ namespace, keepsOldRules }) => namespace === NODE_NAMESPACE && keepsOldRules))
      this.#loaded = plan.context;
    this.maybeOpenForwarding();
    return failures;
  }

  [Symbol.dispose](): void {
    this.#damage[Symbol.dispose]();
  }

  async #read(plan: Plan, fixed: ReadonlySet<NamespaceId>): Promise<KernelItems> {
    const found = new Map<NamespaceId, readonly Item[] | 'absent'>();
    const lasting = [...this.#unknown].filter(isLasting);
    for (const id of lasting) found.set(id, await this.#readOne(id));
    for (const id of this.#unknown)
      if (!found.has(id)) found.set(id, this.#containerAsFound(plan, id, fixed.has(id)));
    for (const id of disconnected(plan, found)) {
      const exists = this.#machine.isNamespace(netnsPath(this.#opts, id) as string);
      found.set(id, exists ? [] : 'absent');
    }
    return found;
  }

  async #readOne(id: NamespaceId): Promise<readonly Item[] | 'absent'> {
    const path = netnsPath(this.#opts, id);
    if (path !== undefined && !this.#machine.isNamespace(path)) return 'absent';
    const text = await this.#texts(path);
    return path === undefined ? readNode(text, this.#opts.names) : readRouter(text);
  }

  async #texts(path: NetnsPath): Promise<KernelText> {
    const ask = (...argv: [string, ...string[]]): Promise<string> => this.#machine.commands.query(path, argv);
    const [links, addresses, routes, neighbours, forwarding, rules, routes6] = await Promise.all([
      ask('ip', '-j', '-d', 'link', 'show'),
      ask('ip', '-j', 'addr', 'show'),
      ask('ip', '-j', '-4', 'route', 'show', 'table', 'all'),
      ask('ip', '-j', '-4', 'neigh', 'show', 'nud', 'permanent'),
      ask('bridge', '-j', 'fdb', 'show'),
      path === undefined ? ask('ip', '-j', '-4', 'rule', 'show') : '',
      path === undefined ? '' : ask('ip', '-j', '-6', 'route', 'show', 'table', 'all'),
    ]);
    return { links, addresses, routes, neighbours, forwarding, rules, routes6 };
  }

  /**
   * Returns the items assumed to exist in a container, which is never read: none, so that all are applied again. After a
   * daemon start, all are assumed to exist unless reapplying is safe, so that the container's own changes are kept.
   */
  #containerAsFound(plan: Plan, id: NamespaceId, isFixed: boolean): readonly Item[] | 'absent' {
    if (!this.#machine.isNamespace(netnsPath(this.#opts, id) as string)) return 'absent';
    const items = [...plan.fragments.values()].flatMap((fragment) => fragment.get(id)?.items ?? []);
    const canSetAgain = isFixed && !items.some((item) => item.create !== undefined);
    return this.#adopting && !canSetAgain ? items : [];
  }
}

/** Returns the containers that cannot change their network themselves. */
function fixedContainers({ sandboxes }: PlanInput): Set<NamespaceId> {
  return new Set([...sandboxes.values()].filter((one) => one.fixedNetwork).map((one) => one.containerId));
}

/** Returns the containers whose veth pair is missing. The kernel deleted the addresses and routes of the inner end too. */
function disconnected(plan: Plan, found: KernelItems): NamespaceId[] {
  const cut: NamespaceId[] = [];
  if (found.size === 0) return cut;
  for (const [cause, fragment] of plan.fragments) {
    if (!cause.startsWith('sandbox:')) continue;
    for (const [id, part] of fragment) {
      const items = found.get(id);
      if (items === undefined) continue;
      const presentKeys = new Set(items === 'absent' ? [] : items.map((item) => item.key));
      const links = part.items.filter((item) => item.fixed === 'veth');
      if (links.some((item) => !presentKeys.has(item.key))) cut.push(cause.slice('sandbox:'.length));
    }
  }
  return cut;
}
