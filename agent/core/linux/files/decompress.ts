import { type ChildProcess, spawn } from 'node:child_process';
import { invalid, refused } from '#proto/base/errors.ts';

/** Compression formats that Node cannot read; each is named like its Debian program. */
export type DecompressProgram = 'xz' | 'bzip2';

const ERROR_CHARS_MAX = 1000;

/** Yields the uncompressed content of a file. The program is killed if the iteration stops early. */
export async function* decompressWith(
  program: DecompressProgram,
  path: string,
): AsyncGenerator<Buffer, void> {
  // If the process has no free file descriptors, the child has no pipes and an 'error' event follows.
  const child: ChildProcess = spawn(program, ['-dc', '--', path], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { PATH: process.env['PATH'] },
  });
  let complaint = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    if (complaint.length < ERROR_CHARS_MAX) complaint += chunk.toString();
  });
  const ended = new Promise<number | null>((resolve, reject) => {
    child.once('error', (error) => {
      reject(refused(`${program} cannot be run, which this archive needs: ${error.message}`));
    });
    child.once('close', resolve);
  });
  ended.catch(() => undefined);
  try {
    if (child.stdout) yield* child.stdout as AsyncIterable<Buffer>;
    const exitCode = await ended;
    if (exitCode !== 0) throw invalid(`${program}: ${complaint.trim() || `exit code ${exitCode}`}`);
  } finally {
    child.kill('SIGKILL');
  }
}
