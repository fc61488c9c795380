import { volumeReports } from '#manager/deployments/forecast/volumes.ts';
import { lifecycleOf } from '#manager/dispatcher/plan/lifecycle.ts';
import type { Task } from '#proto/types/objects.ts';
import { FAULT_WORDS } from '#proto/types/states.ts';
import { isActive } from '#scheduler/slots.ts';
import { type Parts, SimulatedStack, spec } from './simulated-stack.ts';

/* Services that live by the rules of Compose. */

export const MINUTE_MS = 60_000;
export const ONCE = { task: { restart: { condition: 'none' } } } as const;

export const app = (image: string, parts: Parts = {}) =>
  spec(image, { ...parts, labels: { 'shoal.names': 'compose', ...parts.labels } });
export const db = (tag: string | number, parts: Parts = {}) => app(`db:${tag}`, { volume: 'data', ...parts });

/** Returns a service that mounts a version of the project's directory `./app`. */
export function withFiles(
  image: string,
  version: number,
  {
    subpath = 'files',
    volumeLabels = {},
    ...parts
  }: Parts & { subpath?: string; volumeLabels?: object } = {},
) {
  const labels = {
    'shoal.volume.folder': './app',
    'shoal.volume.folder.files': `files:${version}`,
    ...volumeLabels,
  };
  const mounts = [{ type: 'volume', source: 'app', target: '/app', volume: { subpath, labels } } as const];
  return app(image, { ...parts, task: { container: { image, mounts } } });
}

export class Stack extends SimulatedStack {
  override agentsStep(): boolean {
    const reports = volumeReports(this.view);
    this.commit(reports);
    return super.agentsStep() || reports.length > 0;
  }

  task(name: string): Task {
    return this.tasksOf(name).findLast(isActive) as Task;
  }

  turnUnhealthy(name: string): void {
    this.settle();
    const task = this.task(name);
    this.report(task, { ...task.status, fault: 'unhealthy', error: `${FAULT_WORDS.unhealthy}: no response` });
  }

  rulesOf(name: string) {
    return this.rulesOfTask(this.task(name));
  }

  rulesOfTask(task: Task) {
    return lifecycleOf(this.view, task).lifecycle;
  }
}

export function running(...services: ReturnType<typeof spec>[]): Stack {
  const sim = new Stack();
  sim.deploy(services);
  sim.advance(MINUTE_MS);
  return sim;
}
