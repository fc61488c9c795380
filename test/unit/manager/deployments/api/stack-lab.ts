import { forecast } from '#manager/deployments/forecast/forecast.ts';
import type { StoreCopy, StoreView } from '#manager/store/view.ts';
import type { DeploymentRequest, NamedJson, StackPlanView, SubmittedView } from '#proto/api/stacks.ts';
import { assert } from '#proto/base/assert.ts';
import { seededRandom } from '#proto/base/random.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { unacceptedOf } from '#proto/text/plans/dangers.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { type Answer, ApiLab } from '../../api/lab.ts';

/** An `ApiLab` in which the controllers can run, with tasks that start and stop at once. The stack is `shop` by default. */
export class StackLab implements AsyncDisposable {
  readonly api: ApiLab;
  readonly store: StoreCopy;

  constructor(api: ApiLab) {
    this.api = api;
    this.store = api.opened.store.copy();
    Object.assign(api.manager, {
      store: this.store,
      control: api.manager.controlOf(this.store, seededRandom(11)),
    });
  }

  static async open(): Promise<StackLab> {
    return new StackLab(await ApiLab.open());
  }

  get view(): StoreView {
    return this.store.view();
  }

  /** Runs the controllers until nothing changes, then lets a second pass. */
  async settle(): Promise<void> {
    const touch = async (): Promise<void> => {
      for (const deployment of this.view.deployments.unfinished.all())
        this.store.write([{ kind: 'putDeployment', deployment }]);
      for (const { id } of this.view.services.all())
        this.store.write([
          { kind: 'setRebalancing', serviceId: id, on: true },
          { kind: 'setRebalancing', serviceId: id, on: false },
        ]);
    };
    await forecast(this.store, touch, new AbortController().signal, { completesJobs: true });
    this.store.nowMs += 1_000;
  }

  async plan(request: DeploymentRequest, stack = 'shop'): Promise<StackPlanView> {
    const { status, body } = await this.api.call('POST', `/shoal/stacks/${stack}/plan`, request);
    assert(status === 200, JSON.stringify(body));
    return body as StackPlanView;
  }

  async problems(request: DeploymentRequest): Promise<string[]> {
    return (await this.plan(request)).Problems.map(formatProblem);
  }

  submit(request: DeploymentRequest, stack = 'shop'): Promise<Answer> {
    return this.api.call('POST', `/shoal/stacks/${stack}/deployments`, { Observe: 0, ...request });
  }

  /** Submits a deployment with all its dangers accepted, and carries it out. Returns its number; undefined if the stack is unchanged. */
  async deploy(request: DeploymentRequest, stack = 'shop'): Promise<number | undefined> {
    const first = await this.submit(request, stack);
    const Accept = first.status < 300 ? [] : unacceptedOf((await this.plan(request, stack)).Dangers);
    const { status, body } = Accept.length === 0 ? first : await this.submit({ ...request, Accept }, stack);
    assert(status < 300, JSON.stringify(body));
    await this.settle();
    assert(this.view.deployments.unfinished.size === 0, 'the deployment has ended');
    return (body as SubmittedView).Deployment;
  }

  /** Returns `NAME=DATA` for each secret or config, in order of name. */
  contents(kind: 'secret' | 'config'): string[] {
    return [...this.view[`${kind}s`].all()]
      .map(({ spec }) => `${spec.name}=${Buffer.from(spec.data).toString()}`)
      .sort();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.api[Symbol.asyncDispose]();
  }
}

interface ServiceParts {
  readonly container?: object;
  readonly task?: object;
  readonly [field: string]: unknown;
}

/** Returns a service of the stack `shop`, unless `name` has the name of a stack. */
export function service(name: string, { container, task, ...fields }: ServiceParts = {}): NamedJson {
  const TaskTemplate = { ContainerSpec: { Image: 'nginx:1', ...container }, ...task };
  return { Name: name.includes('_') ? name : `shop_${name}`, TaskTemplate, ...fields };
}

export function file(Name: string, text: string): NamedJson {
  return { Name, Data: Buffer.from(text).toString('base64') };
}

export function secretReference(SecretName: string): object {
  return { SecretName, File: { Name: SecretName, UID: '0', GID: '0', Mode: 0o444 } };
}

export function configReference(ConfigName: string): object {
  return { ConfigName, File: { Name: `/${ConfigName}`, UID: '0', GID: '0', Mode: 0o444 } };
}

export function publishing(PublishedPort: number, TargetPort = 80): ServiceParts {
  return { EndpointSpec: { Ports: [{ PublishedPort, TargetPort }] } };
}

/** Returns the mount of a volume at /data; without `stack`, of an external one. */
export function volume(Source: string, stack?: string): object {
  return {
    Type: 'volume',
    Source,
    Target: '/data',
    ...(stack && { VolumeOptions: { Labels: { [STACK_LABEL]: stack } } }),
  };
}
