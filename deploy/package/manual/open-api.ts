import { join } from 'node:path';
import * as ts from 'typescript/sync';
import { OWN_ROUTES } from '#proto/api/routes.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { type Schema, Schemas } from './json-schemas.ts';

const DECLARATIONS = join(import.meta.dirname, '../../../proto/api/routes.ts');
export const JSON_TYPE = 'application/json';
export const LINES_TYPE = 'application/x-ndjson';

/** By the type of the content. The schema of JSON lines is that of one line. */
type Content = Readonly<Record<string, { readonly schema?: Schema }>>;

export interface OpenApiOperation {
  readonly summary: string;
  readonly 'x-action': string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<
    Record<'2XX' | 'default', { readonly description: string; readonly content?: Content }>
  >;
}

interface Parameter {
  readonly name: string;
  readonly in: 'path' | 'query';
  readonly required: boolean;
  readonly schema: Schema;
}

export interface OpenApi {
  readonly openapi: string;
  readonly info: object;
  readonly paths: Readonly<Record<string, Readonly<Record<string, OpenApiOperation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

const FAILURE = {
  description: 'A refusal or a failure.',
  content: {
    [JSON_TYPE]: {
      schema: { type: 'object', properties: { message: { type: 'string' } }, required: ['message'] },
    },
  },
};

/** Returns the OpenAPI document of Shoal's own routes, from the types and comments of proto/api. */
export function openApi(): OpenApi {
  const options = {
    strict: true,
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ESNext,
    lib: ['lib.esnext.d.ts'],
    types: [],
  };
  using compiler = new ts.API();
  const { checker } = compiler.createProgram([DECLARATIONS], options).getProject();
  const module = checker.getSymbolOfSourceFile(DECLARATIONS) as ts.Symbol;
  const routes = checker.getTypeOfSymbol(checker.getMemberInModuleExports(module, 'OWN_ROUTES') as ts.Symbol);
  const schemas = new Schemas(checker);
  const paths: Record<string, Record<string, OpenApiOperation>> = {};
  for (const [line, { action }] of Object.entries(OWN_ROUTES)) {
    const [method = '', path = ''] = line.split(' ');
    const symbol = routes.getProperty(line) as ts.Symbol;
    const [shape] = checker.getTypeArguments(checker.getTypeOfSymbol(symbol) as ts.TypeReference);
    const summary = schemas.described(symbol).description ?? '';
    const typeOf = (part: string): ts.Type | undefined => {
      const field = shape?.getProperty(part);
      return field && checker.getTypeOfSymbol(field);
    };
    paths[path] = {
      ...paths[path],
      [method.toLowerCase()]: { summary, 'x-action': action, ...partsOf(path, typeOf, schemas) },
    };
  }
  const info = {
    title: 'Shoal',
    version: SHOAL_VERSION,
    description: "Shoal's routes beside the Docker Engine API.",
  };
  return {
    openapi: '3.1.0',
    info,
    paths,
    components: { schemas: Object.fromEntries([...schemas.named].sort(([a], [b]) => (a < b ? -1 : 1))) },
  };
}

function partsOf(
  path: string,
  typeOf: (part: string) => ts.Type | undefined,
  schemas: Schemas,
): Omit<OpenApiOperation, 'summary' | 'x-action'> {
  const json = (part: string, type: string): Content | undefined => {
    const found = typeOf(part);
    return found && { [type]: { schema: schemas.of(found) } };
  };
  const raw = (part: string): Content | undefined => {
    const found = typeOf(part);
    return found?.isStringLiteralType() && found.value.includes('/') ? { [found.value]: {} } : undefined;
  };
  const query = typeOf('query');
  const { properties = {}, required = [] } = query ? schemas.object(query) : {};
  const takes = json('body', JSON_TYPE) ?? raw('takes');
  const content = json('reply', JSON_TYPE) ?? json('lines', LINES_TYPE) ?? raw('streams');
  const description = content
    ? 'The response.'
    : typeOf('streams')
      ? 'The connection is taken over.'
      : 'Empty.';
  return {
    parameters: [
      ...(path.match(/(?<=\{)\w+/g) ?? []).map((name) => ({
        name,
        in: 'path' as const,
        required: true,
        schema: { type: 'string' },
      })),
      ...Object.entries(properties).map(([name, schema]) => ({
        name,
        in: 'query' as const,
        required: required.includes(name),
        schema,
      })),
    ],
    ...(takes && { requestBody: { content: takes } }),
    responses: { '2XX': { description, ...(content && { content }) }, default: FAILURE },
  };
}
