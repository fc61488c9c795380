import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { CHECK_POLICY } from '../session/session-methods.ts';
import type { ClientSession } from '../session/sessions.ts';
import { unsupportedDefinition } from './remote-source.ts';

/** Refuses the fields of Control.Solve that this daemon cannot honour, before anything is built. */
export function checkSolveRequest(request: BuildMessages['SolveRequest']): void {
  const { definition, sourcePolicy, compatibilityVersion } = request;
  if (definition) throw unsupportedDefinition();
  checkPolicies(sourcePolicy ? [sourcePolicy] : []);
  if (request.enableSessionExporter)
    throw needsOwnBuilder('outputs that the client chooses after the build are');
  if (compatibilityVersion !== 0) throw needsOwnBuilder(`compatibility version ${compatibilityVersion} is`);
}

const EXPORTERS = ['moby', 'image', 'oci', 'docker', 'local', 'tar'];

/**
 * Returns the exporters of a request; old clients name a single exporter in separate fields. Throws NOT_IMPLEMENTED for an
 * unknown exporter.
 */
export function exportersOf({
  exporters,
  exporter,
  exporterAttrs,
}: BuildMessages['SolveRequest']): readonly BuildMessages['Typed'][] {
  const all =
    exporters.length > 0 || exporter === '' ? exporters : [{ type: exporter, attrs: exporterAttrs }];
  const unknown = all.find(({ type }) => !EXPORTERS.includes(type));
  const known = 'docker, image, local, oci, registry or tar';
  if (unknown)
    throw new ShoalError('NOT_IMPLEMENTED', `output type ${unknown.type} is not supported: use ${known}`);
  return all;
}

/** A source of a kind that does not exist. Policies fail on it, whatever their rules are. */
const UNKNOWN_SOURCE = { source: { identifier: 'shoal-unknown://source' } };
const ALLOW = 0;

/**
 * Refuses a build with policies. Buildx 0.34 offers their check for every remote or uploaded context, even if it has
 * found no policy there. Only then does it allow a source without looking at it.
 */
export async function checkBuildPolicies(
  { sourcePolicySession: id }: Pick<BuildMessages['SolveRequest'], 'sourcePolicySession'>,
  session: Pick<ClientSession, 'id' | 'call'>,
  signal: AbortSignal,
): Promise<void> {
  if (id === '') return;
  const asked =
    id === session.id ? session.call(CHECK_POLICY, { source: UNKNOWN_SOURCE }, { signal }) : undefined;
  const answer = await asked?.catch(() => signal.throwIfAborted());
  if (answer?.decision?.action !== ALLOW) throw needsOwnBuilder('build policies are');
}

/** Refuses the fields of a gateway's Solve that this daemon cannot honour. */
export function checkBridgeRequest(request: BuildMessages['BridgeSolveRequest']): void {
  const { definition, frontend, sourcePolicies } = request;
  if (!definition && frontend === '') throw invalid('the request has neither a frontend nor a definition');
  checkPolicies(sourcePolicies);
}

function checkPolicies(policies: readonly BuildMessages['SourcePolicy'][]): void {
  if (policies.some(({ rules }) => rules.length > 0)) throw needsOwnBuilder('source policies are');
}

function needsOwnBuilder(subject: string): ShoalError {
  return new ShoalError(
    'NOT_IMPLEMENTED',
    `${subject} not supported by this daemon: use a builder of its own (docker buildx create --use)`,
  );
}
