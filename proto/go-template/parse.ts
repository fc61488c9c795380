import { invalid, type ShoalError } from '../base/errors.ts';

/* Parses the text of a template into nodes for execute.ts. Language: https://pkg.go.dev/text/template. */

export type TemplateNode = { readonly text: string } | TemplateAction | TemplateBlock;

interface TemplateAction {
  readonly pipeline: TemplatePipeline;
  readonly assignment?: TemplateAssignment | undefined;
}

/** `{{if …}}`, `{{with …}}` or `{{range …}}`, up to its `{{end}}`. */
export interface TemplateBlock extends TemplateAction {
  readonly kind: 'if' | 'with' | 'range';
  readonly then: readonly TemplateNode[];
  readonly otherwise: readonly TemplateNode[];
}

/** `$a :=`, `$a =` or, for `range`, `$key, $value :=`. */
export interface TemplateAssignment {
  readonly variables: readonly string[];
  readonly declares: boolean;
}

/** Commands of a pipeline. The result of each is the last argument of the next. */
export type TemplatePipeline = readonly TemplateCommand[];
type TemplateCommand = readonly TemplateOperand[];
export type TemplateOperand =
  | { readonly literal: string | number | boolean }
  /** Fields of `.`, or of a variable such as `$x`. */
  | { readonly path: readonly string[]; readonly variable?: string | undefined }
  | { readonly call: string }
  | { readonly group: TemplatePipeline };

/** Returns the nodes of a template. Throws INVALID_ARGUMENT, quoting the invalid part. */
export function parseTemplate(text: string): readonly TemplateNode[] {
  return new Parser(sectionsOf(text)).all();
}

export function invalidTemplate(why: string): ShoalError {
  return invalid(`template: ${why}`);
}

type Section = { readonly text: string } | { readonly action: string };

/** Splits a template into alternating text and actions. `{{-` and `-}}` trim the white space next to them. */
function sectionsOf(text: string): Section[] {
  const sections: Section[] = [];
  let rest = text;
  for (let open = rest.indexOf('{{'); open >= 0; open = rest.indexOf('{{')) {
    const match = /^\{\{(-\s)?((?:"(?:[^"\\]|\\.)*"|`[^`]*`|[^"`])*?)(\s-)?\}\}/.exec(rest.slice(open));
    if (match === null) throw invalidTemplate(`unclosed action in ${JSON.stringify(text)}`);
    const [whole, trimsLeft, action = '', trimsRight] = match;
    const before = rest.slice(0, open);
    sections.push({ text: trimsLeft ? before.trimEnd() : before }, { action: action.trim() });
    rest = rest.slice(open + whole.length);
    if (trimsRight) rest = rest.trimStart();
  }
  return [...sections, { text: rest }];
}

/** Depth of nested blocks: far more than people write, and less than the call stack holds. */
const DEPTH_MAX = 100;

class Parser {
  readonly #sections: readonly Section[];
  #at = 0;
  #depth = 0;

  constructor(sections: readonly Section[]) {
    this.#sections = sections;
  }

  all(): TemplateNode[] {
    const { nodes, end } = this.#until();
    if (end !== undefined) throw invalidTemplate(`unexpected {{${end}}}`);
    return nodes;
  }

  /** Parses nodes up to the next `else`, `else if …` or `end` action, and returns that action in the field `end`. */
  #until(): { readonly nodes: TemplateNode[]; readonly end?: string } {
    const nodes: TemplateNode[] = [];
    while (this.#at < this.#sections.length) {
      const section = this.#sections[this.#at++] as Section;
      if ('text' in section) nodes.push(section);
      else if (/^(end|else)\b/.test(section.action)) return { nodes, end: section.action };
      else if (BLOCK.test(section.action)) nodes.push(this.#block(section.action));
      else if (!section.action.startsWith('/*')) nodes.push(actionOf(section.action));
    }
    return { nodes };
  }

  #block(start: string): TemplateBlock {
    if (++this.#depth > DEPTH_MAX) throw invalidTemplate(`more than ${DEPTH_MAX} nested blocks`);
    const [, kind, action = ''] = BLOCK.exec(start) as RegExpExecArray;
    const head = { kind: kind as TemplateBlock['kind'], ...actionOf(action) };
    const { nodes: then, end } = this.#until();
    const next = end?.replace(/^else\s+/, '');
    const block =
      next !== undefined && next !== end && BLOCK.test(next)
        ? { ...head, then, otherwise: [this.#block(next)] }
        : { ...head, then, otherwise: this.#last(start, end) };
    this.#depth--;
    return block;
  }

  /** Parses what follows `{{else}}`, up to `{{end}}`. */
  #last(start: string, end: string | undefined): readonly TemplateNode[] {
    const last = end === 'else' ? this.#until() : { nodes: [], end };
    if (last.end !== 'end') throw invalidTemplate(`{{${start}}} has no {{end}}`);
    return last.nodes;
  }
}

const BLOCK = /^(if|with|range)\s+(.*)$/s;
const ASSIGNMENT = /^(\$\w+)(?:\s*,\s*(\$\w+))?\s*(:?=)(.*)$/s;

function actionOf(text: string): TemplateAction {
  const match = ASSIGNMENT.exec(text);
  if (match === null) return { pipeline: pipelineOf(text) };
  const [, first = '', second, sign, pipeline = ''] = match;
  const variables = second === undefined ? [first] : [first, second];
  return { pipeline: pipelineOf(pipeline), assignment: { variables, declares: sign === ':=' } };
}

const TOKEN = /\s*(?:("(?:[^"\\]|\\.)*")|`([^`]*)`|(-?\d+)|(\$\w*(?:\.\w+)*|(?:\.\w+)+|\.)|(\w+)|([|()]))/y;

/** Parses a pipeline such as `a b | c (d e)`. */
function pipelineOf(action: string): TemplatePipeline {
  const open: TemplateOperand[][][] = [[[]]];
  const tokens = new RegExp(TOKEN);
  while (tokens.lastIndex < action.length) {
    const from = tokens.lastIndex;
    const match = tokens.exec(action);
    if (match === null)
      throw invalidTemplate(`unexpected ${JSON.stringify(action.slice(from))} in {{${action}}}`);
    const [, , , , , , mark] = match;
    const commands = open.at(-1) as TemplateOperand[][];
    if (mark === '|') commands.push([]);
    else if (mark === '(') open.push([[]]);
    else if (mark === ')') {
      open.pop();
      const outer = open.at(-1)?.at(-1);
      if (outer === undefined) throw invalidTemplate(`unexpected ")" in {{${action}}}`);
      outer.push({ group: commands });
    } else commands.at(-1)?.push(operandOf(match));
  }
  if (open.length !== 1 || open[0]?.some((command) => command.length === 0))
    throw invalidTemplate(`{{${action}}} is not complete`);
  return open[0] as TemplatePipeline;
}

function operandOf([, quoted, raw, digits, path, word = '']: RegExpExecArray): TemplateOperand {
  if (quoted !== undefined) return { literal: unquoted(quoted) };
  if (raw !== undefined) return { literal: raw };
  if (digits !== undefined) return { literal: Number(digits) };
  if (path === undefined)
    return word === 'true' || word === 'false' ? { literal: word === 'true' } : { call: word };
  const [first = '', ...names] = path.split('.');
  return { path: names.filter((name) => name !== ''), ...(first !== '' && { variable: first }) };
}

function unquoted(text: string): string {
  try {
    return JSON.parse(text) as string;
  } catch {
    throw invalidTemplate(`${text} is not a string`);
  }
}
