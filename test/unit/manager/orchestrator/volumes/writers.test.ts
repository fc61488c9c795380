import test from 'ava';
import type { DecideOutcome } from '../../leader/simulated-cluster.ts';
import { mount, ReportingCluster } from './reporting-cluster.ts';

const DATA = [mount('data')];
const START_FIRST = { update: { order: 'start-first' }, rollback: { order: 'start-first' } } as const;
const neverStops: DecideOutcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
const works: DecideOutcome = () => 'works';

test('writers: a start-first update, its canary and its rollback stop the old task first', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA, { ...START_FIRST, labels: { 'shoal.update.canary': '1' } });
  sim.image(db, 'db:2');
  sim.advance(3_600_000);
  t.is(sim.describeTasks(db), '1:db:2@a');
  sim.outcome = (_task, spec, step) =>
    spec.container.image === 'db:3' && step === 'start' ? 'fails' : 'works';
  sim.image(db, 'db:3');
  sim.advance(3_600_000);
  t.is(sim.get(db).update?.state, 'rollback_completed');
  t.is(sim.describeTasks(db), '1:db:2@a');
  t.is(sim.writersMax, 1);
});

for (const [title, allowing] of [
  ['the label allows it', mount('data', { 'shoal.volume.overlap': 'true' })],
  ['they only read', { ...mount('data'), readOnly: true }],
] as const)
  test(`writers: the tasks of a start-first update overlap on the data's node if ${title}`, (t) => {
    const sim = new ReportingCluster();
    const db = sim.deploy('db', [allowing], START_FIRST);
    sim.image(db, 'db:2');
    sim.advance(60_000);
    t.is(sim.describeTasks(db), '1:db:2@a');
    t.is(sim.writersMax, 2);
  });

test('writers: a successor waits for a task that does not stop, however long', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  sim.outcome = neverStops;
  sim.image(db, 'db:2');
  sim.advance(3_600_000);
  t.is(sim.describeTasks(db), '');
  sim.outcome = works;
  sim.settle();
  t.is(sim.describeTasks(db), '1:db:2@a');
  t.is(sim.writersMax, 1);
});

test('writers: a service that is removed and created again, or scaled to 0 and 1, waits for its old task', (t) => {
  const sim = new ReportingCluster();
  const old = sim.deploy('old', DATA);
  sim.outcome = neverStops;
  sim.removeService(old);
  const db = sim.deploy('db', DATA);
  sim.advance(3_600_000);
  t.regex(sim.reason(db), /^volume data is in use until task old\.1\.\w+ has stopped$/);
  sim.outcome = works;
  sim.settle();
  sim.outcome = neverStops;
  for (const replicas of [0, 1]) sim.deploy('db', DATA, { mode: { kind: 'replicated', replicas } });
  t.regex(sim.reason(db), /until task db\.1\./);
  sim.outcome = works;
  sim.settle();
  t.is(sim.describeTasks(db), '1:db:1@a');
  t.is(sim.writersMax, 1);
});

for (const isBefore of [true, false])
  test(`writers: an update ${isBefore ? 'before' : 'after'} a node is found down by mistake starts no second task`, (t) => {
    const sim = new ReportingCluster();
    const db = sim.deploy('db', DATA, START_FIRST);
    sim.outcome = neverStops;
    if (isBefore) sim.image(db, 'db:2');
    sim.settle();
    sim.nodeState('a', 'down');
    sim.settle();
    sim.image(db, 'db:2');
    sim.advance(30_000);
    sim.nodeState('a', 'ready');
    sim.advance(120_000);
    sim.outcome = works;
    sim.settle();
    t.is(sim.describeTasks(db), '1:db:2@a');
    t.is(sim.writersMax, 1);
  });
