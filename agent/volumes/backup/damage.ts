import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { RepositoryFindings } from '#proto/types/volumes/backup-state.ts';
import { LOCK_WAIT_MS_MAX, type LockModules, whenUnlocked } from './locks.ts';
import { parseFault } from './output.ts';
import { type Credentials, isFolder, PATIENT } from './restic.ts';

/*
 * Finds and repairs damage in a repository. restic stores no data that its index lists, whether or not the storage still has it.
 * So a repair takes the bad files ("packs") out of the index, and the next backup of each volume then stores that data again.
 */

/** The part `number` of all data, from 1 to `of`. */
export interface DataPart {
  readonly number: number;
  readonly of: number;
}

interface Faults {
  lost: number;
  isIncomplete: boolean;
  readonly rotten: string[];
}

/** Checks take no lock, so that backups go on. One that meets a prune sees damage that the next does not. */
const LOOKS_MAX = 3;
/** `restic check` prints this when it has compared the index with the files, and begins the part that takes long. */
const INDEX_CHECKED = 'check snapshots';
const ROTTEN_MAX = 100;
/** From this version on, restic saves what it can of a pack with wrong contents, and deletes it. */
const REPAIRS_PACKS_SINCE = 17;

/** Returns how many of the files that the index lists are missing or cut short. */
export async function countLostFiles(
  access: Credentials,
  modules: LockModules,
  signal: AbortSignal,
): Promise<number> {
  return (await confirmedFaults(access, undefined, modules, signal)).lost;
}

export async function repairIndex(
  access: Credentials,
  modules: LockModules,
  signal: AbortSignal,
): Promise<void> {
  await callAlone(access, ['rebuild-index'], modules, signal);
}

/** Throws while the repository has a file that is known to have wrong contents: a new backup may rely on it. */
export async function refuseRotten(
  access: RepositoryAccess,
  modules: LockModules,
  signal: AbortSignal,
): Promise<void> {
  const present = await presentPacks(access, access.rottenPacks, modules, signal);
  if (present.length > 0) throw refused(`repository ${access.repository} is damaged: ${rottenText(present)}`);
}

/** Reads a part of the data back, checks that all backups are complete, and repairs what it can. */
export async function verify(
  access: RepositoryAccess,
  part: DataPart,
  modules: LockModules,
  signal: AbortSignal,
): Promise<RepositoryFindings> {
  const { lost, isIncomplete, rotten } = await confirmedFaults(access, part, modules, signal);
  const areDropped = rotten.length > 0 && (await dropPacks(access, rotten, modules, signal));
  if (lost > 0 || areDropped) await repairIndex(access, modules, signal);
  const known = [...new Set([...access.rottenPacks, ...(areDropped ? [] : rotten)])].slice(0, ROTTEN_MAX);
  const rottenPacks = await presentPacks(access, known, modules, signal);
  if (rottenPacks.length > 0) return { damage: rottenText(rottenPacks), rottenPacks };
  const bad = lost + rotten.length;
  if (bad === 0 && !isIncomplete) return {};
  const found = bad > 0 ? `${bad} of its files were missing or had wrong contents, so some` : 'some';
  return {
    damage: `${found} backups lack data. The next backups store again what the volumes still have. If this message stays after them, older backups cannot be restored whole: "restic check" names their files`,
  };
}

function rottenText(packs: readonly string[]): string {
  const [first = ''] = packs;
  const others = packs.length > 1 ? `, and ${packs.length - 1} more` : '';
  return `the file ${packPath(first)} has wrong contents${others}. Delete it in the storage, or install restic 0.${REPAIRS_PACKS_SINCE} or later on the managers and run "shoal backup verify"; the next backups then store its data again`;
}

function packPath(id: string): string {
  return `data/${id.slice(0, 2)}/${id}`;
}

async function confirmedFaults(
  access: Credentials,
  part: DataPart | undefined,
  modules: LockModules,
  signal: AbortSignal,
): Promise<Faults> {
  for (let looks = 1; ; looks++) {
    const faults = await findFaults(access, part, modules, signal);
    // No prune changes the contents of a file.
    if (faults.rotten.length > 0 || (faults.lost === 0 && !faults.isIncomplete) || looks === LOOKS_MAX)
      return faults;
  }
}

/** Without a part, only compares the index with the files. Throws if the check fails for another cause than damage. */
async function findFaults(
  access: Credentials,
  part: DataPart | undefined,
  { restic }: LockModules,
  signal: AbortSignal,
): Promise<Faults> {
  const faults: Faults = { lost: 0, isIncomplete: false, rotten: [] };
  const enough = new AbortController();
  const onLine = (line: string): boolean => {
    const fault = parseFault(line);
    if (fault?.kind === 'rotten' && faults.rotten.length < ROTTEN_MAX) faults.rotten.push(fault.pack);
    if (fault?.kind === 'lost') faults.lost += 1;
    faults.isIncomplete ||= fault?.kind === 'incomplete';
    if (part === undefined && line.startsWith(INDEX_CHECKED)) enough.abort(new Error('the index is checked'));
    return false;
  };
  const args = ['check', ...(part ? [`--read-data-subset=${part.number}/${part.of}`] : [])];
  const call = { args, onLine, onErrorLine: onLine, patience: PATIENT, isReadOnly: true, avoidsCache: true };
  await restic
    .call(access, { ...call, signal: AbortSignal.any([signal, enough.signal]) })
    .catch((error: unknown) => {
      signal.throwIfAborted();
      const isDamaged = faults.lost + faults.rotten.length > 0 || faults.isIncomplete;
      if (!isDamaged && !enough.signal.aborted) throw error;
    });
  return faults;
}

/** Takes packs out of use. Returns false if neither restic nor Shoal can do that in this storage. */
async function dropPacks(
  access: Credentials,
  packs: readonly string[],
  modules: LockModules,
  signal: AbortSignal,
): Promise<boolean> {
  if (await modules.restic.isAtLeast(REPAIRS_PACKS_SINCE, signal)) {
    await callAlone(access, ['repair', 'packs', ...packs], modules, signal);
    return true;
  }
  if (!isFolder(access)) return false;
  // Most of such a file is intact, and a newer restic can save that.
  const aside = join(access.repository, 'damaged');
  await mkdir(aside, { recursive: true, mode: 0o700 });
  for (const id of packs) await rename(join(access.repository, packPath(id)), join(aside, id));
  return true;
}

async function presentPacks(
  access: Credentials,
  packs: readonly string[],
  { restic }: LockModules,
  signal: AbortSignal,
): Promise<string[]> {
  const present: string[] = [];
  const onLine = (id: string): boolean => packs.includes(id) && present.push(id) > 0;
  if (packs.length > 0)
    await restic.call(access, {
      args: ['list', 'packs'],
      onLine,
      patience: PATIENT,
      isReadOnly: true,
      signal,
    });
  return present;
}

async function callAlone(
  access: Credentials,
  args: readonly string[],
  modules: LockModules,
  signal: AbortSignal,
): Promise<void> {
  const call = (): Promise<unknown> =>
    modules.restic.call(access, { args, patience: PATIENT, signal, avoidsCache: true });
  await whenUnlocked(access, call, { waitMsMax: LOCK_WAIT_MS_MAX, signal }, modules);
}
