/* What `npm run test:explore` runs: tests whose input depends on a seed, and the tables that the release check only samples. */
import { DOCKERD, NEWER_DOCKERD } from '../bench/peers/dockerd.ts';
import { findPeer, installPeer } from '../bench/peers/peer.ts';
import type { SourceFile } from '../run/files.ts';
import { isInNpmTest, isRepositoryTest, isUnitTest, type Job, jobsOf } from '../run/jobs.ts';
import { installNewestClients } from '../run/newest-clients.ts';
import { filesOf } from '../run/release-jobs.ts';
import type { Part } from '../run/release-parts.ts';
import { fetchDataArchives } from '../support/databases/archives.ts';
import { fetchGalleryPackages } from '../support/gallery/recipes.ts';
import { fetchProxies } from '../support/ingress/haproxy-versions.ts';
import { fetchReleases } from '../support/releases.ts';

export interface Generator extends Pick<Part, 'name' | 'files' | 'titles' | 'env' | 'prepare'> {
  /** In place of `files`. */
  readonly takes?: (file: SourceFile) => boolean;
  /** For those that run daemons, which leave cgroups when they are killed: an estimate of one round. */
  readonly minutes?: number;
}

export interface Search extends Job {
  readonly generator: Generator;
}

/** Generators wait less than other tests. */
const LOAD = { cpus: 0.85, memoryGb: 2 };

async function fetchDockerds(): Promise<void> {
  for (const peer of [DOCKERD, NEWER_DOCKERD]) if (findPeer(peer) === undefined) await installPeer(peer);
}

export const GENERATORS: readonly Generator[] = [
  ...['cluster', 'deployments', 'group', 'roles', 'memory'].map((kind) => ({
    name: `sim-${kind}`,
    files: ['explore/sim/histories'],
    titles: [`${kind}: *`],
  })),
  {
    name: 'projects',
    files: ['explore/generated-projects'],
    prepare: [fetchDockerds, installNewestClients],
    minutes: 5,
  },
  { name: 'builds', files: ['explore/generated-builds'], prepare: [fetchDockerds], minutes: 5 },
  { name: 'build-changes', files: ['release/builds/build-changes'], minutes: 2 },
  {
    name: 'properties',
    takes: (file) => isInNpmTest(file) && !isRepositoryTest(file) && /\/fast-check\.ts';$/m.test(file.text),
  },
  {
    name: 'unit-histories',
    takes: (file) => isUnitTest(file) && /\/seeds\.ts';$|'SHOAL_TEST_SEED'/m.test(file.text),
  },
  { name: 'macos', files: ['release/systems/macos'], env: { SHOAL_TEST_WHOLE: '1' }, minutes: 8 },
  { name: 'raft', takes: ({ path }) => path === 'manager/raft/test/simulation.test.ts' },
  {
    name: 'kills',
    files: [
      'e2e/buildkit',
      'integration/{agent/reliability/kills,manager/consensus/kill}',
      'release/deploy-kills',
    ],
    env: { SHOAL_TEST_KILLS: '10' },
    minutes: 6,
  },
  { name: 'damaged-worker', files: ['explore/damaged-worker'], minutes: 4 },
  { name: 'planted-bugs', files: ['explore/sim/planted-*'] },
  { name: 'databases', files: ['release/databases'], minutes: 10 },
  { name: 'chaos', files: ['release/{chaos,operator-histories}'], minutes: 15 },
  { name: 'copies', files: ['release/data/copies'], prepare: [fetchDataArchives], minutes: 20 },
  { name: 'failover', files: ['release/data/failover'], titles: ['daemons are killed *'], minutes: 8 },
  { name: 'gallery', files: ['release/gallery/*'], prepare: [fetchGalleryPackages], minutes: 10 },
  { name: 'misbehaviour', files: ['release/misbehaviour'], prepare: [fetchProxies], minutes: 15 },
  { name: 'crowds', files: ['release/routes/crowd'], prepare: [fetchProxies], minutes: 10 },
  { name: 'network-rules', files: ['release/network/rule-histories'], minutes: 4 },
  { name: 'previews', files: ['release/team/previews'], minutes: 10 },
  {
    name: 'upgrade',
    files: ['release/upgrade'],
    titles: ['upgrade: the new release drops no request *'],
    prepare: [fetchReleases],
    minutes: 8,
  },
];

/** Returns the first job of each generator, then the second, and so on, so that a short run reaches many generators. */
export function searchesOf(generators: readonly Generator[], tests: readonly SourceFile[]): Search[] {
  const searches = generators.flatMap((generator) => {
    const { name, takes, titles = [], env = {} } = generator;
    const jobs = jobsOf(takes ? tests.filter(takes) : filesOf(generator, tests), tests);
    return jobs.map((job, turn) => ({
      ...job,
      name: `${name}: ${job.name}`,
      load: LOAD,
      titles,
      env,
      generator,
      turn,
    }));
  });
  return searches.sort((a, b) => a.turn - b.turn);
}

export function withSeed(job: Job, seed: number): Job {
  const seeds = { SHOAL_TEST_SEED: `${seed}`, SHOAL_PROPERTY_SEED: `${seed}`, RAFT_SIM_SEED: `${seed}` };
  return { ...job, env: { SHOAL_TEST_FULL: '1', SHOAL_TEST_EXHAUSTIVE: '1', ...job.env, ...seeds } };
}
