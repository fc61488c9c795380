import { contentOf } from './heredoc.ts';
import type { CopyInstruction, ExpandedInstruction, Instruction, KeyValue, Written } from './instructions.ts';
import { expandMounts } from './run-mounts.ts';
import { type Environment, expandWord, expandWords } from './shell-words.ts';

/**
 * Expands the variables in those parts of an instruction that support them. Throws an Error if a substitution is
 * invalid.
 */
export function expandInstruction(
  instruction: Instruction,
  env: Environment,
  escapeChar: string,
): ExpandedInstruction {
  const word = (text: string): string => expandWord(text, env, { escape: escapeChar });
  switch (instruction.kind) {
    case 'arg':
      return {
        ...instruction,
        args: instruction.args.map(({ name, value }) => ({
          name: word(name),
          ...(value !== undefined && { value: word(value) }),
        })),
      };
    case 'env':
      return { ...instruction, pairs: pairs(instruction.pairs, word) };
    case 'label':
      return instruction.literal ? instruction : { ...instruction, pairs: pairs(instruction.pairs, word) };
    case 'add':
    case 'copy':
      return copy(instruction, word, env);
    case 'expose': {
      // EXPOSE is the only instruction in which one variable may expand to several words.
      const ports = instruction.ports.flatMap((port) => expandWords(port, env, { escape: escapeChar }));
      return { ...instruction, ports };
    }
    case 'run':
      return { ...instruction, mounts: expandMounts(instruction.mounts, word) };
    case 'user':
      return { ...instruction, user: word(instruction.user) };
    case 'workdir':
      return { ...instruction, path: word(instruction.path) };
    case 'volume':
      return { ...instruction, paths: instruction.paths.map(word) };
    case 'stopsignal':
      return { ...instruction, signal: word(instruction.signal) };
    default:
      return instruction;
  }
}

function pairs(list: readonly KeyValue[], word: (text: string) => string): KeyValue[] {
  return list.map(({ name, value }) => ({ name: word(name), value: word(value) }));
}

/** As in BuildKit, the patterns of `--exclude` are not expanded. A flag that expands to nothing counts as absent. */
function copy(
  { sources, dest, chown, chmod, checksum, ...rest }: CopyInstruction & Written,
  word: (text: string) => string,
  env: Environment,
): CopyInstruction & Written {
  const [owner, mode, digest] = [chown, chmod, checksum].map((flag) => flag && word(flag));
  // The escape directive does not apply to heredocs.
  const inHeredoc = { escape: '\\', plainQuotes: true } as const;
  return {
    ...rest,
    sources: sources.map(({ path, heredoc }) => {
      if (!heredoc) return { path: word(path) };
      const content = contentOf(heredoc);
      return {
        path,
        heredoc: { ...heredoc, content: heredoc.expand ? expandWord(content, env, inHeredoc) : content },
      };
    }),
    dest: word(dest),
    ...(digest && { checksum: digest }),
    ...(owner && { chown: owner }),
    ...(mode && { chmod: mode }),
  };
}
