import type { Peer } from './peer.ts';

/** The Docker engine of Debian 13, with BuildKit and the programs that it starts. */
export const DOCKERD: Peer = {
  name: 'dockerd-26',
  programs: ['dockerd', 'containerd', 'containerd-shim-runc-v2', 'runc'],
  packages: ['docker.io', 'containerd'],
  release: 'trixie',
  // The runc of Debian 13 needs a newer C library than Debian 12 has.
  machinePackages: ['runc'],
  needs: ['iptables', 'libseccomp2'],
};

/** The Docker engine of Debian 14, with BuildKit 0.25: it knows newer features of Dockerfiles. */
export const NEWER_DOCKERD: Peer = { ...DOCKERD, name: 'dockerd-28', release: 'forky' };
