import type { TableSupport } from '#agent/net/kernel/probe.ts';
import type { NamespaceChanges, NamespaceWatch, WatchOpts } from '#agent/net/namespace-watch.ts';
import type { NetMachine } from '#agent/net/net-machine.ts';
import { dnatRule } from '#agent/net/plan/balancing.ts';
import { commandText, type NetworkCommand } from '#agent/net/plan/network-command.ts';
import type { Chain } from '#agent/net/plan/table.ts';

/** A machine without a network: accepts and records every command, and fails those chosen by `fault`. */
export class FakeMachine implements NetMachine {
  readonly said: string[] = [];
  readonly ownNetns = '/proc/self/ns/net';
  readonly namespaces = new Set<string>();
  /** Returns the error of a command; undefined if it succeeds. */
  fault: (command: string) => string | undefined = () => undefined;
  /** Returns the error of an nft script, by its text. */
  refusal: (script: string) => string | undefined = () => undefined;
  /** Commands wait while this promise is pending. */
  hold: Promise<void> = Promise.resolve();
  readonly forgotten: string[] = [];
  /** Deletions of flows wait while this promise is pending. */
  holdFlows: Promise<void> = Promise.resolve();
  /** Runs after each line of nft commands. */
  onNft: () => void = () => undefined;
  /** What a watch reads next, by the name of the namespace. */
  readonly changes = new Map<string, Partial<NamespaceChanges>>();
  apart = { ipv4: false, ipv6: false };
  translates = false;

  readonly commands = {
    change: async (netns: string | undefined, commands: readonly NetworkCommand[]) => {
      await this.hold;
      return commands.map((command) => {
        const message = this.#do(`${nameOf(netns)} netlink: ${commandText(command)}`);
        return message === undefined ? undefined : { code: 'EIO', message };
      });
    },
    changeChains: async (netns: string | undefined, table: string, chains: readonly Chain[]) => {
      await this.hold;
      this.onNft();
      const texts = chains.map(({ name, to }) => `${name} ${to === undefined ? '' : dnatRule(to)}`);
      return this.#do(`${nameOf(netns)} chains of ${table}: ${texts.join('; ')}`);
    },
    loadNft: async (netns: string | undefined, script: string) => {
      const isWholeTable = script.startsWith('table ');
      if (!isWholeTable) {
        await this.hold;
        this.onNft();
      }
      const text = isWholeTable ? `load: ${script.split('\n').length} lines` : `nft: ${script.trimEnd()}`;
      return this.refusal(script) ?? this.#do(`${nameOf(netns)} ${text}`);
    },
    checkNft: async (_netns: string | undefined, script: string) => this.refusal(script),
    query: async () => '[]',
    counters: () => new Map<string, number>(),
    release: (netns: string | undefined) => void this.said.push(`${nameOf(netns)} release`),
  };

  createNamespace(path: string): void {
    this.namespaces.add(path);
  }

  offerNamespace(): Disposable {
    return { [Symbol.dispose]: () => undefined };
  }

  removeNamespace(path: string): void {
    this.namespaces.delete(path);
  }

  watch({ netns }: WatchOpts): NamespaceWatch {
    return {
      read: () => {
        const changes = {
          items: new Map(),
          transactions: 0,
          incomplete: false,
          ...this.changes.get(nameOf(netns)),
        };
        this.changes.delete(nameOf(netns));
        return changes;
      },
      restoreFile: () => false,
      [Symbol.dispose]: () => undefined,
    };
  }

  isNamespace(path: string): boolean {
    return this.namespaces.has(path);
  }

  namespaceFiles(): string[] {
    return [...this.namespaces].map((path) => nameOf(path));
  }

  setSettings(): void {}

  restoreSettings(): string[] {
    return [];
  }

  readonly forwarded = new Set<string>();

  openForwarding(family: string): void {
    this.forwarded.add(family);
  }

  neededIsolation(): { ipv4: boolean; ipv6: boolean } {
    return this.apart;
  }

  translatesIpv6(): boolean {
    return this.translates;
  }

  support: TableSupport = { missing: [] };

  async tableSupport(): Promise<TableSupport> {
    return this.support;
  }

  async reaches(): Promise<boolean> {
    return true;
  }

  canBind(): boolean {
    return true;
  }

  openSockets(): [] {
    return [];
  }

  addresses(): ReadonlyMap<string, readonly string[]> {
    return new Map([['eth0', ['10.90.0.1']]]);
  }

  addresses6(): readonly string[] {
    return ['fd00:90::1'];
  }

  allAddresses(): ReadonlySet<string> {
    return new Set(['127.0.0.1', '10.90.0.1', 'fd00:90::1']);
  }

  async forgetFlows(
    netns: string | undefined,
    protocol: string,
    addresses: ReadonlySet<string>,
  ): Promise<number> {
    await this.holdFlows;
    this.forgotten.push(`${nameOf(netns)} ${protocol} ${[...addresses].join()}`);
    return 0;
  }

  /** Open connections by namespace and address. */
  readonly connections = new Map<string, ReadonlyMap<string, number> | undefined>();

  async countConnections(netns: string | undefined): Promise<ReadonlyMap<string, number> | undefined> {
    const name = nameOf(netns);
    return this.connections.has(name) ? this.connections.get(name) : new Map();
  }

  async [Symbol.asyncDispose](): Promise<void> {}

  #do(command: string): string | undefined {
    this.said.push(command);
    return this.fault(command);
  }
}

function nameOf(netns: string | undefined): string {
  return netns === undefined ? 'node' : (netns.split('/').at(-1) as string);
}
