import { dirname, join, normalize } from 'node:path';
import test from 'ava';
import ts from 'typescript';
import { readFiles } from './run/files.ts';

/*
 * Checks the rules of ARCHITECTURE.md and CONTRIBUTING.md: which module may import which, which modules are pure, how
 * large files, functions and folders may be, and how comments are worded.
 */

const FILE_LINES_MAX = 500;
const FUNCTION_LINES_MAX = 60;
const FOLDER_FILES_MAX = 45;

interface Module {
  /** Modules that may be imported from. */
  readonly sees: readonly string[];
  /** Packages that may be imported; `*` allows any. */
  readonly packages: readonly string[];
  /** No `node:` imports, clock, randomness, environment or waiting. */
  readonly pure?: true;
}

/** By path prefix; the longest prefix of a file applies. */
const MODULES: Readonly<Record<string, Module>> = {
  'proto/base': { sees: ['proto/base'], packages: [] },
  'proto/base/ip.ts': { sees: ['proto/base'], packages: ['ip-address'], pure: true },
  'proto/gen': { sees: [], packages: [] },
  'proto/go-template': { sees: ['proto/go-template', 'proto/base'], packages: [], pure: true },
  'proto/types': {
    sees: ['proto/types', 'proto/api', 'proto/go-template', 'proto/base'],
    packages: [],
    pure: true,
  },
  'proto/api': { sees: ['proto'], packages: [] },
  'proto/convert': { sees: ['proto'], packages: [] },
  'proto/rpc': { sees: ['proto'], packages: ['@grpc/grpc-js', 'protobufjs/light.js'] },
  'proto/http': { sees: ['proto'], packages: [] },
  'proto/generate.ts': { sees: [], packages: ['protobufjs'] },
  scheduler: {
    sees: ['scheduler', 'proto/types', 'proto/api', 'proto/base'],
    packages: [],
    pure: true,
  },
  'manager/raft/src': { sees: ['manager/raft/src'], packages: [], pure: true },
  'manager/raft/testing': { sees: ['manager/raft/src', 'manager/raft/testing'], packages: [] },
  'manager/raft/test': {
    sees: ['manager/raft', 'test/support', 'proto/base'],
    packages: ['ava', 'fast-check'],
  },
  'manager/raft/examples': { sees: ['manager/raft'], packages: [] },
  'manager/consensus': { sees: ['proto', 'manager/consensus'], packages: ['raft-ts'] },
  'manager/store/apply': {
    sees: ['manager/store', 'proto/types', 'proto/api', 'proto/base'],
    packages: [],
    pure: true,
  },
  'manager/store': { sees: ['proto', 'manager/store', 'manager/consensus'], packages: ['sorted-btree'] },
  'manager/orchestrator': {
    sees: [
      'manager/orchestrator',
      'manager/orchestrator/policy/service.ts',
      'manager/store',
      'proto/types',
      'proto/api',
      'proto/base',
      'scheduler',
    ],
    packages: [],
    pure: true,
  },
  'manager/allocator': {
    sees: [
      'manager/allocator',
      'manager/orchestrator/controller.ts',
      'manager/orchestrator/dependencies/waiting.ts',
      'manager/store',
      'proto/types',
      'proto/api',
      'proto/base',
      'scheduler/slots.ts',
      'scheduler/uncounted.ts',
    ],
    packages: [],
    pure: true,
  },
  'manager/dispatcher/assignments.ts': {
    sees: ['manager/dispatcher', 'manager/store', 'proto/types', 'proto/api', 'proto/base'],
    packages: [],
    pure: true,
  },
  'manager/dispatcher/ingress': {
    sees: [
      'manager/dispatcher/ingress',
      'manager/orchestrator/certificates/served.ts',
      'manager/orchestrator',
      'manager/store',
      'proto/types',
      'proto/api',
      'proto/base',
    ],
    packages: [],
    pure: true,
  },
  'manager/dispatcher/rows.ts': {
    sees: ['manager/dispatcher/ingress', 'manager/store', 'proto/types', 'proto/api', 'proto/base'],
    packages: [],
    pure: true,
  },
  'manager/dispatcher/touched.ts': {
    sees: [
      'manager/dispatcher/ingress',
      'manager/dispatcher/pacing.ts',
      'manager/dispatcher/rows.ts',
      'manager/dispatcher/tasks',
      'manager/dispatcher/volumes',
      'manager/store',
      'proto/types',
      'proto/api',
      'proto/base',
    ],
    packages: [],
    pure: true,
  },
  'manager/dispatcher/volumes': {
    sees: [
      'manager/dispatcher/volumes',
      'manager/orchestrator/volumes/bindings.ts',
      'manager/store',
      'proto/types',
      'proto/api',
    ],
    packages: [],
    pure: true,
  },
  'manager/dispatcher/data-plane.ts': {
    sees: ['manager/dispatcher', 'manager/store', 'proto/types', 'proto/api'],
    packages: [],
    pure: true,
  },
  'manager/dispatcher/resume.ts': {
    sees: ['manager/dispatcher', 'manager/store', 'proto/gen', 'proto/types', 'proto/api'],
    packages: [],
    pure: true,
  },
  'agent/session/assigned.ts': { sees: ['proto/types', 'proto/api', 'proto/base'], packages: [], pure: true },
  'manager/orchestrator/policy': {
    sees: [
      'manager/orchestrator/dependencies',
      'manager/orchestrator/policy',
      'manager/orchestrator/secret-versions.ts',
      'manager/orchestrator/placement.ts',
      'manager/store',
      'proto/types',
      'proto/api',
      'proto/base',
    ],
    packages: [],
    pure: true,
  },
  'manager/access/login': { sees: ['proto', 'manager'], packages: ['@peculiar/x509'] },
  'manager/access/oidc': { sees: ['proto', 'manager'], packages: ['jose', 'openid-client'] },
  'manager/ca': { sees: ['proto', 'manager'], packages: ['@peculiar/x509', 'reflect-metadata'] },
  'manager/ingress/certificates': {
    sees: ['proto', 'manager'],
    packages: ['acme-client', '@peculiar/x509', 'reflect-metadata'],
  },
  'manager/orchestrator/certificates': {
    sees: [
      'manager/orchestrator/certificates',
      'manager/orchestrator/certificates/served.ts',
      'manager/store',
      'proto/types',
      'proto/api',
      'proto/base',
    ],
    packages: [],
    pure: true,
  },
  'manager/observe/status/problems': {
    sees: [
      'manager/observe/status/problems',
      'manager/orchestrator/explain/task-counts.ts',
      'manager/deployments/history',
      'manager/volumes/state.ts',
      'manager/orchestrator/certificates',
      'manager/control/certificates/status.ts',
      'manager/orchestrator',
      'manager/store',
      'proto/base/bytes.ts',
      'proto/base/duration.ts',
      'proto/types',
      'proto/api',
      'scheduler',
    ],
    packages: [],
    pure: true,
  },
  'manager/observe/alerts/plan': {
    sees: [
      'manager/observe/alerts/plan',
      'manager/store/unstored.ts',
      'manager/observe/status/problems',
      'manager/store',
      'proto/types',
      'proto/api',
    ],
    packages: [],
    pure: true,
  },
  'deploy/console': {
    sees: ['proto', 'manager'],
    packages: ['preact', 'preact/hooks', 'htm', 'uplot', '@xterm/xterm', '@xterm/addon-fit'],
  },
  'deploy/console/model': { sees: ['proto', 'manager'], packages: [], pure: true },
  'manager/observe/feed': { sees: ['proto', 'manager'], packages: ['ws'] },
  'manager/observe/dashboard': { sees: ['proto', 'manager'], packages: ['ws', 'preact', 'preact/hooks'] },
  manager: { sees: ['proto', 'scheduler', 'manager'], packages: [] },
  'agent/task': { sees: ['agent/task', 'proto/types', 'proto/api', 'proto/base'], packages: [], pure: true },
  'agent/volumes/plan': {
    sees: [
      'agent/volumes/plan',
      'agent/volumes/disk.ts',
      'agent/core/files/volume-claims.ts',
      'proto/types',
      'proto/api',
    ],
    packages: [],
    pure: true,
  },
  'agent/ingress/plan': {
    sees: ['agent/ingress/plan', 'proto/types', 'proto/api', 'proto/base'],
    packages: [],
    pure: true,
  },
  'agent/net/plan': {
    sees: ['agent/net/plan', 'agent/net/node-network.ts', 'proto/types', 'proto/api', 'proto/base'],
    packages: [],
    pure: true,
  },
  'agent/core/build/language/lint': {
    sees: ['agent/core/build/language', 'agent/core/image/reference.ts', 'proto/base/text.ts'],
    packages: [],
    pure: true,
  },
  'agent/core/linux': {
    sees: ['proto/base', 'proto/types', 'proto/api', 'agent/core/linux'],
    packages: ['koffi'],
  },
  'agent/core/cdi': { sees: ['proto', 'agent/core'], packages: ['ajv', 'yaml'] },
  'agent/net': { sees: ['proto', 'agent'], packages: ['dns-packet'] },
  'agent/net/tunnel': { sees: ['proto/base', 'agent/core/linux', 'agent/net/tunnel'], packages: ['koffi'] },
  'agent/session': { sees: ['proto', 'agent'], packages: ['@peculiar/x509', 'reflect-metadata'] },
  'agent/api': { sees: ['proto', 'agent'], packages: ['ws'] },
  agent: { sees: ['proto', 'agent'], packages: [] },
  'deploy/node/swarm/lifecycle/state.ts': {
    sees: ['deploy/node/swarm', 'proto/base'],
    packages: [],
    pure: true,
  },
  deploy: { sees: ['proto', 'scheduler', 'manager', 'agent', 'deploy'], packages: ['*'] },
  test: { sees: ['proto', 'scheduler', 'manager', 'agent', 'deploy', 'test'], packages: ['*'] },
};

/** Folders whose files may run programs. */
const RUNS_PROGRAMS = ['agent/core/linux', 'deploy', 'test'];

const written = readFiles('*.ts').filter(({ path }) => !/^(proto\/gen|test\/data)\//.test(path));
const sources = new Map(
  written.map(({ path, text }) => [path, ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true)]),
);

function moduleOf(file: string): { name: string; module: Module } {
  const names = Object.keys(MODULES).filter((name) => file === name || file.startsWith(`${name}/`));
  const name = names.sort((a, b) => b.length - a.length)[0];
  if (name === undefined) throw new Error(`${file} belongs to no module of test/tidy.test.ts: add one`);
  return { name, module: MODULES[name] as Module };
}

function importsOf(source: ts.SourceFile): string[] {
  return source.statements
    .filter((node) => ts.isImportDeclaration(node) || (ts.isExportDeclaration(node) && node.moduleSpecifier))
    .map((node) => ((node as ts.ImportDeclaration).moduleSpecifier as ts.StringLiteral).text);
}

/** The file that a `#module/…` or relative import names; undefined for packages. */
function targetOf(file: string, specifier: string): string | undefined {
  if (specifier.startsWith('#')) return specifier.slice(1);
  if (specifier.startsWith('.')) return normalize(join(dirname(file), specifier));
  return undefined;
}

function within(target: string, prefix: string): boolean {
  return target === prefix || target.startsWith(`${prefix}/`);
}

test('imports: a file imports only from modules that its own module may see', (t) => {
  for (const [file, source] of sources) {
    const { name, module } = moduleOf(file);
    for (const specifier of importsOf(source)) {
      const target = targetOf(file, specifier);
      if (target !== undefined) {
        t.true(
          module.sees.some((prefix) => within(target, prefix)),
          `${file} imports ${specifier}: ${name} may not see it`,
        );
        t.true(
          specifier.endsWith('.ts') || specifier.endsWith('.json'),
          `${file}: ${specifier} needs its .ts ending`,
        );
      } else if (!specifier.startsWith('node:')) {
        const allowed = module.packages.includes('*') || module.packages.includes(specifier);
        t.true(allowed, `${file} imports the package ${specifier}, which another module wraps`);
      }
    }
  }
});

test('imports: #module/… between top-level folders, relative within one', (t) => {
  for (const [file, source] of sources) {
    for (const specifier of importsOf(source)) {
      const target = targetOf(file, specifier);
      if (target === undefined) continue;
      const sameFolder = file.split('/')[0] === target.split('/')[0];
      if (specifier.startsWith('#test/support/')) continue;
      t.is(specifier.startsWith('#'), !sameFolder, `${file}: ${specifier}`);
    }
  }
});

test('purity: pure modules never wait, and read no clock, randomness, environment or disk', (t) => {
  const banned = /\b(Date\.now|performance\.now|Math\.random|setTimeout|setInterval|process\.|console\.)/;
  for (const [file, source] of sources) {
    if (!moduleOf(file).module.pure) continue;
    for (const specifier of importsOf(source))
      t.false(specifier.startsWith('node:'), `${file} imports ${specifier}`);
    const code = withoutComments(source);
    t.notRegex(code, /\basync\b|\bawait\b|\bPromise\b/, `${file}: pure modules never wait`);
    t.notRegex(code, banned, `${file}: clock, randomness and environment are passed in`);
  }
});

test('purity: pure modules keep no state at module level, except through proto/base/memoize.ts', (t) => {
  for (const [file, source] of sources)
    if (moduleOf(file).module.pure) t.deepEqual(moduleState(source), [], file);
});

test('purity: variables, mutable collections and changed constants count as state', (t) => {
  const text = `let a = 0; const b = new Map(); const c = []; const d = { n: 0 }; class E { static e = 0; }
    const F: ReadonlySet<number> = new Set([1]); const G = [1]; function f() { c.push(G[0]); d.n += 1; }`;
  t.deepEqual(moduleState(ts.createSourceFile('', text, ts.ScriptTarget.Latest, true)), [
    'a',
    'b',
    'c',
    'd',
    'e',
  ]);
});

/** Returns the names of top-level variables and static fields that can change. */
function moduleState(source: ts.SourceFile): string[] {
  const code = withoutComments(source);
  const variables = source.statements
    .filter(ts.isVariableStatement)
    .flatMap(({ declarationList }) =>
      declarationList.declarations
        .filter((node) => !(declarationList.flags & ts.NodeFlags.Const) || isMutable(node, code))
        .map(({ name }) => name.getText()),
    );
  return [...variables, ...(code.match(/(?<=\bstatic )#?\w+(?= =|:)/g) ?? [])];
}

function isMutable({ name, type, initializer }: ts.VariableDeclaration, code: string): boolean {
  if (!ts.isIdentifier(name) || type?.getText().toLowerCase().startsWith('readonly')) return false;
  if (/^new (?!RegExp|Text(En|De)coder|Uint8Array\(\))/.test(initializer?.getText() ?? '')) return true;
  const change =
    /(\.(push|pop|shift|unshift|splice|set|add|delete|clear)\(|(\.\w+|\[[^\]]*\])(\+\+|--| (\+|-|\?\?)?= ))/;
  return new RegExp(`(?<![\\w.#])${name.text}${change.source}`).test(code);
}

test('build steps: their execution cannot reach the stage, so the cache key covers all that it reads', (t) => {
  for (const [file, source] of sources)
    if (within(file, 'agent/core/build/execute'))
      t.notRegex(source.text, /\b(StageBuild|BuildOptions|Build|\w+Instruction)\b[^\n]* from '/, file);
});

test('programs: only agent/core/linux and deploy run programs', (t) => {
  for (const [file, source] of sources) {
    if (RUNS_PROGRAMS.some((prefix) => within(file, prefix))) continue;
    t.false(importsOf(source).includes('node:child_process'), `${file} runs programs: call agent/core/linux`);
  }
});

test('imports: none are circular, not even those of types', (t) => {
  const done = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    t.false(path.includes(file), [...path.slice(path.indexOf(file)), file].join(' -> '));
    const source = sources.get(file);
    if (done.has(file) || path.includes(file) || source === undefined) return;
    for (const target of importsOf(source).flatMap((specifier) => targetOf(file, specifier) ?? []))
      visit(target, [...path, file]);
    done.add(file);
  };
  for (const file of sources.keys()) visit(file, []);
  t.pass();
});

test(`size: no file over ${FILE_LINES_MAX} lines, no function over ${FUNCTION_LINES_MAX}`, (t) => {
  for (const [file, source] of sources) {
    t.true(
      source.getLineStarts().length - 1 <= FILE_LINES_MAX,
      `${file} is too long: split it by responsibility`,
    );
    for (const { name, lines } of functionsOf(source)) {
      if (file.startsWith('test/conformance/') && name.endsWith('Suite')) continue;
      t.true(lines <= FUNCTION_LINES_MAX, `${file}: ${name} has ${lines} lines`);
    }
  }
});

function functionsOf(source: ts.SourceFile): { name: string; lines: number }[] {
  const found: { name: string; lines: number }[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isFunctionLike(node) && 'body' in node && node.body) {
      const from = source.getLineAndCharacterOfPosition(node.getStart(source)).line;
      const to = source.getLineAndCharacterOfPosition(node.getEnd()).line;
      found.push({
        name: node.name?.getText(source) ?? `function at line ${from + 1}`,
        lines: to - from + 1,
      });
    }
    ts.forEachChild(node, visit);
  };
  visit(source);
  return found;
}

test('source text: no unfinished places, machine paths or `any` in signatures', (t) => {
  for (const [file, source] of sources) {
    if (file === 'test/tidy.test.ts') continue;
    t.notRegex(
      source.text,
      /\b(TODO|FIXME|XXX|HACK)\b/,
      `${file}: finish it, or list it under "Not yet" in the README`,
    );
    t.notRegex(source.text, /(^|[^\w])\/(work|home|root)\/\w/, `${file} names a path of one machine`);
    t.false(saysAny(source), `${file}: name the type instead of any`);
  }
});

function saysAny(node: ts.Node): boolean {
  return node.kind === ts.SyntaxKind.AnyKeyword || (ts.forEachChild(node, saysAny) ?? false);
}

function withoutComments(source: ts.SourceFile): string {
  const printer = ts.createPrinter({ removeComments: true });
  return printer.printFile(source);
}

/** Starts with "Of" or "Who", or has an indefinite person or a "who" clause as its subject. */
const VAGUE = /^(Of|Who)\b|\b([Ss]omebody|[Nn]obody|[Ee]verybody|[Ww]hoever)\b|[.;:] who \w+/;

test('comments: each names its subject', (t) => {
  for (const [file, source] of sources)
    for (const comment of commentsOf(source))
      t.notRegex(comment, VAGUE, `${file}: say what the comment is about`);
});

function commentsOf({ text }: ts.SourceFile): string[] {
  const blocks = [...text.matchAll(/^\s*\/\*\*?\s([\s\S]*?)\*\//gm)].map(([, inner = '']) =>
    inner.replaceAll(/\n\s*\*/g, ''),
  );
  const lines = [...text.matchAll(/(?:^\s*\/\/ .*\n)+/gm)].map(([whole]) =>
    whole.replaceAll(/\n?\s*\/\/ /g, ' '),
  );
  return [...blocks, ...lines].map((comment) => comment.trim());
}

test(`folders: none has more than ${FOLDER_FILES_MAX} source files`, (t) => {
  const sizes = Map.groupBy(sources.keys(), (file) => dirname(file));
  for (const [folder, { length }] of sizes)
    t.true(length <= FOLDER_FILES_MAX, `${folder} has ${length} files: group them by subject`);
});
