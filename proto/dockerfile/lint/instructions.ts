import type { DockerfileNode } from '../parser.ts';
import { type LintFile, type LintStage, warn } from './lint-file.ts';
import type { LintWarning } from './rules.ts';

/** Names that suggest a secret. */
const SECRET = /(^|_)(apikey|auth|credentials?|key|password|pword|passwd|secret|token)(_|$)/i;
const PUBLIC = /(^|_)public(_|$)/i;
const ONCE = ['CMD', 'ENTRYPOINT', 'HEALTHCHECK'];

function kindOf({ name }: DockerfileNode): string {
  return name.toUpperCase();
}

/** Runs the checks that look at one instruction at a time. */
export function* checkInstructions({ globals, stages }: LintFile): Iterable<LintWarning> {
  for (const node of [...globals, ...stages.flatMap(({ nodes }) => nodes)]) {
    const kind = kindOf(node);
    if (kind === 'MAINTAINER')
      yield warn(
        'MaintainerDeprecated',
        'Maintainer instruction is deprecated in favor of using label',
        node,
      );
    if ((kind === 'ENV' || kind === 'LABEL') && node.args[2] === '') {
      const message = `"${kind} key=value" should be used instead of legacy "${kind} key value" format`;
      yield warn('LegacyKeyValueFormat', message, node);
    }
    if (kind === 'EXPOSE') yield* checkPorts(node);
    for (const name of definedNames(node).filter(isSecret)) {
      const message = `Do not use ARG or ENV instructions for sensitive data (${kind} ${JSON.stringify(name)})`;
      yield warn('SecretsUsedInArgOrEnv', message, node);
    }
  }
}

function isSecret(name: string): boolean {
  return SECRET.test(name) && !PUBLIC.test(name);
}

/** Returns the names that an ARG or ENV instruction defines. */
export function definedNames(node: DockerfileNode): string[] {
  const kind = kindOf(node);
  if (kind === 'ARG') return node.args.map((word) => word.replace(/=.*$/s, ''));
  return kind === 'ENV' ? node.args.filter((_, index) => index % 3 === 0) : [];
}

function* checkPorts(node: DockerfileNode): Iterable<LintWarning> {
  for (const port of node.args) {
    const [numbers = '', protocol = ''] = port.split('/');
    if (protocol !== protocol.toLowerCase()) {
      const message = `Defined protocol '${port}' in EXPOSE instruction should be lowercase`;
      yield warn('ExposeProtoCasing', message, node);
    }
    if (numbers.includes(':') && !numbers.includes('$')) {
      const message = `EXPOSE instruction should not define an IP address or host-port mapping, found '${port}'`;
      yield warn('ExposeInvalidFormat', message, node);
    }
  }
}

/** Warns of instructions that a later one of the same kind overrides in the same stage. */
export function* checkRepeated({ stages }: LintFile): Iterable<LintWarning> {
  for (const { nodes } of stages) {
    for (const kind of ONCE) {
      const ignored = nodes.filter((node) => kindOf(node) === kind).slice(0, -1);
      const message = `Multiple ${kind} instructions should not be used in the same stage because only the last one will be used`;
      for (const node of ignored) yield warn('MultipleInstructionsDisallowed', message, node);
    }
  }
}

/** Warns of CMD and ENTRYPOINT in shell form, unless the stage or one of its base stages has a SHELL instruction. */
export function* checkCommands({ stages }: LintFile): Iterable<LintWarning> {
  const own = stages.map(({ nodes }) => nodes.some((node) => kindOf(node) === 'SHELL'));
  for (const [index, { nodes }] of stages.entries()) {
    if (stageAndItsBases(stages, index).some((at) => own[at])) continue;
    for (const node of nodes) {
      const kind = kindOf(node);
      if ((kind !== 'CMD' && kind !== 'ENTRYPOINT') || node.json || node.args.length === 0) continue;
      const message = `JSON arguments recommended for ${kind} to prevent unintended behavior related to OS signals`;
      yield warn('JSONArgsRecommended', message, node);
    }
  }
}

/** Warns if the first WORKDIR of a stage, including its base stages, is a relative path. */
export function* checkWorkdirs({ stages }: LintFile): Iterable<LintWarning> {
  const hasWorkdir: boolean[] = [];
  for (const { triggers, nodes, parent, isContext } of stages) {
    let isSet = parent !== undefined && hasWorkdir[parent] === true;
    for (const node of [...triggers, ...nodes].filter((one) => kindOf(one) === 'WORKDIR')) {
      const [path = ''] = node.args;
      const isKnown = path.startsWith('/') || path.includes('$');
      const message = `Relative workdir ${JSON.stringify(path)} can have unexpected results if the base image changes`;
      if (!isSet && !isKnown) yield warn('WorkdirRelativePath', message, node);
      isSet = true;
    }
    hasWorkdir.push(isSet && !isContext);
  }
}

/** Returns the indexes of a stage and of all stages that it is based on through FROM. */
function stageAndItsBases(stages: readonly LintStage[], index: number): number[] {
  const { parent, isContext } = stages[index] ?? {};
  if (isContext) return [];
  return [index, ...(parent === undefined ? [] : stageAndItsBases(stages, parent))];
}

/** Finds blank lines between an instruction's first line and its end, which the parser skips. */
export function* checkContinuations({ lines, globals, stages }: LintFile): Iterable<LintWarning> {
  for (const node of [...globals, ...stages.flatMap(({ from, nodes }) => [from, ...nodes])]) {
    const heredocLines = node.heredocs.reduce((sum, { content }) => sum + content.split('\n').length, 0);
    const end = node.endLine - heredocLines;
    if (lines.slice(node.startLine - 1, end).some((line) => line.trim() === ''))
      yield { rule: 'NoEmptyContinuation', message: 'Empty continuation line', start: end, end };
  }
}
