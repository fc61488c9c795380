import { createHash } from 'node:crypto';
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { RepositoryFindings } from '#proto/types/volumes/backup-state.ts';
import { hasFailed, ResticError } from './failures.ts';
import { LOCK_WAIT_MS_MAX, type LockModules, whenUnlocked } from './locks.ts';
import { type Claim, parseClaim } from './output.ts';
import { type Credentials, isFolder, PATIENT } from './restic.ts';

/*
 * Finds and repairs damage in a repository. restic stores no data that its index lists, whether or not the storage still has it.
 * So a repair takes the bad files ("packs") out of the index, and the next backup of each volume then stores that data again.
 * A repair can delete what restic fails to download. So `restic check` only names suspects, and another request must confirm each.
 */

/** The part `number` of all data, from 1 to `of`. */
export interface DataPart {
  readonly number: number;
  readonly of: number;
}

interface Faults {
  /** How many files the index lists that are missing or cut short, or are a part of the index and unreadable. */
  readonly lost: number;
  readonly isIncomplete: boolean;
  readonly rotten: readonly string[];
  /** A file of which restic has claimed damage that was not confirmed. */
  readonly doubted?: string | undefined;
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
  // restic takes a file that is cut short for a broken download, so such files leave the index first.
  const lostBefore = await countLostFiles(access, modules, signal);
  if (lostBefore > 0) await repairIndex(access, modules, signal);
  const { lost, isIncomplete, rotten } = await confirmedFaults(access, part, modules, signal);
  const areDropped = rotten.length > 0 && (await dropPacks(access, rotten, modules, signal));
  if (lost > 0 || areDropped) await repairIndex(access, modules, signal);
  const known = [...new Set([...access.rottenPacks, ...(areDropped ? [] : rotten)])].slice(0, ROTTEN_MAX);
  const rottenPacks = await presentPacks(access, known, modules, signal);
  if (rottenPacks.length > 0) return { damage: rottenText(rottenPacks), rottenPacks };
  const bad = lostBefore + lost + rotten.length;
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
    const faults = await confirm(access, await findClaims(access, part, modules, signal), modules, signal);
    const { lost, isIncomplete, rotten, doubted } = faults;
    // No prune changes the contents of a file.
    const isCertain = rotten.length > 0 || (lost === 0 && !isIncomplete) || looks === LOOKS_MAX;
    if (doubted === undefined && isCertain) return faults;
    if (doubted !== undefined && looks === LOOKS_MAX)
      throw new ResticError(
        'other',
        access.repository,
        `its check fails at ${packPath(doubted)}, but no damage is confirmed`,
      );
  }
}

/** Without a part, only compares the index with the files. Throws if the check fails for another cause than damage. */
async function findClaims(
  access: Credentials,
  part: DataPart | undefined,
  { restic }: LockModules,
  signal: AbortSignal,
): Promise<Claim[]> {
  const claims: Claim[] = [];
  let isIncomplete = false;
  const enough = new AbortController();
  const onLine = (line: string): boolean => {
    const claim = parseClaim(line);
    // There is one such line for each piece of data.
    if (claim && !(claim.kind === 'incomplete' && isIncomplete)) claims.push(claim);
    isIncomplete ||= claim?.kind === 'incomplete';
    if (part === undefined && line.startsWith(INDEX_CHECKED)) enough.abort(new Error('the index is checked'));
    return false;
  };
  const args = ['check', ...(part ? [`--read-data-subset=${part.number}/${part.of}`] : [])];
  const call = { args, onLine, onErrorLine: onLine, patience: PATIENT, isReadOnly: true, avoidsCache: true };
  await restic
    .call(access, { ...call, signal: AbortSignal.any([signal, enough.signal]) })
    .catch((error: unknown) => {
      signal.throwIfAborted();
      const mayBeDamaged = claims.length > 0 && (hasFailed(error, 'damaged') || hasFailed(error, 'other'));
      if (!mayBeDamaged && !enough.signal.aborted) throw error;
    });
  return claims;
}

/** Throws if a request fails. A pack is rotten if two complete downloads, restic's and this one, have the same wrong hash. */
async function confirm(
  access: Credentials,
  claims: readonly Claim[],
  modules: LockModules,
  signal: AbortSignal,
): Promise<Faults> {
  const packsOf = (kind: Claim['kind']): string[] =>
    claims.flatMap((claim) => (claim.kind === kind && 'pack' in claim ? claim.pack : []));
  const lost = new Set([...packsOf('absent'), ...packsOf('resized')]);
  let [doubted] = await presentPacks(access, packsOf('absent'), modules, signal);
  const rotten: string[] = [];
  for (const claim of claims) {
    if (claim.kind !== 'suspect' || lost.has(claim.pack)) continue;
    if (doubted !== undefined || rotten.length === ROTTEN_MAX) break;
    const hash = await hashOfPack(access, claim.pack, modules, signal);
    if (hash !== claim.pack && claim.hashes.includes(hash)) rotten.push(claim.pack);
    else doubted = claim.pack;
  }
  return {
    lost: lost.size + claims.filter(({ kind }) => kind === 'broken-index').length,
    isIncomplete: claims.some(({ kind }) => kind === 'incomplete'),
    rotten,
    doubted,
  };
}

/** The id of a pack is the SHA-256 of its contents. restic prints them also if they are wrong. */
async function hashOfPack(
  access: Credentials,
  pack: string,
  { restic }: LockModules,
  signal: AbortSignal,
): Promise<string> {
  const call = {
    args: ['cat', 'pack', pack],
    patience: PATIENT,
    isReadOnly: true,
    avoidsCache: true,
    signal,
  };
  const chunks = await restic.call(access, call);
  return chunks.reduce((hash, chunk) => hash.update(chunk), createHash('sha256')).digest('hex');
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
  const wanted = new Set(packs);
  const onLine = (id: string): boolean => wanted.has(id) && present.push(id) > 0;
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
