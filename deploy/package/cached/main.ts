/** `ARCHITECTURE FOLDER`: prints the path of this program's Debian package in a cache folder. The client runs it. */
import { messageOf } from '#proto/base/errors.ts';
import { compileProgram } from '../../node/client/program-files.ts';
import { REPO } from '../../node/module-cache.mjs';
import { architectureOf } from '../architecture.ts';
import { cachedPackage, keyOf } from './cache.ts';

try {
  const [name, folder = ''] = process.argv.slice(2);
  const architecture = architectureOf(name);
  const program = compileProgram(REPO);
  const make = async (): Promise<Buffer> =>
    (await import('../deb.ts')).debOf(REPO, program, { architecture, compression: 'zstd' });
  console.log(await cachedPackage(folder, keyOf(program, architecture.debian), make, Date.now()));
} catch (error) {
  console.error(messageOf(error));
  process.exitCode = 1;
}
