import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand, runIgnoringErrors } from '#deploy/local/lan.ts';
import { uniqueName } from '../unique-name.ts';

const PREFIX = '10.0.0';
/** Address of the test's own programs. */
const OWN = 254;

/** A network 10.0.0.0/24 that nothing else of this machine reaches. */
export class ServerLan {
  readonly folder = mkdtempSync(join(tmpdir(), 'shoal-servers-'));
  readonly address = `${PREFIX}.${OWN}`;
  readonly #name = uniqueName('shoal-lan-');
  readonly #servers: string[] = [];

  static async open(): Promise<ServerLan> {
    await using stack = new AsyncDisposableStack();
    const lan = stack.use(new ServerLan());
    await runCommand(['ip', 'netns', 'add', lan.#name]);
    await configure(lan.#name, [
      'link set dev lo up',
      'link add dev lan type bridge',
      `addr add ${lan.address}/24 dev lan`,
      'link set dev lan up',
    ]);
    stack.move();
    return lan;
  }

  addressOf(number: number): string {
    return `${PREFIX}.${number}`;
  }

  /** Returns the name of a new network namespace, with an interface in this network. */
  async connect(number: number): Promise<string> {
    const server = `${this.#name}-${number}`;
    await runCommand(['ip', 'netns', 'add', server]);
    this.#servers.push(server);
    await configure(this.#name, [
      `link add dev server${number} type veth peer name eth0 address 02:00:00:00:00:${number.toString(16).padStart(2, '0')} netns ${server}`,
      `link set dev server${number} master lan up`,
    ]);
    await configure(server, [
      'link set dev lo up',
      `addr add ${this.addressOf(number)}/24 dev eth0`,
      'link set dev eth0 up',
      `route add default via ${this.address}`,
    ]);
    return server;
  }

  /** Replaces a server's namespace by an empty one. */
  async reconnect(number: number): Promise<void> {
    await configure(this.#name, [`link del dev server${number}`]);
    await runCommand(['ip', 'netns', 'del', `${this.#name}-${number}`]);
    await this.connect(number);
  }

  /** Path of the network namespace of the test's own programs. */
  get netns(): string {
    return `/run/netns/${this.#name}`;
  }

  /** The beginning of a command that runs in this network, outside the servers. */
  get enter(): readonly ['nsenter', string] {
    return ['nsenter', `--net=${this.netns}`];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const name of [...this.#servers, this.#name]) await runIgnoringErrors(['ip', 'netns', 'del', name]);
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Runs commands of `ip` in a network namespace. */
async function configure(namespace: string, commands: readonly string[]): Promise<void> {
  await runCommand(['ip', '-n', namespace, '-batch', '-'], commands.join('\n'));
}
