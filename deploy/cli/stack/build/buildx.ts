import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { findPlugin, howToInstall } from '../../docker-advice.ts';
import type { BuildxCall } from './buildx-arguments.ts';

export interface BuildxOpts {
  /** The daemon that builds: an address as in DOCKER_HOST, or a Docker context. */
  readonly address: string;
  readonly signal: AbortSignal;
  /** Receives each step that starts, such as `[2/5] RUN npm ci`. */
  readonly onStep: (step: string) => void;
}

/** A build that ended with an error. */
export class BuildError extends Error {
  /** The end of the output of buildx. */
  readonly output: readonly string[];

  constructor(message: string, output: readonly string[]) {
    super(message);
    this.name = 'BuildError';
    this.output = output;
  }
}

const OUTPUT_LINES_MAX = 200;
const LINE_CHARS_MAX = 2_000;

/** Builds an image on the daemon and returns the digest of its manifest or index. Throws BuildError. */
export async function runBuildx(call: BuildxCall, opts: BuildxOpts): Promise<string> {
  return digestIn(await buildOnly(call, opts));
}

/** Builds an image on the daemon and returns the metadata of buildx, which has no digest for Docker's classic store. */
export async function buildOnly(call: BuildxCall, { address, signal, onStep }: BuildxOpts): Promise<string> {
  signal.throwIfAborted();
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-build-'));
  const metadata = join(folder.path, 'metadata.json');
  const { builder, env } = builderAt(address, process.env);
  const args = [`--builder=${builder}`, '--progress=plain', `--metadata-file=${metadata}`, ...call.args];
  const [program, ...first] = await buildxCommand();
  const child = spawn(program, [...first, 'build', ...args], {
    env: { ...env, ...call.env },
    signal,
    stdio: ['pipe', 'ignore', 'pipe'],
  });
  child.stdin.on('error', () => undefined).end(call.input);
  const output: string[] = [];
  createInterface({ input: child.stderr }).on('line', (line) => {
    if (output.push(line.slice(0, LINE_CHARS_MAX)) > OUTPUT_LINES_MAX) output.shift();
    const step = /^#\d+ (\[(?!internal\]).*)/.exec(line)?.[1];
    if (step !== undefined) onStep(step);
  });
  const [code] = (await once(child, 'close')) as [number | null];
  if (code === 0) return readFileSync(metadata, 'utf8');
  throw new BuildError('see the output above', output);
}

async function buildxCommand(): Promise<readonly [string, ...string[]]> {
  const command = await findPlugin('buildx');
  if (command === undefined) throw new BuildError(`buildx is missing. ${howToInstall('buildx')}`, []);
  return command;
}

/** Selects the daemon's own builder, whichever one `docker buildx use` or a Docker context has chosen. */
export function builderAt(
  address: string,
  given: NodeJS.ProcessEnv,
): { readonly builder: string; readonly env: NodeJS.ProcessEnv } {
  const { DOCKER_HOST: _host, DOCKER_CONTEXT: _context, ...rest } = given;
  // Attestations contain the time of the build, so every build would have another digest.
  const env: NodeJS.ProcessEnv = { ...rest, BUILDX_NO_DEFAULT_ATTESTATIONS: '1' };
  if (/^\w[\w.+-]*$/.test(address)) return { builder: address, env: { ...env, DOCKER_CONTEXT: address } };
  const { DOCKER_TLS: _tls, DOCKER_TLS_VERIFY: _verify, ...plain } = env;
  return {
    builder: 'default',
    env: { ...(address.startsWith('unix:') ? plain : env), DOCKER_HOST: address },
  };
}

/** `containerimage.digest` is the id of the image unless it was pushed, and other nodes cannot fetch by that. */
function digestIn(metadata: string): string {
  const parsed = JSON.parse(metadata) as {
    readonly 'containerimage.descriptor'?: { readonly digest?: string };
  };
  const digest = parsed['containerimage.descriptor']?.digest;
  if (digest === undefined)
    throw new BuildError('buildx has reported no digest: version 0.13 or later is needed', []);
  return digest;
}
