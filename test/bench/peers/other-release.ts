import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';

const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';

/**
 * Returns options with which apt-get uses the packages of another Debian release, from the mirror of this machine. Their
 * lists are kept in `folder`; the machine's own settings do not change.
 */
export async function aptOptionsFor(
  release: string,
  folder: string,
  kind: 'deb' | 'deb-src' = 'deb',
): Promise<string[]> {
  const sources = join(folder, 'sources.list');
  for (const name of ['lists/partial', 'cache/archives/partial'])
    await mkdir(join(folder, name), { recursive: true });
  await writeFile(sources, `${kind} [signed-by=${KEYRING}] ${await debianMirror()} ${release} main\n`);
  const settings = {
    'Dir::Etc::sourcelist': sources,
    'Dir::Etc::sourceparts': '-',
    'Dir::State::lists': join(folder, 'lists'),
    // Otherwise apt prefers an installed version that is newer than the release's.
    'Dir::State::status': '/dev/null',
    'Dir::Cache': join(folder, 'cache'),
    'APT::Sandbox::User': 'root',
  };
  const options = Object.entries(settings).flatMap(([name, value]) => ['-o', `${name}=${value}`]);
  await runCommand(['apt-get', '-q', ...options, 'update']);
  return options;
}

async function debianMirror(): Promise<string> {
  const lines = await runCommand([
    'apt-get',
    'indextargets',
    '--format',
    '$(REPO_URI)',
    'Created-By: Packages',
  ]);
  const mirror = lines.split('\n').find((line) => /\/debian\/?$/.test(line));
  if (mirror === undefined) throw new Error('the package sources of this machine name no Debian mirror');
  return mirror;
}
