import { revisionsOf, specOfRevision } from '#manager/control/revisions.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import { jobIterationOf } from '#proto/types/job-schedule.ts';
import type { NodeSpec, ServiceMode, ServiceSpec } from '#proto/types/specs.ts';
import type { SimCluster } from './cluster.ts';
import { randomJob } from './random-jobs.ts';
import { NETWORKS, pick, randomReplicas, randomService, withRoute } from './random-specs.ts';

const SERVICES = ['a', 'b', 'c', 'd'];
const JOBS = ['x', 'y'];
const SECRET = 'key';
const PAUSE_MS_MAX = 1_500;

/** Users who send random commands, some of which are refused. */
export class Operators {
  readonly #cluster: SimCluster;
  /** The number of the last run of each job as a client saw it that waits for its end. */
  readonly #awaited = new Map<string, number>();
  commands = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Sends commands one after the other until `isOver` returns true. */
  async work(isOver: () => boolean): Promise<void> {
    const { random, group } = this.#cluster;
    while (!isOver()) {
      await group.time.sleep(random.next() * PAUSE_MS_MAX);
      if (!isOver()) await this.#something();
    }
  }

  /** Creates the networks and the secret that services use. */
  async prepare(): Promise<void> {
    await this.try('secret', ({ control }) =>
      control.secrets.create({ name: SECRET, data: new Uint8Array(1) }),
    );
    for (const { name, subnet } of NETWORKS)
      await this.try(`network ${name}`, ({ control }) =>
        control.networks.create({ name, driver: 'overlay', ipam: { configs: [{ subnet }] } }),
      );
  }

  /** Corrects every service whose tasks fail, as its owner would; placement, networks and ports stay. */
  async correctAll(): Promise<void> {
    for (const node of this.#cluster.nodes) await this.setAvailability(node.name, 'active');
    for (const name of SERVICES)
      await this.change(name, 'corrected', (spec) => ({
        ...spec,
        task: {
          ...spec.task,
          container: { image: 'web:good', secrets: spec.task.container.secrets ?? [] },
          restart: { condition: 'any' },
        },
      }));
    for (const name of JOBS) await this.#runCorrected(name);
  }

  /** Runs a job that succeeds, and keeps the number of its run. */
  async #runCorrected(name: string): Promise<void> {
    const container = { image: 'job:good', labels: { 'shoal.mock.run-ms': '500' } };
    await this.change(name, 'run', (spec) =>
      forced({ ...spec, task: { ...spec.task, container, restart: {} } }),
    );
    const service = this.#cluster.view()?.services.byName(name);
    if (service !== undefined) this.#awaited.set(name, jobIterationOf(service));
  }

  /** Clients that wait for a run find it by the number that they saw after the update. */
  checkAwaited(): void {
    for (const [name, run] of this.#awaited) {
      const service = this.#cluster.view()?.services.byName(name);
      if (service !== undefined && jobIterationOf(service) !== run)
        this.#cluster.group.checker.violate(`job ${name}: run ${run} has become ${jobIterationOf(service)}`);
    }
  }

  /** Changes all services without a change of their tasks. */
  async labelAll(): Promise<void> {
    for (const name of SERVICES)
      await this.change(name, 'labelled', (spec) => ({
        ...spec,
        labels: { ...spec.labels, changed: 'yes' },
      }));
  }

  async removeAll(): Promise<void> {
    for (const name of [...SERVICES, ...JOBS]) await this.remove(name);
    for (const { name } of NETWORKS)
      await this.try(`remove network ${name}`, ({ control }) => control.networks.remove(name));
    for (const { id } of this.#cluster.view()?.secrets.all() ?? [])
      await this.try(`remove secret ${id}`, ({ control }) => control.secrets.remove(id));
  }

  async #something(): Promise<void> {
    const { random, nodes } = this.#cluster;
    const name = pick(random, SERVICES);
    const dice = random.next();
    if (random.next() < 0.25) await this.#changeJob(pick(random, JOBS));
    else if (dice < 0.45) await this.put(this.#withSecret(withRoute(randomService(name, random))));
    else if (dice < 0.48) await this.#rotateSecret();
    else if (dice < 0.65) await this.change(name, 'scaled', (spec) => scaled(spec, randomReplicas(random)));
    else if (dice < 0.67) await this.change(name, 'continued', (spec) => spec);
    else if (dice < 0.72) await this.rollBack(name);
    else if (dice < 0.75) await this.#restoreRevision(name);
    else if (dice < 0.77) await this.try(`promote ${name}`, ({ control }) => control.rollouts.promote(name));
    else if (dice < 0.78)
      await this.try(`rebalance ${name}`, ({ control }) => control.rollouts.rebalance(name));
    else if (dice < 0.82) await this.remove(name);
    else if (dice < 0.85) await this.replaceWorker();
    else if (dice < 0.9) await this.#label(pick(random, nodes).name, pick(random, ['east', 'west']));
    else
      await this.setAvailability(
        pick(random, nodes).name,
        pick(random, ['active', 'active', 'pause', 'drain']),
      );
  }

  /** Services that use the secret are updated to its new version. */
  async #rotateSecret(): Promise<void> {
    await this.try('rotate the secret', ({ control }) => control.secrets.rotate(SECRET, new Uint8Array(2)));
  }

  async #changeJob(name: string): Promise<void> {
    const { random } = this.#cluster;
    if (random.next() < 0.2) await this.remove(name);
    else if (random.next() < 0.4) await this.change(name, 'run', forced);
    else await this.put(randomJob(name, random));
  }

  /** Some services use the secret. */
  #withSecret(spec: ServiceSpec): ServiceSpec {
    const id = this.#cluster.view()?.secrets.byName(SECRET)?.id;
    if (id === undefined || this.#cluster.random.next() < 0.7) return spec;
    const target = { name: SECRET, uid: '0', gid: '0', mode: 0o400 };
    const container = { ...spec.task.container, secrets: [{ id, name: SECRET, target }] };
    return { ...spec, task: { ...spec.task, container } };
  }

  async put(spec: ServiceSpec): Promise<void> {
    const isKnown = this.#cluster.view()?.services.byName(spec.name) !== undefined;
    if (isKnown)
      return await this.change(spec.name, 'updated', ({ mode }) => scaled({ ...spec, mode }, spec.mode));
    await this.try(`create ${JSON.stringify(spec)}`, ({ control }) => control.services.create(spec));
  }

  async change(name: string, what: string, change: (spec: ServiceSpec) => ServiceSpec): Promise<void> {
    await this.try(`${name} is ${what}`, async ({ store, control }) => {
      const service = store.view().services.byName(name);
      if (service !== undefined)
        await control.services.update(service.id, service.version, change(service.spec));
    });
  }

  async rollBack(name: string): Promise<void> {
    await this.try(`roll back ${name}`, async ({ store, control }) => {
      const service = store.view().services.byName(name);
      if (service !== undefined) await control.rollouts.rollBack(service.id, service.version);
    });
  }

  /** As `shoal service rollback --to`. */
  async #restoreRevision(name: string): Promise<void> {
    await this.try(`restore a revision of ${name}`, async ({ store, control }) => {
      const service = store.view().services.byName(name);
      if (service === undefined) return;
      const { number } = pick(this.#cluster.random, revisionsOf(store.view(), service));
      const spec = specOfRevision(store.view(), service, number);
      await control.services.update(service.id, service.version, { ...spec, mode: service.spec.mode });
    });
  }

  async remove(name: string): Promise<void> {
    await this.try(`remove ${name}`, async ({ store, control }) => {
      if (store.view().services.byName(name) !== undefined) await control.services.remove(name);
    });
  }

  /** Another machine takes the place of one, which is gone. */
  async replaceWorker(): Promise<void> {
    const cluster = this.#cluster;
    const { workers } = cluster;
    // Another operator may just be replacing the last one.
    if (workers.length === 0) return;
    this.commands += 1;
    await cluster.removeWorker(pick(cluster.random, workers).name);
    await cluster.addWorker();
  }

  async setAvailability(name: string, availability: 'active' | 'pause' | 'drain'): Promise<void> {
    await this.#changeNode(name, availability, { availability });
  }

  async #label(name: string, zone: string): Promise<void> {
    await this.#changeNode(name, `in the ${zone}`, { labels: { zone } });
  }

  async #changeNode(name: string, how: string, change: Partial<NodeSpec>): Promise<void> {
    const { id } = this.#cluster.node(name);
    await this.try(`${name} is ${how}`, async ({ store, control }) => {
      const node = store.view().nodes.get(id);
      if (node !== undefined) await control.nodes.update(id, node.version, { ...node.spec, ...change });
    });
  }

  /** A command may be refused, but must not fail inside. */
  async try(name: string, work: Parameters<SimCluster['command']>[1]): Promise<void> {
    this.commands += 1;
    try {
      await this.#cluster.command(name, work);
    } catch (error) {
      if (codeOf(error) === 'INTERNAL')
        this.#cluster.group.checker.violate(`command: ${name}: ${messageOf(error)}`);
    }
  }
}

/** As `docker service update --force`. */
function forced(spec: ServiceSpec): ServiceSpec {
  return { ...spec, task: { ...spec.task, forceUpdate: (spec.task.forceUpdate ?? 0) + 1 } };
}

/** Global services keep their mode. */
function scaled(spec: ServiceSpec, mode: ServiceMode): ServiceSpec {
  return spec.mode.kind === 'replicated' && mode.kind === 'replicated' ? { ...spec, mode } : spec;
}
