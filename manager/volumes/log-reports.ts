import type { NodeId } from '#proto/types/ids.ts';
import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import type { LogCopy, LogSource } from '#proto/types/volumes/database-log.ts';
import type { VolumeRow } from '../orchestrator/volumes/operations/operation.ts';
import { compareTexts } from '../store/tree.ts';

/* Takes what a node reports of a database's log into the row. Pure. */

const COPIES_OF_NODE_MAX = 16;
/** No report of the product comes near this. It keeps a row within one log entry. */
const REPORT_CHARS_MAX = 8_192;

/** Only the data's node speaks for the server. Its last report stays while it sends none. */
export function withLogReport(
  row: VolumeRow,
  { nodeId, logSource, logCopies = [] }: ReportedVolume & { readonly nodeId: NodeId },
): VolumeRow {
  const { log, data } = row;
  if (log === undefined) return row;
  const own = logCopies
    .filter(fits)
    .slice(-COPIES_OF_NODE_MAX)
    .map((copy) => ({ ...copy, nodeId }));
  const copies = [...log.copies.filter((copy) => copy.nodeId !== nodeId), ...own].sort((a, b) =>
    compareTexts(a.nodeId, b.nodeId),
  );
  const isSource = nodeId === data?.nodeId && logSource !== undefined && fits(logSource);
  return { ...row, log: { ...log, copies, ...(isSource && { source: logSource }) } };
}

function fits(report: LogCopy | LogSource): boolean {
  return JSON.stringify(report).length <= REPORT_CHARS_MAX;
}
