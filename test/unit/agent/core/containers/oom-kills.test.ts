import test from 'ava';
import { Container } from '#agent/core/containers/container.ts';
import { noteOomKills } from '#agent/core/containers/oom-kills.ts';
import { type ContainerSpec, NEW_RUN } from '#agent/core/containers/record.ts';
import { ContainerIo } from '#agent/core/execs/io.ts';

function containerWith(hostConfig: ContainerSpec['hostConfig']): Container {
  const storage = { write: () => undefined, committed: async () => undefined, commitSync: () => undefined };
  const record = { spec: { hostConfig } as ContainerSpec, run: NEW_RUN };
  return new Container(record, { io: new ContainerIo({ stdinOnce: false }), storage });
}

function note(container: Container, kills: number, hits: number, atMs = 1) {
  noteOomKills(container, { oomKills: () => kills, memoryLimitHits: () => hits }, atMs);
  return container.run.oomKill;
}

test('oom kills: each is recorded once, with the limit only if the container has reached it since', (t) => {
  const container = containerWith({ Memory: 64 });
  t.is(note(container, 0, 5), undefined);
  t.deepEqual(note(container, 1, 9, 10), { count: 1, atMs: 10, limitBytes: 64 });
  t.deepEqual(note(container, 1, 9, 20), { count: 1, atMs: 10, limitBytes: 64 });
  t.deepEqual(note(container, 2, 9, 30), { count: 2, atMs: 30 });
});

test('oom kills: a notification without a kill in this container does not explain its exit', (t) => {
  const container = containerWith({});
  container.noteRun({ oomKilled: true });
  note(container, 0, 0);
  t.false(container.exit().oomKilled);
  note(container, 1, 0);
  t.true(container.exit().oomKilled);
});
