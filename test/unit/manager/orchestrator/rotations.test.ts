import test from 'ava';
import { planRotation } from '#manager/control/secret-rotation.ts';
import { putSecretOrConfig } from '#manager/orchestrator/secret-versions.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { type Parts, SimulatedStack, spec } from '../deployments/plan/simulated-stack.ts';

const MINUTE_MS = 60_000;

function reader(name: string, parts: Parts = {}): ServiceSpec {
  const file = { name: 'key', uid: '0', gid: '0', mode: 0o444 };
  const secrets = [{ id: 'good' as SecretOrConfigId, name: 'key', file }];
  return spec(`${name}:1`, { ...parts, task: { container: { image: `${name}:1`, secrets } } });
}

/** Each version of the secret `key` has its value as its id. The service `web` fails with values that begin with `bad`. */
class Keys extends SimulatedStack {
  constructor(web: Parts = {}) {
    super();
    const usual = this.outcome;
    this.outcome = (task, template, step) => {
      const { image, secrets } = template.container;
      const isBad = image === 'web:1' && secrets?.[0]?.id.startsWith('bad');
      return isBad && step === 'start' ? 'fails' : usual(task, template, step);
    };
    const first = { name: 'key', data: Buffer.from('good') };
    this.commit([{ kind: 'keepRevisions' }, putSecretOrConfig('secret', 'good' as SecretOrConfigId, first)]);
    this.deploy([reader('api', { replicas: 2 }), reader('web', web)]);
  }

  rotate(value: string, ms = MINUTE_MS): void {
    this.advance(1);
    const next = { id: value as SecretOrConfigId, data: Buffer.from(value) };
    this.commit(planRotation(this.view, 'secret', this.view.secrets.byName('key')!, next).changes);
    if (ms > 0) this.advance(ms);
  }

  /** The value of each running task. */
  get used(): string {
    return ['api', 'web']
      .flatMap((name) => this.running(this.idOf(name)))
      .map(({ serviceId, specVersion }) => this.view.revision(serviceId, specVersion)?.task)
      .map((task) => task?.container.secrets?.[0]?.id)
      .join(' ');
  }

  labelsOf(value: string): object {
    return this.view.secrets.get(value as SecretOrConfigId)?.spec.labels ?? {};
  }
}

const REVOKED = { 'shoal.version-of': 'key', 'shoal.revoked': 'true' };

for (const failureAction of ['pause', 'rollback', 'continue'] as const)
  test(`a rotation that one service fails with is undone for all, with the failure action ${failureAction}`, (t) => {
    const sim = new Keys({ update: { failureAction } });
    sim.rotate('bad');
    t.is(sim.used, 'good good good');
    t.is(sim.view.secrets.byName('key')?.id, 'good' as SecretOrConfigId);
    t.deepEqual([sim.labelsOf('good'), sim.labelsOf('bad')], [{}, REVOKED]);
    t.deepEqual(sim.unwritten(), []);
  });

test('a rotation that has succeeded stays, whatever fails later', (t) => {
  const sim = new Keys();
  sim.rotate('new');
  t.deepEqual([sim.labelsOf('good'), sim.labelsOf('new')], [REVOKED, {}]);
  sim.actsAs.set('web:1', 'bad');
  sim.crash('web');
  sim.advance(MINUTE_MS);
  t.is(sim.view.secrets.byName('key')?.id, 'new' as SecretOrConfigId);
});

test('a failed rotation restores the last value that has run, and revokes no less than before', (t) => {
  const sim = new Keys();
  sim.rotate('new');
  sim.rotate('untried', 0);
  sim.rotate('bad');
  t.is(sim.used, 'new new new');
  t.deepEqual([sim.labelsOf('new'), sim.labelsOf('untried')], [{}, REVOKED]);
});

test('a start-first service keeps its task through a rotation that is undone', (t) => {
  const sim = new Keys({ update: { order: 'start-first' } });
  sim.keepRunning('web', 1);
  sim.rotate('bad');
  t.is(sim.used, 'good good good');
});

test('a step that has ended runs neither in a rotation nor in its undoing', (t) => {
  const sim = new Keys();
  sim.actsAs.set('seed:1', 'ends');
  const seed = reader('seed', { labels: { 'shoal.by-role': 'restart' } });
  sim.deploy([reader('api', { replicas: 2 }), reader('web'), seed]);
  sim.advance(MINUTE_MS);
  for (const value of ['bad', 'new']) sim.rotate(value);
  t.deepEqual([sim.used, sim.tasksOf('seed').length], ['new new new', 1]);
});
