import { countedUsage } from '#manager/leader/usage-counters.ts';
import { beginFailover, beginMove } from '#manager/orchestrator/volumes/operations/requests.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { SimCluster } from '../cluster/cluster.ts';
import { ClusterFaults } from '../cluster/cluster-faults.ts';
import type { SimNode } from '../cluster/node.ts';
import { pick } from '../cluster/random-specs.ts';
import { untilViolation } from '../cluster/simulate-cluster.ts';
import { depart } from '../volumes/absences.ts';
import { VOLUME } from './server.ts';
import { Traffic } from './traffic.ts';

const ROUNDS = 3;
/** In the usual tiny parts, the rows would take most of the time. */
const ENTRIES = { entryBytesMax: 8_000, partBytes: 4_000 };
const OUTAGE_MS_MAX = 90_000;
const STORM_MS_MAX = 20_000;
const LABELS = { 'shoal.volume.database': 'postgres', 'shoal.volume.on-node-loss': 'standby' };

/** Runs one history of a database whose log is followed. Never throws. */
export async function simulateDatabase(opts: {
  readonly seed: number;
  readonly tell?: (line: string) => void;
}) {
  const cluster = await SimCluster.create({
    ...opts,
    managers: 3,
    agents: 1,
    hasDatabases: true,
    smallEntries: ENTRIES,
  });
  const history = new History(cluster);
  await untilViolation(cluster, history.run());
  return { violation: cluster.violation, losslessFailovers: history.traffic.losslessFailovers };
}

class History {
  readonly traffic: Traffic;
  readonly #cluster: SimCluster;
  #version = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.traffic = new Traffic(cluster);
  }

  async run(): Promise<void> {
    const [cluster, faults] = [this.#cluster, new ClusterFaults(this.#cluster)];
    const { random } = cluster;
    await cluster.during(
      cluster.command('network', ({ control }) =>
        control.networks.create({ name: 'back', driver: 'overlay' }),
      ),
    );
    await this.#deploy();
    await this.#settle();
    for (let round = 0; round < ROUNDS && cluster.violation === undefined; round++) {
      if (random.next() < 0.7) await this.#changeClaim();
      await this.#befall();
      if (random.next() < 0.3) await this.#befall();
      await cluster.run(random.next() * OUTAGE_MS_MAX);
      if (random.next() < 0.3) await this.#request(beginFailover, { force: true });
      if (random.next() < 0.5) await faults.storm(random.next() * STORM_MS_MAX, []);
      faults.end();
      await this.#settle();
    }
    if (random.next() < 0.3) await this.#returnFromSnapshot();
  }

  /** The snapshot is too young for the marks, so only the log can show it. */
  async #returnFromSnapshot(): Promise<void> {
    const [cluster, node] = [this.#cluster, this.traffic.nodeOf('data') as SimNode];
    const goBack = node.disk.snapshot();
    await cluster.run(3_000);
    cluster.crash(node.name, true);
    await cluster.run(1_000);
    goBack();
    cluster.restart(node.name);
    await cluster.run(20_000);
    await this.#request(beginFailover, {});
    await this.#settle();
  }

  /** Makes the claim end and begin again, and returns shortly after one of these changes. */
  async #changeClaim(): Promise<void> {
    const [cluster, follower] = [this.#cluster, this.traffic.nodeOf('follower') as SimNode];
    const cause = pick(cluster.random, ['update', 'move', 'stall', 'absence']);
    cluster.note(`the claim ends by: ${cause}`);
    if (cause === 'update') await this.#deploy();
    if (cause === 'move') await this.#request(beginMove, {});
    if (cause === 'stall') cluster.crash(follower.name, true);
    if (cause === 'absence') await depart(cluster, follower, 'ShuttingDown');
    const last = pick(cluster.random, ['async', 'joining', 'sync']);
    for (const state of ['async', 'joining', 'sync']) {
      for (let leftMs = 60_000; leftMs > 0 && this.traffic.row?.log?.claim.state !== state; leftMs -= 20)
        await cluster.run(20);
      if (state === last) break;
      cluster.restart(follower.name);
    }
    await cluster.run(cluster.random.next() ** 3 * 1_000);
  }

  async #befall(): Promise<void> {
    const [cluster, { traffic }] = [this.#cluster, this];
    const leader = cluster.nodes.find(({ raft }) => raft && raft === cluster.group.leader());
    const data = traffic.nodeOf('data');
    const node = pick(cluster.random, [data, data, data, traffic.nodeOf('follower'), leader]);
    const fault = pick(cluster.random, ['power', 'power', 'cut', 'cut', 'daemon', 'daemon and cut']);
    if (node === undefined) return;
    if (fault.endsWith('cut')) cluster.cutOff(node.name);
    if (fault !== 'cut') cluster.crash(node.name, fault === 'power');
    await cluster.run(cluster.random.next() ** 2 * 10_000);
  }

  async #deploy(): Promise<void> {
    const mounts = [{ type: 'volume', source: VOLUME, target: '/data', volume: { labels: LABELS } }] as const;
    const task: ServiceSpec['task'] = {
      container: { image: `db:${++this.#version}`, mounts },
      networks: [{ target: 'back' }],
      restart: { condition: 'any' },
    };
    await this.#cluster.service('db', 1, { task });
  }

  /** A refusal is one of the outcomes. */
  async #request(
    begin: typeof beginFailover | typeof beginMove,
    request: { force?: boolean },
  ): Promise<void> {
    const command = this.#cluster.command(begin.name, async ({ store }) => {
      const view = store.view();
      const context = { nowMs: Math.floor(store.clock.wallMs()), usage: await countedUsage(view) };
      const expects = [
        { table: 'volume', id: VOLUME, version: view.volumes.get(VOLUME)?.version ?? 0 },
      ] as const;
      await store.update({ expects, changes: begin(view, VOLUME, request, context).changes });
    });
    await this.#cluster.during(command.catch(() => undefined));
  }

  /** Without faults, commits are confirmed again, and "no loss" returns. */
  async #settle(): Promise<void> {
    const [{ traffic }, { time }] = [this, this.#cluster.group];
    await this.#cluster.converge(() => {
      const serves = time.nowMs - traffic.confirmedAtMs < 1_000 && traffic.row?.operation === undefined;
      return serves && traffic.showsNoLoss && traffic.row?.standby?.isFenced
        ? undefined
        : 'the database has no claim';
    });
    traffic.checkData();
  }
}
