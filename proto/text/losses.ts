import type { LossView } from '../api/volumes.ts';

/* What the status, commands and the console say about lost writes. Pure. */

/** For example `the writes from 2026-01-31T13:00:00Z to 2026-01-31T13:02:00Z`. */
export function lostWritesText({ From, Until, Ongoing, Node }: LossView): string {
  const [from, until] = [From, Until].map((time) => time.replace(/\.\d+/, ''));
  if (Date.parse(From) === 0) return Ongoing ? `all writes on ${Node}` : `all writes until ${until}`;
  return Ongoing ? `the writes on ${Node} since ${from}` : `the writes from ${from} to ${until}`;
}

const CAUSES = {
  failover: 'a failover has continued from the standby copy',
  restore: 'an automatic restore has continued from a backup',
  reset: 'an automatic reset has started it empty',
};

/** Says what has lost the writes, and where they are. */
export function lossCauseText({ Kind, Node, Path, SnapshotAt, Ongoing, Earlier }: LossView): string {
  const runs = Ongoing ? '. Until then, the old task may still run there' : '';
  const what = SnapshotAt
    ? `Only a snapshot of ${SnapshotAt.replace(/\.\d+/, '')}, without the later writes,`
    : 'The old data';
  const place = Path
    ? `${what} is on ${Node}, in ${Path}`
    : `The old data was on ${Node}, which sets it aside if it returns with its disk${runs}`;
  const more = Earlier
    ? `. The span covers ${Earlier} more before this loss, whose directories are kept, too`
    : '';
  return `${CAUSES[Kind]}. ${place}${more}`;
}
