import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { BACKUP_TYPE, type BackupHeader, readBackup } from '#manager/api/backup.ts';
import { systemRandom } from '#proto/base/random.ts';
import { clientFor } from '../context.ts';
import { humanSize } from '../output.ts';
import { checkNewFile, readBackupFile, writeBackupFile } from './backup-file.ts';

export interface BackupOpts {
  readonly passphraseFile?: string;
  readonly stale: boolean;
}

/** Writes the state of the running cluster to a new file and checks that it can be read. */
export async function backupSwarm(file: string, opts: BackupOpts, command: Command): Promise<void> {
  const path = resolve(file);
  const passphrase = passphraseIn(opts.passphraseFile);
  checkNewFile(path);
  const query = { stale: String(opts.stale), secrets: String(passphrase !== undefined) };
  const response = await clientFor(command).open('GET', '/shoal/backup', { query });
  const bytes = await writeBackupFile(path, response, { passphrase, random: systemRandom });
  const header = await checkedHeader(path, passphrase);
  console.log(`${path}: ${humanSize(bytes)}, ${describeBackup(header)}.`);
  if (passphrase === undefined) {
    console.log(
      'It is not encrypted, and anyone who can read it can become a manager of this cluster: protect it like a key.',
    );
  }
  if (header.Secrets === 'left out')
    console.log('The data of secrets is left out: use --passphrase-file to include it.');
}

export interface RestoreOpts {
  readonly passphraseFile?: string;
  readonly advertiseAddr: string;
  readonly listenAddr: string;
  readonly availability: string;
  readonly dryRun: boolean;
}

/** Creates a cluster from a backup. */
export async function restoreSwarm(file: string, opts: RestoreOpts, command: Command): Promise<void> {
  const path = resolve(file);
  const passphrase = passphraseIn(opts.passphraseFile);
  const header = await checkedHeader(path, passphrase);
  console.log(`${path}: ${describeBackup(header)}.`);
  if (opts.dryRun) return;
  const { advertiseAddr, listenAddr, availability } = opts;
  const { NodeID } = await clientFor(command).call<{ NodeID: string }>('POST', '/shoal/restore', {
    query: {
      ...(advertiseAddr !== '' && { AdvertiseAddr: advertiseAddr }),
      ListenAddr: listenAddr,
      Availability: availability,
    },
    content: { type: BACKUP_TYPE, data: readBackupFile(path, passphrase) },
  });
  console.log(`\nThe cluster is restored: node ${NodeID} is its only manager.`);
  console.log('Nodes that do not find it: "shoal swarm leave --force" there, then "shoal swarm join".');
}

/** Reads the whole file first, so that a damaged backup is found before the cluster is created. */
async function checkedHeader(path: string, passphrase: string | undefined): Promise<BackupHeader> {
  const { header, chunks } = await readBackup(readBackupFile(path, passphrase));
  for await (const _chunk of chunks);
  return header;
}

function describeBackup({ ClusterID, CreatedAt, Index, Version, Counts }: BackupHeader): string {
  const { Nodes, Services, Networks, Tasks } = Counts;
  const counts = `${Nodes} nodes, ${Services} services, ${Networks} networks, ${Tasks} tasks`;
  return `cluster ${ClusterID} at ${CreatedAt} (entry ${Index}, Shoal ${Version}): ${counts}`;
}

function passphraseIn(file: string | undefined): string | undefined {
  if (file === undefined) return undefined;
  const passphrase = readFileSync(file, 'utf8').trim();
  if (passphrase === '') throw new Error(`${file} is empty: expected a passphrase`);
  return passphrase;
}
