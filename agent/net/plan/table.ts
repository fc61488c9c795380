/* The nftables tables of a namespace as values, and the transactions that change them. */
import { type Destinations, dnatRule } from './balancing.ts';

export type Family = 'ip' | 'ip6';
/** Address family of a table. There is one table for IPv4 and, if needed, others with the same name. */
export type TableFamily = Family | 'bridge';

/** A chain that gets the new connections to one virtual address or published port, or that has `rules`. */
export interface Chain {
  readonly name: string;
  /** Undefined if the service has no task that gets connections. */
  readonly to: Destinations | undefined;
  /** Rules in place of `to`. They may lead only to chains of the table's fixed part. */
  readonly rules?: readonly string[];
  /** `ip` by default. */
  readonly family?: Family;
}

export interface SetElement {
  /** Name of the set or map that contains the element. */
  readonly set: string;
  readonly key: string;
  /** The value, if the element belongs to a map. */
  readonly value?: string;
  /** `ip` by default. */
  readonly family?: TableFamily;
}

export interface TableContents {
  readonly chains: readonly Chain[];
  readonly elements: readonly SetElement[];
}

/** Everything in the tables of one namespace; see replaceTable(). */
export interface WholeTable {
  readonly name: string;
  readonly base: string;
  readonly base6: string | undefined;
  readonly bridgeBase?: string | undefined;
  /** The chains and set elements of each fragment, by cause. */
  readonly parts: ReadonlyMap<string, TableContents>;
}

export function wholeTableScript({ name, base, base6, bridgeBase, parts }: WholeTable): string {
  const all = [...parts.values()];
  const contents = {
    chains: all.flatMap((part) => part.chains),
    elements: all.flatMap((part) => part.elements),
  };
  return replaceTable(name, base, contents, base6, bridgeBase);
}

/**
 * Returns a script that replaces the whole table in one transaction. Established connections continue, because
 * connection tracking is separate. `base6` is the fixed part of the IPv6 table; undefined means that there is none, ''
 * deletes it. `bridgeBase` is that of the table for bridges, if there is one.
 */
export function replaceTable(
  table: string,
  base: string,
  contents: TableContents,
  base6?: string,
  bridgeBase?: string,
): string {
  return [
    deleteTable(table).trimEnd(),
    wholeTable('ip', table, base, contents),
    ...(base6 === undefined ? [] : [deleteTable(table, 'ip6').trimEnd()]),
    ...(base6 ? [wholeTable('ip6', table, base6, contents)] : []),
    ...(bridgeBase ? [deleteTable(table, 'bridge') + wholeTable('bridge', table, bridgeBase, contents)] : []),
    '',
  ].join('\n');
}

function wholeTable(
  family: TableFamily,
  table: string,
  base: string,
  { chains, elements }: TableContents,
): string {
  const own = chains.filter((chain) => familyOf(chain) === family);
  const texts = own.map((chain) => `chain ${chain.name} {\n${rulesOf(chain).join('\n')}\n}`);
  return [
    `table ${family} ${table} {\n${base}\n${texts.join('\n')}\n}`,
    ...elementCommands(
      'add',
      table,
      elements.filter((element) => familyOf(element) === family),
    ),
  ].join('\n');
}

function familyOf({ family = 'ip' }: { readonly family?: TableFamily }): TableFamily {
  return family;
}

export function deleteTable(table: string, family: TableFamily = 'ip'): string {
  return `table ${family} ${table}\ndelete table ${family} ${table}\n`;
}

/**
 * Returns the commands that change the table from `before` to `after`, in an order that the kernel accepts; none if
 * they are equal.
 */
export function changeTable(table: string, before: TableContents, after: TableContents): string[] {
  const oldElements = new Map(before.elements.map((element) => [elementKey(element), element]));
  const newElements = new Map(after.elements.map((element) => [elementKey(element), element]));
  const differs = (a: SetElement | undefined, b: SetElement): boolean =>
    a === undefined || (a.value ?? '') !== (b.value ?? '');
  const removedElements = [...oldElements.values()].filter((old) =>
    differs(newElements.get(elementKey(old)), old),
  );
  const come = [...newElements.values()].filter((now) => differs(oldElements.get(elementKey(now)), now));
  const oldChains = new Map(before.chains.map((chain) => [chainKey(chain), chain]));
  const newChains = new Map(after.chains.map((chain) => [chainKey(chain), chain]));
  const changed = after.chains.filter((chain) => !sameRules(oldChains.get(chainKey(chain)), chain));
  return [
    ...changed.flatMap((chain) => chainCommands(table, chain)),
    ...elementCommands('delete', table, removedElements),
    ...elementCommands('add', table, come),
    ...before.chains
      .filter((chain) => !newChains.has(chainKey(chain)))
      .flatMap((chain) => [`flush chain ${chainIn(table, chain)}`, `delete chain ${chainIn(table, chain)}`]),
  ];
}

/**
 * Returns the chains whose rules differ; undefined if the tables also differ in another way. A change of a service's tasks
 * only changes rules, and netlink can apply those without running `nft`.
 */
export function changedChains(before: TableContents, after: TableContents): readonly Chain[] | undefined {
  const old = new Map(before.chains.map((chain) => [chainKey(chain), chain]));
  const sameChains = old.size === after.chains.length && after.chains.every((one) => old.has(chainKey(one)));
  const formatElement = (element: SetElement): string => `${elementKey(element)} ${element.value ?? ''}`;
  const elements = new Set(before.elements.map(formatElement));
  const sameElements =
    elements.size === after.elements.length &&
    after.elements.every((one) => elements.has(formatElement(one)));
  if (!sameChains || !sameElements) return undefined;
  const changed = after.chains.filter((chain) => !sameRules(old.get(chainKey(chain)), chain));
  return changed.some(({ rules }) => rules !== undefined) ? undefined : changed;
}

/** Whether two elements have the same key. An incremental change would silently keep only one of them. */
export function hasDuplicateKey({ elements }: TableContents): boolean {
  return new Set(elements.map(elementKey)).size < elements.length;
}

function sameRules(a: Chain | undefined, b: Chain): boolean {
  return a !== undefined && rulesOf(a).join() === rulesOf(b).join();
}

function rulesOf({ to, rules = [] }: Chain): readonly string[] {
  return to === undefined ? rules : [dnatRule(to)];
}

function chainCommands(table: string, chain: Chain): string[] {
  const which = chainIn(table, chain);
  return [
    `add chain ${which}`,
    `flush chain ${which}`,
    ...rulesOf(chain).map((rule) => `add rule ${which} ${rule}`),
  ];
}

function chainIn(table: string, chain: Chain): string {
  return `${familyOf(chain)} ${table} ${chain.name}`;
}

function chainKey(chain: Chain): string {
  return `${familyOf(chain)} ${chain.name}`;
}

function elementKey(element: SetElement): string {
  return `${familyOf(element)} ${element.set} ${element.key}`;
}

/** Returns one command per set for any number of elements. */
function elementCommands(verb: 'add' | 'delete', table: string, elements: readonly SetElement[]): string[] {
  const bySet = Map.groupBy(elements, (element) => `${familyOf(element)} ${table} ${element.set}`);
  return [...bySet].map(([set, members]) => {
    const texts = members.map((element) =>
      verb === 'add' && element.value !== undefined ? `${element.key} : ${element.value}` : element.key,
    );
    return `${verb} element ${set} { ${texts.join(', ')} }`;
  });
}

const ERROR_CHARS_MAX = 300;

/**
 * Returns the first error that `nft` printed, in one line. Below each error, `nft` prints the command, which may be very
 * long, and then a line of `^` under the refused part. Only that part is kept.
 */
export function nftErrorText(output: string): string {
  const [first = '', command = '', marks = ''] = output.trim().split('\n');
  const reason = first.replace(/^.*?Error: /, '');
  const refused = command.slice(Math.max(0, marks.indexOf('^')), marks.lastIndexOf('^') + 1).trim();
  return (refused === '' ? reason : `${reason} (${refused})`).slice(0, ERROR_CHARS_MAX);
}
