import { DnsProviderError } from '../provider.ts';
import { plainName } from '../values.ts';

export interface TsigKey {
  readonly name: string;
  /** Such as `hmac-sha256`. */
  readonly algorithm: string;
  readonly secret: Buffer;
}

/** RFC 8945, section 6, which forbids the use of MD5. */
const ALGORITHMS = ['hmac-sha1', 'hmac-sha224', 'hmac-sha256', 'hmac-sha384', 'hmac-sha512'];
const NAME = /^(?=.{1,253}$)[\w-]{1,63}(\.[\w-]{1,63})*$/;
const BASE64 = /^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{4}|[A-Za-z0-9+/]{3}=?|[A-Za-z0-9+/]{2}(==)?)$/;
/** A quoted text, a comment, or a word. A `//` after `secret` begins the base64 text, not a comment. */
const TOKEN =
  /"([^"]*)"|'([^']*)'|#.*|\/\*[\s\S]*?(?:\*\/|$)|(?<!(?::|secret)[ \t]{0,16})\/\/.*|([^\s"'{};:]+)/g;
const FILE_CHARS_MAX = 16_384;

/**
 * Reads a key as BIND's tsig-keygen or Knot's keymgr writes it, or as ALGORITHM:NAME:SECRET. Errors quote nothing of the text,
 * because any part of a malformed key may be its secret.
 */
export function parseKey(text: string): TsigKey {
  if (text.length > FILE_CHARS_MAX) throw unreadable(`it is longer than ${FILE_CHARS_MAX} characters`);
  const [algorithm, name, secret] = fieldsOf(text);
  if (algorithm === undefined || name === undefined || secret === undefined)
    throw unreadable(
      'expected the output of "tsig-keygen NAME" or "keymgr -t NAME", or ALGORITHM:NAME:SECRET',
    );
  if (!ALGORITHMS.includes(plainName(algorithm)))
    throw unreadable(`its algorithm is none of ${ALGORITHMS.join(', ')}`);
  if (!NAME.test(plainName(name))) throw unreadable('its name is not a domain name');
  // tsig-keygen of older releases puts a space into a long secret.
  const base64 = secret.replace(/\s/g, '');
  if (!BASE64.test(base64)) throw unreadable('its secret is not base64');
  return { name: plainName(name), algorithm: plainName(algorithm), secret: Buffer.from(base64, 'base64') };
}

/** Returns algorithm, name and secret. */
function fieldsOf(text: string): (string | undefined)[] {
  const words = [...text.matchAll(TOKEN)].flatMap(
    ([, double, single, bare]) => double ?? single ?? bare ?? [],
  );
  if (words.length === 3) return words;
  const fields = new Map<string, string | undefined>();
  for (let index = 0; index < words.length; index++) {
    const word = words[index]?.toLowerCase();
    const field = word === 'key' && words[index + 1] !== '-' ? 'id' : word;
    if (field !== 'id' && field !== 'algorithm' && field !== 'secret') continue;
    if (fields.has(field)) throw unreadable('expected one key and nothing else, found several entries');
    fields.set(field, words[++index]);
  }
  return [fields.get('algorithm'), fields.get('id'), fields.get('secret')];
}

function unreadable(reason: string): DnsProviderError {
  return new DnsProviderError('login', `cannot read the TSIG key: ${reason}`);
}
