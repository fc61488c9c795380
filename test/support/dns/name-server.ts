import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { freePort } from '../free-port.ts';
import { waitFor } from '../wait-for.ts';
import { type Grant, PROGRAMS } from './name-server-programs.ts';

export interface NameServerOpts {
  /** Only the release tests have BIND. */
  readonly program: keyof typeof PROGRAMS;
  readonly zones: readonly string[];
  /** Zones that the key may not update. */
  readonly lockedZones?: readonly string[];
  readonly grant?: Grant;
  /** Lines of each zone's file. */
  readonly records?: Readonly<Record<string, string>>;
  /** 127.0.0.1 unless given. */
  readonly address?: string;
  readonly port?: number;
  /** Path of the server's network namespace, if it is not that of the test. */
  readonly netns?: string;
  readonly algorithm?: string;
}

type Started = NameServerOpts & {
  readonly address: string;
  readonly port: number;
  readonly algorithm: string;
};

/** The zones' name server is `localhost`, so that no client finds another server through them. */
const ZONE_FILE = '$TTL 1\n@ SOA localhost. hostmaster 1 3600 600 86400 1\n@ NS localhost.\n';

/** A real authoritative name server, which tests read with kdig and change with knsupdate. */
export class NameServer implements AsyncDisposable {
  /** ADDRESS:PORT. */
  readonly server: string;
  /** The key that may update the zones, as the server's own tool has written it. */
  readonly keyFile: string;
  readonly #opts: Started;
  readonly #closing = new AsyncDisposableStack();
  #log = '';

  private constructor(opts: Started, keyFile: string) {
    this.server = `${opts.address}:${opts.port}`;
    this.keyFile = keyFile;
    this.#opts = opts;
  }

  static async start(given: NameServerOpts): Promise<NameServer> {
    const opts = { address: '127.0.0.1', port: await freePort(), algorithm: 'hmac-sha256', ...given };
    await using failing = new AsyncDisposableStack();
    const server = failing.use(
      new NameServer(opts, await runCommand(PROGRAMS[opts.program].keygen(opts.algorithm))),
    );
    await server.#run();
    failing.move();
    return server;
  }

  /** The key as ALGORITHM:NAME:SECRET. */
  get keyLine(): string {
    return `${this.#opts.algorithm}:shoal:${/secret:? "?([^"\n]+)/.exec(this.keyFile)?.[1]}`;
  }

  /** Returns the records that a query gets, also from a wildcard, in the notation of zone files. */
  async records(name: string, type: string): Promise<{ ttlSeconds: number; value: string }[]> {
    const { address, port } = this.#opts;
    const query = [
      `@${address}`,
      '-p',
      `${port}`,
      '+tcp',
      '+noidn',
      '+noall',
      '+answer',
      '-q',
      name,
      '-t',
      type,
    ];
    const lines = (await runCommand(this.#inside('kdig', query))).matchAll(
      /^\S+\s+(\d+)\s+IN\s+(\S+)\s+(.*)$/gm,
    );
    return [...lines]
      .filter((line) => line[2] === type)
      .map(([, ttl, , value = '']) => ({ ttlSeconds: Number(ttl), value }));
  }

  async values(name: string, type: string): Promise<string[]> {
    return (await this.records(name, type)).map(({ value }) => value).sort();
  }

  /** Returns a number that grows with every change of the zone. */
  async serial(zone: string): Promise<number> {
    const [soa] = await this.values(zone, 'SOA');
    if (soa === undefined) throw new Error(`no zone ${zone}`);
    return Number(soa.split(' ')[2]);
  }

  /** Replaces a set, as the zone's owner would. */
  async set(name: string, type: string, values: readonly string[], ttlSeconds = 300): Promise<void> {
    const { address, port, zones } = this.#opts;
    const [zone] = zones
      .filter((each) => `.${name}`.endsWith(`.${each}`))
      .sort((a, b) => b.length - a.length);
    const adds = values.map((value) => `add ${name}. ${ttlSeconds} ${type} ${value}`);
    const script = [
      `server ${address} ${port}`,
      `zone ${zone}.`,
      `del ${name}. ${type}`,
      ...adds,
      'send',
      '',
    ];
    await runCommand(this.#inside('knsupdate', ['-v', '-y', this.keyLine]), script.join('\n'));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#closing.disposeAsync();
  }

  async #run(): Promise<void> {
    const { program, zones, lockedZones = [], records = {} } = this.#opts;
    const { path, args, config } = PROGRAMS[program];
    const folder = await mkdtemp(join(tmpdir(), 'shoal-dns-'));
    this.#closing.defer(() => rm(folder, { recursive: true, force: true }));
    for (const zone of [...zones, ...lockedZones])
      await writeFile(join(folder, `${zone}.zone`), ZONE_FILE + (records[zone] ?? ''));
    await writeFile(join(folder, 'config'), this.keyFile + config({ ...this.#opts, lockedZones, folder }));
    this.#spawn(this.#inside(path, [...args, '-c', join(folder, 'config')]));
    await waitFor(`${program} serves its zones`, () =>
      Promise.all([...zones, ...lockedZones].map((zone) => this.serial(zone))),
    ).catch((cause: unknown) => {
      throw new Error(`${program} has not started:\n${this.#log}`, { cause });
    });
  }

  #spawn([file, ...words]: readonly [string, ...string[]]): void {
    const child = spawn(file, words, { stdio: ['ignore', 'ignore', 'pipe'] });
    const closed = once(child, 'close');
    child.stderr.on('data', (chunk: Buffer) => {
      this.#log += chunk.toString();
    });
    this.#closing.defer(async () => {
      child.kill('SIGKILL');
      await closed;
    });
  }

  #inside(program: string, args: readonly string[]): [string, ...string[]] {
    const { netns } = this.#opts;
    return netns === undefined ? [program, ...args] : ['nsenter', `--net=${netns}`, program, ...args];
  }
}
