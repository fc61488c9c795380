import { BYTES, FILES, IMAGES } from '../everyday/groups/data.ts';
import { OBJECTS, SERVICES } from '../everyday/groups/listings.ts';
import { LOGS } from '../everyday/groups/logs.ts';
import { PROJECT, SOURCES, VOLUME } from '../everyday/groups/projects.ts';
import { startLab } from '../everyday/lab.ts';
import { Measurement } from '../everyday/measure.ts';
import { figureOf, type Group, labelOf, SCALES, selected } from '../everyday/rows.ts';
import { RATIO_MAX, resultsOf, summaryOf } from '../everyday/summary.ts';
import { pairedSubjects, type Slice } from '../network/comparison.ts';
import { DOCKERD } from '../peers/dockerd.ts';
import type { Peer } from '../peers/peer.ts';
import type { Bench, Figure } from '../subject.ts';

const PROGRAMS = ['rsync', 'restic', 'curl', 'docker-registry'];
const TOOLS: Peer = { name: 'everyday-tools', programs: PROGRAMS, packages: PROGRAMS, needs: [] };

const GROUPS: readonly Group[] = [
  ...[LOGS, BYTES, FILES, IMAGES, OBJECTS, SERVICES, PROJECT, SOURCES, VOLUME],
  ...[FILES, SOURCES, VOLUME].map(with200kFiles),
];

export const bench: Bench = benchOf(selected(GROUPS, []));

function benchOf(groups: readonly Group[]): Bench {
  return {
    about: 'the everyday commands of docker and shoal at two sizes, beside dockerd, Swarm and Compose',
    peer: DOCKERD,
    secondPeer: TOOLS,
    figures: groups.flatMap(figuresOf),
    slices: groups.map(({ name }) => name),
    warmUp: 'none',
    sliceMsMax: 3_600_000,
    runs: 1,
    only: (slices) => benchOf(selected(GROUPS, slices)),
    table: (figures) => summaryOf(resultsOf(groups, figures)),
    subjects: (docker, tools = docker) => {
      let measurement: Measurement | undefined;
      const sliceOf =
        (group: Group): Slice<AsyncDisposableStack> =>
        async (stack, signal) => {
          measurement ??= new Measurement(await startLab({ docker, tools }, stack, signal));
          return await measurement.group(group, signal);
        };
      const slices = Object.fromEntries(groups.map((group) => [group.name, sliceOf(group)]));
      return Promise.resolve(pairedSubjects(new AsyncDisposableStack(), slices));
    },
  };
}

/** Each row runs only by its first way. */
function with200kFiles(group: Group): Group {
  const rows = group.rows.map((row) => ({ ...row, ways: row.ways.slice(0, 1) }));
  return { ...group, name: `${group.name}-200k`, size: 20_000, rows, isOnRequest: true };
}

function figuresOf(group: Group): Figure[] {
  return group.rows.flatMap((row) =>
    row.ways.flatMap((way): Figure[] => {
      const label = labelOf(group, row, way);
      const peer = row.peer ? { peer: row.peer } : {};
      const time = { meaning: 'the whole command', unit: 'ms', goal: RATIO_MAX, ...peer } as const;
      return [
        ...SCALES.map((scale) => ({ name: figureOf(label, scale), ...time })),
        { name: figureOf(label, 'ping'), meaning: 'the longest wait of a ping meanwhile', unit: 'ms' },
      ];
    }),
  );
}
