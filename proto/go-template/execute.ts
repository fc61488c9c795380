import {
  invalidTemplate as invalid,
  parseTemplate,
  type TemplateAssignment,
  type TemplateBlock,
  type TemplateNode,
  type TemplateOperand,
  type TemplatePipeline,
} from './parse.ts';

/*
 * The subset of Go's text/template that service specs use: fields, variables, `index`, pipelines, `if`, `with`, `range`,
 * comparisons, `printf`, and `join` of Docker Swarm. Language: https://pkg.go.dev/text/template.
 */

/** A missing key of a map is the empty text; a missing field of an object is an error. */
export type TemplateValue =
  string | number | boolean | ReadonlyMap<string, string> | { readonly [key: string]: TemplateValue };

export type TemplateFunctions = Readonly<Record<string, (...args: TemplateValue[]) => TemplateValue>>;

interface Scope {
  /** The value of `.`. */
  readonly data: TemplateValue;
  /** Variables by name, with their `$`. Inner blocks share the objects, so that they can assign to outer variables. */
  readonly variables: ReadonlyMap<string, Variable>;
  readonly functions: TemplateFunctions;
  /** Counts the rendered nodes of the whole template. */
  readonly work: { nodes: number };
}

interface Variable {
  value: TemplateValue;
}

/**
 * Expands a template; `data` is the value of `.`, and `functions` are added to the built-in ones. Throws INVALID_ARGUMENT,
 * quoting the part that cannot be evaluated.
 */
export function executeTemplate(
  text: string,
  data: TemplateValue,
  functions: TemplateFunctions = {},
): string {
  if (!text.includes('{{')) return text;
  return render(parseTemplate(text), {
    data,
    variables: new Map([['$', { value: data }]]),
    functions: { ...FUNCTIONS, ...functions },
    work: { nodes: 0 },
  });
}

/**
 * Limit on rendered nodes: more than real templates have, and rendered in milliseconds. Without it, nested `range`
 * blocks could run for days.
 */
const RENDERED_NODES_MAX = 100_000;

function render(nodes: readonly TemplateNode[], outer: Scope): string {
  outer.work.nodes += nodes.length;
  if (outer.work.nodes > RENDERED_NODES_MAX) throw invalid(`more than ${RENDERED_NODES_MAX} parts to render`);
  let scope = outer;
  return nodes
    .map((node) => {
      if ('text' in node) return node.text;
      if ('kind' in node) return renderBlock(node, scope);
      const value = evaluate(node.pipeline, scope);
      if (node.assignment === undefined) return shown(value);
      scope = assigned(node.assignment, [value], scope);
      return '';
    })
    .join('');
}

function renderBlock(block: TemplateBlock, scope: Scope): string {
  const value = evaluate(block.pipeline, scope);
  if (block.kind === 'range') return renderRange(block, value, scope);
  const inner = assigned(block.assignment, [value], scope);
  if (!isTrue(value)) return render(block.otherwise, inner);
  return render(block.then, block.kind === 'with' ? { ...inner, data: value } : inner);
}

/** Repeats a block for each entry of a map or object, in the order of the keys. */
function renderRange(
  { then, otherwise, assignment }: TemplateBlock,
  value: TemplateValue,
  scope: Scope,
): string {
  if (typeof value !== 'object') throw invalid(`range can't iterate over ${shown(value)}`);
  const entries = entriesOf(value).sort(([a], [b]) => (a < b ? -1 : 1));
  if (entries.length === 0) return render(otherwise, scope);
  return entries
    .map(([key, data]) => {
      const values = assignment?.variables.length === 2 ? [key, data] : [data];
      return render(then, { ...assigned(assignment, values, scope), data });
    })
    .join('');
}

/** Returns the scope after an assignment. */
function assigned(
  assignment: TemplateAssignment | undefined,
  values: readonly TemplateValue[],
  scope: Scope,
): Scope {
  if (assignment === undefined) return scope;
  const { variables, declares } = assignment;
  const pairs = variables.map((name, index) => [name, { value: values[index] ?? '' }] as const);
  if (declares) return { ...scope, variables: new Map([...scope.variables, ...pairs]) };
  for (const [name, { value }] of pairs) variableOf(name, scope).value = value;
  return scope;
}

function variableOf(name: string, { variables }: Scope): Variable {
  const variable = variables.get(name);
  if (variable === undefined) throw invalid(`undefined variable "${name}"`);
  return variable;
}

function evaluate(pipeline: TemplatePipeline, scope: Scope): TemplateValue {
  let result: TemplateValue | undefined;
  for (const [first, ...rest] of pipeline) {
    const piped = result === undefined ? [] : [result];
    const args = [...rest.map((operand) => resolve(operand, scope)), ...piped];
    if (first !== undefined && 'call' in first) result = call(scope, first.call, args);
    else if (first === undefined || args.length > 0) throw invalid('only a function takes arguments');
    else result = resolve(first, scope);
  }
  return result ?? '';
}

function resolve(operand: TemplateOperand, scope: Scope): TemplateValue {
  if ('literal' in operand) return operand.literal;
  if ('group' in operand) return evaluate(operand.group, scope);
  if ('call' in operand) return call(scope, operand.call, []);
  const { variable, path } = operand;
  return path.reduce<TemplateValue>(
    (value, name) => {
      const field = fieldOf(value, name);
      if (field !== undefined) return field;
      throw invalid(`can't evaluate field ${name} in ${variable ?? ''}.${path.join('.')}`);
    },
    variable === undefined ? scope.data : variableOf(variable, scope).value,
  );
}

function fieldOf(value: TemplateValue, name: string): TemplateValue | undefined {
  if (value instanceof Map) return (value.get(name) as string | undefined) ?? '';
  return typeof value === 'object' ? new Map(entriesOf(value)).get(name) : undefined;
}

function entriesOf(value: object): [string, TemplateValue][] {
  return value instanceof Map ? [...value] : Object.entries(value);
}

const FUNCTIONS: TemplateFunctions = {
  index: (map = '', key = '') => fieldOf(map, String(key)) ?? '',
  eq: (first, ...others) => others.some((other) => String(other) === String(first)),
  ne: (first, second) => String(first) !== String(second),
  lt: (first = '', second = '') => compared(first, second) < 0,
  le: (first = '', second = '') => compared(first, second) <= 0,
  gt: (first = '', second = '') => compared(first, second) > 0,
  ge: (first = '', second = '') => compared(first, second) >= 0,
  not: (value = '') => !isTrue(value),
  and: (...values) => values.find((value) => !isTrue(value)) ?? values.at(-1) ?? '',
  or: (...values) => values.find(isTrue) ?? values.at(-1) ?? '',
  len: (value = '') => (typeof value === 'object' ? entriesOf(value) : String(value)).length,
  print: (...values) => values.map(shown).join(''),
  printf: (format = '', ...values) => formatted(String(format), values),
  /** Docker Swarm's function: the separator is the first argument. */
  join: (separator = '', ...values) => values.map(shown).join(String(separator)),
};

function call({ functions }: Scope, name: string, args: readonly TemplateValue[]): TemplateValue {
  if (!Object.hasOwn(functions, name)) throw invalid(`function "${name}" not defined`);
  return functions[name]?.(...args) ?? '';
}

/** Compares integers by value, even if given as strings (such as a slot number), and other strings by their characters. */
function compared(first: TemplateValue, second: TemplateValue): number {
  const [a, b] = [String(first), String(second)];
  if (/^-?\d+$/.test(a) && /^-?\d+$/.test(b)) return Number(a) - Number(b);
  return a < b ? -1 : Number(a > b);
}

/** Formats the verbs `%s`, `%v`, `%d`, `%q` and `%%`, with width, leading zeros and precision. */
function formatted(format: string, values: readonly TemplateValue[]): string {
  let next = 0;
  return format.replace(/%(-?)(0?)(\d*)(?:\.(\d+))?([svdq%])/g, (_all, left, zero, width, length, verb) => {
    if (verb === '%') return '%';
    const value = shown(values[next++] ?? '');
    const cut = length === undefined ? value : value.slice(0, Number(length));
    const text = verb === 'q' ? JSON.stringify(cut) : cut;
    const chars = Math.min(Number(width), WIDTH_MAX);
    return left ? text.padEnd(chars) : text.padStart(chars, zero || ' ');
  });
}

/** Maximum width in a format: longer than any name or value of a task. */
const WIDTH_MAX = 1_000;

function isTrue(value: TemplateValue): boolean {
  return typeof value === 'object' ? entriesOf(value).length > 0 : Boolean(value);
}

function shown(value: TemplateValue): string {
  if (typeof value !== 'object') return String(value);
  return `map[${entriesOf(value)
    .map(([key, one]) => `${key}:${shown(one)}`)
    .sort()
    .join(' ')}]`;
}
