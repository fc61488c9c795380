import { descriptor } from '../gen/shoal.ts';
import { decode, type EncodableMessage, encode, type MessageName, serviceOf } from './codec.ts';
import type { ServiceName } from './types.ts';

/** One RPC method: its path, its kind of streaming and its codecs. */
export interface Method {
  /** Name of the function in implementations and clients: `getRootCa`. */
  readonly name: string;
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly request: Codec;
  readonly response: Codec;
}

export interface Codec {
  encode(value: unknown): Buffer;
  decode(bytes: Buffer): unknown;
}

/** All services in the .proto files. */
export const SERVICE_NAMES = namesOf(descriptor);

const known = new Map<ServiceName, readonly Method[]>();

/** Returns the methods of a service, in the order of the .proto file. */
export function methodsOf(service: ServiceName): readonly Method[] {
  return known.getOrInsertComputed(service, () => readMethods(service));
}

function readMethods(service: ServiceName): Method[] {
  return serviceOf(service).methodsArray.map((method) => ({
    name: method.name.charAt(0).toLowerCase() + method.name.slice(1),
    path: `/shoal.v1.${service}/${method.name}`,
    requestStream: method.requestStream === true,
    responseStream: method.responseStream === true,
    request: codecOf(method.requestType as MessageName),
    response: codecOf(method.responseType as MessageName),
  }));
}

function codecOf(name: MessageName): Codec {
  return {
    encode: (value) => asBuffer(encode(name, value as EncodableMessage<object>)),
    decode: (bytes) => decode(name, bytes),
  };
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function namesOf(tree: object): readonly ServiceName[] {
  const { nested } = (tree as { nested: { shoal: { nested: { v1: { nested: object } } } } }).nested.shoal
    .nested.v1;
  return Object.entries(nested)
    .filter(([, item]) => 'methods' in item)
    .map(([name]) => name as ServiceName);
}
