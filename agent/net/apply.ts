import { messageOf } from '#proto/base/errors.ts';
import { withoutRefusedFragments } from './kernel/refused-parts.ts';
import type { NetCommands, NetError, NetMachine, NetnsPath } from './net-machine.ts';
import type { Change, ItemChange, NamespaceChange, TableChange } from './plan/change.ts';
import { type NamespaceId, NODE_NAMESPACE } from './plan/fragment.ts';
import { type Item, isPlainPort, LINK, moveToGroup } from './plan/items.ts';
import type { InstanceNames } from './plan/names.ts';
import { commandText, type Link, type NetworkCommand } from './plan/network-command.ts';
import { missingText } from './plan/state/kernel-features.ts';
import { nftErrorText, type WholeTable } from './plan/table.ts';

/** A change that could not be made. The state of its namespace must be read again before the next change. */
export interface NamespaceFailure {
  readonly namespace: NamespaceId;
  /** The causes (fragment keys such as `service:<id>`) of the plan fragments that needed the change. */
  readonly causes: readonly string[];
  readonly message: string;
  /** The table of the namespace was not changed, so it may still send connections to tasks that are about to stop. */
  readonly keepsOldRules?: true;
  /** The device that could not be created because an existing device has its name or VXLAN id. */
  readonly blocked?: Link;
}

export interface ApplyOpts {
  readonly names: Pick<InstanceNames, 'leavingGroup' | 'table'>;
  readonly netnsDir: string;
  /** The causes that failed in the last change. If the kernel refuses two fragments together, the suspect is left out. */
  readonly suspects: ReadonlySet<string>;
}

/** Errors which show that the object to delete does not exist. */
const GONE = new Set(['ENODEV', 'ESRCH', 'ENOENT', 'EADDRNOTAVAIL']);
const EXISTS = 'EEXIST';

/**
 * Applies a change to the machine: creates new objects before packets are sent to them, and deletes old objects when no
 * packets are sent to them any more. Continues after a failure, so that one faulty service does not block the others.
 * Failures are in the order in which they happened; objects on a device that failed are not reported again.
 */
export async function applyChange(
  opts: ApplyOpts,
  machine: NetMachine,
  change: Change,
): Promise<NamespaceFailure[]> {
  return await new Application(opts, machine, change).run();
}

export function netnsPath(opts: Pick<ApplyOpts, 'netnsDir'>, id: NamespaceId): NetnsPath {
  return id === NODE_NAMESPACE ? undefined : `${opts.netnsDir}/${id}`;
}

/** Whether a namespace is the node's or a router's. These outlast single containers and change with the cluster. */
export function isLasting(id: NamespaceId): boolean {
  return id === NODE_NAMESPACE || id.startsWith('net-');
}

/** A command in a batch for one namespace. */
interface Step {
  /** The namespace in which the command runs. */
  readonly at: NamespaceId;
  /** The namespace to which the object belongs. */
  readonly namespace: NamespaceId;
  readonly cause: string;
  readonly item: Item;
  readonly command: NetworkCommand;
  readonly creates: boolean;
}

class Application {
  readonly #opts: ApplyOpts;
  readonly #machine: NetMachine;
  readonly #commands: NetCommands;
  readonly #change: Change;
  readonly #failures: NamespaceFailure[] = [];
  /** Devices that could not be created or brought up (`deviceKey`). The name may belong to a device of another program. */
  readonly #failedDevices = new Set<string>();

  constructor(opts: ApplyOpts, machine: NetMachine, change: Change) {
    this.#opts = opts;
    this.#machine = machine;
    this.#commands = machine.commands;
    this.#change = change;
  }

  async run(): Promise<NamespaceFailure[]> {
    const entries = [...this.#change.namespaces];
    for (const [id, wanted] of entries) this.#createNamespace(id, wanted);
    await Promise.all(entries.map(([id, wanted]) => this.#deleteItems(id, wanted.remade)));
    const batches = this.#batches();
    // The node's batch creates links in the namespaces of containers, whose own batches then configure them.
    await this.#runBatch(NODE_NAMESPACE, batches.get(NODE_NAMESPACE) ?? []);
    batches.delete(NODE_NAMESPACE);
    await Promise.all([...batches].map(([id, batch]) => this.#runBatch(id, batch)));
    await Promise.all(entries.map(([id, wanted]) => this.#changeNamespace(id, wanted)));
    for (const id of this.#change.remove) this.#removeNamespace(id);
    return this.#failures;
  }

  #createNamespace(id: NamespaceId, wanted: NamespaceChange): void {
    const path = netnsPath(this.#opts, id);
    try {
      if (wanted.fresh && path !== undefined) {
        // Close the cached netlink socket: it still belongs to the previous namespace at this path.
        if (isLasting(id)) this.#commands.release(path);
        this.#machine.removeNamespace(path);
        this.#machine.createNamespace(path);
      }
      this.#machine.setSettings(path, wanted.settings);
    } catch (error) {
      this.#fail(id, causesOf(wanted), messageOf(error));
    }
  }

  /** The commands that create links, and all commands for the namespaces of containers. */
  #batches(): Map<NamespaceId, Step[]> {
    const creating: Step[] = [];
    const setting: Step[] = [];
    for (const [namespace, { set }] of this.#change.namespaces) {
      for (const { item, fresh, cause } of set) {
        const step = { namespace, cause, item };
        if (fresh && item.create !== undefined)
          creating.push({
            ...step,
            at: item.createIn ?? NODE_NAMESPACE,
            command: item.create,
            creates: true,
          });
        if (!isLasting(namespace) && item.set !== undefined)
          setting.push({ ...step, at: namespace, command: item.set, creates: false });
      }
    }
    return Map.groupBy([...creating, ...setting], (step) => step.at);
  }

  async #runBatch(id: NamespaceId, batch: readonly Step[]): Promise<void> {
    if (batch.length === 0) return;
    let failed = await this.#tryBatch(id, batch);
    // Link names derive from container ids, so a leftover veth pair of the same container can hold the name.
    const blocked = failed.filter(({ item, error }) => item.fixed === 'veth' && error.code === EXISTS);
    if (blocked.length > 0) {
      for (const { namespace, item } of blocked) await this.#deleteItems(namespace, [item]);
      const commands = new Set(failed.map(({ command }) => command));
      const again = batch.filter(({ creates, command }) => !creates || commands.has(command));
      failed = await this.#tryBatch(id, again);
    }
    for (const step of failed) this.#failCommand(step, step.error);
  }

  #failCommand({ namespace, cause, item, command }: Omit<Step, 'at' | 'creates'>, error: NetError): void {
    // A policy rule that exists already is in the wanted state.
    if (command.object.type === 'rule' && error.code === EXISTS) return;
    if (this.#isOnFailedDevice(namespace, item)) return;
    if (item.key.startsWith(LINK)) this.#failedDevices.add(deviceKey(namespace, item));
    const { object, verb } = command;
    const isBlocked =
      object.type === 'link' && verb === 'add' && error.code === EXISTS && item.fixed !== 'veth';
    const message = `${commandText(command)}: ${error.message}${portAdvice(item, error)}`;
    this.#fail(namespace, [cause], message, isBlocked ? { blocked: object } : {});
  }

  #isOnFailedDevice(namespace: NamespaceId, item: Item): boolean {
    return this.#failedDevices.size > 0 && this.#failedDevices.has(deviceKey(namespace, item));
  }

  async #tryBatch(id: NamespaceId, batch: readonly Step[]): Promise<(Step & { error: NetError })[]> {
    const errors = await this.#commands
      .change(
        netnsPath(this.#opts, id),
        batch.map(({ command }) => command),
      )
      .catch((error: unknown) => batch.map(() => ({ code: 'EIO', message: messageOf(error) })));
    return batch.flatMap((step, i) => {
      const error = errors[i];
      return error === undefined ? [] : [{ ...step, error }];
    });
  }

  /** Changes one namespace in an order that loses no packet: new objects, the nftables table, old objects. */
  async #changeNamespace(id: NamespaceId, wanted: NamespaceChange): Promise<void> {
    try {
      const set = wanted.set.filter(({ item }) => !this.#isOnFailedDevice(id, item));
      this.#setSettings(id, set);
      if (isLasting(id)) await this.#setItems(id, set);
      await this.#setTable(id, wanted);
      await this.#deleteItems(id, wanted.unset);
    } catch (error) {
      this.#fail(id, causesOf(wanted), messageOf(error), isLasting(id) ? { keepsOldRules: true } : {});
    }
  }

  #setSettings(id: NamespaceId, set: readonly ItemChange[]): void {
    for (const { item, cause } of set) {
      if (item.setting === undefined) continue;
      try {
        this.#machine.setSettings(netnsPath(this.#opts, id), { [item.setting.path]: item.setting.value });
      } catch (error) {
        this.#fail(id, [cause], messageOf(error));
      }
    }
  }

  async #setItems(namespace: NamespaceId, set: readonly ItemChange[]): Promise<void> {
    const changes = set.flatMap(({ item, cause }) =>
      item.set ? [{ namespace, cause, item, command: item.set }] : [],
    );
    if (changes.length === 0) return;
    const errors = await this.#commands.change(
      netnsPath(this.#opts, namespace),
      changes.map(({ command }) => command),
    );
    for (const [i, change] of changes.entries()) {
      const error = errors[i];
      if (error !== undefined) this.#failCommand(change, error);
    }
  }

  /** Changes the nftables table. If an incremental change fails, the next change replaces the whole table. */
  async #setTable(id: NamespaceId, { table, tableCauses }: NamespaceChange): Promise<void> {
    const error = await this.#loadTable(netnsPath(this.#opts, id), table);
    if (error === undefined || ('whole' in table && (await this.#loadAcceptedParts(id, table.whole)))) return;
    this.#fail(id, [...tableCauses], await this.#nftMessage(error), { keepsOldRules: true });
  }

  /** Loads a table without the fragments that the kernel refuses, and reports them as failures. False if it still fails. */
  async #loadAcceptedParts(id: NamespaceId, table: WholeTable): Promise<boolean> {
    const netns = netnsPath(this.#opts, id);
    const sifted = await withoutRefusedFragments(table, this.#opts.suspects, (script) =>
      this.#commands.checkNft(netns, script),
    );
    if (sifted === undefined || (await this.#commands.loadNft(netns, sifted.script)) !== undefined)
      return false;
    for (const [cause, error] of sifted.refused) this.#fail(id, [cause], await this.#nftMessage(error));
    return true;
  }

  /** Adds missing kernel features to an nft error, because the kernel only says "No such file or directory". */
  async #nftMessage(error: string): Promise<string> {
    const needed = (await this.#machine.tableSupport()).missing.filter(({ lost }) => lost === undefined);
    return `nft: ${nftErrorText(error)}${needed.length === 0 ? '' : `; ${missingText(needed)}`}`;
  }

  async #loadTable(netns: NetnsPath, table: TableChange): Promise<string | undefined> {
    if ('replace' in table) return await this.#commands.loadNft(netns, table.replace);
    if ('chains' in table) {
      if (table.chains.length === 0) return undefined;
      return await this.#commands.changeChains(netns, this.#opts.names.table, table.chains);
    }
    if (table.commands.length === 0) return undefined;
    return await this.#commands.loadNft(netns, `${table.commands.join('\n')}\n`);
  }

  async #deleteItems(id: NamespaceId, items: readonly Item[]): Promise<void> {
    const commands = deletions(items, this.#opts.names.leavingGroup);
    if (commands.length === 0) return;
    const errors = await this.#commands.change(netnsPath(this.#opts, id), commands);
    for (const [i, command] of commands.entries()) {
      const error = errors[i];
      if (error !== undefined && !GONE.has(error.code))
        this.#fail(id, [], `${commandText(command)}: ${error.message}`);
    }
  }

  #removeNamespace(id: NamespaceId): void {
    const path = netnsPath(this.#opts, id) as string;
    try {
      this.#commands.release(path);
      this.#machine.removeNamespace(path);
    } catch (error) {
      this.#fail(id, [], messageOf(error));
    }
  }

  #fail(
    namespace: NamespaceId,
    causes: readonly string[],
    message: string,
    more: Pick<NamespaceFailure, 'keepsOldRules' | 'blocked'> = {},
  ): void {
    this.#failures.push({ namespace, causes: [...new Set(causes)], message, ...more });
  }
}

/** Returns a key for the item's device: the item itself if it is a link, otherwise the device that it belongs to. */
function deviceKey(namespace: NamespaceId, { key, device }: Item): string {
  return `${namespace} ${key.startsWith(LINK) ? key.slice(LINK.length) : device}`;
}

/** Returns advice to append if a VXLAN device could not be brought up because its UDP port is in use; otherwise ''. */
function portAdvice({ fixed = '' }: Item, { code }: NetError): string {
  const [kind, , , port] = fixed.split(' ');
  if (kind !== 'vxlan' || code !== 'EADDRINUSE') return '';
  return `: another program has UDP port ${port}; stop it, or found the swarm with another --data-path-port`;
}

/**
 * Commands that delete items. The kernel waits for an RCU grace period for each link that it deletes, but only once for
 * an interface group. So two or more ports of bridges move to one group, which is deleted as a whole.
 */
function deletions(items: readonly Item[], group: number): NetworkCommand[] {
  const { ports = [], others = [] } = Object.groupBy(items, (item) =>
    isPlainPort(item) ? 'ports' : 'others',
  );
  const single = ports.length < 2 ? items : others;
  const together: NetworkCommand[] =
    ports.length < 2
      ? []
      : [
          ...ports.map((item) => moveToGroup(item, group)),
          { verb: 'delete', object: { type: 'group', group } },
        ];
  return [...together, ...single.flatMap(({ unset }) => unset ?? [])];
}

function causesOf(wanted: NamespaceChange): string[] {
  return [...new Set([...wanted.set.map(({ cause }) => cause), ...wanted.tableCauses])];
}
