import { InvalidArgumentError } from 'commander';
import type { PublishedPortJson } from '#proto/api/docker.ts';
import { parseFields } from '../../option-values.ts';
import { collection, type Edit, itemsOf, sorted } from './edits.ts';

type Port = Omit<PublishedPortJson, 'PublishedPort'> & Partial<Pick<PublishedPortJson, 'PublishedPort'>>;

const PORT_MAX = 65_535;
const SHORT = /^(?:(\d+(?:-\d+)?)?:)?(\d+(?:-\d+)?)(?:\/(tcp|udp|sctp))?$/;

/** The options for published ports. A removal names the target port, protocol and mode; its published port is ignored. */
export const PORTS: Edit = collection(
  'EndpointSpec.Ports',
  {
    name: 'publish',
    create: '-p, --publish',
    what: 'a port: [PUBLISHED:]TARGET[/PROTOCOL], or target=PORT with published, protocol and mode',
    add: ['port', parsePorts],
    remove: ['port', parsePorts],
  },
  (before, { added, removed }, { command }) => {
    const gone = new Set(removed.flat().map(targetOf));
    const kept = itemsOf<Port>(before).filter((port) => !gone.has(targetOf(port)));
    const known = new Set(kept.map(keyOf));
    const ports = [...kept, ...added.flat().filter((port) => !known.has(keyOf(port)))];
    return command === 'update' ? sorted(ports, keyOf) : ports;
  },
);

function targetOf({ TargetPort, Protocol, PublishMode }: Port): string {
  return `${TargetPort}/${Protocol}/${PublishMode}`;
}

function keyOf(port: Port): string {
  return `${port.PublishedPort ?? 0}:${targetOf(port)}`;
}

function parsePorts(text: string): Port[] {
  return text.includes('=') ? [parseLong(text.toLowerCase())] : parseShort(text.toLowerCase());
}

/** For example `published=53,target=53,protocol=udp,mode=host`. */
function parseLong(text: string): Port {
  const fields = Object.fromEntries(parseFields(text));
  const { target, published = '0', protocol = 'tcp', mode = 'ingress', ...others } = fields;
  const hasWords = /^(tcp|udp|sctp)$/.test(protocol) && /^(ingress|host)$/.test(mode);
  if (target === undefined || !hasWords || Object.keys(others).length > 0)
    throw new InvalidArgumentError(
      'target=PORT is expected, and optionally published=PORT, protocol=tcp, udp or sctp, and mode=ingress or host.',
    );
  return {
    TargetPort: parsePort(target),
    PublishedPort: parsePort(published),
    Protocol: protocol,
    PublishMode: mode,
  };
}

/** For example `80`, `8080:80/udp` or `8000-8009:9000-9009`. */
function parseShort(text: string): Port[] {
  const [, published, target, Protocol = 'tcp'] = SHORT.exec(text) ?? [];
  if (target === undefined)
    throw new InvalidArgumentError('[PUBLISHED:]TARGET[/PROTOCOL] is expected, without an address.');
  const targets = parseRange(target);
  const sources = published === undefined ? targets.map(() => 0) : parseRange(published);
  if (targets.length > 1 && targets.length !== sources.length)
    throw new InvalidArgumentError('ranges of the same length are expected.');
  return sources.map((PublishedPort, index) => {
    return { PublishedPort, TargetPort: targets[index] ?? targets[0] ?? 0, Protocol, PublishMode: 'ingress' };
  });
}

function parseRange(text: string): number[] {
  const [first = 0, last = first] = text.split('-').map(parsePort);
  if (last < first)
    throw new InvalidArgumentError(`${text}: a range from a lower to a higher port is expected.`);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

function parsePort(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= PORT_MAX) return Number(text);
  throw new InvalidArgumentError(`${text}: a port up to ${PORT_MAX} is expected.`);
}
