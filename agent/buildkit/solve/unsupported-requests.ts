import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { unsupportedDefinition } from './remote-source.ts';

/** Refuses the fields of Control.Solve that this daemon cannot honour, before anything is built. */
export function checkSolveRequest(request: BuildMessages['SolveRequest']): void {
  const { definition, sourcePolicy, sourcePolicySession, compatibilityVersion } = request;
  if (definition) throw unsupportedDefinition();
  if (sourcePolicySession !== '') throw needsOwnBuilder('build policies are');
  checkPolicies(sourcePolicy ? [sourcePolicy] : []);
  if (request.enableSessionExporter)
    throw needsOwnBuilder('outputs that the client chooses after the build are');
  if (compatibilityVersion !== 0) throw needsOwnBuilder(`compatibility version ${compatibilityVersion} is`);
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
