import { isUtf8 } from 'node:buffer';
import { addAbortListener } from 'node:events';
import { buffer } from 'node:stream/consumers';
import { ConfinedProcess } from '../../core/linux/processes/confined/confined-process.ts';
import type { Restic } from './restic.ts';

/** From this version on, restic keeps the targets of links byte for byte. */
const KEEPS_TARGETS_SINCE = 17;
const FOLDER_PATH = '/data';

/** Returns a warning if restic would restore a symbolic link of the folder with another target. */
export async function linkWarning(
  folder: string,
  restic: Pick<Restic, 'isAtLeast'>,
  signal: AbortSignal,
): Promise<string | undefined> {
  const [first, ...others] = await linksOutsideUtf8(folder, signal);
  if (first === undefined || (await restic.isAtLeast(KEEPS_TARGETS_SINCE, signal))) return undefined;
  const more = others.length > 0 ? ` and ${others.length} more` : '';
  return `the link ${JSON.stringify(first)}${more} would be restored with another target, because that is not UTF-8: install restic 0.${KEEPS_TARGETS_SINCE} or later`;
}

async function linksOutsideUtf8(source: string, signal: AbortSignal): Promise<string[]> {
  using find = new ConfinedProcess();
  using _killOnAbort = addAbortListener(signal, () => find.kill());
  const args = [FOLDER_PATH, '-type', 'l', '-lname', '*[! -~]*', '-printf', '%P\\0%l\\0'];
  find.run({
    program: '/usr/bin/find',
    args,
    mounts: [{ source, target: FOLDER_PATH }],
    isSingleProcess: true,
  });
  const fields = (await buffer(find.stdout)).toString('latin1').split('\0');
  const bytesAt = (index: number): Buffer => Buffer.from(fields[index] ?? '', 'latin1');
  return fields.flatMap((_field, index) =>
    index % 2 === 1 && !isUtf8(bytesAt(index)) ? bytesAt(index - 1).toString() : [],
  );
}
