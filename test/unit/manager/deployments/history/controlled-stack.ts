import { DeploymentNumbering } from '#manager/control/deployment-numbering.ts';
import { Rollouts } from '#manager/control/rollouts.ts';
import { Services } from '#manager/control/services.ts';
import { newDeployment } from '#manager/deployments/control/deployments.ts';
import { historyOf } from '#manager/deployments/history/history.ts';
import { StackRollbacks, type StartedRollback } from '#manager/deployments/history/rollbacks.ts';
import type { Update } from '#manager/store/changes.ts';
import { nullLog } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { seededRandom } from '#proto/base/random.ts';
import { newId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { DeployedStack } from '../../orchestrator/updates/deployed-stack.ts';

/** Long enough for an update and its rollback, and too short for the store to begin another deployment by itself. */
const RUN_MS = 20_000;

/** A simulated stack that is changed through the leader's control. An image such as `web:2` names its service. */
export class ControlledStack extends DeployedStack {
  readonly rollouts: Rollouts;
  readonly rollbacks: StackRollbacks;
  /** Further fields of specs, by service. */
  readonly fields: Record<string, Parameters<DeployedStack['spec']>[2]> = {};
  readonly #services: Services;
  readonly #random = seededRandom(1);

  constructor() {
    super();
    const { sim } = this;
    sim.commit([{ kind: 'keepRevisions' }]);
    const update = async ({ changes }: Update): Promise<number> => {
      sim.commit(changes);
      return sim.view.version;
    };
    const store = { view: () => sim.view, draft: () => sim.draft(), update };
    const clock = { wallMs: () => sim.nowMs, timer: () => () => undefined };
    const numbering = new DeploymentNumbering({ store, clock });
    const shared = { store, clock, numbering, random: this.#random, mutex: new Mutex({ callsMax: 1 }) };
    const images = { resolve: () => Promise.reject(new Error('no registry')) };
    this.#services = new Services({ pinImages: false }, { ...shared, images, log: nullLog });
    this.rollouts = new Rollouts(shared);
    this.rollbacks = new StackRollbacks(shared);
  }

  service(name: string): Service {
    const service = this.sim.view.services.byName(`shop_${name}`);
    if (service === undefined) throw new Error(`no service ${name}`);
    return service;
  }

  /** Writes the services in this order, as `docker stack deploy` does. */
  async dockerDeploy(images: string, runMs = RUN_MS): Promise<void> {
    for (const spec of this.#specsOf(images)) await this.#put(spec, false);
    this.sim.advance(runMs);
  }

  shoalDeploy(images: string, runMs = RUN_MS, observeMs = 1_000): void {
    const { sim } = this;
    const objects = { networks: [], secrets: [], configs: [] };
    const spec = {
      ...objects,
      services: this.#specsOf(images),
      keepsOthers: false,
      replaces: false,
      observeMs,
    };
    sim.commit([newDeployment(sim.view, { stack: 'shop', spec }, newId(this.#random), sim.nowMs)]);
    sim.advance(runMs);
  }

  /** As `docker service update --image` does. */
  async updateByHand(image: string): Promise<void> {
    for (const spec of this.#specsOf(image)) await this.#put(spec, true);
    this.sim.advance(RUN_MS);
  }

  async scale(name: string, replicas: number): Promise<void> {
    await this.#put({ ...this.service(name).spec, mode: { kind: 'replicated', replicas } }, false);
    this.sim.advance(RUN_MS);
  }

  async rollBack(number?: number, runMs = RUN_MS): Promise<StartedRollback> {
    const started = await this.rollbacks.start('shop', { number });
    this.sim.advance(runMs);
    return started;
  }

  /** The images in the specs of all services, in order of name. */
  get images(): string {
    return this.sim.view.services
      .byPrefix('shop_')
      .map(({ spec }) => spec.task.container.image)
      .join(' ');
  }

  /** Each deployment with its result and the services that it has changed. */
  get history(): string[] {
    return historyOf(this.sim.view, 'shop').map(({ number, result = 'running', changed }) =>
      [number, result, ...changed.map(({ service }) => service.spec.name.replace('shop_', ''))].join(' '),
    );
  }

  #specsOf(images: string): ServiceSpec[] {
    return images.split(' ').map((image) => {
      const [name = ''] = image.split(':');
      return this.spec(name, image, this.fields[name]);
    });
  }

  async #put(spec: ServiceSpec, isAlone: boolean): Promise<void> {
    const present = this.sim.view.services.byName(spec.name);
    if (present === undefined) await this.#services.create(spec);
    else await this.#services.update(present.id, present.version, spec, { isAlone });
    this.sim.advance(50);
  }
}
