import type { AuditView } from '../api/observing.ts';

/** Returns what an answer lacks, or may lack. */
export function gapsOf({
  Unanswered,
  Copies = [],
}: AuditView): { readonly text: string; readonly isWarning: boolean }[] {
  const missing = Unanswered.map(({ Node, Reason }) => {
    const until = Copies.find((copy) => copy.Node === Node)?.Until;
    return {
      text: `the records of manager ${Node}${until ? ` after ${until}` : ''} are missing: ${Reason}`,
      isWarning: true,
    };
  });
  const former = Copies.filter(({ Node }) => !Unanswered.some((each) => each.Node === Node)).map(
    ({ Node, Until }) => ({
      text: `the records of the former manager ${Node} are from a copy, which ends at ${Until}`,
      isWarning: false,
    }),
  );
  return [...missing, ...former];
}
