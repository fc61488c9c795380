import { waysOnOf } from '#manager/orchestrator/volumes/outdated.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { Operators } from '../cluster/operators.ts';
import { pick } from '../cluster/random-specs.ts';
import { Outages } from './outages.ts';
import {
  corrected,
  DATA_SERVICES,
  PASSWORD_SECRET,
  policyOf,
  randomDataService,
  randomScale,
  randomVolumeLabels,
  type VolumeLabels,
} from './specs.ts';

const PAUSE_MS_MAX = 3_000;

/** Users of services with volumes. They send their commands through `operators`. */
export class VolumeOperators {
  readonly #cluster: SimCluster;
  readonly #operators: Operators;
  readonly #labels: VolumeLabels;

  constructor(cluster: SimCluster, operators: Operators, onNodeLoss: string) {
    this.#cluster = cluster;
    this.#operators = operators;
    this.#labels = randomVolumeLabels(cluster.random, onNodeLoss);
    const outages = new Outages(cluster);
    cluster.ledger.isExcused = (name, kind, nodeId) => {
      const policy = policyOf(this.#labels, name);
      // The owner of a cache prefers a running task to its data.
      if (kind === 'reset') return policy === 'empty' && outages.isAway(nodeId);
      return policy === (kind === 'failover' ? 'standby' : kind) && outages.isLost(nodeId);
    };
  }

  /** Whether the labels say that a volume goes on from a copy when its node is lost. */
  isPromised(name: string): boolean {
    const sharesTask = this.#cluster.view()?.services.byName('db') !== undefined;
    const policy = policyOf(this.#labels, name, sharesTask);
    return policy === 'standby' || policy === 'restore';
  }

  get hasPromises(): boolean {
    return this.#volumes().some(({ id }) => this.isPromised(id));
  }

  async acknowledgeAll(): Promise<void> {
    for (const { id } of this.#volumes().filter(({ losses }) => losses))
      await this.#operators.try(`acknowledge ${id}`, ({ control }) => control.volumes.acknowledge(id));
  }

  /** Creates the password of the backups and some services. */
  async prepare(): Promise<void> {
    const { random } = this.#cluster;
    await this.#operators.try('password', ({ control }) =>
      control.secrets.create({ name: PASSWORD_SECRET, data: Buffer.from('password') }),
    );
    for (const name of DATA_SERVICES.filter((each) => each === 'db' || random.next() < 0.5))
      await this.#operators.put(randomDataService(name, this.#labels, random));
  }

  /** Sends commands one after the other until `isOver` returns true. */
  async work(isOver: () => boolean): Promise<void> {
    const { random, group, ledger } = this.#cluster;
    while (!isOver()) {
      await group.time.sleep(random.next() * PAUSE_MS_MAX);
      ledger.writeAll();
      if (isOver()) return;
      const dice = random.next();
      if (dice < 0.35) await this.#changeService();
      else await (dice < 0.55 ? this.#changeNode() : this.#changeVolume());
    }
  }

  /** Lets the tasks of all services run for ever, on any node. */
  async correctAll(): Promise<void> {
    for (const name of DATA_SERVICES) await this.#operators.change(name, 'corrected', corrected);
  }

  /** Replaces the data of the volumes whose node is down or has left. A command is refused if the one before has begun. */
  async replaceLostData(): Promise<void> {
    const view = this.#cluster.view();
    for (const { id, data, lastBackup, standby } of this.#volumes()) {
      const isLost = data?.nodeId && (view?.nodes.get(data.nodeId)?.status.state ?? 'down') === 'down';
      if (isLost && standby) await this.#replace(id, 'failover');
      if (isLost) await this.#replace(id, lastBackup ? 'restore' : 'reset');
    }
  }

  /** Mostly follows the advice of `status` about a volume whose node has returned with older data. Otherwise keeps that. */
  async decideAbout(volume: Volume): Promise<void> {
    const [view, { id }] = [this.#cluster.view(), volume];
    const verb = view && this.#cluster.random.next() < 0.7 && waysOnOf(view, volume)[0].command.split(' ')[2];
    if (verb === 'failover' || verb === 'restore') return await this.#replace(id, verb);
    for (const each of this.#volumes()) this.#cluster.ledger.permit(each.id, 'restore');
    const accepted = [`old-data:${id}`];
    await this.#operators.try(`keep ${id}`, ({ control }) => control.volumes.keep(id, { accepted }));
  }

  /** Gives up the data of a volume whose tasks may still serve. */
  async forceFailover(name: string): Promise<void> {
    for (const { id } of this.#volumes()) this.#cluster.ledger.permit(id, 'failover');
    await this.#operators.try(`force the failover of ${name}`, ({ control }) =>
      control.volumes.failOver(name, { force: true }),
    );
  }

  /** Whether the two volumes of `db` are on different nodes. That happens while no service mounts both. */
  get areApart(): boolean {
    const [data, wal] = ['data', 'wal'].map((name) => this.#nodeOf(name));
    const isMounted = this.#cluster.view()?.services.byName('db') !== undefined;
    return isMounted && data !== undefined && wal !== undefined && data !== wal;
  }

  /** Follows the advice of the task that waits for both volumes. */
  async reunite(): Promise<void> {
    const node = this.#nodeOf('data');
    await this.#operators.try(`move wal to ${node}`, ({ control }) => control.volumes.move('wal', { node }));
  }

  async backUpAll(): Promise<void> {
    for (const { id } of this.#volumes())
      await this.#operators.try(`back up ${id}`, ({ control }) => control.volumes.backUp(id));
  }

  async removeServices(): Promise<void> {
    for (const name of DATA_SERVICES) await this.#operators.remove(name);
  }

  async removeVolumes(): Promise<void> {
    await this.acknowledgeAll();
    for (const { id } of this.#volumes()) await this.#remove(id);
  }

  async #changeService(): Promise<void> {
    const { random } = this.#cluster;
    const name = pick(random, DATA_SERVICES);
    const dice = random.next();
    const scaled = (spec: ServiceSpec): ServiceSpec => ({ ...spec, mode: randomScale(name, random) });
    if (dice < 0.6) await this.#operators.put(randomDataService(name, this.#labels, random));
    else if (dice < 0.75) await this.#operators.change(name, 'scaled', scaled);
    else await (dice < 0.85 ? this.#operators.rollBack(name) : this.#operators.remove(name));
  }

  /** Mostly drains a node that has data. */
  async #changeNode(): Promise<void> {
    const { random, nodes } = this.#cluster;
    const withData = nodes.filter(({ id }) => this.#volumes().some(({ data }) => data?.nodeId === id));
    const dice = random.next();
    if (dice < 0.5 && withData.length > 0)
      await this.#operators.setAvailability(pick(random, withData).name, 'drain');
    else if (dice < 0.92) await this.#operators.setAvailability(pick(random, nodes).name, 'active');
    else await this.#operators.replaceWorker();
  }

  async #changeVolume(): Promise<void> {
    const { random, nodes } = this.#cluster;
    if (this.#volumes().length === 0) return;
    const { id } = pick(random, this.#volumes());
    const node = random.next() < 0.7 ? pick(random, nodes).id : undefined;
    const dice = random.next();
    if (dice < 0.45)
      await this.#operators.try(`move ${id} to ${node}`, ({ control }) => control.volumes.move(id, { node }));
    else if (dice < 0.7)
      await this.#operators.try(`back up ${id}`, ({ control }) => control.volumes.backUp(id));
    else if (dice < 0.82)
      await this.#operators.try(`cancel ${id}`, ({ control }) => control.volumes.cancel(id));
    else if (dice < 0.95) await this.#replace(id, dice < 0.91 ? 'restore' : 'reset', node);
    else await this.#remove(id);
  }

  async #replace(name: string, kind: 'failover' | 'restore' | 'reset', node?: string): Promise<void> {
    const names = kind === 'restore' && name === 'wal' && node !== undefined ? ['data', 'wal'] : [name];
    // A failover takes the other lost volume of the task along.
    const isOfDb = ['data', 'wal'].includes(name);
    for (const each of kind === 'failover' && isOfDb ? ['data', 'wal'] : names)
      this.#cluster.ledger.permit(each, kind);
    await this.#operators.try(`${kind} ${names} on ${node}`, ({ control: { volumes } }) => {
      if (kind === 'failover') return volumes.failOver(name, {});
      return kind === 'reset'
        ? volumes.reset(name, { node })
        : volumes.restore(
            names.map((volume) => ({ volume })),
            { node },
          );
    });
  }

  async #remove(name: string): Promise<void> {
    this.#cluster.ledger.permit(name, 'remove');
    await this.#operators.try(`remove volume ${name}`, ({ control }) =>
      control.volumes.remove(name, { force: true }),
    );
  }

  #nodeOf(name: string): string | undefined {
    const data = this.#cluster.view()?.volumes.get(name)?.data;
    return data?.state === 'ready' ? data.nodeId : undefined;
  }

  #volumes(): Volume[] {
    return [...(this.#cluster.view()?.volumes.all() ?? [])].filter(({ data }) => data !== undefined);
  }
}
