import { isDeepStrictEqual } from 'node:util';
import type { Converter } from '#proto/convert/shape.ts';
import type { Messages } from '#proto/gen/shoal.ts';
import { decode, type EncodableMessage, encode, type MessageName } from '#proto/rpc/codec.ts';
import fc from '#test/support/fast-check.ts';

/** Returns the value after encoding and decoding. */
export function roundTrip<Domain, Name extends MessageName>(
  name: Name,
  converter: Converter<Domain, Messages[Name]>,
  value: Domain,
): Domain {
  const bytes = encode(name, converter.toWire(value) as EncodableMessage<Messages[Name]>);
  return converter.fromWire(decode(name, bytes));
}

/** Rejects, with the smallest example, unless every value is unchanged after encoding and decoding. */
export async function assertRoundTrips<Domain, Name extends MessageName>(
  name: Name,
  converter: Converter<Domain, Messages[Name]>,
  any: fc.Arbitrary<Domain>,
): Promise<void> {
  await fc.assert(
    fc.property(any, (value) => isDeepStrictEqual(roundTrip(name, converter, value), value)),
    { numRuns: 200 },
  );
}
