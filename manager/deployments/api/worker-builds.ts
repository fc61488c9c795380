import { codeOf, refused, ShoalError } from '#proto/base/errors.ts';
import { skipBody } from '#proto/http/body.ts';
import type { Route } from '#proto/http/router.ts';
import { splice } from '#proto/http/splice.ts';
import { type ApiRequest, emptyReply, type Reply } from '#proto/http/types.ts';
import { TakenSocket } from '#proto/rpc/h2/taken-socket.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Node } from '#proto/types/objects.ts';
import type { ManagerApiModules } from '../../api/manager.ts';
import {
  callNode,
  type NodeCallModules,
  type NodeResponse,
  nameOf,
  OpenCalls,
  wholeBody,
} from '../../api/node-call.ts';
import type { StoreView } from '../../store/view.ts';
import { BuildResults, type BuildResultsModules } from '../images/build-results.ts';
import { allowedOf, chooseWorker } from '../plan/images/builder.ts';
import {
  buildsOnManagers,
  buildWorkers,
  describeBuilders,
  limitedToManagerProjects,
} from './builder-facts.ts';

type Modules = NodeCallModules & BuildResultsModules & Pick<ManagerApiModules, 'nodeId' | 'store'>;

/** The caller's credential for the cluster stays on this manager. */
const REQUEST_HEADERS = /^(user-agent|content-type|x-registry-config|x-docker-expose-session-.*)$/;
const PROBE_MS_MAX = 10_000;
const CALLERS_MAX = 1_000;

/** The worker of a credential's open requests. A build has several connections, which must meet on one node. */
interface SharedChoice {
  readonly worker: Promise<Node>;
  requests: number;
}

/** Passes the builds of members to workers. It reads this manager's own state, so builds need no quorum. */
export class WorkerBuilds {
  readonly results: Implementation<'BuildResults'>;
  readonly #modules: Modules;
  readonly #results: BuildResults;
  /** By credential. */
  readonly #choices = new Map<string, SharedChoice>();
  /** The id of the worker that has the cache of a caller's last build, by the caller's name. The oldest comes first. */
  readonly #lastWorkers = new Map<string, string>();

  constructor(modules: Modules) {
    this.#modules = { ...modules, calls: new OpenCalls() };
    this.#results = new BuildResults(modules);
    this.results = this.#results.service;
  }

  async answer({ line, handle }: Route, request: ApiRequest): Promise<Reply> {
    const view = this.#modules.store.view();
    const { builderId } = request.relayedBuild ?? {};
    const isHere = builderId === this.#modules.nodeId;
    const workerId = isHere ? undefined : builderId;
    if (workerId === undefined && (line === 'GET /version' || buildsOnManagers(view, request.caller)))
      return await handle(request);
    const caller = isHere && limitedToManagerProjects(view, request.caller);
    if (caller) return await handle({ ...request, caller });
    const isUpgrade = line === 'POST /grpc' || line === 'POST /session';
    if (isUpgrade) await skipBody(request);
    try {
      const worker = await (workerId === undefined
        ? this.#sharedChoice(view, request)
        : this.#wantedWorker(view, workerId));
      return await this.#passOn(worker, request, isUpgrade);
    } catch (error) {
      if (!isUpgrade || request.signal.aborted) throw error;
      return await handle({ ...request, buildTerms: { refusal: error as Error } });
    }
  }

  #sharedChoice(view: StoreView, { caller, signal }: ApiRequest): Promise<Node> {
    signal.throwIfAborted();
    const choice = this.#choices.getOrInsertComputed(caller.credential, () => ({
      worker: this.#respondingWorker(view, caller, []),
      requests: 0,
    }));
    choice.requests += 1;
    const release = (): void => {
      choice.requests -= 1;
      if (choice.requests === 0) this.#choices.delete(caller.credential);
    };
    signal.addEventListener('abort', release, { once: true });
    return choice.worker;
  }

  /** Returns the best worker that responds: the managers notice the loss of one only later. */
  async #respondingWorker(view: StoreView, caller: Caller, without: readonly string[]): Promise<Node> {
    const nodes = buildWorkers(view);
    const { local, others } = await describeBuilders(view, nodes, { nodeId: this.#modules.nodeId, without });
    const cachedOn = [this.#lastWorkers.get(caller.name) ?? []].flat();
    const { node, problem } = chooseWorker({ local, workers: others, cachedOn });
    if (problem !== undefined) throw refused(problem);
    const worker = nodes.find(({ id }) => id === node.id) as Node;
    try {
      // Other requests wait for this choice, so it must not end with the first one.
      const signal = AbortSignal.timeout(PROBE_MS_MAX);
      const probe = { caller, signal, buildId: '', method: 'GET', target: '/_ping' };
      await wholeBody(worker, (await callNode(worker, probe, this.#modules)).head);
      return worker;
    } catch (error) {
      if (codeOf(error) !== 'UNAVAILABLE') throw error;
      return await this.#respondingWorker(view, caller, [...without, worker.id]);
    }
  }

  async #wantedWorker(view: StoreView, wanted: string): Promise<Node> {
    const nodes = buildWorkers(view);
    const { others } = await describeBuilders(view, nodes, { nodeId: this.#modules.nodeId, without: [] });
    const worker = nodes.find(({ id }) => id === wanted);
    if (worker && allowedOf(others).some(({ id }) => id === wanted)) return worker;
    throw new ShoalError(
      'FORBIDDEN',
      `node ${worker ? nameOf(worker) : wanted} may not build, because of its role or the labels of the workers: deploy again`,
    );
  }

  async #passOn(worker: Node, request: ApiRequest, isUpgrade: boolean): Promise<Reply> {
    const { caller, method, target, signal } = request;
    const upgrade = isUpgrade ? request.upgrade('h2c') : undefined;
    const given = Object.entries(request.headers).filter(([name]) => REQUEST_HEADERS.test(name));
    const headers = {
      ...Object.fromEntries(given),
      ...(upgrade && { connection: 'Upgrade', upgrade: 'h2c' }),
    };
    const body = method === 'POST' && !upgrade && { body: request.body };
    const buildId = method === 'POST' ? this.#results.expect(worker, request) : '';
    const call = { caller, method, target, signal, headers, buildId, ...body };
    const response = await callNode(worker, call, this.#modules);
    this.#remember(caller.name, worker);
    if (upgrade === undefined) return replyOf(response);
    if (response.upgraded === undefined)
      throw new ShoalError(
        'UNAVAILABLE',
        `worker ${nameOf(worker)} has refused the build with status ${response.head.statusCode}: try again`,
      );
    const client = await TakenSocket.take(upgrade[1], upgrade[2]);
    // If the client has left, the request's signal closes the connection to the worker.
    if (client) splice(client.socket, response.upgraded);
    return { kind: 'hijacked' };
  }

  #remember(caller: string, { id }: Node): void {
    this.#lastWorkers.delete(caller);
    this.#lastWorkers.set(caller, id);
    if (this.#lastWorkers.size > CALLERS_MAX)
      this.#lastWorkers.delete(this.#lastWorkers.keys().next().value ?? '');
  }
}

/** A worker chooses no header, so no browser runs its reply as a page of the manager. */
function replyOf({ head }: NodeResponse): Reply {
  const status = head.statusCode ?? 500;
  return status === 204
    ? emptyReply()
    : { kind: 'stream', status, contentType: 'application/json', body: head };
}
