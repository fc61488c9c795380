import { findProblems } from '#manager/observe/status/problems/find.ts';
import { servicesOfStack } from '#manager/orchestrator/stacks.ts';
import { admitted } from '#manager/projects/guard.ts';
import { newRun, putTest, type RunRequest } from '#manager/restore-tests/plan/requests.ts';
import { planSchedule, testedStacksOf } from '#manager/restore-tests/plan/schedule.ts';
import { advance } from '#manager/restore-tests/plan/stages.ts';
import { TABLES } from '#manager/store/schema.ts';
import { assert } from '#proto/base/assert.ts';
import { systemRandom as random } from '#proto/base/random.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { MachineLoad } from '#proto/types/load.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ContainerSpec, LabelMap, Mount, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import { repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import type { RestoreTest, TestResult, TestStage } from '#proto/types/volumes/restore-test.ts';
import { OperatedCluster, REPOSITORY } from '../orchestrator/volumes/operations/operated-cluster.ts';

export const GB = 1e9;
const IDLE = {
  nanoCpus: 0,
  cpus: 2,
  memoryBytes: 0,
  memoryTotalBytes: 8 * GB,
  diskBytes: 0,
  diskTotalBytes: 100 * GB,
};
const STEPS_MAX = 100;

export function saved(source: string, labels: LabelMap = {}): Mount {
  return { type: 'volume', source, target: '/data', volume: { labels: { ...REPOSITORY, ...labels } } };
}

type Member = Partial<Omit<ServiceSpec, 'task'>> & { readonly task?: Partial<TaskSpec> };

/** A cluster whose leader runs restore tests. A check succeeds if its command is `true`. */
export class TestedCluster extends OperatedCluster {
  backups: StoredBackup[] = [];
  machines: Record<string, Partial<MachineLoad>> = {};
  /** The name of the last temporary stack. */
  copy = '';

  constructor() {
    super();
    this.outcome = (_task, { container: { command } }, step) => {
      if (step !== 'run' || command === undefined) return 'works';
      return command.at(-1) === 'true' ? 'completes' : 'fails';
    };
  }

  member(name: string, container: Partial<ContainerSpec> = {}, spec: Member = {}): ServiceId {
    const labels = { [STACK_LABEL]: name.split('_')[0] ?? '', 'shoal.names': 'compose', ...spec.labels };
    const id = this.service(name, {
      ...spec,
      labels,
      task: { ...spec.task, container: { image: 'app:1', ...container } },
    });
    this.advance(10_000);
    return id;
  }

  backUp(...names: string[]): void {
    const { clusterId, epoch } = repositoryAccessOf(this.view, REPOSITORY);
    for (const name of names) {
      const { data } = this.volume(name);
      assert(data !== undefined, `volume ${name} has data`);
      const id = `abcd000${this.backups.length}`;
      this.backups.push({
        id,
        clusterId,
        epoch,
        atMs: this.nowMs,
        sizeBytes: 20 * GB,
        volume: { name, ...data.stamp },
      });
    }
  }

  get row(): RestoreTest | undefined {
    return this.view.restoreTests.get('shop');
  }

  get copies(): Service[] {
    return servicesOfStack(this.view, this.copy);
  }

  get problems(): string[] {
    return findProblems({ view: this.view, nowMs: this.nowMs }).map(({ summary }) => summary);
  }

  /** The rows of all tables that mention a temporary stack. */
  get leftovers(): string[] {
    return TABLES.filter((table) => table !== 'restoreTest')
      .flatMap((table) => [...this.view[`${table}s`].all()].map((row) => JSON.stringify(row)))
      .filter((row) => row.includes('restore-test-'));
  }

  begin(request: RunRequest = {}, caller: Caller = ADMINISTRATOR, stack = 'shop'): void {
    const { view, nowMs } = this;
    const run = newRun({ view, stack }, request, { random, nowMs });
    const change = putTest({ ...view.restoreTests.get(stack), id: stack, run });
    this.commit(admitted({ view: () => view, draft: () => this.draft() }, caller, [change]));
    this.copy = run.copy;
  }

  /** Runs one iteration of the leader's duty, and lets two seconds pass. */
  tick(leadsSinceMs = 0): void {
    const loads = { of: () => undefined, machineOf: (id: string) => ({ ...IDLE, ...this.machines[id] }) };
    const catalog = { backups: this.backups, access: repositoryAccessOf(this.view, REPOSITORY) };
    for (const stack of testedStacksOf(this.view)) {
      const { view, nowMs } = this;
      const row = view.restoreTests.get(stack);
      const survey = { catalog, random, usage: this.context.usage, draft: this.draft() };
      this.commit(
        row?.run
          ? advance(view, row, { nowMs, leadsSinceMs, loads, survey })
          : planSchedule({ view, stack }, { random, nowMs }),
      );
    }
    this.advance(2_000);
  }

  /** Continues until the test of `shop` is in this stage; without one, until its end. Returns the last result. */
  until(stage?: TestStage): TestResult | undefined {
    for (let steps = 0; this.row?.run?.stage !== stage; steps++) {
      assert(steps < STEPS_MAX, `the test reaches ${stage}: ${JSON.stringify(this.row)} ${this.leftovers}`);
      this.tick();
    }
    return this.row?.last;
  }
}

/** Returns a cluster with the service `shop_db`, whose volume `shop_data` has a backup. */
export function shop(spec: Member = {}, labels: LabelMap = {}): TestedCluster {
  const cluster = new TestedCluster();
  cluster.member('shop_db', { mounts: [saved('shop_data', labels)] }, spec);
  cluster.backUp('shop_data');
  return cluster;
}
