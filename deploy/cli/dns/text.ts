import type { DnsNamePlanView, DnsNameView, DnsPlanView, DnsView } from '#proto/api/dns.ts';
import type { DnsNameState } from '#proto/types/dns.ts';
import { printTable } from '../output.ts';

const STATES: Record<DnsNameState, string> = {
  managed: 'follows the cluster',
  wildcard: 'served by its wildcard',
  foreign: 'left alone: Shoal was not given its records',
  alias: 'left alone: it has a CNAME record',
  outside: 'left alone: the login has no zone for it',
  unknown: 'not read yet',
};

export function printPlan({ Zones, Limits = [], Names, TTLSeconds, Warnings }: DnsPlanView): void {
  console.log(`The login can write to ${Zones.join(', ')}.`);
  for (const { Zone, Records, RecordsMax } of Limits)
    console.log(`The zone ${Zone} may have ${RecordsMax} records. With this plan, it has ${Records}.`);
  const rows = Names.map((name) => [
    name.Name,
    `${name.Now.join(', ')}${name.Inherited ? ' (by a wildcard)' : ''}`,
    changeText(name, TTLSeconds),
  ]);
  printSection(['HOST', 'NOW', 'CHANGE'], rows);
  for (const warning of Warnings) console.error(`Warning: ${warning}`);
}

function changeText({ State, Add, Remove, TTLSeconds }: DnsNamePlanView, ttlSeconds: number): string {
  if (State !== 'managed') return STATES[State];
  const parts = [
    Add.length > 0 && `add ${Add.join(', ')}`,
    Remove.length > 0 && `remove ${Remove.join(', ')}`,
    (TTLSeconds ?? ttlSeconds) !== ttlSeconds && `TTL from ${TTLSeconds}s to ${ttlSeconds}s`,
  ];
  return parts.filter(Boolean).join('; ') || 'none';
}

export function printStatus(view: DnsView): void {
  const { Provider, Server, Records, TTLSeconds, Except, Hook } = view;
  const use = Records ? `with a TTL of ${TTLSeconds}s` : 'only for certificates';
  console.log(
    `Provider:  ${Provider ? `${Provider}${Server ? ` at ${Server}` : ''}, ${use}` : 'none; "shoal dns enable" sets one'}`,
  );
  if (Except.length > 0) console.log(`Except:    ${Except.join(', ')}`);
  if (view.Suspended) console.log('This cluster was restored, and changes no addresses: see "shoal status".');
  const nodes = view.Nodes.map(({ Name, Addresses, Listed, Reason, Waiting }) => [
    Name,
    Addresses.join(', '),
    Listed ? 'yes' : `no: ${Reason}${Waiting ? `; ${Waiting}` : ''}`,
  ]);
  printSection(['NODE', 'ADDRESSES', 'LISTED'], nodes);
  printSection(['HOST', 'RECORDS', 'STATE'], view.Names.map(nameRow));
  printSection(['ADDRESS HOOK', 'ADDRESSES', 'STATE'], Hook ? [nameRow(Hook)] : []);
}

function nameRow({
  Name,
  State,
  Addresses,
  Foreign,
  Pending,
  Unused,
  Loss,
  Error: error,
}: DnsNameView): string[] {
  const settled = Loss ? `left alone: ${Loss}. See "shoal status"` : STATES[State];
  const state = Pending ? 'pending' : `${settled}${Unused ? ', without a route' : ''}`;
  return [Name, [...Addresses, ...Foreign].join(', '), error === undefined ? state : `failed: ${error}`];
}

function printSection(headings: string[], rows: string[][]): void {
  if (rows.length === 0) return;
  console.log();
  printTable(headings, rows);
}
