import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { DockerCli } from '../../support/docker-cli.ts';
import type { Figure, Sample } from '../subject.ts';
import { TWENTY_STEPS } from './build-context.ts';
import type { Slice } from './engine-subject.ts';
import { IMAGE } from './image.ts';

const TAG = 'bench-buildkit:1';
const FILES = 20;
const MANY_FILES = 10_000;
const FILES_PER_FOLDER = 100;
const LINES = 40;

/** A context and a number of builds from it. */
interface BuildCase {
  readonly figure: Figure;
  readonly dockerfile: string;
  readonly files: number;
  readonly options?: readonly string[];
  /** Builds whose time counts. One that does not count comes first. */
  readonly times: number;
  /** Changes the context before each build. */
  readonly change?: (folder: string, at: number) => Promise<void>;
}

const NO_CACHE = ['--no-cache'];

const STAGES = [
  ...['a', 'b', 'c', 'd'].flatMap((name) => [
    `FROM ${IMAGE} AS ${name}`,
    'COPY src /src',
    ...['1', '2', '3'].map((step) => `RUN echo ${name} > /out${step}`),
  ]),
  `FROM ${IMAGE}`,
  ...['a', 'b', 'c', 'd'].map((name) => `COPY --from=${name} /out3 /${name}`),
].join('\n');

const CACHE_MOUNT = `FROM ${IMAGE}
COPY ${pathOf(0)} /input
RUN --mount=type=cache,target=/cache echo x >> /cache/log && while read line; do echo "$line"; done < /cache/log > /out
`;

const CASES: Readonly<Record<string, BuildCase>> = {
  'buildkit-20': {
    figure: figureOf('buildkit-20', '20 steps without cache', 0.5),
    ...{ dockerfile: TWENTY_STEPS, files: FILES, options: NO_CACHE, times: 1 },
  },
  'buildkit-cached': {
    figure: figureOf('buildkit-cached', '20 steps that are all cached', 0.5),
    ...{ dockerfile: TWENTY_STEPS, files: FILES, times: 3 },
  },
  'buildkit-stages': {
    figure: figureOf('buildkit-stages', 'four independent stages of four steps, without cache', 0.6),
    ...{ dockerfile: STAGES, files: FILES, options: NO_CACHE, times: 1 },
  },
  'buildkit-files': {
    figure: figureOf('buildkit-files', 'a context of 10,000 files, one of them changed', 0.5),
    ...{ dockerfile: `FROM ${IMAGE}\nCOPY src /src\n`, files: MANY_FILES, times: 1, change: changeFile },
  },
  'buildkit-cache-mount': {
    figure: figureOf('buildkit-cache-mount', 'a changed step with a filled cache mount', 0.6),
    ...{ dockerfile: CACHE_MOUNT, files: FILES, times: 2, change: changeFile },
  },
};

function figureOf(slice: string, meaning: string, goal: number): Figure {
  return { name: `${slice}-vs-dockerd-26`, meaning, unit: 'ms', goal };
}

export const BUILDKIT_FIGURES: readonly Figure[] = Object.values(CASES).map(({ figure }) => figure);
export const BUILDKIT_SLICES: readonly string[] = Object.keys(CASES);

/** Returns slices that time `docker buildx build`, from the start to the end of the client. */
export function buildkitSlices(): Readonly<Record<string, Slice>> {
  return Object.fromEntries(Object.entries(CASES).map(([name, given]) => [name, sliceOf(name, given)]));
}

function sliceOf(name: string, given: BuildCase): Slice {
  return async (socket, signal) => {
    using cli = new DockerCli('bench');
    const folder = await mkdtemp(join(tmpdir(), `shoal-${name}-`));
    const args = ['buildx', 'build', '--progress=plain', '-t', TAG, ...(given.options ?? []), folder];
    try {
      await writeFiles(folder, given);
      await cli.output(socket, args);
      const samples: Sample[] = [];
      for (let at = 0; at < given.times; at++) {
        signal.throwIfAborted();
        await given.change?.(folder, at);
        const startedAtMs = performance.now();
        await cli.output(socket, args);
        samples.push({ figure: given.figure.name, value: performance.now() - startedAtMs });
      }
      await cli.output(socket, ['rmi', TAG]);
      return samples;
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  };
}

async function writeFiles(folder: string, { dockerfile, files }: BuildCase): Promise<void> {
  await writeFile(join(folder, 'Dockerfile'), dockerfile);
  for (let at = 0; at < files; at++) {
    const file = join(folder, pathOf(at));
    if (at % FILES_PER_FOLDER === 0) await mkdir(dirname(file), { recursive: true });
    await writeFile(file, `${folder} ${at}\n`.repeat(LINES));
  }
}

function pathOf(at: number): string {
  const subfolder = Math.floor(at / FILES_PER_FOLDER);
  return join('src', subfolder === 0 ? '' : String(subfolder), `file${at}.txt`);
}

async function changeFile(folder: string, at: number): Promise<void> {
  await writeFile(join(folder, pathOf(0)), `changed ${folder} ${at}\n`);
}
