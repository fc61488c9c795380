import { parseDuration } from '../base/duration.ts';
import { invalid } from '../base/errors.ts';
import type { HealthConfig } from '../image/health-config.ts';
import { type FlagKind, readFlags } from './flags.ts';
import { heredocOf, withHeredocs } from './heredoc.ts';
import type { CommandLine, CopySource, Dockerfile, Instruction, KeyValue, Stage } from './instructions.ts';
import { DockerfileError, type DockerfileNode, errorOfFile, parseDockerfile } from './parser.ts';
import { readMount } from './run-mounts.ts';
import type { BuildStyle } from './style.ts';
import { suggestion } from './suggestion.ts';

/** Parses a Dockerfile. INVALID_ARGUMENT with the message of the classic builder or of BuildKit if it is invalid. */
export function readDockerfile(text: string, style: BuildStyle = 'buildkit'): Dockerfile {
  if (text === '' && style === 'buildkit') throw invalid('the Dockerfile cannot be empty');
  const {
    nodes,
    escape: escapeChar,
    warnings,
  } = withDockerfileErrors(
    () => parseDockerfile(text),
    ({ message, line, isOfFile }) =>
      style === 'buildkit'
        ? message
        : `failed to parse Dockerfile: ${message}${isOfFile ? '' : ` (line ${line})`}`,
  );
  const stages = withDockerfileErrors(
    () => stagesOf(nodes),
    ({ message, line, isOfFile }) =>
      isOfFile ? message : `dockerfile parse error on line ${line}: ${message}`,
  );
  return { escape: escapeChar, warnings: allWarnings(warnings), ...stages };
}

function withDockerfileErrors<T>(work: () => T, words: (error: DockerfileError) => string): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof DockerfileError)) throw error;
    throw invalid(words(error), { cause: error });
  }
}

function allWarnings(warnings: readonly string[]): string[] {
  if (warnings.length === 0) return [];
  return [...warnings, '[WARNING]: Empty continuation lines will become errors in a future release.'];
}

function stagesOf(nodes: readonly DockerfileNode[]): Pick<Dockerfile, 'metaArgs' | 'stages'> {
  const metaArgs: Extract<Instruction, { kind: 'arg' }>[] = [];
  const stages: (Stage & { instructions: Instruction[] })[] = [];
  for (const node of nodes) {
    if (node.name.toLowerCase() === 'from') {
      stages.push({ ...withLine(node, () => fromOf(node)), instructions: [] });
      continue;
    }
    const instruction = withLine(node, () => parseInstruction(node));
    const stage = stages.at(-1);
    if (stage) stage.instructions.push(instruction);
    else if (instruction.kind === 'arg') metaArgs.push(instruction);
    else throw errorOfFile('no build stage in current context', node.startLine);
  }
  return { metaArgs, stages };
}

function withLine<T>(node: DockerfileNode, work: () => T): T {
  try {
    return work();
  } catch (error) {
    const located = new DockerfileError((error as Error).message, node.startLine, node.endLine);
    throw Object.assign(located, { cause: error });
  }
}

const STAGE_NAME = /^[a-z][a-z0-9-_.]*$/;

function fromOf(node: DockerfileNode): Stage {
  const flags = readFlags(node.flags, { platform: 'text' });
  const [base = '', as, name] = node.args;
  const isNamed = node.args.length === 3 && as?.toLowerCase() === 'as';
  if (node.args.length !== 1 && !isNamed) throw new Error('FROM requires either one or three arguments');
  const stageName = name?.toLowerCase();
  if (stageName !== undefined && !STAGE_NAME.test(stageName)) {
    throw new Error(
      `invalid name for build stage: ${JSON.stringify(name)}, name can't start with a number or contain symbols`,
    );
  }
  const platform = flags.text('platform');
  return {
    text: node.original,
    line: node.startLine,
    endLine: node.endLine,
    base,
    instructions: [],
    ...(stageName !== undefined && { name: stageName }),
    ...(platform !== undefined && { platform }),
  };
}

/** Parses one instruction. Errors have no line number; the caller adds it. */
export function parseInstruction(node: DockerfileNode): Instruction {
  const keyword = node.name.toLowerCase();
  const read = Object.hasOwn(READERS, keyword) ? READERS[keyword] : undefined;
  if (!read) throw new Error(`unknown instruction: ${node.name}${suggestion(node.name, NAMES)}`);
  const { original: text, startLine: line, endLine } = node;
  return { ...read(node, keyword.toUpperCase()), text, line, endLine };
}

type InstructionWithoutText = Instruction extends infer One
  ? One extends Instruction
    ? Omit<One, 'text' | 'line' | 'endLine'>
    : never
  : never;
type Reader = (node: DockerfileNode, name: string) => InstructionWithoutText;

const READERS: Readonly<Record<string, Reader>> = {
  arg: (node, name) => ({ kind: 'arg', args: atLeastOne(node, name).map((word) => argOf(word, name)) }),
  env: (node, name) => ({ kind: 'env', pairs: pairsOf(node, name) }),
  label: (node, name) => ({ kind: 'label', pairs: pairsOf(node, name) }),
  maintainer: (node, name) => ({ kind: 'maintainer', name: exactlyOne(node, name) }),
  add: (node, name) => copyOf(node, 'add', name),
  copy: (node, name) => copyOf(node, 'copy', name),
  run: runOf,
  cmd: (node) => ({ kind: 'cmd', command: commandOf(node, plain(node)) }),
  entrypoint: (node) => ({ kind: 'entrypoint', command: commandOf(node, plain(node)) }),
  healthcheck: (node) => ({ kind: 'healthcheck', config: healthcheckOf(node) }),
  expose: (node, name) => ({ kind: 'expose', ports: [...atLeastOne(node, name)].sort() }),
  user: (node, name) => ({ kind: 'user', user: exactlyOne(node, name) }),
  workdir: (node, name) => ({ kind: 'workdir', path: exactlyOne(node, name) }),
  volume: volumeOf,
  stopsignal: (node, name) => ({ kind: 'stopsignal', signal: exactlyOne(node, name) }),
  shell: shellOf,
  onbuild: onbuildOf,
};

const NAMES: readonly string[] = ['from', ...Object.keys(READERS)].map((name) => name.toUpperCase());

function plain(node: DockerfileNode): readonly string[] {
  readFlags(node.flags, {});
  return node.args;
}

function atLeastOne(node: DockerfileNode, name: string): readonly string[] {
  const args = plain(node);
  if (args.length === 0) throw new Error(`${name} requires at least one argument`);
  return args;
}

function exactlyOne(node: DockerfileNode, name: string): string {
  const [first, ...more] = plain(node);
  if (first === undefined || more.length > 0) throw new Error(`${name} requires exactly one argument`);
  return first;
}

function argOf(word: string, name: string): { name: string; value?: string } {
  const equals = word.indexOf('=');
  if (equals === 0 || word === '') throw new Error(`${name} names can not be blank`);
  return equals < 0 ? { name: word } : { name: word.slice(0, equals), value: word.slice(equals + 1) };
}

function pairsOf(node: DockerfileNode, name: string): KeyValue[] {
  const args = atLeastOne(node, name);
  const pairs: KeyValue[] = [];
  for (let index = 0; index + 1 < args.length; index += 3) {
    const pair = { name: args[index] as string, value: args[index + 1] as string };
    if (pair.name === '') throw new Error(`${name} names can not be blank`);
    pairs.push(pair);
  }
  return pairs;
}

/** `--link` (a layer independent of those below) is accepted but ignored: the image has the same files either way. */
const COPY_FLAGS: Readonly<Record<'add' | 'copy', Readonly<Record<string, FlagKind>>>> = {
  add: {
    ...{ chown: 'text', chmod: 'text', link: 'bool', exclude: 'list' },
    ...{ checksum: 'text', unpack: 'bool', 'keep-git-dir': 'bool' },
  },
  copy: { chown: 'text', chmod: 'text', link: 'bool', exclude: 'list', from: 'text', parents: 'bool' },
};

function copyOf(node: DockerfileNode, kind: 'add' | 'copy', name: string): InstructionWithoutText {
  const flags = readFlags(node.flags, COPY_FLAGS[kind]);
  const dest = node.args.at(-1);
  if (dest === undefined || node.args.length < 2) {
    throw new Error(
      `${name} requires at least two arguments, but only one was provided. Destination could not be determined`,
    );
  }
  if (heredocOf(dest)) throw new Error(`${name} cannot accept a heredoc as a destination`);
  const [from, chown, chmod, checksum] = ['from', 'chown', 'chmod', 'checksum'].map((flag) =>
    flags.text(flag),
  );
  const [unpack, keepGitDir] = [flags.bool('unpack'), flags.bool('keep-git-dir')];
  return {
    kind,
    sources: sourcesOf(node),
    dest,
    exclude: flags.list('exclude'),
    parents: flags.bool('parents') ?? false,
    ...(keepGitDir !== undefined && { keepGitDir }),
    ...(checksum !== undefined && { checksum }),
    ...(unpack !== undefined && { unpack }),
    ...(from !== undefined && { from }),
    ...(chown !== undefined && { chown }),
    ...(chmod !== undefined && { chmod }),
  };
}

/** Returns the sources of COPY or ADD in the order in which they are copied: heredocs come last. */
function sourcesOf({ args, heredocs }: DockerfileNode): CopySource[] {
  const sources = args.slice(0, -1).map((path): CopySource => {
    const name = heredocOf(path)?.name;
    const heredoc = heredocs.findLast((one) => one.name === name);
    return heredoc ? { path: heredoc.name, heredoc } : { path };
  });
  return [...sources.filter(({ heredoc }) => !heredoc), ...sources.filter(({ heredoc }) => heredoc)];
}

/** Throws an Error for flags that BuildKit supports but this builder does not. */
function refuseFlags(node: DockerfileNode, names: readonly string[]): void {
  for (const flag of node.flags) {
    const name = flag.slice(2).split('=')[0] as string;
    if (names.includes(name)) throw new Error(`the --${name} option is not supported by this builder`);
  }
}

function runOf(node: DockerfileNode, name: string): InstructionWithoutText {
  refuseFlags(node, ['device']);
  const flags = readFlags(node.flags, { network: 'text', security: 'text', mount: 'list' });
  const command = commandOf(node, node.args);
  if (command.words.length === 0 && node.json) throw new Error(`${name} requires at least one argument`);
  const network = flags.text('network');
  if (network !== undefined && !['default', 'none', 'host'].includes(network))
    throw new Error(`invalid network mode ${JSON.stringify(network)}`);
  const security = flags.text('security') ?? 'sandbox';
  if (security !== 'sandbox' && security !== 'insecure')
    throw new Error(`security ${JSON.stringify(security)} is not valid`);
  return {
    kind: 'run',
    command,
    mounts: flags.list('mount').map(readMount),
    insecure: security === 'insecure',
    ...(network !== undefined && { network }),
  };
}

function commandOf(node: DockerfileNode, words: readonly string[]): CommandLine {
  return { words, shell: !node.json, heredocs: node.heredocs };
}

function volumeOf(node: DockerfileNode, name: string): InstructionWithoutText {
  const paths = atLeastOne(node, name).map((path) => path.trim());
  if (paths.includes('')) throw new Error('VOLUME specified can not be an empty string');
  return { kind: 'volume', paths };
}

function shellOf(node: DockerfileNode, name: string): InstructionWithoutText {
  if (plain(node).length === 0) throw new Error(`${name} requires at least one argument`);
  if (!node.json) throw new Error(`${name} requires the arguments to be in JSON form`);
  return { kind: 'shell', words: node.args };
}

function onbuildOf(node: DockerfileNode, name: string): InstructionWithoutText {
  if (!node.child) throw new Error(`${name} requires at least one argument`);
  readFlags(node.flags, {});
  const trigger = node.child.name.toUpperCase();
  if (trigger === 'ONBUILD') throw new Error("Chaining ONBUILD via `ONBUILD ONBUILD` isn't allowed");
  if (trigger === 'MAINTAINER' || trigger === 'FROM')
    throw new Error(`${trigger} isn't allowed as an ONBUILD trigger`);
  return {
    kind: 'onbuild',
    expression: withHeredocs(node.original.replace(/^\s*ONBUILD\s+/i, ''), node.heredocs),
  };
}

const NANOSECONDS = 1_000_000;
const DURATIONS = {
  interval: 'Interval',
  timeout: 'Timeout',
  'start-period': 'StartPeriod',
  'start-interval': 'StartInterval',
} as const;

function healthcheckOf(node: DockerfileNode): HealthConfig {
  const [type, ...command] = node.args;
  if (type === undefined) throw new Error('HEALTHCHECK requires at least one argument');
  if (type.toUpperCase() === 'NONE') {
    if (command.length > 0) throw new Error('HEALTHCHECK NONE takes no arguments');
    // The flags mean nothing here, but a misspelt one is still refused.
    healthcheckNumbers(node);
    return { Test: ['NONE'] };
  }
  if (type.toUpperCase() !== 'CMD')
    throw new Error(`unknown type ${JSON.stringify(type.toUpperCase())} in HEALTHCHECK (try CMD)`);
  if (command.length === 0) throw new Error('missing command after HEALTHCHECK CMD');
  return { Test: [node.json ? 'CMD' : 'CMD-SHELL', ...command], ...healthcheckNumbers(node) };
}

function healthcheckNumbers(node: DockerfileNode): HealthConfig {
  const names = Object.keys(DURATIONS) as (keyof typeof DURATIONS)[];
  const known = Object.fromEntries([...names, 'retries'].map((name) => [name, 'text' as const]));
  const flags = readFlags(node.flags, known);
  const durations = names.map((name) => [DURATIONS[name], nanoseconds(name, flags.text(name))] as const);
  const retries = flags.text('retries');
  if (retries !== undefined && !/^\+?\d{1,9}$/.test(retries)) {
    throw new Error(`--retries must be a number of at least 0, not ${JSON.stringify(retries)}`);
  }
  return {
    ...Object.fromEntries(durations.filter(([, value]) => value !== 0)),
    ...(retries !== undefined && Number(retries) > 0 && { Retries: Number(retries) }),
  };
}

function nanoseconds(name: string, text: string | undefined): number {
  if (text === undefined || text === '') return 0;
  const ms = parseDuration(text);
  if (ms === undefined) throw new Error(`time: invalid duration ${JSON.stringify(text)}`);
  if (ms !== 0 && ms < 1) throw new Error(`Interval ${JSON.stringify(name)} cannot be less than 1ms`);
  return Math.round(ms * NANOSECONDS);
}
