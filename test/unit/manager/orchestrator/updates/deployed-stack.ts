import { specUpdateChanges } from '#manager/control/services.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

export const JOB = { mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } } as const;
/** A job that is not restarted. */
export const ONCE = { ...JOB, task: { container: { image: '' }, restart: { condition: 'none' } } } as const;

/**
 * The stack `shop` on two nodes, written service by service as `docker stack deploy` does. Tasks fail if the tag of their image
 * begins with `bad`. Those of jobs complete at once, or never with the tag `slow`.
 */
export class DeployedStack {
  readonly sim = new SimulatedCluster();
  /** The images whose tasks were started, without repetitions in a row. */
  readonly started: string[] = [];

  constructor() {
    this.sim.node('a');
    this.sim.node('b');
    this.sim.outcome = (task, { container: { image } }, step) => {
      if (step === 'start' && this.started.at(-1) !== image) this.started.push(image);
      if (step === 'start' && image.includes(':bad')) return 'fails';
      const isJob = this.sim.get(task.serviceId).spec.mode.kind.endsWith('job');
      return step === 'run' && isJob && !image.endsWith(':slow') ? 'completes' : 'works';
    };
  }

  /** Returns the present spec of a service, or a new one, with another image. */
  spec(name: string, image: string, more: Partial<ServiceSpec> & { dependsOn?: string } = {}): ServiceSpec {
    const { dependsOn, ...fields } = more;
    const known = this.sim.view.services.byName(`shop_${name}`)?.spec;
    const spec = {
      name: `shop_${name}`,
      mode: { kind: 'replicated', replicas: 1 } as const,
      ...known,
      ...fields,
    };
    const labels = {
      ...spec.labels,
      [STACK_LABEL]: 'shop',
      ...(dependsOn && { 'shoal.depends-on': dependsOn }),
    };
    return { ...spec, labels, task: { ...spec.task, container: { ...spec.task?.container, image } } };
  }

  write(...args: Parameters<DeployedStack['spec']>): void {
    const { sim } = this;
    const spec = this.spec(...args);
    const known = sim.view.services.byName(spec.name);
    if (known === undefined) sim.service(spec.name, spec);
    else sim.commit(specUpdateChanges(sim.view, known, spec));
  }

  /** Returns the images of the running tasks of a service on nodes that are up. */
  running(name: string): string[] {
    const { sim } = this;
    const id = sim.view.services.byName(`shop_${name}`)?.id;
    return (id === undefined ? [] : sim.running(id))
      .filter(({ nodeId }) => nodeId && sim.view.nodes.get(nodeId)?.status.state === 'ready')
      .map((task) => sim.imageOf(task));
  }
}
