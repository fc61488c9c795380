import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import type { Peer } from './peer.ts';

/** Returns a peer that Debian does not have. Each package has one static program with the package's name. */
export function fromCondaForge(name: string, versions: Readonly<Record<string, string>>): Peer {
  const programs = Object.keys(versions);
  const packages = Object.entries(versions).map(([program, version]) => `${program}=${version}`);
  return {
    ...{ name, programs, packages: [], needs: [] },
    build: {
      how: `fetches ${packages.join(' and ')} from conda-forge with micromamba, which must be in PATH`,
      async run(folder, temporary) {
        const prefix = join(temporary, 'environment');
        const channel = ['--override-channels', '--channel', 'conda-forge'];
        await runCommand([
          'micromamba',
          'create',
          '--yes',
          '--quiet',
          '--prefix',
          prefix,
          ...channel,
          ...packages,
        ]);
        for (const program of programs) await copyFile(join(prefix, 'bin', program), join(folder, program));
      },
    },
  };
}
