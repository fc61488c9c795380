import { Document, isScalar, visit } from 'yaml';
import { shellLine } from '#proto/base/text.ts';
import { type Compose, filled, withoutVariables } from '../../cli/compose/json.ts';

interface Head {
  readonly stack: string;
  readonly path: string;
  readonly before: readonly string[];
  readonly lost: readonly string[];
}

/** Returns the comment at the top of a stack file: how to deploy it, and what is missing. */
export function headOf({ stack, path, before, lost }: Head): string {
  const commands = [...before, shellLine(['docker', 'stack', 'deploy', '-c', path, stack])];
  return [
    'Made by "shoal import-swarm". To deploy it, run on a manager:',
    ...commands.map((command) => `  ${command}`),
    ...(lost.length === 0 ? [] : ['What does not carry over:', ...lost.map((what) => `  ${what}`)]),
  ]
    .flatMap((line) => line.split('\n'))
    .map((line) => ` ${line}`)
    .join('\n');
}

/** Returns the text of a stack file. Docker's client reads YAML 1.1, where more texts need quotes than in 1.2. */
export function stackText(content: Compose, head: string): string {
  const parts = Object.entries(content).filter(([, part]) => filled(part as object) !== undefined);
  const escaped = parts.map(([name, part]) => [name, withoutVariables(part)]);
  const document = new Document(
    { version: versionFor(content), ...Object.fromEntries(escaped) },
    { version: '1.1', aliasDuplicateObjects: false },
  );
  visit(document, {
    Pair(_key, { key, value }) {
      if (isScalar(key) && key.value === 'mode' && isScalar(value) && typeof value.value === 'number')
        value.format = 'OCT';
    },
  });
  document.commentBefore = head;
  return document.toString({ lineWidth: 0, nullStr: '' });
}

/** Returns the lowest version of the format that has all keys, so that older clients accept the file, too. */
function versionFor(content: Compose): string {
  const text = JSON.stringify(content);
  if (text.includes('"oom_score_adj":')) return '3.13';
  return text.includes('"start_interval":') ? '3.12' : '3.9';
}
