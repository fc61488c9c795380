import { execFile } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative, resolve } from 'node:path';
import { promisify } from 'node:util';
import { messageOf, refused } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import type { RunOpts } from '../compose-program.ts';
import { textOf } from '../project-files.ts';

/* Recognises files that SOPS has encrypted, and has the user's `sops` decrypt them. Plain text passes only through a pipe. */

export type SopsFormat = 'dotenv' | 'yaml' | 'json' | 'ini' | 'binary';

/** The start of each encrypted value. */
export const CIPHER_TEXT = 'ENC[AES256_GCM,';

/** A key service may ask the user to log in, or to touch a token. */
const RUN_MS_MAX = 120_000;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const ERROR_CHARS_MAX = 1_500;

/** Returns undefined for a file that is not encrypted. The content decides, because sops knows only a few endings of names. */
export function sopsFormatOf(saved: string, path: string): SopsFormat | undefined {
  const text = asSopsWrote(saved);
  if (!text.includes(CIPHER_TEXT)) return undefined;
  const json = maybeParseJson(text);
  if (isJsonObject(json)) {
    if (!isJsonObject(json['sops']) || json['sops']['mac'] === undefined) return undefined;
    return Object.keys(json).sort().join() === 'data,sops' && !path.endsWith('.json') ? 'binary' : 'json';
  }
  if (/^sops_(mac|version)=/m.test(text)) return 'dotenv';
  if (/^\[sops\]\s*$/m.test(text)) return 'ini';
  return /^sops:\s*$/m.test(text) ? 'yaml' : undefined;
}

/** Like `sopsFormatOf`, but throws FAILED_PRECONDITION if the file has cipher text in no known format. */
export function checkedFormatOf(path: string, { cwd }: RunOpts, otherRemedy = ''): SopsFormat | undefined {
  const text = textOf(path);
  const format = sopsFormatOf(text, path);
  // In UTF-16, every second byte of such a file is zero. A comment may quote cipher text.
  const values = text.replaceAll('\0', '').replace(/^[ \t]*#.*/gm, '');
  if (format !== undefined || !values.includes(`${CIPHER_TEXT}data:`)) return format;
  throw refused(
    `${relative(cwd, path)} has values that SOPS has encrypted, but is no whole file of SOPS in UTF-8: restore it, or encrypt it again${otherRemedy}. Nothing was deployed`,
  );
}

/** Undoes what editors and Git do on Windows. The line ends of the plain text are encrypted, so they stay. */
function asSopsWrote(text: string): string {
  return text.replace(/^\uFEFF/, '').replaceAll('\r\n', '\n');
}

/** Returns the plain text of a file. Throws FAILED_PRECONDITION without the program or a key, and if the file was changed. */
export async function decrypt(path: string, format: SopsFormat, { cwd, env }: RunOpts): Promise<Buffer> {
  const saved = textOf(resolve(cwd, path));
  using copy =
    asSopsWrote(saved) === saved ? undefined : mkdtempDisposableSync(join(tmpdir(), 'shoal-sops-'));
  const input = copy ? join(copy.path, basename(path)) : resolve(cwd, path);
  if (copy) writeFileSync(input, asSopsWrote(saved));
  const args = ['--decrypt', `--input-type=${format}`, `--output-type=${format}`, input];
  const opts = {
    cwd,
    env,
    encoding: 'buffer',
    maxBuffer: OUTPUT_BYTES_MAX,
    signal: AbortSignal.timeout(RUN_MS_MAX),
  } as const;
  try {
    return (await promisify(execFile)('sops', args, opts)).stdout;
  } catch (error) {
    throw refused(
      `${relative(cwd, path)} is encrypted with SOPS, but ${reasonOf(error)}. Nothing was deployed`,
    );
  }
}

function reasonOf(error: unknown): string {
  const { code, stderr } = error as { readonly code?: string | number; readonly stderr?: Buffer };
  if (code === 'ENOENT') return 'this machine has no program sops: install it (https://getsops.io)';
  if (code === 'ABORT_ERR') return `sops has not ended in ${RUN_MS_MAX / 1_000} s`;
  const said = stderr
    ?.toString()
    .replace(/[\s|]+/g, ' ')
    .trim()
    .slice(0, ERROR_CHARS_MAX)
    .replace(/\.$/, '');
  return `sops cannot decrypt it: ${said || messageOf(error)}`;
}
