import { closeSync, openSync } from 'node:fs';
import { attributesIn, HEADER_BYTES } from '../core/linux/net/netlink.ts';
import {
  NetlinkListener,
  NFTABLES_NOTIFICATIONS,
  ROUTE_NOTIFICATIONS,
} from '../core/linux/net/netlink-listener.ts';
import { createNamespace, isNamespace, removeNamespace } from '../core/linux/net/netns.ts';
import { inNetworkNamespace } from '../core/linux/sys.ts';
import { changedItem, isSettingsChange } from './netlink/changes.ts';

/** The changes in a namespace since the last call, by this daemon and by other programs. */
export interface NamespaceChanges {
  /** The last state of each changed object by key; undefined if it was deleted. See ChangedItem. */
  readonly items: ReadonlyMap<string, string | undefined>;
  /** Kernel settings of a device have changed. */
  readonly settings?: boolean;
  /** Number of nftables transactions that changed the watched table. */
  readonly transactions: number;
  /** Notifications were lost because there were too many, so some changes are unknown. */
  readonly incomplete: boolean;
}

/** Follows the changes in one network namespace. The namespace exists at least until the watch is disposed of. */
export interface NamespaceWatch extends Disposable {
  read(): NamespaceChanges;
  /** Binds the namespace to its file again if the file was deleted. Returns whether that was necessary. */
  restoreFile(): boolean;
}

export interface WatchOpts {
  /** File of the namespace; undefined for the daemon's own. */
  readonly netns: string | undefined;
  /** Watch links, addresses, routes, neighbours and policy rules. */
  readonly items: boolean;
  /** Name of the nftables table to watch, for both address families. */
  readonly table?: string;
}

const NOTHING: NamespaceChanges = { items: new Map(), transactions: 0, incomplete: false };

export function watchNamespace({ netns, items, table }: WatchOpts): NamespaceWatch {
  using open = new DisposableStack();
  const links = items ? open.use(new NetlinkListener(netns, ROUTE_NOTIFICATIONS)) : undefined;
  const rules =
    table === undefined ? undefined : open.use(new NetlinkListener(netns, NFTABLES_NOTIFICATIONS));
  const file = netns === undefined ? undefined : openNamespace(netns);
  if (file !== undefined) open.defer(() => closeSync(file));
  const owned = open.move();
  return {
    read: () => {
      const changes = links === undefined ? NOTHING : readItems(links);
      if (rules === undefined || table === undefined) return changes;
      const { transactions, incomplete } = countTransactions(rules, table);
      return { ...changes, transactions, incomplete: incomplete || changes.incomplete };
    },
    restoreFile: () => {
      if (netns === undefined || isNamespace(netns)) return false;
      removeNamespace(netns);
      createNamespace(netns, `/proc/self/fd/${file}`);
      return true;
    },
    [Symbol.dispose]: () => owned.dispose(),
  };
}

/** Opens a namespace through /proc instead of its file, so that the descriptor does not prevent unmounting the file. */
function openNamespace(netns: string): number {
  return inNetworkNamespace(netns, () => openSync('/proc/thread-self/ns/net', 'r'));
}

function readItems(listener: NetlinkListener): NamespaceChanges {
  const items = new Map<string, string | undefined>();
  let settings = false;
  const complete = listener.read((message) => {
    settings ||= isSettingsChange(message);
    const changed = changedItem(message, (index) => listener.deviceName(index));
    if (changed !== undefined) items.set(changed.key, changed.value);
  });
  return { items, settings, transactions: 0, incomplete: !complete };
}

/** Message types of nftables: its subsystem (10), and the message that ends a transaction. */
const NFTABLES = 10;
const NEW_GENERATION = 15;
/** Type of the netlink attribute that holds the table's name, the same in all nftables messages. */
const TABLE_NAME = 1;

function countTransactions(
  listener: NetlinkListener,
  table: string,
): Pick<NamespaceChanges, 'transactions' | 'incomplete'> {
  let transactions = 0;
  let touched = false;
  const complete = listener.read((message) => {
    const type = message.readUInt16LE(4);
    if (type >> 8 !== NFTABLES) return;
    if ((type & 0xff) !== NEW_GENERATION) {
      // struct nfgenmsg has 4 bytes.
      const name = touched ? undefined : attributesIn(message, HEADER_BYTES + 4).get(TABLE_NAME);
      touched ||= name?.toString('latin1', 0, name.length - 1) === table;
      return;
    }
    if (touched) transactions++;
    touched = false;
  });
  return { transactions, incomplete: !complete };
}
