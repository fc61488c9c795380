import type { BuildCase, CaseFiles } from '../build-case.ts';
import { Choices } from './choices.ts';
import { archiveFile, contextFiles, ignoreFile, pathsOf } from './contexts.ts';
import { copy, copyFrom } from './copies.ts';
import { DOUBTFUL_DIRECTIVES, DOUBTFUL_INSTRUCTIONS } from './doubtful.ts';
import { type Draft, ifBuildkit, ifNewer, type Stage } from './draft.ts';
import { dockerfileOf } from './layout.ts';
import { run } from './runs.ts';
import { arg, setting, userOrWorkdir, variables } from './settings.ts';
import { imageSource, namedContext, type Source } from './sources.ts';
import { VARIABLES } from './words.ts';

export interface GeneratorOpts {
  /** Generates for the classic builder, with the part of the language that it knows. */
  readonly isClassic?: boolean;
  /** Leaves out instructions that see what other instructions wrote to a cache mount: their result depends on which instructions were cached. */
  readonly isolatesCacheMounts?: boolean;
}

/** Weights of the kinds of instructions. A build has one subject, so that instructions of a kind meet each other. */
interface Subject {
  readonly copies: number;
  readonly runs: number;
  readonly variables: number;
  readonly settings: number;
  /** Probability that a RUN has mounts. */
  readonly mounts: number;
}

const FILES: Subject = { copies: 10, runs: 1, variables: 0.5, settings: 0.3, mounts: 0.2 };
const SUBJECTS: readonly Subject[] = [
  FILES,
  FILES,
  { copies: 1, runs: 2, variables: 10, settings: 4, mounts: 0.1 },
  { copies: 1, runs: 6, variables: 1, settings: 0.5, mounts: 0.95 },
  { copies: 4, runs: 2, variables: 4, settings: 4, mounts: 0.5 },
];

const DOUBTFUL_EVERY = 8;

const SCRATCH: Source = { name: 'scratch', paths: { files: [], folders: [] }, hasShell: false, isRoot: true };

/** Returns the build of a seed. Equal arguments give equal builds. */
export function generateBuild(seed: number, opts: GeneratorOpts = {}): BuildCase {
  const draft = newDraft(new Choices(seed), opts);
  const { choose, stages, globalArgs } = draft;
  const subject = choose.oneOf(SUBJECTS);
  globalArgs.push(...choose.several(0, subject.variables > 1 ? 2 : 0, () => arg(draft)));
  for (let left = choose.oneOf([1, 1, 1, 2, 2, 2, 3]); left > 0; left -= 1)
    stages.push(newStage(draft, subject, left === 1));
  const options = clientOptions(draft);
  const instructions = [...globalArgs, ...stages.flatMap((stage) => stage.instructions)];
  if (seed % DOUBTFUL_EVERY === 0) addDoubtful(draft, instructions, seed / DOUBTFUL_EVERY);
  const { files, buildArgs, secrets, contexts, ssh, flags, isClassic } = draft;
  const dockerfile = dockerfileOf(draft, instructions);
  const inputs = { files, buildArgs, secrets, contexts, ssh: [...ssh], flags: [...flags] };
  return { dockerfile, ...inputs, ...options, ...(isClassic && { isClassic }) };
}

function newDraft(choose: Choices, { isClassic = false, isolatesCacheMounts = false }: GeneratorOpts): Draft {
  const files = { ...contextFiles(choose), ...(choose.chance(0.15) && archiveFile(choose)) };
  const paths = pathsOf(files);
  const ignoreFiles = ['.dockerignore', 'Dockerfile.dockerignore']
    .filter((_name, at) => choose.chance(at === 0 ? 0.15 : 0.03))
    .map((name): CaseFiles => ({ [name]: ignoreFile(choose, paths) }));
  const isCautious = ignoreFiles.length > 0 && choose.chance(0.7);
  let number = 0;
  return {
    choose,
    isClassic,
    isNewer: !isClassic && choose.chance(0.25),
    readsCacheMounts: !isolatesCacheMounts,
    escape: choose.chance(0.04) ? '`' : '\\',
    files: Object.assign(files, ...ignoreFiles) as CaseFiles,
    context: isCautious ? { files: ['a.txt'], folders: ['.'] } : paths,
    ...{ globalArgs: [], stages: [], buildArgs: {}, secrets: {}, contexts: {} },
    ...{ ssh: new Set(), flags: new Set() },
    nextNumber: () => ++number,
  };
}

function newStage(draft: Draft, subject: Subject, isLast: boolean): Stage {
  const { choose, stages } = draft;
  const base = baseOf(draft, subject);
  const isNamed = choose.chance(isLast ? 0.3 : 0.85);
  const name = `${isNamed ? choose.word('base build s_ a.b-') : ''}${stages.length}`;
  const { hasShell, isRoot } = base;
  const instructions = [from(draft, base.name, isNamed ? name : undefined)];
  const stage: Stage = { name, hasShell, isRoot, paths: structuredClone(base.paths), instructions };
  const previous = stages.at(-1);
  for (let left = choose.between(1, stages.length === 0 && isLast ? 5 : 3); left > 0; left -= 1)
    instructions.push(instruction(draft, stage, subject));
  if (previous && previous !== base && choose.chance(0.8))
    instructions.push(copyFrom(draft, stage, previous));
  if (choose.chance(isLast ? 0.04 : 0.2)) instructions.push(trigger(draft, stage, subject));
  if (isLast && subject.variables > 1) instructions.push(`LABEL seen="$A|$B|$C"`);
  return stage;
}

function baseOf(draft: Draft, subject: Subject): Source {
  const { choose } = draft;
  const named = draft.stages.filter(({ name }) => !/^\d/.test(name));
  return choose.weighted(
    [named.length > 0 ? 12 : 0, () => choose.oneOf(choose.chance(0.8) ? named.slice(-1) : named)],
    [8, () => imageSource(draft)],
    [subject.copies / 4, () => SCRATCH],
    [ifBuildkit(draft, 0.6), () => namedContext(draft)],
  );
}

function from(draft: Draft, base: string, name: string | undefined): string {
  const { choose } = draft;
  const platform = choose.maybe(
    ifBuildkit(draft, 0.06),
    () => `--platform=${choose.word('$BUILDPLATFORM $TARGETPLATFORM linux')}`,
  );
  const alias =
    name === undefined ? [] : [choose.word('AS AS AS as'), choose.chance(0.08) ? name.toUpperCase() : name];
  const image = choose.weighted(
    [10, () => base],
    [base === 'busybox' ? 1 : 0, () => choose.word('busybox:latest docker.io/library/busybox')],
    [1, () => `\${NONE:-${base}}`],
    [1, () => globalArgWith(draft, base)],
  );
  return ['FROM', ...platform, image, ...alias].join(' ');
}

function globalArgWith(draft: Draft, value: string): string {
  const name = `IMAGE${draft.nextNumber()}`;
  const isGiven = draft.choose.chance(0.3);
  if (isGiven) draft.buildArgs[name] = value;
  draft.globalArgs.push(`ARG ${name}=${isGiven ? 'scratch' : value}`);
  return `$${name}`;
}

function instruction(draft: Draft, stage: Stage, subject: Subject): string {
  return draft.choose.weighted(
    [subject.copies, () => copy(draft, stage)],
    [stage.hasShell ? subject.runs : 0, () => run(draft, stage, subject.mounts)],
    [subject.variables, () => variables(draft)],
    [subject.settings, () => setting(draft, stage)],
    [2, () => userOrWorkdir(draft, stage)],
  );
}

/** The trigger changes a later stage, so the paths that it creates are not recorded for this one. */
function trigger(draft: Draft, stage: Stage, subject: Subject): string {
  const text = instruction(draft, { ...stage, paths: structuredClone(stage.paths) }, subject);
  return text.startsWith('MAINTAINER') ? text : `ONBUILD ${text}`;
}

function clientOptions(draft: Draft): Pick<BuildCase, 'labels' | 'target' | 'output'> {
  const { choose, stages } = draft;
  const values = ['given', '', 'two words', '$B', '"quoted"', 'a.b/c=d'];
  for (const name of choose.several(0, 2, () =>
    choose.word(`${VARIABLES} ${VARIABLES} HTTP_PROXY no_proxy UNUSED`),
  ))
    draft.buildArgs[name] = choose.oneOf(values);
  // A network for each instruction costs more than the rest of a build.
  if (choose.chance(0.95)) draft.flags.add('--network=none');
  const named = stages.filter(({ name }) => !/^\d/.test(name));
  if (named.length > 0 && choose.chance(ifBuildkit(draft, 0.04)))
    draft.contexts[choose.oneOf(named).name] = 'docker-image://linked';
  const target = named.length > 0 && choose.chance(0.1) ? choose.oneOf(named) : undefined;
  const exportsFiles = (target ?? stages.at(-1))?.hasShell === false && choose.chance(ifBuildkit(draft, 0.3));
  if (choose.chance(ifBuildkit(draft, exportsFiles ? 0.25 : 0.01))) draft.flags.add('--annotation=a=b');
  const split = choose.chance(ifNewer(draft, 0.4)) ? ',platform-split=false' : '';
  return {
    ...(choose.chance(0.08) && { labels: { [choose.word('a given base')]: choose.oneOf(values) } }),
    ...(target && { target: choose.chance(0.1) ? target.name.toUpperCase() : target.name }),
    ...(exportsFiles && { output: choose.oneOf(['type=tar', `type=local${split}`]) }),
  };
}

/** Takes the instructions in turn, so that a range of seeds has each of them. */
function addDoubtful({ choose, isClassic }: Draft, instructions: string[], turn: number): void {
  if (choose.chance(0.03)) return void instructions.unshift(choose.oneOf(DOUBTFUL_DIRECTIVES));
  const known = DOUBTFUL_INSTRUCTIONS.filter(
    (text) => !isClassic || !/<<|RUN --|--(chmod|link|check|keep|unp|excl|par)/.test(text),
  );
  instructions.splice(
    choose.between(instructions.length - 1, instructions.length),
    0,
    new Choices(0).shuffled(known)[turn % known.length] ?? '',
  );
}
