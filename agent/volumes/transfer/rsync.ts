import { refused, ShoalError } from '#proto/base/errors.ts';
import type { ConfinedEnd } from '../../core/linux/processes/confined/confined-process.ts';
import { CHANNEL_FD, LAUNCH_FAILED } from '../../core/linux/processes/confined/spec.ts';
import { BASE, FILES_FROM, LOCAL_SOURCE, PEER_ENDED } from './helper/protocol.ts';
import type { TransferModules, TransferOpts } from './modules.ts';

const TREE_ARGS = [
  ...['--links', '--perms', '--times', '--owner', '--group', '--numeric-ids', '--devices', '--specials'],
  ...['--hard-links', '--acls', '--xattrs', '--relative', '--dirs', '--from0'],
];
/** Both sides must agree on these. Nodes of different releases copy to each other, so they are part of the protocol. */
const SHARED_ARGS = [...TREE_ARGS, '--ignore-times', '--modify-window=-1'];
const PROGRESS_ARGS = ['--info=progress2', '--no-human-readable'];
/** What rsync 3.2 and later tell their server: the features of the protocol that they have. */
const CLIENT_FEATURES = '-e.LsfxCIv';
/** Takes the place of ssh: it ignores the server's command line, and connects the client to the daemon. */
const REMOTE_SHELL = `/bin/sh -c "exec 5<&0; cat <&5 >&${CHANNEL_FD} & exec cat <&${CHANNEL_FD}"`;

/** Exit codes: some files could not be copied; some files had vanished. */
const PARTIAL = 23;
const VANISHED = 24;
const REASON_CHARS_MAX = 300;
/** What rsync says of files that were deleted, truncated or replaced while it read them, and its summary of these. */
const OF_CHANGES = new RegExp(
  [
    '^(file|directory) has vanished: ',
    // ENOENT, ENOTDIR, EISDIR, EINVAL, ELOOP and ENODATA.
    String.raw`^rsync: \[sender\] .* \((2|20|21|22|40|61)\)$`,
    '^(WARNING|ERROR): .* failed verification -- update ',
    String.raw`^rsync (error|warning): some files.* \(code 2[34]\) at `,
  ].join('|'),
);

/** With `--inplace`, the sender refers to no block that the receiver has overwritten. That suits either kind of receiver. */
export function senderArgs(isLast: boolean): string[] {
  const files = [`--files-from=${FILES_FROM}`, ...(isLast ? [] : ['--ignore-missing-args'])];
  return ['--server', '--sender', CLIENT_FEATURES, ...SHARED_ARGS, '--inplace', ...files, '.', `${BASE}/`];
}

export function receiverArgs(): string[] {
  const remote = [`--rsh=${REMOTE_SHELL}`, '--blocking-io', `--files-from=:${FILES_FROM}`];
  return [...SHARED_ARGS, ...remote, ...PROGRESS_ARGS, `source:${BASE}/`, `${BASE}/`];
}

/** With `--size-only`, the files whose contents the helper has made equal get only their attributes. */
export function localArgs(isLast: boolean): string[] {
  const files = [`--files-from=${FILES_FROM}`, ...(isLast ? [] : ['--ignore-missing-args'])];
  const contents = ['--size-only', '--whole-file', '--sparse', '--modify-window=-1'];
  return [...TREE_ARGS, ...contents, ...files, ...PROGRESS_ARGS, `${LOCAL_SOURCE}/`, `${BASE}/`];
}

/** Returns the bytes of files that the receiver has written, if `line` is a line of its progress. */
export function parseProgress(line: string): number | undefined {
  const [, bytes] = /^ *(\d+) +\d+%/.exec(line) ?? [];
  return bytes === undefined ? undefined : Number(bytes);
}

export function requireRsync(
  { hostname }: TransferOpts,
  modules: Pick<TransferModules, 'findRsync'>,
): string {
  const path = modules.findRsync();
  if (path !== undefined) return path;
  throw refused(
    `rsync is not installed on node ${hostname}, and copying a volume needs it: install it there, for example with "apt install rsync"`,
  );
}

/** Some files were not copied, for a reason that another attempt may not meet. */
export class PartialPassError extends ShoalError {}

/** How the two sides of a pass have ended. `source` is absent if the target failed first. */
export interface PassEnds {
  readonly target: ConfinedEnd;
  readonly source: ConfinedEnd | undefined;
}

/** Whether the receiver has done its part, so that the sender ends by itself. */
export function hasReceivedAll({ code }: ConfinedEnd): boolean {
  return [0, PARTIAL, VANISHED].includes(code);
}

/** Returns the failure of a pass to the node `hostname`; undefined if the pass is complete. */
export function failureOf(
  { target, source }: PassEnds,
  { volume, hostname, isLast }: { volume: string; hostname: string; isLast: boolean },
): ShoalError | undefined {
  const failed = [source ?? [], target].flat().filter(({ code }) => code !== 0);
  if (failed.length === 0 || (!isLast && missedOnlyChanges({ target, source }))) return undefined;
  const cannot = `cannot copy volume ${volume} to node ${hostname}`;
  if (/No space left on device|Disk quota exceeded|ENOSPC|EDQUOT/.test(target.stderr))
    return new ShoalError('RESOURCE_EXHAUSTED', `${cannot}: its disk is full: free some space there`);
  if (target.code === LAUNCH_FAILED && target.stderr !== PEER_ENDED)
    return refused(`${cannot}: ${reasonOf(target)}`);
  const reasons = failed
    .filter(({ stderr }) => stderr !== PEER_ENDED)
    .map((end) => `on the ${end === source ? 'source' : 'target'}: ${reasonOf(end)}`);
  const Failure = failed.every(hasReceivedAll) ? PartialPassError : ShoalError;
  return new Failure('FAILED_PRECONDITION', `${cannot}: ${reasons.join('; ') || PEER_ENDED}`);
}

/** Whether rsync has left out only files that changed while it read them. The next pass sends these in any case. */
function missedOnlyChanges({ target, source }: PassEnds): boolean {
  return [target, source].every(
    (end) =>
      end && hasReceivedAll(end) && end.stderr.split('\n').every((line) => !line || OF_CHANGES.test(line)),
  );
}

/** The first line has the cause; rsync's later lines follow from it. */
function reasonOf({ code, stderr }: ConfinedEnd): string {
  return stderr.split('\n', 1)[0]?.slice(0, REASON_CHARS_MAX) || `rsync ended with code ${code}`;
}
