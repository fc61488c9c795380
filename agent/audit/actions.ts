import type { Route } from '#proto/http/router.ts';
import { boolQuery } from '#proto/http/types.ts';

/* Which requests are recorded, and under which name. Both follow from the route, so a new route needs no entry here. */

/** Routes with the right to change something that change nothing, or only continue a recorded request. */
const UNRECORDED: readonly string[] = [
  'POST /shoal/plan',
  'POST /shoal/stacks/{name}/plan',
  'POST /shoal/images/check',
  'POST /auth',
  // Each build on this connection gets a record.
  'POST /grpc',
  'POST /session',
  // The manager at the other end records the requests.
  'POST /shoal/builders/{id}/connect',
  'POST /containers/{id}/resize',
  'POST /exec/{id}/resize',
  'GET /exec/{id}/json',
  'HEAD /containers/{id}/archive',
];
/** Only these routes have `?dry-run`. On any other, the parameter must not hide a change. */
const WITH_DRY_RUN = [
  'POST /shoal/stacks/{name}/rollback',
  'POST /shoal/services/{id}/stop',
  'POST /shoal/services/{id}/start',
  'POST /shoal/services/{id}/restart',
];

/** Whether a request changes something, or reads what may be secret. Other requests are recorded only if they are refused. */
export function isRecorded(route: Pick<Route, 'line' | 'action'>, query: URLSearchParams): boolean {
  const { line, action } = route;
  if (UNRECORDED.includes(line) || (WITH_DRY_RUN.includes(line) && boolQuery(query, 'dry-run'))) return false;
  if (onlyReads(route)) return ['exec', 'engine', 'administer'].includes(action);
  return !['ping', 'view', 'logs'].includes(action);
}

export function onlyReads({ line }: Pick<Route, 'line'>): boolean {
  return /^(GET|HEAD) /.test(line) && !line.endsWith('/ws');
}

const VERBS: Readonly<Record<string, string>> = { GET: 'read', HEAD: 'read', PUT: 'write', DELETE: 'remove' };
/** Path segments that tell users nothing. */
const FILLER = /^(shoal|access|json|\{.*\}|)$/;
/** The commands' words, where the paths have others. */
const RENAMED: Readonly<Record<string, string>> = {
  backup: 'backup.read',
  grpc: 'build',
  'container.attach.ws.read': 'container.attach',
  'exec.ws.read': 'exec.start',
  'image.create': 'image.pull',
  'port.disable': 'access.disable',
  'port.enable': 'access.enable',
  'port.read': 'access.read',
  'session.remove': 'logout',
  'session.sso.code': 'login.sso.code',
  'session.sso.start': 'login.sso.start',
  sso: 'sso.set',
  'stack.deployments': 'stack.deploy',
  trust: 'trust.add',
};

/** Returns the action of a route in records: `service.update` for `POST /services/{id}/update`. */
export function actionName({ line }: Pick<Route, 'line'>): string {
  // `POST /session` is a part of a build.
  if (line === 'POST /shoal/access/session') return 'login';
  const [method = '', path = ''] = line.split(' ');
  const [noun = '', ...rest] = path.split('/').filter((segment) => !FILLER.test(segment));
  const isCollection = rest.length === 0 && path.endsWith('s');
  const verb = VERBS[method] ?? (isCollection ? 'create' : []);
  const name = [noun.replace(/s$/, ''), rest, verb].flat().join('.');
  return RENAMED[name] ?? name;
}

/** The query parameters that name the object, by action. No other part of a query is recorded: it may hold build arguments. */
const OBJECT_PARAMETERS: Readonly<Record<string, string>> = {
  build: 't',
  commit: 'container',
  'container.create': 'name',
  'folder.create': 't',
  'image.get.read': 'names',
  'image.pull': 'fromImage',
  'upload.blob': 'digest',
  'upload.copy': 't',
  'upload.image': 't',
};

export function objectInQuery(action: string, query: URLSearchParams): string {
  const parameter = OBJECT_PARAMETERS[action];
  return parameter === undefined ? '' : query.getAll(parameter).join(',');
}
