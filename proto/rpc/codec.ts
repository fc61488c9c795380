import protobuf from 'protobufjs/light.js';
import { descriptor, type Messages } from '../gen/shoal.ts';

/** A message to encode. All fields are optional. */
export type EncodableMessage<T> = T extends Uint8Array
  ? T
  : T extends readonly (infer Item)[]
    ? readonly EncodableMessage<Item>[]
    : T extends object
      ? { readonly [K in keyof T]?: EncodableMessage<T[K]> | null | undefined }
      : T;

export type MessageName = keyof Messages;

/** protobufjs decodes longer texts in one piece. */
const SHORT_TEXT_BYTES = 64;

// Makes protobufjs return 64-bit integers as numbers: all values are below 2^53. A bigint would be encoded as 0 without
// an error.
(protobuf.util as { Long: unknown }).Long = undefined;
protobuf.configure();

// For each decoded oneof, protobufjs deletes all its other fields, even absent ones. With 28 kinds of changes, that takes a
// tenth of the time to apply a log entry. This setter deletes only the fields that are present.
protobuf.util.oneOfSetter = (names: string[]) =>
  function (this: object, chosen: string | undefined): void {
    if (names.length === 1 && names[0] === chosen) return;
    for (const name of Object.keys(this))
      if (name !== chosen && names.includes(name)) Reflect.deleteProperty(this, name);
  };

// protobufjs builds a short string by concatenating pieces of 8 characters. V8 keeps the pieces and traverses them whenever
// an id is compared or looked up, so short ASCII strings are decoded in one piece here.
const utf8 = protobuf.util.utf8 as unknown as {
  readStrict(bytes: Uint8Array, start: number, end: number): string;
};
const { readStrict } = utf8;
utf8.readStrict = (bytes, start, end) =>
  bytes instanceof Buffer && isShortAscii(bytes, start, end)
    ? bytes.toString('latin1', start, end)
    : readStrict(bytes, start, end);

function isShortAscii(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start > SHORT_TEXT_BYTES) return false;
  for (let at = start; at < end; at++) if ((bytes[at] as number) >= 0x80) return false;
  return true;
}

/** Encodes and decodes the messages of one generated file; `Messages` is its map of messages. */
export class Codec<Messages> {
  readonly root: protobuf.Root;
  readonly #types = new Map<string, protobuf.Type>();

  constructor(schema: object, namespace: string) {
    this.root = protobuf.Root.fromJSON(schema as protobuf.INamespace);
    this.root.resolveAll();
    this.#collect(this.root.lookup(namespace) as protobuf.Namespace, `.${namespace}.`);
  }

  #collect(namespace: protobuf.NamespaceBase, prefix: string): void {
    for (const item of namespace.nestedArray) {
      if (!(item instanceof protobuf.Type)) continue;
      this.#types.set(item.fullName.slice(prefix.length).replaceAll('.', ''), item);
      this.#collect(item, prefix);
    }
  }

  /** Encodes a message. Ignores unknown properties; throws on wrong types. */
  encode<Name extends keyof Messages & string>(
    name: Name,
    value: EncodableMessage<Messages[Name]>,
  ): Uint8Array {
    return this.#typeOf(name)
      .encode(value as Record<string, unknown>)
      .finish();
  }

  /** Decodes a message. Throws if the bytes are invalid. Byte fields are views of `bytes`: copy what must outlive it. */
  decode<Name extends keyof Messages & string>(name: Name, bytes: Uint8Array): Messages[Name] {
    return this.#typeOf(name).decode(bytes) as unknown as Messages[Name];
  }

  #typeOf(name: string): protobuf.Type {
    const type = this.#types.get(name);
    if (type === undefined) throw new TypeError(`no message ${name} in the .proto files`);
    return type;
  }
}

const codec = new Codec<Messages>(descriptor, 'shoal.v1');

/** Encodes a message between Shoal's nodes. See `Codec.encode`. */
export function encode<Name extends MessageName>(
  name: Name,
  value: EncodableMessage<Messages[Name]>,
): Uint8Array {
  return codec.encode(name, value);
}

/** Decodes a message between Shoal's nodes. See `Codec.decode`. */
export function decode<Name extends MessageName>(name: Name, bytes: Uint8Array): Messages[Name] {
  return codec.decode(name, bytes);
}

/** Returns the description of a service from the .proto files. */
export function serviceOf(name: string): protobuf.Service {
  return codec.root.lookupService(`shoal.v1.${name}`);
}
