import { assert } from '#proto/base/assert.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { callerOf } from '#test/support/routes.ts';
import { type Answer, ApiLab } from '../api/lab.ts';
import { StackLab } from '../deployments/api/stack-lab.ts';

export const ANN = callerOf('ann', { shop: 'deployer' });
export const BOB = callerOf('bob', { blog: 'deployer' });

/** A cluster of one manager with the projects `shop` and `blog`, which may use it. */
export class ProjectLab extends StackLab {
  static override async open(): Promise<ProjectLab> {
    const lab = new ProjectLab(await ApiLab.open());
    for (const Name of ['shop', 'blog'])
      await lab.must(ADMINISTRATOR, 'POST', '/shoal/projects', { Name, Exceptions: ['managers'] });
    return lab;
  }

  call(caller: Caller, method: string, target: string, body?: unknown): Promise<Answer> {
    this.api.caller = caller;
    return this.api.call(method, target, body);
  }

  /** Returns the body of a request that has to succeed. */
  async must<Body = { ID: string }>(
    caller: Caller,
    method: string,
    target: string,
    body?: unknown,
  ): Promise<Body> {
    const answer = await this.call(caller, method, target, body);
    assert(answer.status < 300, `${method} ${target}: ${JSON.stringify(answer)}`);
    return answer.body as Body;
  }

  /** Returns `STATUS MESSAGE` of a request that has to fail, and to change nothing. */
  async refusal(caller: Caller, method: string, target: string, body?: unknown): Promise<string> {
    const { version } = this.view;
    const answer = await this.call(caller, method, target, body);
    assert(
      answer.status >= 400 && this.view.version === version,
      `${method} ${target}: ${JSON.stringify(answer)}`,
    );
    return `${answer.status} ${(answer.body as { message: string }).message}`;
  }

  create(caller: Caller, spec: object): Promise<{ ID: string }> {
    return this.must(caller, 'POST', '/services/create', spec);
  }

  refusedService(caller: Caller, spec: object): Promise<string> {
    return this.refusal(caller, 'POST', '/services/create', spec);
  }

  /** Returns the target of an update of a service. */
  updateOf(name: string): string {
    return `/services/${name}/update?version=${this.view.services.byName(name)?.version}`;
  }

  async change(project: string, body: object): Promise<readonly string[]> {
    const path = `/shoal/projects/${project}/update`;
    return (await this.must<{ Warnings: string[] }>(ADMINISTRATOR, 'POST', path, body)).Warnings;
  }

  projectOf(kind: 'service' | 'network' | 'secret', name: string): string | undefined {
    const row = this.view[`${kind}s`].byName(name);
    return row && projectOf(this.view, kind, row);
  }
}

interface Parts {
  readonly stack?: string;
  readonly labels?: object;
  readonly container?: object;
  readonly task?: object;
  readonly replicas?: number;
  readonly port?: number;
  readonly volume?: string;
}

export function spec(
  Name: string,
  { stack, labels, container, task, replicas = 1, port, volume }: Parts = {},
) {
  const mounts = volume && { Mounts: [{ Type: 'volume', Source: volume, Target: '/data' }] };
  return {
    Name,
    Labels: { ...labels, ...(stack && { [STACK_LABEL]: stack }) },
    TaskTemplate: { ContainerSpec: { Image: 'nginx:1', ...mounts, ...container }, ...task },
    Mode: { Replicated: { Replicas: replicas } },
    ...(port && { EndpointSpec: { Ports: [{ PublishedPort: port, TargetPort: 80 }] } }),
  };
}

export function routed(name: string, host: string, labels: object = {}): ReturnType<typeof spec> {
  return spec(name, { labels: { 'shoal.http.host': host, 'shoal.http.port': '80', ...labels } });
}
