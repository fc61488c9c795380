import test from 'ava';
import { type BackupModules, backup, readBackup } from '#manager/api/backup.ts';
import { LeadershipTimer } from '#manager/consensus/client/leadership-timer.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import { BACKUP_TYPE } from '#proto/api/managers.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import { anyDeployment } from '#test/support/arbitrary/deployments.ts';
import fc from '#test/support/fast-check.ts';
import { service } from '#test/support/store-changes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { ApiLab, SELF, web } from './lab.ts';

const NOW_MS = 1_800_000_000_000;

function modulesOf({ opened }: ApiLab): BackupModules {
  const { store, log, machine, clock } = opened;
  const leadWatch = new LeadershipTimer({ consensus: log, clock });
  return { nodeId: SELF, store, consensus: log, leadWatch, machine };
}

function request(query = ''): ApiRequest {
  return { query: new URLSearchParams(query), signal: new AbortController().signal } as ApiRequest;
}

async function backupOf(modules: BackupModules, query = ''): Promise<Buffer> {
  const reply = await backup(modules, request(query), new VirtualClock(NOW_MS));
  if (reply.kind !== 'stream') throw new Error('a stream is expected');
  const chunks: Uint8Array[] = [];
  for await (const chunk of reply.body) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

async function* inPieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

test('backup: restores the same state, however the stream is cut', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(service('web'), service('db'));
  const bytes = await backupOf(modulesOf(lab));
  for (const size of [1, 7, 4096, bytes.length]) {
    const { header, chunks } = await readBackup(inPieces(bytes, size));
    t.is(header.ClusterID, lab.view.cluster?.id as string as typeof header.ClusterID);
    t.is(header.CreatedAt, new Date(NOW_MS).toISOString());
    t.is(header.Index, lab.view.version);
    t.is(header.Counts.Services, 2);
    const machine = new StoreMachine();
    await machine.restore(chunks, header.Index);
    t.is(machine.hash(), lab.opened.machine.hash());
  }
});

test('backup: excludes changes made while it is written', async (t) => {
  await using lab = await ApiLab.open();
  const reply = await backup(modulesOf(lab), request(), new VirtualClock(NOW_MS));
  if (reply.kind !== 'stream') return t.fail();
  const bytes = reply.body[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>;
  const first = await bytes.next();
  const { version } = lab.view;
  await lab.write(service('late'));
  const rest: Uint8Array[] = [first.value as Uint8Array];
  for (let next = await bytes.next(); !next.done; next = await bytes.next()) rest.push(next.value);
  const { header, chunks } = await readBackup(inPieces(Buffer.concat(rest), 4096));
  const machine = new StoreMachine();
  await machine.restore(chunks, header.Index);
  t.is(header.Index, version);
  t.is(machine.view().services.byName('late'), undefined);
});

test('backup: a truncated one is refused', async (t) => {
  await using lab = await ApiLab.open();
  const bytes = await backupOf(modulesOf(lab));
  const { header, chunks } = await readBackup(inPieces(bytes.subarray(0, -10), 4096));
  await t.throwsAsync(new StoreMachine().restore(chunks, header.Index));
  await t.throwsAsync(readBackup(inPieces(Buffer.from('something else'), 4)), {
    message: /invalid backup: it has an invalid header/,
  });
  const newer = Buffer.from(`${JSON.stringify({ ...header, Format: 9 })}\n`);
  await t.throwsAsync(readBackup(inPieces(newer, 50)), {
    message: /format 9 of Shoal .* reads only up to 1/,
  });
});

test('backup: without a leader only ?stale=1 works', async (t) => {
  await using lab = await ApiLab.open();
  lab.opened.log.loseLeadership();
  const modules = modulesOf(lab);
  const refusing = {
    ...modules,
    store: {
      view: () => modules.store.view(),
      readBarrier: () => Promise.reject(new ShoalError('UNAVAILABLE', 'nobody leads')),
    },
  };
  await t.throwsAsync(backup(refusing, request(), new VirtualClock(NOW_MS)), {
    message: /The swarm does not have a leader/,
  });
  const reply = await backup(refusing, request('stale=1'), new VirtualClock(NOW_MS));
  t.is(reply.kind === 'stream' && reply.contentType, BACKUP_TYPE);
});

test('backup without secrets: contains neither their data nor parts of unfinished changes', async (t) => {
  await using lab = await ApiLab.open();
  const spec = { Name: 'db', Data: Buffer.from('planted-value').toString('base64') };
  t.is((await lab.call('POST', '/secrets/create', spec)).status, 201);
  const complete = await backupOf(modulesOf(lab));
  const without = await backupOf(modulesOf(lab), 'secrets=0');
  t.true(complete.includes('planted-value'));
  t.false(without.includes('planted-value'));
  const { header, chunks } = await readBackup(inPieces(without, 4096));
  t.is(header.Secrets, 'left out');
  const machine = new StoreMachine();
  await machine.restore(chunks, header.Index);
  t.is(machine.view().secrets.byName('db')?.spec.data.length, 0);
});

test('backup without secrets: has no registry password of a service, its earlier specs or a deployment', async (t) => {
  await using lab = await ApiLab.open({}, false);
  await lab.write({ kind: 'keepRevisions' });
  const auth = { username: 'ann', password: 'planted-value' };
  const headers = { 'x-registry-auth': btoa(JSON.stringify(auth)) };
  await lab.call('POST', '/services/create', web(), headers);
  const { id, spec } = lab.view.services.byName('web') ?? t.fail();
  await lab.write({ kind: 'putService', service: { id, spec: { ...spec, labels: { a: 'b' } } } });
  const [deployment = t.fail()] = await fc.sample(anyDeployment, { numRuns: 1, seed: 1 });
  const changed = [{ name: 'web', serviceId: id, action: 'update', atMs: 0, before: spec }] as const;
  await lab.write({
    kind: 'putDeployment',
    deployment: {
      ...deployment,
      spec: { ...deployment.spec, services: [spec] },
      status: { ...deployment.status, changed },
    },
  });
  const without = await backupOf(modulesOf(lab), 'secrets=0');
  t.false(without.includes('planted-value'));
  t.true((await backupOf(modulesOf(lab))).includes('planted-value'), 'the store keeps it');
  const { header, chunks } = await readBackup(inPieces(without, 4096));
  const machine = new StoreMachine();
  await machine.restore(chunks, header.Index);
  t.is(machine.view().services.byName('web')?.spec.task.container.image, 'nginx:1');
});
