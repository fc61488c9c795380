import { type ClusterId, type NodeId, newId } from '#proto/types/ids.ts';
import type { Cluster, RootCa } from '#proto/types/objects.ts';
import { type IssuedCertificate, issueCertificate, nodeIdOf, requestedKey } from './issue.ts';
import { createRootCa, type IssuerModules } from './root.ts';
import { newJoinSecrets } from './tokens.ts';

/** Initial state of a new cluster: root certificate, join secrets and the first manager's certificate. */
export interface NewClusterState extends IssuedCertificate {
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  readonly rootCa: RootCa;
  readonly joinSecrets: Cluster['joinSecrets'];
}

/** Creates the initial state of a cluster from the signing request (PEM) of its first manager. Stores nothing. */
export async function newClusterState(
  request: string,
  opts: { readonly lifetimeMs: number; readonly rootCa?: RootCa },
  modules: IssuerModules,
): Promise<NewClusterState> {
  const key = await requestedKey(request);
  const rootCa = opts.rootCa ?? (await createRootCa(modules));
  const subject = {
    nodeId: nodeIdOf(key),
    role: 'manager',
    clusterId: newId<'cluster'>(modules.random),
  } as const;
  const issued = await issueCertificate(rootCa, { ...subject, lifetimeMs: opts.lifetimeMs }, key, modules);
  const { nodeId, clusterId } = subject;
  return { ...issued, clusterId, nodeId, rootCa, joinSecrets: newJoinSecrets(modules.random) };
}
