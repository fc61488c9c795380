import { CONTAINER, type Edit, itemsOf, type Json, valueAt, withValue } from './edits.ts';
import { flag } from './flags.ts';

const [ADDED, DROPPED] = [`${CONTAINER}.CapabilityAdd`, `${CONTAINER}.CapabilityDrop`];
const ALL = 'ALL';
/** Empties the list of its option. */
const RESET = 'RESET';

const add = flag(
  '--cap-add <capability>',
  'add a capability, or stop dropping it; also ALL or RESET',
  normalized,
);
const drop = flag(
  '--cap-drop <capability>',
  'drop a capability, or stop adding it; also ALL or RESET',
  normalized,
);

/** As in docker's client, an option first undoes the opposite one of an earlier command, and adding wins over dropping. */
export const CAPABILITIES: Edit = {
  flags: [add, drop],
  apply(spec, { given }) {
    const [adding, dropping] = [new Set(given.all(add)), new Set(given.all(drop))];
    const added = adding.delete(RESET) ? new Set<string>() : capabilitiesAt(spec, ADDED);
    const dropped = dropping.delete(RESET) ? new Set<string>() : capabilitiesAt(spec, DROPPED);
    for (const name of dropping.difference(adding)) if (!added.delete(name)) dropped.add(name);
    for (const name of adding) if (!dropped.delete(name)) added.add(name);
    return withValue(withValue(spec, ADDED, listOf(added)), DROPPED, listOf(dropped));
  },
};

function normalized(text: string): string {
  const name = text.trim().toUpperCase();
  return name === ALL || name === RESET || name.startsWith('CAP_') ? name : `CAP_${name}`;
}

function capabilitiesAt(spec: Json, path: string): Set<string> {
  return new Set(itemsOf<string>(valueAt(spec, path)).map(normalized));
}

function listOf(names: ReadonlySet<string>): string[] {
  return names.has(ALL) ? [ALL] : [...names].sort();
}
