import type { KeyObject } from 'node:crypto';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import type { GetRootCaReply, IssueCertificateReply, IssueCertificateRequest } from '#proto/gen/shoal.ts';
import { keyDigest } from '#proto/rpc/certificates.ts';
import { NotLeaderError } from '#proto/rpc/status.ts';
import type { CallInfo, Implementation, RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster, Node } from '#proto/types/objects.ts';
import type { NodeAvailability, NodeRole } from '#proto/types/states.ts';
import { engineVersionOf, whyNoNeighbour } from '#proto/types/version.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { refuseOldManager } from '../store/releases.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { Store } from '../store/view.ts';
import { type CertifyModules, signNodeCertificate } from './certify.ts';
import { type IssuedCertificate, nodeIdOf, requestedKey } from './issue.ts';
import { certificateRole } from './role.ts';
import { crossSignedRoots, trustedRoots } from './roots.ts';
import { joinTokenError, roleOfToken } from './tokens.ts';

export interface CaModules extends CertifyModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly consensus: Pick<Consensus, 'leadership' | 'members'>;
  readonly dialer: RpcDialer;
  /** This manager. */
  readonly nodeId: NodeId;
}

const AVAILABILITIES: readonly string[] = ['active', 'pause', 'drain'] satisfies NodeAvailability[];

/** Release assumed for a joining node that does not report its release; all later releases report it. */
const UNNAMED_RELEASE = '0.2.0';

/**
 * The cluster's certificate authority, on every manager: followers forward requests to the leader, which stores the
 * result.
 */
export class CaService implements Implementation<'Ca'> {
  readonly #modules: CaModules;

  constructor(modules: CaModules) {
    this.#modules = modules;
  }

  async getRootCa(): Promise<GetRootCaReply> {
    const cluster = this.#cluster();
    return {
      certificate: cluster.rootCa.certificate,
      rootCertificates: trustedRoots(cluster),
      crossSigned: crossSignedRoots(cluster),
      nowMs: Math.floor(this.#modules.clock.wallMs()),
    };
  }

  /**
   * With a join token, adds the caller as a node with the token's role. Without a token, renews the caller's certificate
   * with the role that its node should have. A manager may forward the renewal of another node. A node whose certificate is
   * no longer valid proves its identity by signing the request with the key of that certificate.
   */
  async issueCertificate(request: IssueCertificateRequest, call: CallInfo): Promise<IssueCertificateReply> {
    const nodeId = await this.#requesterOf(request, call);
    if (!this.#modules.consensus.leadership().leading) return await this.#askLeader(request, nodeId, call);
    if (request.token !== '') return await this.#join(request);
    if (nodeId === undefined) throw joinTokenError();
    return await this.#renew(request, nodeId);
  }

  /** Renews this manager's own certificate locally, without an RPC. Only for the leader. */
  async renewOwn(csr: string): Promise<IssueCertificateReply> {
    return await this.#renew({ csr }, this.#modules.nodeId);
  }

  /** Returns the id of the node that the certificate is for; undefined for a joining node, which has only a token. */
  async #requesterOf(
    { forNode, csr }: IssueCertificateRequest,
    { peer }: CallInfo,
  ): Promise<NodeId | undefined> {
    if (forNode === '' || forNode === peer?.nodeId) return peer?.nodeId;
    if (peer?.role === 'manager') return forNode as NodeId;
    if (peer !== undefined)
      throw new ShoalError('FORBIDDEN', 'only a manager can request the certificate of another node');
    const node = this.#modules.store.view().nodes.get(forNode as NodeId);
    if (node === undefined) throw new ShoalError('FORBIDDEN', `node ${forNode} is not part of the swarm`);
    if (isKeyOf(node, await requestedKey(csr))) return node.id;
    throw new ShoalError('UNAUTHENTICATED', `the request is not signed with the last key of node ${forNode}`);
  }

  async #askLeader(
    request: IssueCertificateRequest,
    nodeId: NodeId | undefined,
    call: CallInfo,
  ): Promise<IssueCertificateReply> {
    const { leader } = this.#modules.consensus.leadership();
    const passedOn = call.peer?.role === 'manager' && (request.token !== '' || request.forNode !== '');
    if (leader === undefined || leader.nodeId === this.#modules.nodeId || passedOn) {
      throw new NotLeaderError(passedOn ? leader?.controlAddr : undefined);
    }
    const client = this.#modules.dialer.client('Ca', leader.controlAddr, 'manager');
    const forNode = request.token === '' ? (nodeId ?? '') : '';
    return await client.issueCertificate({ ...request, forNode }, { signal: call.signal });
  }

  async #join(request: IssueCertificateRequest): Promise<IssueCertificateReply> {
    const cluster = this.#cluster();
    const role = roleOfToken(cluster, request.token);
    const spec = { role, availability: availabilityOf(request.availability) };
    const key = await requestedKey(request.csr);
    const nodeId = nodeIdOf(key);
    // The node repeats its request because it did not receive the first answer.
    if (this.#modules.store.view().nodes.get(nodeId)) return await this.#renew(request, nodeId);
    const why = whyNoNeighbour('this node', request.release || UNNAMED_RELEASE);
    if (why !== undefined) throw refused(why);
    if (role === 'manager')
      refuseOldManager(engineVersionOf(request.release), 'this node', this.#modules.store.view());
    const issued = await signNodeCertificate(
      cluster,
      { nodeId, role },
      { csr: request.csr, key },
      this.#modules,
    );
    await this.#modules.store.update({
      expects: [{ table: 'node', id: nodeId, version: 0 }],
      changes: [
        {
          kind: 'putNode',
          node: {
            id: nodeId,
            spec,
            role,
            status: { state: 'unknown', sinceMs: Math.floor(this.#modules.clock.wallMs()) },
            certificateExpiresAtMs: issued.expiresAtMs,
            certificateKey: issued.keyDigest,
          },
        },
        { kind: 'setNodeSpec', nodeId, spec },
      ],
    });
    this.#modules.log.info('node joined', { node: nodeId, role });
    return reply(cluster, nodeId, role, issued);
  }

  async #renew(
    request: Pick<IssueCertificateRequest, 'csr'>,
    nodeId: NodeId,
  ): Promise<IssueCertificateReply> {
    const cluster = this.#cluster();
    const key = await requestedKey(request.csr);
    const issue = (role: NodeRole): Promise<IssuedCertificate> =>
      signNodeCertificate(cluster, { nodeId, role }, { csr: request.csr, key }, this.#modules);
    const issued = await renew(nodeId, issue, this.#modules);
    this.#modules.log.info('certificate renewed', { node: nodeId, role: issued.role });
    return reply(cluster, nodeId, issued.role, issued);
  }

  #cluster(): Cluster {
    const { cluster } = this.#modules.store.view();
    if (cluster === undefined)
      throw new ShoalError('UNAVAILABLE', 'the swarm is still being created: try again');
    return cluster;
  }
}

/**
 * Whether `key` belongs to the certificate last issued to the node, or to the certificate that the node reports using. The
 * two differ if the node never received its last certificate. For a node of an older release neither key is stored, so `key`
 * is checked against the node id, which is derived from the node's first key.
 */
function isKeyOf({ id, certificateKey, description }: Node, key: KeyObject): boolean {
  const known = [certificateKey, description?.tls?.key].filter((each) => each !== undefined);
  return known.length === 0 ? nodeIdOf(key) === id : known.includes(keyDigest(key));
}

function availabilityOf(text: string): NodeAvailability {
  if (text === '') return 'active';
  if (AVAILABILITIES.includes(text)) return text as NodeAvailability;
  throw invalid(`invalid availability ${text}, expected one of ${AVAILABILITIES.join(', ')}`);
}

function reply(
  cluster: Cluster,
  nodeId: NodeId,
  role: NodeRole,
  issued: IssuedCertificate,
): IssueCertificateReply {
  return {
    certificate: issued.certificate,
    rootCertificates: trustedRoots(cluster),
    nodeId,
    role,
  };
}

export interface RenewModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly consensus: Pick<Consensus, 'members'>;
}

/**
 * Issues a certificate for the node's role and records it in the store. If the role changes before the record is committed,
 * issues a new certificate for the new role. Throws FORBIDDEN for a removed node.
 */
export async function renew(
  nodeId: NodeId,
  issue: (role: NodeRole) => Promise<IssuedCertificate>,
  modules: RenewModules,
): Promise<IssuedCertificate & { readonly role: NodeRole }> {
  return await retryOutOfSequence(() => renewOnce(nodeId, issue, modules));
}

async function renewOnce(
  nodeId: NodeId,
  issue: (role: NodeRole) => Promise<IssuedCertificate>,
  { store, consensus }: RenewModules,
): Promise<IssuedCertificate & { readonly role: NodeRole }> {
  const node = store.view().nodes.get(nodeId);
  if (node === undefined) throw new ShoalError('FORBIDDEN', `node ${nodeId} is not part of the swarm`);
  const isMember = consensus.members().some((member) => member.nodeId === nodeId);
  const role = certificateRole(node, isMember);
  const issued = await issue(role);
  await store.update({
    expects: [{ table: 'node', id: nodeId, version: node.version }],
    changes: [
      {
        kind: 'setNodeRole',
        nodeId,
        role,
        certificateExpiresAtMs: issued.expiresAtMs,
        certificateKey: issued.keyDigest,
      },
    ],
  });
  return { ...issued, role };
}
