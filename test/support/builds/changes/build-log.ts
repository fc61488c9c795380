import type { Part } from './outline.ts';

/** A step in the output of a client. */
export interface LoggedStep {
  /** Undefined for a step that no instruction of the Dockerfile accounts for. */
  readonly part: Part | undefined;
  readonly title: string;
  readonly isCached: boolean;
}

const BUILDKIT_STEP = /^#(\d+) \[(?:\S+\/\S+ )?(?:(\S+) )? *(\d+)\/\d+\] (?!FROM )(.*)$/gim;
const CLASSIC_STEP = /^Step (\d+)\/\d+ : (?!FROM\s)(.*)\n([\s\S]*?)(?=^Step \d|^Successfully built)/gim;
/** `WORKDIR /` changes no files, so it has no result to cache. */
const MAYBE_ROOT = /^(ONBUILD )?WORKDIR\s+([./]+|.*\$.*)\s*$/i;
const FILE_INSTRUCTIONS: readonly string[] = ['run', 'copy', 'add', 'workdir'];

/** Returns the steps of a successful build that a cache can hold. */
export function stepsIn(log: string, parts: readonly Part[], isClassic = false): LoggedStep[] {
  return isClassic ? classicSteps(log, parts) : buildkitSteps(log, parts);
}

export function imageIdIn(log: string): string | undefined {
  return /(?:writing image sha256:|^Successfully built )(\w{12})/m.exec(log)?.[1];
}

function classicSteps(log: string, parts: readonly Part[]): LoggedStep[] {
  const steps = [...log.matchAll(CLASSIC_STEP)].map(([, number, title = '', output = '']) => ({
    part: parts[Number(number) - 1],
    title,
    isCached: output.includes('Using cache'),
  }));
  return steps.filter(({ part }) => part?.stage !== -1);
}

/** If triggers shift the numbers of a stage's steps, a step counts as a later instruction, which claims less. */
function buildkitSteps(log: string, parts: readonly Part[]): LoggedStep[] {
  const steps = [...log.matchAll(BUILDKIT_STEP)].map(([, vertex, label, number, title = '']) => {
    const named = parts.find(({ stage, stageName }) => label === (stageName ?? `stage-${stage}`));
    const stage = (named ?? parts.at(-1))?.stage;
    const shown = parts.filter((part) => part.stage === stage && FILE_INSTRUCTIONS.includes(part.kind));
    return { part: shown[Number(number) - 2], title, isCached: log.includes(`\n#${vertex} CACHED`) };
  });
  return steps.filter(({ title }) => !MAYBE_ROOT.test(title));
}
