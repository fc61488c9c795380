import { codeOf, FAILURES } from '#proto/base/errors.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { type Method, method } from '#proto/rpc/h2/server.ts';
import { statusOf, toGrpcError } from '#proto/rpc/h2/status.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { Builds } from '../builds/builds.ts';
import type { BuildHistory } from '../builds/history.ts';
import { cachesOf } from '../caches/cache-options.ts';
import { controlSolve } from '../solve/control-solve.ts';
import { checkBuild } from '../solve/project-rules.ts';
import { checkBuildPolicies, checkSolveRequest, exportersOf } from '../solve/unsupported-requests.ts';
import type { GatewayModules } from './gateway.ts';
import { VERSION, workerOf } from './workers.ts';

const SERVICE = '/moby.buildkit.v1.Control/';

export interface ControlModules extends GatewayModules {
  readonly history: BuildHistory;
}

/** The methods with which a client watches builds. */
export function controlMethods(builds: Builds, modules: ControlModules): [string, Method][] {
  const { history } = modules;
  const methods = {
    ListWorkers: method('Empty', 'Workers', () => Promise.resolve({ record: [workerOf(modules)] })),
    Info: method('Empty', 'DaemonInfo', () => Promise.resolve({ version: VERSION })),
    Status: method('BuildRef', 'Status', ({ ref }, { signal }) =>
      (history.find(ref) ?? builds.open(ref)).log.read(signal),
    ),
    ListenBuildHistory: method('HistoryRequest', 'HistoryEvent', (request, { signal }) =>
      history.listen(request, signal),
    ),
    UpdateBuildHistory: method('HistoryUpdate', 'Empty', (request) => {
      if (request.delete) history.remove(request.ref);
      return Promise.resolve({});
    }),
  };
  return Object.entries(methods).map(([name, handler]) => [SERVICE + name, handler]);
}

/** The method with which a client starts a build. `record` gets its image names and its outcome. */
export function solveMethod(
  builds: Builds,
  modules: ControlModules,
  record: ApiRequest['recordCall'],
): [string, Method] {
  const solve = method('SolveRequest', 'SolveResponse', async (request, { signal }) => {
    const attrs = [...request.exporters.map((exporter) => exporter.attrs), request.exporterAttrs];
    const names = [...new Set(attrs.flatMap((each) => each['name'] ?? []))].join(',');
    try {
      const exporterResponse = await runBuild(builds, request, signal, modules);
      // Clients probe the daemon with internal builds, which can neither run instructions nor export.
      if (!request.internal) record?.(names, 200);
      return { exporterResponse };
    } catch (error) {
      record?.(names, FAILURES[codeOf(error)].http);
      throw error;
    }
  });
  return [`${SERVICE}Solve`, solve];
}

/** Runs a build until its end, or until its client cancels the call or closes the session. */
export async function runBuild(
  builds: Builds,
  request: BuildMessages['SolveRequest'],
  signal: AbortSignal,
  modules: ControlModules,
): Promise<Readonly<Record<string, string>>> {
  const build = builds.open(request.ref);
  const cancel = (): void => build.cancel();
  signal.addEventListener('abort', cancel, { once: true });
  try {
    // Clients probe the daemon with internal builds, which run no instructions.
    if (modules.terms?.refusal && !request.internal) throw modules.terms.refusal;
    checkSolveRequest(request);
    if (modules.deployer) {
      const { entitlements, frontendAttrs: options } = request;
      const caches = cachesOf(request).exports;
      checkBuild(modules.deployer, { entitlements, options, outputs: exportersOf(request), caches });
    }
    const session = await modules.sessions.find(request.session, build.signal);
    session.closed.addEventListener('abort', cancel, { once: true });
    await checkBuildPolicies(request, session, build.signal);
    // Calls to the gateway wait for the request, so no instruction of a refused build runs.
    build.request.resolve(request);
    const response = await controlSolve(build, request, modules);
    remember(build, request, response, undefined, modules);
    return response;
  } catch (error) {
    build.request.reject(error);
    remember(build, request, {}, error, modules);
    throw error;
  } finally {
    signal.removeEventListener('abort', cancel);
    // The history keeps the record, but must not keep credentials or the request's connection.
    build.auths = {};
    build.upload = undefined;
    modules.results.releaseStored(build.ref);
    builds.end(build, () => {
      modules.results.forget(build.ref);
      modules.remotes.forget(build.ref);
    });
  }
}

/** Adds an ended build to the history, except the internal builds by which clients probe the features of the daemon. */
function remember(
  build: BuildRecord,
  request: BuildMessages['SolveRequest'],
  response: Readonly<Record<string, string>>,
  error: unknown,
  { history, clock }: ControlModules,
): void {
  if (request.internal) return;
  const failure = error === undefined ? undefined : statusOf(toGrpcError(error));
  history.add({ build, request, endedAtMs: clock.wallMs(), response, error: failure });
}
