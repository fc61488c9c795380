import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/run.ts';
import type { Peer } from './peer.ts';

const PACKAGE = 'nomad=1.11.3';

/** HashiCorp's Nomad, which Debian does not have. */
export const NOMAD: Peer = {
  name: 'nomad',
  programs: ['nomad'],
  packages: [],
  needs: [],
  build: {
    how: `fetches ${PACKAGE} from conda-forge with micromamba, which must be in PATH`,
    async run(programs, temporary) {
      const prefix = join(temporary, 'environment');
      const channel = ['--override-channels', '--channel', 'conda-forge'];
      await runCommand(['micromamba', 'create', '--yes', '--quiet', '--prefix', prefix, ...channel, PACKAGE]);
      await copyFile(join(prefix, 'bin/nomad'), join(programs, 'nomad'));
    },
  },
};
