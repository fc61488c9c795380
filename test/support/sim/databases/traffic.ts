import { losesNoCommit } from '#manager/orchestrator/volumes/database/coverage.ts';
import type { StoreView } from '#manager/store/view.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { SimNode } from '../cluster/node.ts';
import type { SimChain } from './machine.ts';
import { commitsIn, type Host, type SimServer, slotFile, VOLUME } from './server.ts';

const TICK_MS = 250;

/**
 * Lets clients commit, and followers receive. Checks that the follower has every confirmed commit while the row says "no loss",
 * and that only a failover without those words loses one.
 */
export class Traffic {
  /** The newest row that any manager has applied. */
  row: Volume | undefined;
  confirmedAtMs = 0;
  losslessFailovers = 0;
  readonly #cluster: SimCluster;
  /** With the generation of the server that has confirmed each. */
  readonly #confirmed = new Map<string, number>();
  /** The commits of this and earlier generations were given up with a reported loss. */
  #givenUp = 0;
  #version = 0;
  #count = 0;
  readonly #checked = new WeakSet<SimServer>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    cluster.rules.push((view) => this.#observe(view));
    this.#tick();
  }

  get showsNoLoss(): boolean {
    return this.row !== undefined && losesNoCommit(this.row);
  }

  nodeOf(role: 'data' | 'follower'): SimNode | undefined {
    const { nodeId } = (role === 'data' ? this.row?.data : this.row?.log?.chain) ?? {};
    return this.#cluster.nodes.find(({ id }) => id === nodeId);
  }

  /** Reports a violation if the present data lacks a confirmed commit. */
  checkData(): void {
    const disk = this.nodeOf('data')?.disk;
    this.#requireAll('the data', commitsIn(disk?.files(disk.dataPath(VOLUME))));
  }

  #observe(view: StoreView): string | undefined {
    if (view.version <= this.#version) return undefined;
    const [before, showedNoLoss, row] = [this.row, this.showsNoLoss, view.volumes.get(VOLUME)];
    [this.row, this.#version] = [row, view.version];
    const [was, is] = [before?.data, row?.data];
    if (!was || is?.replacement === undefined || is.replacement.operationId === was.replacement?.operationId)
      return undefined;
    const isReported = row?.losses?.some(({ stamp }) => stamp.generation === was.stamp.generation);
    if (showedNoLoss) this.losslessFailovers++;
    else this.#givenUp = was.stamp.generation;
    if (!showedNoLoss && is.replacement.isAutomatic) return 'loss: an automatic failover without the claim';
    return showedNoLoss === Boolean(isReported)
      ? `loss: ${isReported ? 'reported, but there is none' : 'unreported'}`
      : undefined;
  }

  #tick(): void {
    const { nodes, random, group } = this.#cluster;
    const servers = nodes.flatMap(({ databases }) => (databases?.server?.isRunning ? databases.server : []));
    for (const server of servers) {
      if (!this.#checked.has(server)) this.#requireAll(`task ${server.task.id}`, commitsIn(server.files));
      this.#checked.add(server);
      server.streamsTo = undefined;
      if (random.next() < 0.1) server.obeySetting();
      if (server.answers && server.waiting.size < 8) server.commit(`c${++this.#count}`);
    }
    for (const node of nodes)
      for (const chain of node.databases?.chains.values() ?? []) this.#follow(node, chain, servers);
    for (const server of servers.filter(({ answers }) => answers))
      for (const id of server.release()) {
        this.#confirmed.set(id, server.generation);
        this.confirmedAtMs = group.time.nowMs;
      }
    if (this.showsNoLoss) this.#checkFollower();
    group.time.after(TICK_MS, () => this.#tick());
  }

  #follow(node: SimNode, chain: SimChain, servers: readonly SimServer[]): void {
    const { random, group } = this.#cluster;
    const { chainId } = chain.stored;
    const server = servers.find(({ task }) =>
      task.networks.some(({ addresses }) => addresses[0]?.startsWith(`${chain.follower?.task.address}/`)),
    );
    const isCut = (a: Host, b: Host): boolean => group.network.isCut(a.machine, b.machine);
    const isReached = server?.answers && !isCut(node, server.node) && !isCut(server.node, node);
    chain.silentMs = chain.follower && !isReached ? chain.silentMs + TICK_MS : 0;
    const slot = server?.files.get(slotFile(chainId));
    if (!server || !isReached || slot === undefined) return;
    server.streamsTo = chainId;
    if (random.next() < 0.3) return;
    const commits = commitsIn(server.files);
    chain.first ??= Number(slot);
    chain.commits = commits.slice(chain.first);
    server.files.set(slotFile(chainId), String(commits.length));
  }

  #checkFollower(): void {
    const { databases, disk } = this.nodeOf('follower') as SimNode;
    const { commits = [] } = databases?.chains.get(this.row?.log?.chain?.id ?? '') ?? {};
    // The node swaps the directories of a round after the managers have recorded it.
    const { stagingPath, standbyPath = '' } = disk.stagingPaths(VOLUME);
    const copied = [stagingPath, standbyPath].flatMap((path) => commitsIn(disk.files(path)));
    this.#requireAll('despite "no loss", the standby node', [...copied, ...commits]);
  }

  #requireAll(what: string, commits: readonly string[]): void {
    const present = new Set(commits);
    const lost = this.#confirmed
      .entries()
      .find(([id, generation]) => generation > this.#givenUp && !present.has(id));
    if (lost) this.#cluster.group.checker.violate(`commit lost: ${what} lacks ${lost[0]}`);
  }
}
