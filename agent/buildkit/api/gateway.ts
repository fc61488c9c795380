import type { BuildInput } from '#proto/rpc/h2/buildkit-codec.ts';
import { type CallContext, type Method, method } from '#proto/rpc/h2/server.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { Builds } from '../builds/builds.ts';
import { type FrontendModules, solveDockerfile } from '../solve/dockerfile-frontend.ts';
import { onlyAdministrators, REMOTE_CONTEXT } from '../solve/project-rules.ts';
import type { RemoteResults } from '../solve/remote-results.ts';
import { type BuildResult, resultIdIn, resultReferenceOf } from '../solve/results.ts';
import { checkBridgeRequest } from '../solve/unsupported-requests.ts';
import { pong } from './workers.ts';

const SERVICE = '/moby.buildkit.v1.frontend.LLBBridge/';
const BUILD_HEADER = 'buildkit-controlapi-buildid';

export interface GatewayModules extends FrontendModules {
  readonly remotes: RemoteResults;
}

/** The methods with which a client directs a build between Control.Solve and its export. */
export function gatewayMethods(builds: Builds, modules: GatewayModules): [string, Method][] {
  const { results, remotes } = modules;
  const buildOf = ({ metadata }: CallContext): BuildRecord => {
    const build = builds.open(String(metadata[BUILD_HEADER] ?? ''));
    build.isDirected = true;
    return build;
  };
  const methods = {
    Ping: method('Empty', 'Pong', (_request, context) => {
      if (context.metadata[BUILD_HEADER] !== undefined) buildOf(context);
      return Promise.resolve(pong(modules));
    }),
    Solve: method('BridgeSolveRequest', 'BridgeSolveResponse', async (request, context) => {
      const build = buildOf(context);
      // Ctrl-C cancels this call.
      context.signal.addEventListener('abort', () => build.cancel(), { once: true });
      checkBridgeRequest(request);
      const { frontend, frontendOpt: options, frontendInputs: inputs, definition, cacheImports } = request;
      if (frontend !== '' || !definition)
        return {
          result: resultMessage(
            await solveDockerfile(build, { frontend, options, inputs, cacheImports }, modules),
          ),
        };
      const known = resultIdIn(definition);
      if (known !== undefined) return { result: resultMessage(results.find(known)) };
      if (modules.deployer) throw onlyAdministrators(modules.deployer, REMOTE_CONTEXT);
      return { result: { ref: { id: await remotes.add(build, definition, modules), def: definition } } };
    }),
    ReadFile: method('ReadFileRequest', 'Bytes', async (request) => ({ data: await remotes.read(request) })),
    StatFile: method('StatFileRequest', 'StatFileResponse', async (request) => ({
      stat: remotes.stat(request),
    })),
    // The instructions have run already.
    Evaluate: method('BuildRef', 'Empty', ({ ref }) => {
      results.find(ref);
      return Promise.resolve({});
    }),
    Return: method('ReturnRequest', 'Empty', (request, context) => {
      buildOf(context).returned.resolve(request);
      return Promise.resolve({});
    }),
  };
  return Object.entries(methods).map(([name, handler]) => [SERVICE + name, handler]);
}

function resultMessage(result: BuildResult): BuildInput<'Result'> {
  if (result.answer) return { ref: { id: '' }, metadata: result.answer };
  const config = result.image?.config ?? {};
  return {
    ref: resultReferenceOf(result),
    metadata: { 'containerimage.config': Buffer.from(JSON.stringify(config)) },
  };
}
