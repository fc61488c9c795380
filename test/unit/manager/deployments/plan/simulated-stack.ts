import { Members } from '#manager/deployments/plan/members.ts';
import { type DeploymentProgress, progressOf } from '#manager/deployments/plan/progress.ts';
import { servicesOfStack } from '#manager/orchestrator/stacks.ts';
import { assert } from '#proto/base/assert.ts';
import {
  type Deployment,
  type DeploymentId,
  type DeploymentSpec,
  firstStatus,
} from '#proto/types/deployment.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { LabelMap, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { type TaskFault, TaskState } from '#proto/types/states.ts';
import { type Outcome, SimulatedCluster } from '../../leader/simulated-cluster.ts';

export interface Parts extends Partial<Omit<ServiceSpec, 'task' | 'labels'>> {
  readonly replicas?: number;
  readonly labels?: LabelMap;
  /** The value of the label `shoal.depends-on`. */
  readonly after?: string;
  readonly port?: number;
  readonly volume?: string;
  readonly task?: Partial<TaskSpec>;
}

export const START_FIRST = { update: { order: 'start-first' } } as const;
export const JOB = { mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } } as const;

/** Returns a service of the stack `shop` with this image, such as `web:1`, whose name before the colon is the service's. */
export function spec(
  image: string,
  { replicas = 1, labels, after, port, volume, task, ...rest }: Parts = {},
): ServiceSpec {
  const mounts =
    volume === undefined ? {} : { mounts: [{ type: 'volume', source: volume, target: '/data' } as const] };
  const ports = [
    { protocol: 'tcp', targetPort: 80, publishedPort: port ?? 0, publishMode: 'ingress' } as const,
  ];
  return {
    name: `shop_${image.split(':')[0]}`,
    labels: { [STACK_LABEL]: 'shop', ...labels, ...(after && { 'shoal.depends-on': after }) },
    mode: { kind: 'replicated', replicas },
    task: { container: { image, ...mounts }, ...task },
    ...(port !== undefined && { endpoint: { ports } }),
    ...rest,
  };
}

type TaskStep = 'prepare' | 'start' | 'run' | 'stop';

/** What the tasks of an image do, by its tag. Tasks of jobs complete unless the tag says otherwise. */
const OUTCOMES: Readonly<Record<string, Partial<Record<TaskStep, Outcome>>>> = {
  bad: { start: 'fails' },
  crash: { run: 'fails' },
  stuck: { start: 'hangs' },
  ends: { run: 'completes' },
  long: { run: 'hangs' },
};

/** A cluster with the nodes `a` and `b`, in which the stack `shop` is deployed. */
export class SimulatedStack extends SimulatedCluster {
  /** Makes the tasks of an image, such as `web:1`, behave like those with another tag. */
  readonly actsAs = new Map<string, string>();
  #submitted = 0;

  constructor() {
    super();
    this.node('a');
    this.node('b');
    this.outcome = (task, { container: { image } }, step) => {
      const tag = this.actsAs.get(image) ?? image.split(':')[1] ?? '';
      const completes = step === 'run' && task.desired === TaskState.Complete;
      return OUTCOMES[tag]?.[step] ?? (completes ? 'completes' : 'works');
    };
  }

  /** Stores a deployment a second later, and returns its number. */
  submit(services: readonly ServiceSpec[], more: Partial<DeploymentSpec> = {}): number {
    this.advance(1_000);
    const number = ++this.#submitted;
    const settings = {
      networks: [],
      secrets: [],
      configs: [],
      keepsOthers: false,
      replaces: false,
      observeMs: 5_000,
    };
    const row = { id: idOf(number), stack: 'shop', number, status: firstStatus(this.nowMs) };
    this.commit([
      { kind: 'putDeployment', deployment: { ...row, spec: { ...settings, services, ...more } } },
    ]);
    return number;
  }

  /** Stores a deployment and lets time pass until it has ended. Returns its result. */
  deploy(services: readonly ServiceSpec[], more: Partial<DeploymentSpec> = {}): string {
    this.submit(services, more);
    return this.finish();
  }

  /** Lets time pass until the last deployment has ended, and returns its result. */
  finish(): string {
    const untilMs = this.nowMs + 3_600_000;
    for (this.settle(); this.status().result === undefined;) {
      assert(this.requeueAtMs < untilMs, `the deployment does not end: ${this.progress().summary}`);
      this.advanceToRequeue();
    }
    return this.status().result as string;
  }

  abort(number = this.#submitted): void {
    const status = { ...this.status(number), abortRequested: true };
    this.commit([{ kind: 'setDeploymentStatus', deploymentId: idOf(number), status }]);
  }

  deployment(number = this.#submitted): Deployment {
    const deployment = this.view.deployments.get(idOf(number));
    assert(deployment !== undefined, `deployment ${number} is stored`);
    return deployment;
  }

  status(number?: number): Deployment['status'] {
    return this.deployment(number).status;
  }

  progress(number?: number): DeploymentProgress {
    return progressOf(this.view, this.deployment(number));
  }

  /** The phase of each service, such as `web updating 1/2`. */
  phases(): string[] {
    return this.progress().services.map(
      ({ name, phase, ready, desired }) => `${name.slice(5)} ${phase} ${ready}/${desired}`,
    );
  }

  /** The services that the last deployment would change if it were submitted again. */
  unwritten(): string[] {
    const members = new Members(this.view, { spec: this.deployment().spec, status: { changed: [] } });
    return members.all.filter((member) => members.isUnwritten(member)).map(({ wanted }) => wanted.name);
  }

  /** How long the last deployment took. */
  seconds(): number {
    const { createdAtMs, status } = this.deployment();
    return ((status.endedAtMs ?? this.nowMs) - createdAtMs) / 1_000;
  }

  idOf(name: string): ServiceId {
    const service = this.view.services.byName(`shop_${name}`);
    assert(service !== undefined, `service ${name} exists`);
    return service.id;
  }

  tasksOf(name: string): readonly Task[] {
    return this.tasks(this.idOf(name));
  }

  /** The images in the specs of the stack's services, in order of name. */
  specs(): string {
    return servicesOfStack(this.view, 'shop')
      .map((service) => service.spec.task.container.image)
      .join(' ');
  }

  /** The images of all running tasks, sorted. */
  images(): string {
    const running = [...this.view.tasks.all()].filter(({ status }) => status.state === TaskState.Running);
    return running
      .map((task) => this.imageOf(task))
      .sort()
      .join(' ');
  }

  /** Lets a running task of a service fail once. */
  crash(name: string, error = 'task: non-zero exit (3)', fault?: TaskFault): Task {
    const task = this.running(this.idOf(name))[0] as Task;
    this.report(task, {
      state: TaskState.Failed,
      error,
      ...(fault && { fault }),
      container: { id: 'c', exitCode: 3 },
    });
    return task;
  }

  /** Fails the test as soon as a service has fewer running tasks. */
  keepRunning(name: string, count: number): void {
    const id = this.idOf(name);
    this.invariant = () => assert(this.running(id).length >= count, `${name} has ${count} running tasks`);
  }
}

function idOf(number: number): DeploymentId {
  return `deployment-${number}` as DeploymentId;
}

/** Returns a cluster in which these services have been deployed. */
export function deployed(...services: ServiceSpec[]): SimulatedStack {
  const sim = new SimulatedStack();
  assert(sim.deploy(services) === 'succeeded', 'the first deployment succeeds');
  sim.advance(60_000);
  return sim;
}
