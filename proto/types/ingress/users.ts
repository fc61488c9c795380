/* Reads the secret of basic authentication: lines USER:HASH, as htpasswd writes them. */

interface User {
  /** Letters, digits and the characters . _ @ + - */
  readonly name: string;
  /** In a form of crypt(3): letters, digits and the characters . / $ = */
  readonly hash: string;
}

export interface Users {
  /** Those of the valid lines. */
  readonly users: readonly User[];
  /** Why the text is refused. It quotes no line, because that may be a password. */
  readonly problem?: string;
}

/** HAProxy compares the names one by one. */
const USERS_MAX = 1_000;
/** HAProxy computes the hash for each request and serves no other meanwhile. Both limits take about a quarter of a second. */
const BCRYPT_COST_MAX = 12;
const SHA_ROUNDS_MAX = 700_000;

const NAME = /^\w[\w.@+-]{0,63}$/;
const BCRYPT = /^\$2[aby]\$(0[4-9]|[1-3]\d)\$[./A-Za-z\d]{53}$/;
const SHA_256 = /^\$5\$(?:rounds=([1-9]\d{3,8})\$)?[./A-Za-z\d]{1,16}\$[./A-Za-z\d]{43}$/;
const SHA_512 = /^\$6\$(?:rounds=([1-9]\d{3,8})\$)?[./A-Za-z\d]{1,16}\$[./A-Za-z\d]{86}$/;
const MD5 = /^\$1\$[./A-Za-z\d]{1,8}\$[./A-Za-z\d]{22}$/;
/** With the default cost of mkpasswd. */
const YESCRYPT = /^\$y\$j9T\$[./A-Za-z\d]{1,86}\$[./A-Za-z\d]{43}$/;

/** Returns the users in a text. Skips empty lines and comments. Never throws. */
export function parseUsers(text: string): Users {
  const hashes = new Map<string, string>();
  let problem: string | undefined;
  for (const [at, written] of text.split('\n').entries()) {
    const line = written.trim();
    if (line === '' || line.startsWith('#')) continue;
    const [name = '', hash = ''] = line.split(':');
    const fault = nameProblem(name, hashes) ?? hashProblem(hash);
    if (fault === undefined) hashes.set(name, hash);
    else problem ??= `line ${at + 1} ${fault}`;
  }
  if (hashes.size === 0) problem ??= 'it has no line USER:HASH';
  const users = [...hashes].map(([name, hash]) => ({ name, hash }));
  return problem === undefined ? { users } : { users, problem };
}

function nameProblem(name: string, earlier: ReadonlyMap<string, string>): string | undefined {
  if (!NAME.test(name)) return 'does not begin with a user of at most 64 letters, digits and . _ @ + -';
  if (earlier.has(name)) return 'repeats a user';
  return earlier.size < USERS_MAX ? undefined : `exceeds the limit of ${USERS_MAX} users`;
}

function hashProblem(hash: string): string | undefined {
  const bcrypt = BCRYPT.exec(hash);
  if (Number(bcrypt?.[1]) > BCRYPT_COST_MAX)
    return `has a hash with a cost above ${BCRYPT_COST_MAX}, which would delay all requests`;
  const sha = SHA_256.exec(hash) ?? SHA_512.exec(hash);
  if (Number(sha?.[1]) > SHA_ROUNDS_MAX)
    return `has a hash with more than ${SHA_ROUNDS_MAX} rounds, which would delay all requests`;
  if (bcrypt || sha || MD5.test(hash) || YESCRYPT.test(hash)) return undefined;
  if (/^(\$apr1\$|\{SHA\})/.test(hash)) return "has one of Apache's own hashes, which crypt(3) does not know";
  if (hash.startsWith('$$')) return 'has a hash with doubled dollar signs, which only Compose files need';
  return 'has no hash of bcrypt, SHA-256, SHA-512, MD5 or yescrypt after the user and a colon';
}
