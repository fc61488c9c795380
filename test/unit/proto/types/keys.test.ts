import test from 'ava';
import { parseKeys, parsePassword, type SecretText } from '#proto/types/volumes/keys.ts';

function secret(text: string | Uint8Array): SecretText {
  return { name: 'the file', data: Buffer.from(text) };
}

const S3 = { AWS_ACCESS_KEY_ID: 'ann', AWS_SECRET_ACCESS_KEY: 'a/b+c=' };
const SSH = {
  SSH_KEY: '-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\nBBBB\n-----END OPENSSH PRIVATE KEY-----\n',
  SSH_KNOWN_HOSTS: '[box]:23 ssh-ed25519 CCCC\n',
};

const FORMS: Record<string, (text: string) => string | Uint8Array> = {
  'CRLF and a byte order mark': (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
  CR: (text) => text.replaceAll('\n', '\r'),
  'spaces around lines': (text) => text.replace(/.+/g, '  $& \t\u00a0'),
  'empty lines': (text) => text.replaceAll('\n', '\n\n'),
  'UTF-16': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'big-endian UTF-16': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
};

for (const [form, write] of Object.entries(FORMS))
  test(`files of keys and passwords: are read with ${form}`, (t) => {
    t.deepEqual(parseKeys(secret(write('AWS_ACCESS_KEY_ID=ann\nAWS_SECRET_ACCESS_KEY=a/b+c=\n')), 's3'), {
      env: S3,
    });
    t.deepEqual(parseKeys(secret(write(`${SSH.SSH_KEY}# box:23\n${SSH.SSH_KNOWN_HOSTS}`)), 'sftp'), {
      env: SSH,
    });
    t.is(parsePassword(secret(write('"horse" # 1\n'))), '"horse" # 1');
  });

test('files of keys: a comment after a value is left out in the first reading', (t) => {
  for (const comment of ['  # mine', '\t#mine', ' # "mine"']) {
    const text = `AWS_ACCESS_KEY_ID=ann${comment}\nAWS_SECRET_ACCESS_KEY="a/b+c="${comment}`;
    t.deepEqual(parseKeys(secret(text), 's3').uncommentedEnv, S3);
  }
});

test('files of keys: every character of a value stays in the other reading', (t) => {
  for (const value of ['a #b', 'a#b', '#a', '$a\\n', '"a', 'a"b', "it's", 'a\\'])
    for (const written of [value, `"${value}"`, `'${value}'`])
      t.deepEqual(parseKeys(secret(`RESTIC_REST_PASSWORD=${written}\n`), 'rest').env, {
        RESTIC_REST_PASSWORD: value,
      });
});

test('files of keys: one profile of AWS is read, and several are refused', (t) => {
  const profile = '[default]\naws_access_key_id = ann\n; old\naws_secret_access_key = a/b+c=\nregion = eu\n';
  t.deepEqual(parseKeys(secret(profile), 's3'), { env: { ...S3, AWS_DEFAULT_REGION: 'eu' } });
  t.throws(() => parseKeys(secret(`${profile}[other]\n`), 's3'), { message: /several profiles/ });
});

test("files of keys: the server's key may follow a private key that lacks its last line end", (t) => {
  t.deepEqual(parseKeys(secret(SSH.SSH_KEY.trim() + SSH.SSH_KNOWN_HOSTS), 'sftp'), { env: SSH });
});
