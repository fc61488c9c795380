import { readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { getCallSites } from 'node:util';
import { Command } from 'commander';
import * as ts from 'typescript/ast';
import { pathOf, treeOf } from '#deploy/cli/help/tree.ts';
import { loadProgram } from '#deploy/machine/program.ts';
import { parse } from './syntax.ts';

/* Finds the code that each command can run, by following names through the source of deploy/cli and deploy/machine. */

const DEPLOY = join(import.meta.dirname, '../../deploy');
const FOLLOWED = /^(cli|machine)\/.*\.ts$/;

export interface CommandCode {
  readonly path: string;
  readonly flags: readonly string[];
  /** The text of its action and of the top-level declarations that this reaches, by `FILE#NAME`. */
  readonly reached: ReadonlyMap<string, string>;
}

/** Returns the commands that have an action. */
export async function readCommands(): Promise<CommandCode[]> {
  const make = await loadProgram(() => true);
  const handlers = new Map<Command, ts.Node[]>();
  const { action } = Command.prototype;
  // commander does not reveal where a handler was written.
  Command.prototype.action = function (this: Command, handler) {
    handlers.set(this, getCallSites().flatMap(argumentsAt));
    return action.call(this, handler);
  };
  try {
    return treeOf(make())
      .filter((command) => handlers.has(command))
      .map((command) => ({
        path: pathOf(command),
        flags: command.options.flatMap(({ short, long }) => [short ?? [], long ?? []].flat()),
        reached: reachedFrom(handlers.get(command) ?? []),
      }));
  } finally {
    Command.prototype.action = action;
  }
}

/** Returns the arguments of a call on the stack: a handler may be passed through several functions. */
function argumentsAt({
  scriptName,
  lineNumber,
  columnNumber,
}: ReturnType<typeof getCallSites>[number]): ts.Node[] {
  const file = scriptName.startsWith('file:') ? relative(DEPLOY, fileURLToPath(scriptName)) : '';
  if (!FOLLOWED.test(file) || /^machine\/(program|commands)\.ts$/.test(file)) return [];
  const source = sourceOf(file);
  const at = source.getPositionOfLineAndCharacter(lineNumber - 1, columnNumber - 1);
  const call = nodesIn(source)
    .filter(ts.isCallExpression)
    .find(
      ({ expression }) =>
        (ts.isPropertyAccessExpression(expression) ? expression.name : expression).getStart() === at,
    );
  return [...(call?.arguments ?? [])];
}

function reachedFrom(roots: readonly ts.Node[]): Map<string, string> {
  const reached = new Map(roots.map((root) => [`${fileOf(root)}#${root.pos}`, root.getText()]));
  const open = new Set(roots.flatMap(referencesIn));
  for (const key of open) {
    const declaration = declarationOf(key);
    if (declaration === undefined) continue;
    reached.set(key, declaration.getText());
    for (const next of referencesIn(declaration)) open.add(next);
  }
  return reached;
}

/** A name may mean a declaration of its file, or an export of a file that this imports, also on demand. */
const referencesIn = cached((root: ts.Node): string[] => {
  const source = root.getSourceFile();
  return nodesIn(root)
    .filter(ts.isIdentifier)
    .flatMap((name) => {
      const isMember =
        'name' in name.parent && name.parent.name === name && !ts.isShorthandPropertyAssignment(name.parent);
      const { named, lazy } = importsOf(source);
      if (isMember) return lazy.map((file) => `${file}#${name.text}`).filter(isExported);
      return named.get(name.text) ?? `${fileOf(source)}#${name.text}`;
    });
});

const importsOf = cached((source: ts.SourceFile) => {
  const targetOf = (path: ts.Node): string => {
    const text = path.getText().slice(1, -1);
    return text.startsWith('.') ? join(dirname(fileOf(source)), text) : '';
  };
  const named = nodesIn(source)
    .filter(ts.isImportSpecifier)
    .map(
      ({ name, propertyName = name, parent }) =>
        [
          name.text,
          `${targetOf((parent.parent.parent as ts.ImportDeclaration).moduleSpecifier)}#${propertyName.text}`,
        ] as const,
    );
  const lazy = nodesIn(source)
    .filter(ts.isCallExpression)
    .filter(({ expression }) => expression.kind === ts.SyntaxKind.ImportKeyword)
    .flatMap((call) => call.arguments.map(targetOf));
  return { named: new Map(named), lazy };
});

const declarationOf = cached((key: string): ts.Declaration | undefined => {
  const [file = '', wanted] = key.split('#');
  if (!FOLLOWED.test(file)) return undefined;
  return sourceOf(file)
    .statements.flatMap(
      (statement): readonly (ts.VariableDeclaration | ts.FunctionDeclaration | ts.ClassDeclaration)[] => {
        if (ts.isVariableStatement(statement)) return statement.declarationList.declarations;
        return ts.isFunctionDeclaration(statement) || ts.isClassDeclaration(statement) ? [statement] : [];
      },
    )
    .find(({ name }) => name?.getText() === wanted);
});

function isExported(key: string): boolean {
  const declaration = declarationOf(key);
  return (
    declaration !== undefined && (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Export) !== 0
  );
}

const sourceOf = cached((file: string) =>
  parse(join(DEPLOY, file), readFileSync(join(DEPLOY, file), 'utf8')),
);

/** Returns the path of a node's file within deploy/. */
function fileOf(node: ts.Node): string {
  return relative(DEPLOY, node.getSourceFile().fileName);
}

/** Leaves out types, which run no code. */
const nodesIn = cached((root: ts.Node): ts.Node[] => {
  const nodes = [root];
  for (const node of nodes) node.forEachChild((child) => void (ts.isTypeNode(child) || nodes.push(child)));
  return nodes;
});

function cached<Key, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const values = new Map<Key, Value>();
  return (key) => {
    if (!values.has(key)) values.set(key, compute(key));
    return values.get(key) as Value;
  };
}
