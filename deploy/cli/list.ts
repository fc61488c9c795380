import { Command } from 'commander';
import { printJson, printTable } from './output.ts';
import { printable } from './printable.ts';

export interface ListOpts {
  readonly json?: boolean;
  readonly quiet?: boolean;
}

/** How the items of a list are shown. */
export interface ListForm<Item> {
  readonly headings: readonly string[];
  readonly row: (item: Item) => readonly string[];
  /** Returns the name or id by which other commands take the item. */
  readonly key: (item: Item) => string;
  /** What `--json` prints. Default: the items. */
  readonly json?: unknown;
}

/** Returns a command with the options of `printList`. `keys` names what `-q` prints, such as `names`. */
export function listCommand(name: string, keys: string): Command {
  return withListOptions(new Command(name), keys);
}

/** Adds a `listCommand` to a group, and returns it. `usage` is its name with its arguments. */
export function addList(parent: Command, usage: string, keys: string): Command {
  return withListOptions(parent.command(usage), keys);
}

function withListOptions(command: Command, keys: string): Command {
  return command.option('--json', 'print JSON', false).option('-q, --quiet', `print only the ${keys}`, false);
}

/** Prints items as a table, as JSON, or each key once on a line of its own. */
export function printList<Item>(opts: ListOpts, items: readonly Item[], form: ListForm<Item>): void {
  if (opts.json) printJson(form.json ?? items);
  else if (opts.quiet) for (const key of new Set(items.map(form.key))) console.log(printable(key));
  else printTable(form.headings, items.map(form.row));
}

/**
 * Orders names as docker does, `web2` before `web10`, but whatever their case. `localeCompare` would first load the data of
 * all languages, which takes a third of Node's own start.
 */
export function compareNames(a: string, b: string): number {
  const [first, second] = [sortKeyOf(a), sortKeyOf(b)];
  return first < second ? -1 : Number(first > second);
}

const DIGITS_MAX = 20;

/** The separator of a stack comes first, so that the services of `shop` are before those of `shop-test`. */
function sortKeyOf(name: string): string {
  return name
    .toLowerCase()
    .replaceAll('_', ' ')
    .replace(/\d+/g, (digits) => digits.padStart(DIGITS_MAX, '0'));
}
