import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { findProgram } from '#proto/base/find-program.ts';
import type { Log } from '#proto/base/log.ts';
import type { WireguardSettings } from '#proto/types/wireguard.ts';
import { maybeReadText } from '../../core/linux/files/maybe-read.ts';
import { runProgram } from '../../core/linux/net/net-program.ts';
import { removeDetachedGroup, spawnDetached } from '../../core/linux/processes/detached.ts';
import { type DeviceState, parseDump, removalOf } from '../plan/wireguard/peers.ts';

export interface DeviceOpts {
  readonly name: string;
  /** For the key and the log of wireguard-go. Its content ends with the boot. */
  readonly directory: string;
  /** Control group of wireguard-go, which outlives the daemon. */
  readonly group: string;
}

export interface DeviceModules {
  readonly clock: Clock;
  readonly log: Log;
}

const START_MS_MAX = 10_000;
const END_MS_MAX = 500;
const POLL_MS = 20;
/** What precedes the 32 bytes of an X25519 key in PKCS #8 (RFC 8410). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');

/**
 * Runs a program with one line of input, and with pipes in place of the sockets that Node gives a child. Ubuntu's AppArmor
 * profile lets `wg` open no file outside /etc/wireguard, and a socket cannot be opened as /dev/stdin.
 */
const THROUGH_PIPES =
  'read -r line; exec </dev/null 2>/dev/null; out=$(echo "$line" | "$@" 2>&1); code=$?; printf "%s\\n" "$out"; exit $code';

/** Creates the WireGuard device, and runs `wg` on it. Errors name the remedy. */
export class WireguardDevice {
  readonly #opts: DeviceOpts;
  readonly #modules: DeviceModules;

  constructor(opts: DeviceOpts, modules: DeviceModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  get exists(): boolean {
    return new RegExp(`^ *${this.#opts.name}:`, 'm').test(
      readFileSync('/proc/thread-self/net/dev', 'latin1'),
    );
  }

  get isUserspace(): boolean {
    return existsSync(this.#socket);
  }

  /** Where `wg` looks for a program that serves the device. */
  get #socket(): string {
    return `/run/wireguard/${this.#opts.name}.sock`;
  }

  get #logFile(): string {
    return join(this.#opts.directory, 'wireguard.log');
  }

  async create(): Promise<void> {
    if (findProgram('wg') === undefined)
      throw refused('the program wg is missing: apt install wireguard-tools');
    const argv = ['ip', 'link', 'add', 'dev', this.#opts.name, 'type', 'wireguard'] as const;
    if ((await runProgram(undefined, argv, '', this.#modules)).code !== 0) await this.#startUserspace();
  }

  async read(): Promise<DeviceState> {
    return parseDump(await this.#wg(['show', this.#opts.name, 'dump']));
  }

  /** Sets key and port unless `found` has them. Returns the state afterwards. */
  async listen({ port, keyRotations = 0 }: WireguardSettings, found: DeviceState): Promise<DeviceState> {
    const key = keyIn(this.#opts.directory, keyRotations);
    const publicKey = publicKeyOf(key);
    if (found.publicKey !== publicKey)
      await this.#wg(['set', this.#opts.name, 'private-key', '/dev/stdin'], key.toString('base64'));
    if (found.port === port) return { ...found, publicKey };
    await this.#changePort(port, found);
    return { publicKey, port, peers: new Map() };
  }

  /** Removes the peers too. All nodes change their port, and a session would keep sending to the old one until it expires. */
  async #changePort(port: number, { peers }: DeviceState): Promise<void> {
    await this.set(['listen-port', String(port), ...removalOf([...peers.keys()])]).catch((cause: unknown) => {
      throw refused(
        `cannot listen on UDP port ${port} (${messageOf(cause)}): stop the program that has it, or choose another port for the cluster`,
        { cause },
      );
    });
  }

  async set(args: readonly string[]): Promise<void> {
    if (args.length > 0) await this.#wg(['set', this.#opts.name, ...args]);
  }

  /** wireguard-go ends by itself when its device is deleted. */
  async removeGroup(): Promise<void> {
    if (!existsSync(this.#logFile)) return;
    await this.#awaitEnd();
    await removeDetachedGroup(this.#opts.group, this.#modules);
  }

  async #startUserspace(): Promise<void> {
    const program = findProgram('wireguard-go');
    if (program === undefined)
      throw refused(
        'the kernel has no WireGuard, and the program wireguard-go is missing: use a kernel with it, or apt install wireguard-go',
      );
    const { name, directory, group } = this.#opts;
    const log = this.#logFile;
    await this.#awaitEnd();
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const child = spawnDetached(
      { argv: [program, '-f', name], cwd: '/', log },
      { LOG_LEVEL: 'error' },
      group,
      this.#modules,
    );
    await this.#until(() => child.exitCode !== null || this.isUserspace);
    if (!this.isUserspace)
      throw refused(
        `the kernel has no WireGuard, and wireguard-go does not start (see ${log}): it needs /dev/net/tun`,
      );
    this.#modules.log.warn('the kernel has no WireGuard: using wireguard-go, which is slow');
  }

  /** The process of a deleted device removes its socket when it ends; one that was killed has left it. */
  async #awaitEnd(): Promise<void> {
    await this.#until(() => !this.isUserspace, END_MS_MAX);
    rmSync(this.#socket, { force: true });
  }

  async #until(isDone: () => boolean, limitMs = START_MS_MAX): Promise<void> {
    const { clock } = this.#modules;
    const untilMs = clock.monotonicMs() + limitMs;
    while (!isDone() && clock.monotonicMs() < untilMs) await clock.sleep(POLL_MS);
  }

  async #wg(args: readonly string[], input = ''): Promise<string> {
    const argv = ['/bin/sh', '-c', THROUGH_PIPES, 'sh', findProgram('wg') ?? 'wg', ...args] as const;
    const { code, stdout } = await runProgram(undefined, argv, `${input}\n`, this.#modules);
    if (code !== 0) throw refused(`wg ${args[0]}: ${stdout.trim()}`);
    return stdout;
  }
}

/** Returns the stored private key. Makes a new one if there is none, or the cluster has had another rotation since. */
function keyIn(directory: string, rotations: number): Buffer {
  const [file, counter] = [join(directory, 'wireguard.key'), join(directory, 'wireguard.rotations')];
  const stored = Buffer.from(maybeReadText(file) ?? '', 'base64');
  if (stored.length === 32 && Number(maybeReadText(counter) ?? 0) === rotations) return stored;
  const key = generateKeyPairSync('x25519')
    .privateKey.export({ type: 'pkcs8', format: 'der' })
    .subarray(PKCS8_PREFIX.length);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(file, `${key.toString('base64')}\n`, { mode: 0o600 });
  writeFileSync(counter, `${rotations}\n`, { mode: 0o600 });
  return key;
}

function publicKeyOf(key: Buffer): string {
  const parsed = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, key]), type: 'pkcs8', format: 'der' });
  return createPublicKey(parsed).export({ type: 'spki', format: 'der' }).subarray(-32).toString('base64');
}
