import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import test from 'ava';
import { readBackupFile } from '#deploy/machine/state/backup-file.ts';
import { type BackupModules, backup, backupOf, readBackup } from '#manager/api/backup.ts';
import { type OperatorApiModules, operatorRoutes } from '#manager/api/operator.ts';
import { LeadershipTimer } from '#manager/consensus/client/leadership-timer.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import { BACKUP_FILE_TYPE } from '#proto/api/managers.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { ApiRequest, Reply } from '#proto/http/types.ts';
import { callRoutes } from '#test/support/routes.ts';
import { service } from '#test/support/store-changes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { ApiLab, SELF } from './lab.ts';

const PASSPHRASE = 'correct horse';
const NOW_MS = 1_800_000_000_000;

function modulesOf({ opened }: ApiLab): BackupModules {
  const { store, log, machine, clock } = opened;
  const leadWatch = new LeadershipTimer({ consensus: log, clock });
  return { nodeId: SELF, store, consensus: log, leadWatch, machine };
}

async function replyOf(modules: BackupModules, query = ''): Promise<Extract<Reply, { kind: 'stream' }>> {
  const json = async (): Promise<unknown> => ({ Passphrase: PASSPHRASE });
  const request = { query: new URLSearchParams(query), signal: new AbortController().signal, json };
  const reply = await backup(modules, request as ApiRequest, new VirtualClock(NOW_MS));
  if (reply.kind !== 'stream') throw new Error('a stream is expected');
  return reply;
}

async function bytesOf(modules: BackupModules): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of backupOf(modules, new VirtualClock(NOW_MS))) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

async function* inPieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

test('backup: restores the same state, however the stream is cut', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(service('web'), service('db'));
  const bytes = await bytesOf(modulesOf(lab));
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
  const bytes = backupOf(modulesOf(lab), new VirtualClock(NOW_MS));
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
  const bytes = await bytesOf(modulesOf(lab));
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
  await t.throwsAsync(replyOf(refusing), {
    message: /The swarm does not have a leader/,
  });
  t.is((await replyOf(refusing, 'stale=1')).contentType, BACKUP_FILE_TYPE);
});

test('backup: is refused without a passphrase, and shows no key or secret with one', async (t) => {
  await using lab = await ApiLab.open();
  await lab.control.secrets.create({ name: 'db', data: Buffer.from('planted-value') });
  const routes = operatorRoutes({
    manager: () => modulesOf(lab),
    clock: lab.opened.clock,
  } as unknown as OperatorApiModules);
  const call = async (method: string, json: object): Promise<[number, Buffer]> => {
    const body = Buffer.from(JSON.stringify(json));
    const headers = { 'content-type': 'application/json', 'content-length': String(body.length) };
    const reply = await callRoutes(routes, { method, target: '/shoal/backup', headers, body });
    return [reply.status, Buffer.from(reply.body)];
  };
  t.is((await call('GET', {}))[0], 404);
  for (const json of [{}, { Passphrase: '' }, { Passphrase: ' \n' }])
    t.is((await call('POST', json))[0], 400);

  const file = await buffer((await replyOf(modulesOf(lab))).body);
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-test-backup-'));
  const path = join(folder.path, 'backup');
  writeFileSync(path, file);
  const opened = await buffer(readBackupFile(path, PASSPHRASE));
  for (const value of ['planted-value', 'PRIVATE KEY', lab.view.cluster?.joinSecrets.manager ?? ''])
    t.deepEqual([opened.includes(value), file.includes(value)], [true, false], value);
  await t.throwsAsync(buffer(readBackupFile(path, undefined)), { message: /is encrypted/ });
});
