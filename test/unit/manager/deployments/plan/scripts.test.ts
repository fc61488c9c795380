import test from 'ava';
import { taskWarningsOf } from '#manager/deployments/api/task-warnings.ts';
import { TaskState } from '#proto/types/states.ts';
import { app, db, MINUTE_MS, ONCE, Stack } from './compose-stack.ts';
import { JOB, type Parts } from './simulated-stack.ts';

/* Migrations that are ordinary services, and that no other service waits for. */

const NO_RESTART = { labels: { 'shoal.by-role': 'restart' } };
const stackOf = (tag: string | number, parts: Parts) => [
  db(1),
  app(`seed:${tag}`, { after: 'db', ...parts }),
];

/** Records each run of `seed` by its tag. Tags that are numbers exit with 0. */
class Scripts extends Stack {
  readonly #runs = new Map<string, string>();
  readonly parts: Parts;

  constructor(parts: Parts, ...tags: (string | number)[]) {
    super();
    this.parts = parts;
    for (let tag = 1; tag < 10; tag++) this.actsAs.set(`seed:${tag}`, 'ends');
    const { outcome } = this;
    this.outcome = (task, spec, step) => {
      const [name, tag = ''] = spec.container.image.split(':');
      if (name === 'seed' && step === 'start') this.#runs.set(task.id, tag);
      return outcome(task, spec, step);
    };
    for (const tag of tags) this.deploy(stackOf(tag, parts));
  }

  get runs(): string {
    this.advance(MINUTE_MS);
    return [...this.#runs.values()].join(' ');
  }

  get warnings(): string {
    return taskWarningsOf(this.view, this.deployment()).join('\n');
  }

  beginRollback(restores: number): void {
    this.submit(this.deployment(restores).spec.services, { restores, replaces: true });
  }

  rollBack(restores: number): string {
    this.beginRollback(restores);
    return this.finish();
  }
}

for (const [kind, parts] of Object.entries({ 'restart "no"': ONCE, 'no restart': NO_RESTART })) {
  test(`${kind}: rollbacks in both directions restore the spec without a run`, (t) => {
    const sim = new Scripts(parts, 1, 2, 3);
    for (const number of [2, 1, 3]) {
      t.deepEqual([sim.rollBack(number), sim.specs()], ['succeeded', `db:1 seed:${number}`]);
      t.deepEqual([sim.runs, sim.unwritten(), sim.warnings], ['1 2 3', [], '']);
    }
  });

  test(`${kind}: a rollback to a version whose task has left the history runs nothing`, (t) => {
    const sim = new Scripts(parts, 1, 2, 3, 4, 5, 6, 7, 8);
    t.false(sim.tasksOf('seed').some((task) => sim.imageOf(task) === 'seed:1'));
    t.deepEqual([sim.rollBack(1), sim.runs], ['succeeded', '1 2 3 4 5 6 7 8']);
  });

  for (const [tag, result, runs] of [
    [1, 'succeeded', '1 2'],
    [2, 'succeeded', '1 2 2'],
    [3, 'succeeded', '1 2 3'],
  ] as const)
    test(`${kind}: after a rollback, a deployment of version ${tag} leaves the runs ${runs}`, (t) => {
      const sim = new Scripts(parts, 1, 2);
      sim.rollBack(1);
      t.deepEqual([sim.deploy(stackOf(tag, parts)), sim.runs], [result, runs]);
    });

  test(`${kind}: after a rollback, neither a new label nor a failed deployment runs the old version`, (t) => {
    const sim = new Scripts(parts, 1, 2);
    sim.rollBack(1);
    const labelled = { ...parts, labels: { ...NO_RESTART.labels, team: 'a' } };
    t.deepEqual([sim.deploy(stackOf(1, labelled)), sim.runs], ['succeeded', '1 2']);
    t.is(sim.deploy(stackOf('bad', parts)), 'rolled-back');
    t.regex(sim.runs, /^1 2( bad)+$/);
  });

  test(`${kind}: a rollback runs nothing after a version that has failed late`, (t) => {
    const sim = new Scripts(parts, 1, 'long');
    sim.actsAs.set('seed:long', 'crash');
    sim.advance(MINUTE_MS);
    t.is(sim.rollBack(1), 'succeeded');
    t.regex(sim.runs, /^1( long)+$/);
  });

  test(`${kind}: a rollback starts a worker whose later version has exited with 0`, (t) => {
    const sim = new Scripts(parts, 'worker', 2, 3);
    t.deepEqual([sim.rollBack(1), sim.images()], ['succeeded', 'db:1 seed:worker']);
  });

  test(`${kind}: a rollback starts a server that had exited with 0`, (t) => {
    const sim = new Scripts(parts, 'server');
    sim.report(sim.task('seed'), { state: TaskState.Complete, hasListened: true });
    sim.deploy(stackOf('next', parts));
    t.deepEqual([sim.rollBack(1), sim.images()], ['succeeded', 'db:1 seed:server']);
  });

  for (const [what, begin, runs] of [
    ['a rollback', (sim: Scripts) => sim.beginRollback(1), '1 long'],
    ['a new version', (sim: Scripts) => sim.submit(stackOf(3, parts)), '1 long 3'],
    ['a new database', (sim: Scripts) => sim.submit(stackOf('long', parts).with(0, db(2))), '1 long'],
    ['its removal', (sim: Scripts) => sim.submit([db(1)]), '1 long'],
  ] as const) {
    test(`${kind}: ${what} waits for a run that has outlasted its deployment`, (t) => {
      const sim = new Scripts(parts, 1, 'long');
      begin(sim);
      sim.advance(5 * MINUTE_MS);
      t.is(sim.images(), 'db:1 seed:long');
      t.regex(sim.progress().summary, /^waits for shop_seed, which may be migrating data/);
      sim.actsAs.set('seed:long', 'ends');
      t.deepEqual([sim.finish(), sim.runs, sim.warnings], ['succeeded', runs, '']);
    });

    if (what !== 'a new database')
      test(`${kind}: ${what} stops a run at its deadline, with a warning`, (t) => {
        const sim = new Scripts(parts, 1, 'long');
        begin(sim);
        t.deepEqual([sim.finish(), Math.round(sim.seconds() / 60)], ['succeeded', 10]);
        t.regex(sim.warnings, /^shop_seed: deployment 3 stopped its task/);
        t.deepEqual([sim.runs, sim.images()], [runs, 'db:1']);
      });
  }

  test(`${kind}: the advice of a waiting rollback stops the run, and starts no other`, (t) => {
    const sim = new Scripts(parts, 1, 'long');
    sim.beginRollback(1);
    sim.settle();
    t.regex(sim.progress().summary, /abort shop", "shoal stop shop_seed" and "shoal stack rollback shop 1"$/);
    sim.abort();
    t.is(sim.finish(), 'aborted');
    sim.commit([{ kind: 'setStopped', serviceId: sim.idOf('seed'), on: true }]);
    t.deepEqual([sim.rollBack(1), sim.runs, sim.images()], ['succeeded', '1 long', 'db:1']);
  });

  test(`${kind}: a running script delays no deployment of other services`, (t) => {
    const sim = new Scripts(parts, 1, 'long');
    t.is(sim.deploy([...stackOf('long', parts), app('web:1')]), 'succeeded');
    t.true(sim.seconds() < 60);
  });

  test(`${kind}: a removal waits for the first run only if the file declares a step`, (t) => {
    const sim = new Scripts(parts, 'long');
    sim.submit([db(1)]);
    sim.advance(30_000);
    t.is(sim.images(), parts === ONCE ? 'db:1 seed:long' : 'db:1');
  });
}

for (const [kind, parts] of Object.entries({ 'a script': ONCE, 'a job': JOB }))
  test(`a rollback warns of ${kind} that an abort of the replaced deployment has stopped`, (t) => {
    const sim = new Scripts(parts, 1);
    sim.submit(stackOf('long', parts), { observeMs: MINUTE_MS });
    sim.settle();
    sim.beginRollback(1);
    sim.advance(1_000);
    sim.abort(2);
    t.deepEqual([sim.finish(), sim.runs, sim.images()], ['succeeded', '1 long', 'db:1']);
    t.regex(sim.warnings, /^shop_seed: deployment 3 stopped its task/);
  });
