import { invalid } from '../base/errors.ts';
import type * as wire from '../gen/shoal.ts';
import type { Stored } from '../types/objects.ts';
import type { GenericResource, LabelMap, PortConfig, PortProtocol, PublishMode } from '../types/specs.ts';
import {
  type Converter,
  type Fields,
  list,
  messageConverter,
  optional,
  optionalList,
  text,
  textMap,
  uint32,
  uint64,
  word,
} from './shape.ts';

/** Converters for values that several objects contain. */

const stored = messageConverter<Stored, wire.Stored>('stored object', {
  version: uint64,
  createdAtMs: uint64,
  updatedAtMs: uint64,
});

type Unstored<Row> = Omit<Row, keyof Stored>;
type StoredWire = { stored?: wire.Stored | null | undefined };

/** Converts the rows of a table. Version and times are in the message `stored`. */
export interface RowConverter<Row, Wire> extends Converter<Row, Wire> {
  /** Converts a proposed row, which has no version and times yet. */
  readonly unstored: Converter<Unstored<Row>, Omit<Wire, 'stored'>>;
}

/** Returns the converter of a table's rows, given the converters of the fields that the store does not add. */
export function rowConverter<Row extends Stored, Wire extends StoredWire>(
  name: string,
  fields: Fields<Unstored<Row>, Omit<Wire, 'stored'>>,
): RowConverter<Row, Wire> {
  return storedObject(name, messageConverter(name, fields));
}

/** Like rowConverter(), for a message whose fields differ from those of the row. */
export function storedObject<Row extends Stored, Wire extends StoredWire>(
  name: string,
  body: Converter<Unstored<Row>, Omit<Wire, 'stored'>>,
): RowConverter<Row, Wire> {
  const { needOf } = body;
  return {
    unstored: body,
    ...(needOf && { needOf }),
    toWire: (row) => ({ stored: stored.toWire(row), ...body.toWire(row) }) as Wire,
    fromWire(message) {
      if (!message.stored) throw invalid(`${name}: its version is missing`);
      return Object.freeze({ ...body.fromWire(message), ...stored.fromWire(message.stored) }) as Row;
    },
  };
}

export interface Driver {
  readonly name: string;
  readonly options?: LabelMap;
}

export const driver = messageConverter<Driver, wire.Driver>('driver', {
  name: text,
  options: optional(textMap),
});

const port = messageConverter<PortConfig, wire.PortConfig>('port', {
  name: optional(text),
  protocol: word<PortProtocol>('port protocol', { tcp: true, udp: true, sctp: true }),
  targetPort: uint32,
  publishedPort: optional(uint32),
  publishMode: word<PublishMode>('publish mode', { ingress: true, host: true }),
});
export const ports = list(port);
export const portItems: Converter<readonly PortConfig[], wire.PortConfigList> = optionalList(port);

const genericResource: Converter<GenericResource, wire.GenericResource> = {
  toWire: (resource) =>
    'named' in resource ? resource : { kind: resource.kind, count: uint64.toWire(resource.count) },
  fromWire(message) {
    const { kind, named, count } = message;
    // protobufjs puts defaults for unset oneof members on the prototype; only the member that is set is an own property.
    if (typeof named === 'string' && Object.hasOwn(message, 'named')) return Object.freeze({ kind, named });
    if (typeof count === 'number' && Object.hasOwn(message, 'count'))
      return Object.freeze({ kind, count: uint64.fromWire(count) });
    throw invalid(`generic resource ${kind}: it has neither a name nor a count`);
  },
};
export const genericResources: Converter<readonly GenericResource[], wire.GenericResourceList> =
  optionalList(genericResource);
