import { HEREDOC_KEYWORDS, type Heredoc, heredocsOf } from './heredoc.ts';
import { parseJsonWords, splitAtBlanks, splitFirst, splitWords, takeFlags } from './split.ts';

/** An instruction split into words, which `parseInstruction` then interprets. */
export interface DockerfileNode {
  /** Name of the instruction as written, such as `Run`. */
  readonly name: string;
  readonly flags: readonly string[];
  /**
   * The instruction's words. For ENV and LABEL, each variable takes three: name, value and separator (`=`, or empty in
   * the form `ENV name value`).
   */
  readonly args: readonly string[];
  /** True if the arguments were written as a JSON array. */
  readonly json: boolean;
  /** For ONBUILD: the instruction to run later. */
  readonly child?: DockerfileNode;
  /** The instruction with its continuation lines, but without heredocs. */
  readonly original: string;
  readonly heredocs: readonly Heredoc[];
  /** Line numbers start at 1. */
  readonly startLine: number;
  readonly endLine: number;
}

export interface ParsedDockerfile {
  readonly escape: string;
  readonly nodes: readonly DockerfileNode[];
  readonly warnings: readonly string[];
}

/** A syntax error in a Dockerfile, with its first and last line. */
export class DockerfileError extends Error {
  readonly line: number;
  readonly endLine: number;
  /** Docker's message for it names no line. */
  isOfFile = false;

  constructor(message: string, line: number, endLine = line) {
    super(message);
    this.name = 'DockerfileError';
    this.line = line;
    this.endLine = endLine;
  }
}

export function errorOfFile(message: string, line: number): DockerfileError {
  return Object.assign(new DockerfileError(message, line), { isOfFile: true });
}

const DIRECTIVE = /^#[ \t]*([a-zA-Z][a-zA-Z0-9]*)[ \t]*=[ \t]*(.+?)[ \t]*$/;
const DIRECTIVES = ['escape', 'syntax', 'check'];

/** Splits a Dockerfile into instructions. Throws DockerfileError. */
export function parseDockerfile(text: string): ParsedDockerfile {
  const parser = new Parser(text);
  const nodes: DockerfileNode[] = [];
  for (let node = parser.next(); node !== undefined; node = parser.next()) nodes.push(node);
  if (nodes.length === 0) throw errorOfFile('file with no instructions', parser.line);
  return { escape: parser.escape, nodes, warnings: parser.warnings };
}

class Parser {
  readonly #lines: readonly string[];
  readonly #seen = new Set<string>();
  readonly warnings: string[] = [];
  #mayBeDirective = true;
  /** Number of lines read so far. */
  line = 0;
  escape = '\\';

  constructor(text: string) {
    this.#lines = text.replace(/^\ufeff/, '').match(/[^\n]*\n|[^\n]+$/g) ?? [];
  }

  /** Returns the next instruction; undefined at the end of the file. */
  next(): DockerfileNode | undefined {
    for (let raw = this.#read(); raw !== undefined; raw = this.#read()) {
      const startLine = this.line;
      const trimmed = withoutNewline(raw).trimStart();
      this.#directive(trimmed);
      const first = trimmed.startsWith('#') ? '' : trimmed;
      const { text, isEnd } = this.#continuation(first);
      if (isEnd && text === '') continue;
      const line = isEnd ? text : text + this.#continued(text);
      if (line.trim() === '') continue;
      return this.#node(line, startLine);
    }
    return undefined;
  }

  #read(): string | undefined {
    const line = this.#lines[this.line];
    if (line !== undefined) this.line += 1;
    return line;
  }

  /**
   * Handles parser directives such as `# escape=`. They are valid only at the top of the file, before any other line.
   */
  #directive(line: string): void {
    if (!this.#mayBeDirective) return;
    const [, written = '', value = ''] = DIRECTIVE.exec(line) ?? [];
    const name = written.toLowerCase();
    this.#mayBeDirective = DIRECTIVES.includes(name);
    if (!this.#mayBeDirective) return;
    if (this.#seen.has(name)) throw this.#error(`only one ${name} parser directive can be used`);
    this.#seen.add(name);
    if (name === 'escape') this.#setEscape(value);
  }

  #setEscape(value: string): void {
    if (value !== '\\' && value !== '`') {
      throw this.#error(`invalid escape token '${value}' does not match \` or \\`);
    }
    this.escape = value;
  }

  /** A line continues on the next one if it ends with a single escape character, optionally followed by blanks. */
  #continuation(line: string): { text: string; isEnd: boolean } {
    const bare = line.replace(/[ \t]+$/, '');
    const before = bare.at(-2);
    if (bare.at(-1) !== this.escape || before === this.escape) return { text: line, isEnd: true };
    return { text: bare.slice(0, -1), isEnd: false };
  }

  #continued(first: string): string {
    let text = '';
    let hasEmpty = false;
    for (let raw = this.#read(); raw !== undefined; raw = this.#read()) {
      const line = withoutNewline(raw);
      if (line.trimStart().startsWith('#')) continue;
      if (line.trim() === '') {
        hasEmpty = true;
        continue;
      }
      const { text: part, isEnd } = this.#continuation(line);
      text += part;
      if (isEnd) break;
    }
    if (hasEmpty) this.warnings.push(`[WARNING]: Empty continuation line found in:\n    ${first}${text}`);
    return text;
  }

  #node(line: string, startLine: number): DockerfileNode {
    const split = this.#split(line);
    const { name, json } = split.child ?? split;
    const mayHaveHeredocs = !json && HEREDOC_KEYWORDS.includes(name.toLowerCase());
    const heredocs = mayHaveHeredocs ? this.#heredocs(line, startLine) : [];
    return withLines(split, heredocs, startLine, this.line);
  }

  #heredocs(line: string, startLine: number): Heredoc[] {
    return heredocsOf(line).flatMap(({ isSpaced, ...heredoc }) => {
      const content = this.#readContent(heredoc);
      if (content !== undefined) return { ...heredoc, content };
      if (isSpaced) return [];
      throw new DockerfileError('unterminated heredoc', startLine, this.#lines.length);
    });
  }

  /** Reads the lines of a heredoc and its last line. If that line is missing, reads nothing and returns undefined. */
  #readContent({ name, chomp }: Omit<Heredoc, 'content'>): string | undefined {
    const start = this.line;
    for (let end = start; end < this.#lines.length; end++) {
      const line = withoutNewline(this.#lines[end] as string);
      if ((chomp ? line.replace(/^\t+/, '') : line) !== name) continue;
      this.line = end + 1;
      return this.#lines.slice(start, end).join('');
    }
    return undefined;
  }

  #split(line: string): Split {
    try {
      return splitInstruction(line, this.escape);
    } catch (error) {
      throw this.#error((error as Error).message);
    }
  }

  #error(message: string): DockerfileError {
    return new DockerfileError(message, this.line);
  }
}

interface Split extends Pick<DockerfileNode, 'name' | 'flags' | 'args' | 'json' | 'original'> {
  readonly child?: Split;
}

function splitInstruction(line: string, escapeChar: string): Split {
  const original = line.trim();
  const [name, rest = ''] = splitFirst(original);
  const { flags, rest: text } = takeFlags(rest, escapeChar);
  const args = text.trim();
  const keyword = name.toLowerCase();
  if (keyword === 'onbuild' && args !== '') {
    return { name, flags, args: [], json: false, original, child: splitInstruction(args, escapeChar) };
  }
  return { name, flags, original, ...argsOf(keyword, args, escapeChar) };
}

function withLines(
  split: Split,
  heredocs: readonly Heredoc[],
  startLine: number,
  endLine: number,
): DockerfileNode {
  const { child, ...rest } = split;
  return {
    ...rest,
    heredocs,
    startLine,
    endLine,
    ...(child && { child: withLines(child, [], startLine, endLine) }),
  };
}

type Args = Pick<DockerfileNode, 'args' | 'json'>;

function argsOf(keyword: string, text: string, escapeChar: string): Args {
  switch (keyword) {
    case 'cmd':
    case 'entrypoint':
    case 'run':
    case 'shell':
      return jsonOr(text, (rest) => (rest === '' ? [] : [rest]));
    case 'add':
    case 'copy':
    case 'volume':
      return jsonOr(text, splitAtBlanks);
    case 'env':
    case 'label':
      return words(pairs(text, keyword, escapeChar));
    case 'arg':
      return words(splitWords(text, escapeChar));
    case 'expose':
    case 'from':
      return words(splitAtBlanks(text));
    case 'healthcheck':
      return healthcheckArgs(text);
    case 'maintainer':
    case 'stopsignal':
    case 'user':
    case 'workdir':
      return words(text === '' ? [] : [text]);
    default:
      return words([]);
  }
}

function words(args: readonly string[]): Args {
  return { args, json: false };
}

function jsonOr(text: string, otherwise: (text: string) => string[]): Args {
  const parsed = parseJsonWords(text);
  return parsed ? { args: parsed, json: true } : words(otherwise(text));
}

function healthcheckArgs(text: string): Args {
  const [type, rest] = splitFirst(text);
  if (type === '') return words([]);
  const { args, json } = jsonOr(rest?.trim() ?? '', (command) => (command === '' ? [] : [command]));
  return { args: [type, ...args], json };
}

/** Parses `name=value …` or the older form `name value`. */
function pairs(text: string, keyword: string, escapeChar: string): string[] {
  const found = splitWords(text, escapeChar);
  const [first] = found;
  if (first === undefined) return [];
  if (!first.includes('=')) {
    const [name, value] = splitFirst(text);
    if (value === undefined) throw new Error(`${keyword.toUpperCase()} must have two arguments`);
    return [name, value, ''];
  }
  return found.flatMap((word) => {
    const equals = word.indexOf('=');
    if (equals < 0) {
      throw new Error(
        `Syntax error - can't find = in ${JSON.stringify(word)}. Must be of the form: name=value`,
      );
    }
    return [word.slice(0, equals), word.slice(equals + 1), '='];
  });
}

function withoutNewline(line: string): string {
  return line.replace(/[\r\n]+$/, '');
}
