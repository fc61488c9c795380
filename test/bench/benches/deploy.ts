import { timeDistantDeploys } from '../engines/distant-deploy.ts';
import { DockerEngine } from '../engines/docker-engine.ts';
import { EngineSubject, type Slice } from '../engines/engine-subject.ts';
import { ShoalEngine } from '../engines/shoal-engine.ts';
import { timeSourceChanges } from '../engines/source-change.ts';
import { StackWork } from '../engines/stack-work.ts';
import { DOCKERD } from '../peers/dockerd.ts';
import type { Bench } from '../subject.ts';

const GOALS_MS = { unchanged: 1_000, folder: 1_000, source: 5_000, distant: 1_500 } as const;
const UNCHANGED_RUNS = 5;
const FOLDER_FILES = 10_000;

const former = process.env['SHOAL_OLD_RELEASE'];

/** A checkout in SHOAL_OLD_RELEASE takes the place of Swarm, and of the goals. */
export const bench: Bench = {
  about: 'shoal deploy, beside docker stack deploy --detach=false',
  peer: DOCKERD,
  figures: [
    {
      name: 'first-vs-swarm',
      meaning: 'first deployment of 10 services with 30 tasks',
      unit: 'ms',
      goal: 0.2,
    },
    { name: 'update-vs-swarm', meaning: 'an update of all of them', unit: 'ms', goal: 0.2 },
    {
      name: 'unchanged',
      meaning: 'a run without changes, less docker compose config',
      unit: 'ms',
      goal: 1,
      peer: 'goal',
    },
    {
      name: 'folder',
      meaning: 'what a folder of 10,000 files adds to a run without changes',
      unit: 'ms',
      goal: 1,
      peer: 'goal',
    },
    {
      name: 'source',
      meaning: 'a changed source line, until 3 nodes answer with it',
      unit: 'ms',
      goal: 1,
      peer: 'goal',
    },
    {
      name: 'distant',
      meaning: 'what a round trip of 100 ms adds to a run without changes',
      unit: 'ms',
      goal: 1,
      peer: 'goal',
    },
  ],
  slices: ['stack', 'unchanged', 'folder', ...(former ? [] : ['source', 'distant'])],
  warmUp: 'warm-up',
  sliceMsMax: 1_800_000,
  runs: 3,
  subjects: (programs) =>
    Promise.resolve({
      ours: new EngineSubject(new ShoalEngine(), {
        ...slicesOf((work) => work.shoalDeploy()),
        distant: async () => (await timeDistantDeploys()).map((value) => ({ figure: 'distant', value })),
        source: async (_socket, signal) =>
          (await timeSourceChanges(signal)).map((value) => ({ figure: 'source', value })),
      }),
      theirs: former
        ? new EngineSubject(
            new ShoalEngine(former),
            slicesOf((work) => work.shoalDeploy(former)),
          )
        : new EngineSubject(new DockerEngine(programs), {
            ...slicesOf((work) => work.stackDeploy()),
            unchanged: goal('unchanged'),
            folder: goal('folder'),
            source: goal('source'),
            distant: goal('distant'),
          }),
    }),
};

type Deploy = (work: StackWork) => Promise<number>;

function slicesOf(deploy: Deploy): Record<string, Slice> {
  return {
    'warm-up': warmUp(deploy),
    stack: firstAndUpdate(deploy),
    unchanged: unchanged(deploy),
    folder: folder(deploy),
  };
}

function warmUp(deploy: Deploy): Slice {
  return async (socket, signal) => {
    await using work = new StackWork(socket, signal, 1);
    await work.prepare(1);
    await deploy(work);
    return [];
  };
}

function firstAndUpdate(deploy: Deploy): Slice {
  return async (socket, signal) => {
    await using work = new StackWork(socket, signal);
    await work.prepare(1);
    const first = { figure: 'first-vs-swarm', value: await deploy(work) };
    await work.prepare(2);
    return [first, { figure: 'update-vs-swarm', value: await deploy(work) }];
  };
}

function unchanged(deploy: Deploy): Slice {
  return async (socket, signal) => {
    await using work = new StackWork(socket, signal);
    await work.prepare(1);
    await deploy(work);
    const times: number[] = [];
    while (times.length < UNCHANGED_RUNS) times.push((await deploy(work)) - (await work.composeConfig()));
    return times.map((value) => ({ figure: 'unchanged', value }));
  };
}

function folder(deploy: Deploy): Slice {
  return async (socket, signal) => {
    await using work = new StackWork(socket, signal, 1);
    const unchangedWith = async (files: number): Promise<number[]> => {
      await work.prepare(1, files);
      await deploy(work);
      const times: number[] = [];
      while (times.length < UNCHANGED_RUNS) times.push(await deploy(work));
      return times;
    };
    const withoutMs = Math.min(...(await unchangedWith(0)));
    return (await unchangedWith(FOLDER_FILES)).map((ms) => ({ figure: 'folder', value: ms - withoutMs }));
  };
}

function goal(figure: keyof typeof GOALS_MS): Slice {
  return () => Promise.resolve([{ figure, value: GOALS_MS[figure] }]);
}
